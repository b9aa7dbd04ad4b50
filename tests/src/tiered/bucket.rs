//! The object store of a test. Brokers reach an S3 server through the proxy; the test reads it directly.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::Result;
use bytes::Bytes;
use metadata::config::{S3Location, Secret, StoreCredentials, StoreLocation};
use store::Store;
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};

use super::proxy::StoreProxy;
use crate::process::Process;

/// The bucket that an S3 server must have.
pub const BUCKET: &str = "millrace";
/// The credentials that an S3 server must accept.
pub const ACCESS_KEY_ID: &str = "millracetest";
pub const SECRET_ACCESS_KEY: &str = "millracetestsecret";

const REGION: &str = "us-east-1";

/// More keys than any test creates.
const KEYS_MAX: usize = 1_000_000;

/// A directory or an S3 bucket, which is removed when this is dropped.
pub struct Bucket {
    url: String,
    store: Store,
    runtime: Runtime,
    server: Option<(StoreProxy, Process)>,
    dir: TempDir,
}

impl Bucket {
    /// Creates an empty temporary directory.
    pub fn directory() -> Result<Bucket> {
        Bucket::directory_in(&std::env::temp_dir())
    }

    /// Creates an empty directory under `parent`.
    pub fn directory_in(parent: &Path) -> Result<Bucket> {
        let dir = TempDir::with_prefix_in("millrace-store-", parent)?;
        Bucket::open(&StoreLocation::Directory(dir.path().to_owned()), dir, None)
    }

    /// Takes over an S3 server on loopback that keeps its files in `dir`, and starts a proxy in front of it.
    pub fn s3(server: Process, port: u16, dir: TempDir) -> Result<Bucket> {
        let location = StoreLocation::S3(S3Location {
            bucket: BUCKET.to_owned(),
            prefix: "cluster".to_owned(),
            endpoint: Some(endpoint(port)),
            region: REGION.to_owned(),
            credentials: StoreCredentials::Static {
                access_key_id: ACCESS_KEY_ID.to_owned(),
                secret_access_key: Secret::new(SECRET_ACCESS_KEY),
                session_token: None,
            },
        });
        Bucket::open(&location, dir, Some((StoreProxy::start(port)?, server)))
    }

    fn open(location: &StoreLocation, dir: TempDir, server: Option<(StoreProxy, Process)>) -> Result<Bucket> {
        Ok(Bucket {
            url: location.to_string(),
            store: Store::open(location)?,
            runtime: Builder::new_current_thread().enable_all().build()?,
            server,
            dir,
        })
    }

    /// Returns the configuration with which a broker uses this bucket.
    pub fn broker_keys(&self) -> Vec<(&'static str, String)> {
        let mut keys = vec![
            ("remote.log.storage.system.enable", "true".to_owned()),
            ("object.store.url", self.url.clone()),
        ];
        if let Some((proxy, _)) = &self.server {
            keys.extend([
                ("object.store.endpoint", endpoint(proxy.port)),
                ("object.store.region", REGION.to_owned()),
                ("object.store.credentials", "static".to_owned()),
                ("object.store.access.key.id", ACCESS_KEY_ID.to_owned()),
                ("object.store.secret.access.key", SECRET_ACCESS_KEY.to_owned()),
            ]);
        }
        keys
    }

    /// Returns the proxy in front of the S3 server. Panics if the bucket is a directory.
    pub fn proxy(&self) -> &StoreProxy {
        &self
            .server
            .as_ref()
            .expect("a test that needs the proxy starts an S3 server")
            .0
    }

    /// Returns the file of an object, if the bucket is a directory.
    pub fn file(&self, key: &str) -> PathBuf {
        self.dir.path().join(key)
    }

    /// Returns the keys under `prefix`, which is empty or ends with a slash.
    pub fn list(&self, prefix: &str) -> Result<BTreeSet<String>> {
        let keys = self.runtime.block_on(self.store.list(prefix, None, KEYS_MAX))?;
        Ok(keys.into_iter().collect())
    }

    /// Reads a whole object.
    pub fn read(&self, key: &str) -> Result<Bytes> {
        Ok(self.runtime.block_on(self.store.get(key, 0..u64::MAX))?)
    }
}

fn endpoint(port: u16) -> String {
    format!("http://127.0.0.1:{port}")
}

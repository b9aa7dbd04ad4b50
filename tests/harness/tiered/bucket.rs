//! The object store of a test. Brokers reach a server through the proxy; the test reads it directly.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow};
use bytes::Bytes;
use config::{NodeConfig, ObjectStoreSettings, StoreLocation};
use object_store_client::Store;
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};

use super::proxy::{StoreProxy, Translation};
use crate::process::Process;

/// The bucket that an S3 server must have.
pub const BUCKET: &str = "millrace";
/// The credentials that an S3 server must accept.
pub const ACCESS_KEY_ID: &str = "millracetest";
pub const SECRET_ACCESS_KEY: &str = "millracetestsecret";

/// Returns the `object.store.*` keys for a server at this URL.
pub type StoreKeys<'a> = &'a dyn Fn(&str) -> Vec<(&'static str, String)>;

/// More keys than any test creates.
const KEYS_MAX: usize = 1_000_000;

/// A directory or a bucket, which is removed when this is dropped.
pub struct Bucket {
    /// The `object.store.*` keys of the brokers.
    keys: Vec<(&'static str, String)>,
    store: Store,
    runtime: Runtime,
    server: Option<(StoreProxy, Process)>,
    /// Translates all requests, those of the test too.
    _gateway: Option<StoreProxy>,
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
        let location = StoreLocation::Directory(dir.path().to_owned());
        let keys = vec![("object.store.url", location.to_string())];
        Bucket::open(&location, keys, dir, None)
    }

    /// Takes over an S3 server on loopback that keeps its files in `dir`, and starts a proxy in front of it.
    pub fn s3(server: Process, port: u16, dir: TempDir) -> Result<Bucket> {
        Bucket::on_server(server, port, dir, &s3_keys)
    }

    /// Like [`Bucket::s3`], for a server of any kind.
    pub fn on_server(server: Process, port: u16, dir: TempDir, keys: StoreKeys<'_>) -> Result<Bucket> {
        let direct: Vec<_> = keys(&endpoint(port))
            .into_iter()
            .map(|(key, value)| (key.to_owned(), value))
            .collect();
        let settings = NodeConfig::resolve(Some("process.roles=broker\nnode.id=0"), &[], &direct)
            .and_then(|config| ObjectStoreSettings::from_config(&config))
            .map_err(|errors| anyhow!("{errors:?}"))?;
        let proxy = StoreProxy::start(port)?;
        Bucket::open(
            &settings.location,
            keys(&endpoint(proxy.port)),
            dir,
            Some((proxy, server)),
        )
    }

    /// Like [`Bucket::on_server`], for a server that understands the requests only after their translation.
    pub fn behind_gateway(
        server: Process,
        port: u16,
        dir: TempDir,
        keys: StoreKeys<'_>,
        translate: Translation,
    ) -> Result<Bucket> {
        let gateway = StoreProxy::start_translating(port, translate)?;
        let bucket = Bucket::on_server(server, gateway.port, dir, keys)?;
        Ok(Bucket {
            _gateway: Some(gateway),
            ..bucket
        })
    }

    fn open(
        location: &StoreLocation,
        keys: Vec<(&'static str, String)>,
        dir: TempDir,
        server: Option<(StoreProxy, Process)>,
    ) -> Result<Bucket> {
        Ok(Bucket {
            keys,
            store: Store::open(location)?,
            runtime: Builder::new_current_thread().enable_all().build()?,
            server,
            _gateway: None,
            dir,
        })
    }

    /// Returns the configuration with which a broker uses this bucket.
    pub fn broker_keys(&self) -> Vec<(&'static str, String)> {
        let mut keys = vec![("remote.log.storage.system.enable", "true".to_owned())];
        keys.extend(self.keys.iter().cloned());
        keys
    }

    /// Returns the proxy in front of the server. Panics if the bucket is a directory.
    pub fn proxy(&self) -> &StoreProxy {
        &self
            .server
            .as_ref()
            .expect("a test that needs the proxy starts a server")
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

fn s3_keys(endpoint: &str) -> Vec<(&'static str, String)> {
    vec![
        ("object.store.url", format!("s3://{BUCKET}/cluster")),
        ("object.store.endpoint", endpoint.to_owned()),
        ("object.store.credentials", "static".to_owned()),
        ("object.store.access.key.id", ACCESS_KEY_ID.to_owned()),
        ("object.store.secret.access.key", SECRET_ACCESS_KEY.to_owned()),
    ]
}

fn endpoint(port: u16) -> String {
    format!("http://127.0.0.1:{port}")
}

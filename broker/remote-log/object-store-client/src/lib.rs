//! The object store of tiered storage and diskless topics: a bucket of S3, Azure or Google, or a directory,
//! behind one interface.
//!
//! Every request has a timeout. Only a read on a broken connection is repeated here. Otherwise the caller decides about retries, so that the simulator covers them. A
//! write that failed or timed out may still take effect.

#![deny(clippy::unwrap_used)]

mod cloud;
mod directory;
mod error;
mod timeout;

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use cloud::{Bucket, Host};
use config::StoreLocation;
use directory::Directory;
pub use error::{StoreError, StoreErrorKind, Undeleted};

/// The most keys that S3 deletes in one request.
const DELETE_KEYS_MAX: usize = 1000;

/// A handle to an object store. Clones share connections and credentials. Keys are relative to the location's prefix.
///
/// TLS and checksums run on the calling task, so large transfers belong on a runtime that serves no clients.
#[derive(Clone)]
pub struct Store(Backend);

#[derive(Clone)]
enum Backend {
    Directory(Arc<Directory>),
    Cloud(Arc<Bucket>),
}

impl Store {
    /// Opens the store without sending a request. Creates a missing directory, but never a bucket.
    pub fn open(location: &StoreLocation) -> Result<Store, StoreError> {
        Ok(Store(match location {
            StoreLocation::Directory(root) => Backend::Directory(Arc::new(Directory::open(root)?)),
            StoreLocation::S3(location) => Backend::Cloud(cloud::s3::open(location, &Host::new()?)?.into()),
            StoreLocation::Azure(location) => {
                Backend::Cloud(cloud::azure::open(location, &Host::new()?)?.into())
            }
            StoreLocation::Gcs(location) => Backend::Cloud(cloud::gcs::open(location, &Host::new()?)?.into()),
        }))
    }

    /// Stores the concatenation of `parts` atomically and durably, replacing any object with this key.
    pub async fn put(&self, key: &str, parts: Vec<Bytes>) -> Result<(), StoreError> {
        validate_key(key)?;
        match &self.0 {
            Backend::Directory(directory) => directory.put(key, parts).await,
            Backend::Cloud(bucket) => bucket.put(key, parts).await,
        }
    }

    /// Stores an object, or fails with `AlreadyExists`. Some S3 servers ignore the condition and overwrite the object.
    pub async fn create(&self, key: &str, content: Bytes) -> Result<(), StoreError> {
        validate_key(key)?;
        match &self.0 {
            Backend::Directory(directory) => directory.create(key, content).await,
            Backend::Cloud(bucket) => bucket.create(key, content).await,
        }
    }

    /// Reads a byte range. The result is shorter, possibly empty, if the object ends earlier. An empty range sends no
    /// request.
    pub async fn get(&self, key: &str, range: Range<u64>) -> Result<Bytes, StoreError> {
        validate_key(key)?;
        // Servers and file systems use signed positions.
        let range = range.start..range.end.min(i64::MAX as u64);
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        match &self.0 {
            Backend::Directory(directory) => directory.get(key, range).await,
            Backend::Cloud(bucket) => bucket.get(key, range).await,
        }
    }

    /// Returns the first `limit` keys, in byte order, that start with `prefix` and are greater than the key `after`.
    /// Fewer than `limit` keys mean that there are no more. The prefix is empty or ends in `/`.
    pub async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<String>, StoreError> {
        let objects = self.list_sizes(prefix, after, limit).await?;
        Ok(objects.into_iter().map(|(key, _)| key).collect())
    }

    /// Like [`Store::list`], with the size of each object.
    pub async fn list_sizes(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<(String, u64)>, StoreError> {
        validate_prefix(prefix)?;
        match &self.0 {
            Backend::Directory(directory) => directory.list(prefix, after, limit).await,
            Backend::Cloud(bucket) => bucket.list(prefix, after, limit).await,
        }
    }

    /// Returns the names of the folders directly below `prefix`, without slashes.
    pub async fn list_folders(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        validate_prefix(prefix)?;
        match &self.0 {
            Backend::Directory(directory) => directory.list_folders(prefix).await,
            Backend::Cloud(bucket) => bucket.list_folders(prefix).await,
        }
    }

    /// Deletes objects. A missing object is not an error. After an error, any of the objects may be deleted.
    pub async fn delete(&self, keys: &[String]) -> Result<(), StoreError> {
        let first_failure = self.delete_each(keys).await?.into_iter().next();
        first_failure.map_or(Ok(()), |(_, error)| Err(error))
    }

    /// Like [`Store::delete`], but returns the objects for which the deletion failed. All others are deleted.
    pub async fn delete_each(&self, keys: &[String]) -> Result<Undeleted, StoreError> {
        keys.iter().try_for_each(|key| validate_key(key))?;
        let mut undeleted = Vec::new();
        for batch in keys.chunks(DELETE_KEYS_MAX) {
            undeleted.extend(match &self.0 {
                Backend::Directory(directory) => directory.delete(batch).await?,
                Backend::Cloud(bucket) => bucket.delete(batch).await?,
            });
        }
        Ok(undeleted)
    }
}

/// Keys can come from stored manifests, so they must not be able to name anything outside the store.
fn validate_key(key: &str) -> Result<(), StoreError> {
    if key.split('/').any(|part| matches!(part, "" | "." | "..")) {
        return Err(StoreError::new(
            StoreErrorKind::Denied,
            format!("{key:?} is not a valid object key"),
        ));
    }
    Ok(())
}

fn validate_prefix(prefix: &str) -> Result<(), StoreError> {
    match prefix.strip_suffix('/') {
        Some(folder) => validate_key(folder),
        None if prefix.is_empty() => Ok(()),
        None => Err(StoreError::new(
            StoreErrorKind::Denied,
            format!("the prefix {prefix:?} does not end in /"),
        )),
    }
}

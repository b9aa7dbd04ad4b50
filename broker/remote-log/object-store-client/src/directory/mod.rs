//! A store in a directory that several brokers may share. An object is the file whose relative path is its key.
//!
//! The file backend of `object_store` is not used: it lists in no order, recreates a root directory that has vanished,
//! and never removes the temporary files of a killed writer.

mod files;
mod listing;
#[cfg(test)]
mod tests;

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use files::WriteMode;
use tokio::sync::Semaphore;

use crate::error::{StoreError, StoreErrorKind, Undeleted};
use crate::timeout::with_timeout;

/// A timeout cannot interrupt a system call. Without a limit, each retry on a hung mount would hold another thread and
/// its buffers.
const THREADS_MAX: usize = 16;

/// Runs the file operations of one store on blocking threads.
pub(crate) struct Directory {
    root: PathBuf,
    threads: Arc<Semaphore>,
}

impl Directory {
    pub(crate) fn open(root: &Path) -> Result<Directory, StoreError> {
        // Brokers never list the top level, so its abandoned temporary files are removed here.
        let opened = files::create_root(root).and_then(|()| listing::scan(root, "", |_| ()));
        opened.map_err(|error| {
            let message = format!(
                "cannot open the directory {}: {error}; check object.store.url",
                root.display()
            );
            StoreError::new(failure_kind(&error), message)
        })?;
        Ok(Directory {
            root: root.to_owned(),
            threads: Arc::new(Semaphore::new(THREADS_MAX)),
        })
    }

    pub(crate) async fn put(&self, key: &str, parts: Vec<Bytes>) -> Result<(), StoreError> {
        let size_bytes = parts.iter().map(|part| part.len() as u64).sum();
        let write = move |root: &Path, key: &str| files::write(root, key, &parts, WriteMode::Replace);
        self.run(key, size_bytes, write).await
    }

    pub(crate) async fn create(&self, key: &str, content: Bytes) -> Result<(), StoreError> {
        let size_bytes = content.len() as u64;
        let write = move |root: &Path, key: &str| files::write(root, key, &[content], WriteMode::Create);
        self.run(key, size_bytes, write).await
    }

    pub(crate) async fn get(&self, key: &str, range: Range<u64>) -> Result<Bytes, StoreError> {
        self.run(key, range.end - range.start, |root, key| {
            files::read(&root.join(key), range)
        })
        .await
    }

    pub(crate) async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<(String, u64)>, StoreError> {
        let after = after.unwrap_or_default().to_owned();
        self.run(prefix, 0, move |root, prefix| {
            listing::keys(root, prefix, &after, limit)
        })
        .await
    }

    pub(crate) async fn list_folders(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        self.run(prefix, 0, listing::folders).await
    }

    pub(crate) async fn delete(&self, keys: &[String]) -> Result<Undeleted, StoreError> {
        let keys = keys.to_vec();
        self.run("", 0, move |root, _| {
            let undeleted = keys.into_iter().filter_map(|key| {
                let error = files::delete(root, &key).err()?;
                let message =
                    format!("{error}; allow the broker's user to delete the file, or delete it yourself");
                Some((key, StoreError::new(failure_kind(&error), message)))
            });
            Ok(undeleted.collect())
        })
        .await
    }

    async fn run<T: Send + 'static>(
        &self,
        key: &str,
        size_bytes: u64,
        operation: impl FnOnce(&Path, &str) -> io::Result<T> + Send + 'static,
    ) -> Result<T, StoreError> {
        let root = self.root.clone();
        let key = key.to_owned();
        with_timeout(size_bytes, async {
            let permit = Arc::clone(&self.threads)
                .acquire_owned()
                .await
                .expect("the semaphore is never closed");
            let running = task::run_blocking(move || {
                let _permit = permit;
                // Without its root, the store would look empty. The root may vanish or return during the operation.
                check_root(&root)?;
                let result = operation(&root, &key);
                check_root(&root)?;
                result.map_err(|error| classify(&root.join(key), &error))
            });
            running.await
        })
        .await
    }
}

fn check_root(root: &Path) -> Result<(), StoreError> {
    if root.is_dir() {
        return Ok(());
    }
    let message = format!(
        "the directory {} is missing or inaccessible; restore or mount it",
        root.display()
    );
    Err(StoreError::new(StoreErrorKind::Unavailable, message))
}

fn classify(path: &Path, error: &io::Error) -> StoreError {
    let kind = match error.kind() {
        ErrorKind::NotFound => StoreErrorKind::NotFound,
        ErrorKind::AlreadyExists => StoreErrorKind::AlreadyExists,
        _ => failure_kind(error),
    };
    StoreError::new(kind, format!("{error}: {}", path.display()))
}

fn failure_kind(error: &io::Error) -> StoreErrorKind {
    match error.kind() {
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => StoreErrorKind::Denied,
        _ => StoreErrorKind::Unavailable,
    }
}

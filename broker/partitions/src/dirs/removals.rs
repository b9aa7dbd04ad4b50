//! Removes the renamed directories of deleted logs and the renamed files of deleted segments. A removal that fails is
//! remembered until a retry succeeds. Nothing depends on these files, so their directory stays online.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use local_log::LogFault;
use tracing::warn;

use super::LogDirs;
use super::directory::DirIndex;
use super::failed_removal::{FailedRemoval, RemovalKind};

impl LogDirs {
    /// Removes a directory that [`LogDirs::delete`] renamed, or an abandoned copy.
    pub fn remove_directory(&self, dir: DirIndex, path: &Path) {
        let removed = self.remove(dir, path);
        let cause = removed.err().map(|fault| fault.to_string());
        self.record_removal(dir, RemovalKind::Directory, path, cause);
    }

    /// Removes a renamed file of a segment.
    pub fn remove_file(&self, path: &Path) {
        // It is missing if its partition was deleted meanwhile.
        let error = self.host.disk.remove_file(path).err();
        let error = error.filter(|error| error.kind() != ErrorKind::NotFound);
        let cause = error.map(|error| format!("cannot remove {}: {error}", path.display()));
        if let Some(index) = self.dirs.iter().position(|dir| path.starts_with(&dir.path)) {
            self.record_removal(DirIndex(index), RemovalKind::File, path, cause);
        }
    }

    /// Finishes the deletions that an earlier process started.
    ///
    /// # Errors
    /// A log directory cannot be listed. The others are still cleaned up.
    pub fn finish_deletions(&self) -> Result<(), LogFault> {
        let mut result = Ok(());
        for (index, dir) in self.dirs.iter().enumerate() {
            let pending = dir.log_dir.lock().pending_deletions();
            match pending {
                Ok(paths) => paths
                    .iter()
                    .for_each(|path| self.remove_directory(DirIndex(index), path)),
                Err(fault) => result = Err(fault),
            }
        }
        result
    }

    /// Returns the removals that have failed, except in offline directories.
    pub fn failed_removals(&self) -> BTreeMap<PathBuf, FailedRemoval> {
        let mut failed = self.failed_removals.lock().clone();
        failed.retain(|_, removal| !self.is_offline(removal.dir));
        failed
    }

    /// Tries the removals again that have failed.
    pub fn retry_removals(&self) {
        for (path, removal) in self.failed_removals() {
            match removal.kind {
                RemovalKind::Directory => self.remove_directory(removal.dir, &path),
                RemovalKind::File => self.remove_file(&path),
            }
        }
    }

    fn record_removal(&self, dir: DirIndex, kind: RemovalKind, path: &Path, cause: Option<String>) {
        let mut failed = self.failed_removals.lock();
        let earlier = failed.remove(path);
        let Some(cause) = cause else {
            return;
        };
        if earlier.is_none() {
            warn!(
                why = cause,
                "cannot remove the files of a deleted log or segment; retrying"
            );
        }
        let since = earlier.map_or_else(|| self.now(), |earlier| earlier.since);
        failed.insert(
            path.to_owned(),
            FailedRemoval {
                dir,
                kind,
                since,
                cause,
            },
        );
    }
}

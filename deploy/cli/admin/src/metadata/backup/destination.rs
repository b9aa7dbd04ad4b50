//! Stores a backup. An earlier backup is replaced or deleted only after one that supersedes it is durable.

use std::io::{self, IsTerminal as _, Write as _};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use cli_io::error::CliError;
use cli_io::terminal::{self, TrackedStdout};
use grpc::backup::Backup;
use host::{Disk as _, OsDisk, PathKind};
use serde::Serialize;

use crate::metadata::backup_file::{
    BackupSummary, backup_name, is_backup_name, is_standard_stream, list_backups, read_backup,
};

/// The place where a backup goes.
#[derive(Debug, PartialEq, Eq)]
pub enum Destination {
    Stdout,
    File(PathBuf),
    /// A directory, and the number of backups to keep in it.
    Directory(PathBuf, Option<NonZeroUsize>),
}

/// The result of storing a backup.
#[derive(Debug, Default, Serialize)]
pub struct Stored {
    /// `None` for standard output.
    pub file: Option<String>,
    pub size_bytes: u64,
    pub deleted: Vec<String>,
    /// The backups in the directory that retention does not apply to.
    pub not_superseded: Vec<String>,
}

impl Destination {
    /// Interprets the command line.
    ///
    /// # Errors
    /// The path cannot take a backup.
    pub fn new(path: &Path, keep: Option<NonZeroUsize>) -> Result<Destination, CliError> {
        let usage = |reason: &str| Err(CliError::invalid_file(path, reason));
        let kind = if is_standard_stream(path) {
            None
        } else {
            Some(host::path_kind(path).map_err(|error| io_error(path, &error))?)
        };
        match kind {
            Some(PathKind::Directory) => Ok(Destination::Directory(path.to_owned(), keep)),
            _ if keep.is_some() => usage("--keep needs an existing directory"),
            None if io::stdout().is_terminal() => {
                usage("standard output is a terminal; redirect it, or name a file")
            }
            None => Ok(Destination::Stdout),
            Some(PathKind::Special) => usage("not a regular file; use - to write to standard output"),
            Some(_) if path.to_string_lossy().ends_with('/') => usage("no such directory"),
            Some(PathKind::File | PathKind::Missing) => Ok(Destination::File(path.to_owned())),
        }
    }

    /// Writes the backup, and then applies the retention.
    ///
    /// # Errors
    /// I/O errors, or the file holds a backup that must not be lost.
    pub fn store(&self, backup: &Backup) -> Result<Stored, CliError> {
        let bytes = backup.encode();
        let mut stored = Stored {
            size_bytes: bytes.len() as u64,
            ..Stored::default()
        };
        let Some(path) = self.file_for(backup) else {
            // An error is recorded for `check_stdout`.
            let _ = TrackedStdout
                .write_all(&bytes)
                .and_then(|()| TrackedStdout.flush());
            return terminal::check_stdout().map(|()| stored);
        };
        check_superseded(&path, backup)?;
        host::publish_private_file(&path, &bytes).map_err(|error| io_error(&path, &error))?;
        stored.file = Some(path.display().to_string());
        if let Destination::Directory(dir, Some(keep)) = self {
            let failed = |error| {
                let what = format!("wrote {}, but cannot delete older backups", path.display());
                CliError::io(&what, &error)
            };
            for expired in expired_backups(dir, (&path, backup), *keep, &mut stored).map_err(failed)? {
                remove_if_present(&expired).map_err(failed)?;
                stored.deleted.push(expired.display().to_string());
            }
            remove_abandoned_files(dir, backup.created_ms).map_err(failed)?;
        }
        Ok(stored)
    }

    /// Describes what [`Self::store`] would do.
    ///
    /// # Errors
    /// The directory is missing, or the file holds a backup that must not be lost.
    pub fn preview(&self, backup: &Backup) -> Result<String, CliError> {
        let Some(path) = self.file_for(backup) else {
            return Ok("write the backup to standard output".to_owned());
        };
        let failed = |error| io_error(&path, &error);
        OsDisk.list(&path.with_file_name(".")).map_err(failed)?;
        check_superseded(&path, backup)?;
        let mut action = format!("write the backup to {}", path.display());
        if let Destination::Directory(dir, Some(keep)) = self {
            for expired in
                expired_backups(dir, (&path, backup), *keep, &mut Stored::default()).map_err(failed)?
            {
                action += &format!(", delete {}", expired.display());
            }
        }
        Ok(action)
    }

    fn file_for(&self, backup: &Backup) -> Option<PathBuf> {
        match self {
            Destination::Stdout => None,
            Destination::File(path) => Some(path.clone()),
            Destination::Directory(dir, _) => Some(dir.join(backup_name(backup.created_ms))),
        }
    }
}

fn io_error(path: &Path, error: &io::Error) -> CliError {
    CliError::io(&format!("cannot write {}", path.display()), error)
}

fn check_superseded(path: &Path, backup: &Backup) -> Result<(), CliError> {
    let Some(earlier) = read_backup(path)
        .ok()
        .filter(|earlier| !backup.supersedes(earlier))
    else {
        return Ok(());
    };
    Err(CliError::Failed(format!(
        "{} was not replaced: it has {}, and the controllers' metadata does not continue that history. If \
         they have lost their data, restore them from this file; otherwise move it away, or name another file",
        path.display(),
        BackupSummary::new(&earlier, None).origin()
    )))
}

/// Returns the oldest of the backups that the new one supersedes, so that `keep` remain with the new one.
fn expired_backups(
    dir: &Path,
    (new_path, new): (&Path, &Backup),
    keep: NonZeroUsize,
    stored: &mut Stored,
) -> io::Result<Vec<PathBuf>> {
    let mut superseded = Vec::new();
    for path in list_backups(dir)?.into_iter().filter(|path| path != new_path) {
        match read_backup(&path) {
            Ok(earlier) if new.supersedes(&earlier) => superseded.push((earlier.order(), path)),
            _ => stored.not_superseded.push(path.display().to_string()),
        }
    }
    superseded.sort();
    Ok(superseded
        .into_iter()
        .rev()
        .skip(keep.get() - 1)
        .map(|(_, path)| path)
        .collect())
}

/// Deletes the temporary files of commands that were killed more than an hour ago.
fn remove_abandoned_files(dir: &Path, now_ms: i64) -> io::Result<()> {
    let newest = backup_name(now_ms.saturating_sub(3_600_000));
    for entry in OsDisk.list(dir)? {
        let target = entry
            .name
            .strip_suffix(".tmp")
            .and_then(|rest| rest.rsplit_once('.'));
        if target.is_some_and(|(name, _)| is_backup_name(name) && name < newest.as_str()) {
            remove_if_present(&dir.join(entry.name))?;
        }
    }
    Ok(())
}

/// Deletes a file, unless a concurrent backup was faster.
fn remove_if_present(path: &Path) -> io::Result<()> {
    match OsDisk.remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use ids::{MetadataOffset, Term};
    use metadata::snapshot::SnapshotHeader;

    use super::*;

    const HOUR_MS: i64 = 3_600_000;

    fn backup(founding_id: &str, offset: i64, hour: i64) -> Backup {
        Backup {
            cluster_id: "shop".into(),
            founding_id: founding_id.into(),
            release: "0.1.0".into(),
            created_ms: hour * HOUR_MS,
            position: SnapshotHeader {
                next_offset: MetadataOffset(offset),
                last_term: Term(1),
            },
            records: Vec::new(),
        }
    }

    fn keep_two(dir: &Path, backups: &[Backup]) -> Vec<i64> {
        let destination = Destination::new(dir, NonZeroUsize::new(2)).unwrap();
        for backup in backups {
            destination.store(backup).unwrap();
        }
        let kept = list_backups(dir)
            .unwrap()
            .into_iter()
            .filter_map(|path| read_backup(&path).ok());
        kept.map(|backup| backup.position.next_offset.0).collect()
    }

    #[test]
    fn retention_keeps_the_newest_metadata_even_if_the_clock_goes_back() {
        let dir = tempfile::tempdir().unwrap();
        let backups = [
            backup("a", 10, 8),
            backup("a", 20, 9),
            backup("a", 30, 2),
            backup("a", 40, 3),
        ];

        assert_eq!(keep_two(dir.path(), &backups), [30, 40]);
    }

    #[test]
    fn backups_of_a_cluster_that_was_bootstrapped_again_displace_no_earlier_backup() {
        let dir = tempfile::tempdir().unwrap();
        let backups = [
            backup("a", 10, 1),
            backup("a", 20, 2),
            backup("b", 100, 3),
            backup("b", 200, 4),
            backup("b", 300, 5),
        ];
        assert_eq!(keep_two(dir.path(), &backups), [10, 20, 200, 300]);

        let file = Destination::new(&dir.path().join("latest"), None).unwrap();
        file.store(&backups[0]).unwrap();
        file.store(&backups[1]).unwrap();
        file.store(&backups[2]).unwrap_err();
        assert_eq!(read_backup(&dir.path().join("latest")).unwrap(), backups[1]);
    }

    #[test]
    fn retention_deletes_no_other_file_except_abandoned_temporary_ones() {
        let dir = tempfile::tempdir().unwrap();
        let (damaged, copy) = (backup_name(0), "metadata-before-upgrade.backup".to_owned());
        let [abandoned, in_progress] = [1, 7].map(|hour| format!("{}.5f.tmp", backup_name(hour * HOUR_MS)));
        fs::write(dir.path().join(&damaged), "damaged").unwrap();
        for name in [&copy, &abandoned, &in_progress] {
            fs::write(dir.path().join(name), backup("a", 1, 0).encode()).unwrap();
        }

        keep_two(
            dir.path(),
            &[backup("a", 10, 5), backup("a", 20, 6), backup("a", 30, 7)],
        );

        let exists = [damaged, copy, abandoned, in_progress].map(|name| dir.path().join(name).exists());
        assert_eq!(exists, [true, true, false, true]);
    }

    #[test]
    fn a_path_that_cannot_take_a_backup_is_a_usage_error() {
        let dir = tempfile::tempdir().unwrap();
        let _socket = std::os::unix::net::UnixListener::bind(dir.path().join("socket")).unwrap();

        for (name, keep) in [("socket", 0), ("missing/", 0), ("file", 3)] {
            let error = Destination::new(&dir.path().join(name), NonZeroUsize::new(keep)).unwrap_err();
            assert_eq!(error.exit_code(), 2, "{name}");
        }
    }
}

//! Installs a stored seed at startup, before the controller votes or serves.
//!
//! The new founding ID in `meta.properties` is the commit point. After a crash before it, the next start moves the
//! partial log away and installs the seed again. After a crash behind it, the next start only deletes the seed.

use std::io;
use std::path::Path;

use host::Disk;

use super::{LOG_DIR, RecoveryError, SYNC_CHECKPOINT_FILE, StartupRecovery, create_backup_dir};
use crate::quorum::{RaftStorage, SnapshotContents};
use crate::restore::seed::{Seed, seed_path};

impl StartupRecovery<'_> {
    /// Installs the stored seed, if there is one, and returns the storage that it started.
    pub(super) async fn install_stored_seed(&mut self) -> Result<Option<RaftStorage>, RecoveryError> {
        let disk = self.disk.clone();
        let dir = self.directory.path().to_owned();
        let unusable = |reason| RecoveryError::UnusableSeed(seed_path(&dir), reason);
        let seed = match Seed::load(disk.as_ref(), &dir) {
            Ok(Some(seed)) => seed,
            Ok(None) => return Ok(None),
            Err(fault) if fault.kind() == io::ErrorKind::InvalidData => {
                return Err(unusable(fault.to_string()));
            }
            Err(fault) => return Err(fault.into()),
        };
        let mut storage = None;
        if self.directory.founding_id() != Some(&seed.header.founding) {
            let validated = seed.validate(self.settings.node_id, self.settings.cluster_id.as_deref());
            let directory_id = validated.map_err(unusable)?.unwrap_or(self.directory.id());
            storage = Some(self.replace_log(&seed).await?);
            let Seed { header, backup } = &seed;
            self.directory
                .set_identity(directory_id, &backup.cluster_id, &header.founding)?;
            tracing::warn!(
                cluster_id = backup.cluster_id,
                offset = backup.position.next_offset.0,
                term = header.term,
                "restored the metadata from a backup"
            );
        }
        disk.remove_file(&seed_path(&dir))?;
        disk.sync_dir(&dir)?;
        Ok(storage)
    }

    async fn replace_log(&self, seed: &Seed) -> Result<RaftStorage, RecoveryError> {
        let disk = self.disk.as_ref();
        let dir = self.directory.path();
        keep_old_log(disk, dir)?;
        let mut storage = RaftStorage::open_with_retry(&self.disk, &self.layout).await?;
        let contents = SnapshotContents {
            next_offset: seed.backup.position.next_offset.0,
            last_term: seed.backup.position.last_term.0,
            records: seed.backup.records.clone(),
        };
        (storage.install_seed(self.settings.node_id, &seed.header, contents)).await?;
        seed.write_restore_point(disk, &dir.join(LOG_DIR))?;
        disk.sync_dir(dir)?;
        Ok(storage)
    }
}

/// Moves the log and its checkpoint to a new `replaced-N` directory.
fn keep_old_log(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let mut present = Vec::new();
    for name in [LOG_DIR, SYNC_CHECKPOINT_FILE] {
        present.extend(disk.exists(&dir.join(name))?.then_some(name));
    }
    if present.is_empty() {
        return Ok(());
    }
    let kept_as = create_backup_dir(disk, dir, super::REPLACED_DIR_PREFIX)?;
    for name in present {
        disk.rename(&dir.join(name), &kept_as.join(name))?;
    }
    disk.sync_dir(&kept_as)?;
    disk.sync_dir(dir)?;
    tracing::info!(kept_as = %kept_as.display(), "renamed and kept the metadata log that a restore replaces");
    Ok(())
}

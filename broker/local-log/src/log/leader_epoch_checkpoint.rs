//! Maintains a log's leader epochs, both for readers and in `leader-epoch-checkpoint`.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::Disk;

use super::{EpochCheckpointState, Log};
use crate::checkpoint;
use crate::errors::LogFault;
use crate::files::{EPOCH_CHECKPOINT, replace_unsynced};
use crate::leader_epoch_cache::{EpochChange, LeaderEpochCache};
use ids::{LeaderEpoch, Offset};

impl Log {
    /// Records that this leader epoch starts at the log end offset (L-54). An epoch that is not newer than the latest
    /// is ignored. Readers see it immediately, but the file is written only with the epoch's first record. A restart
    /// discards an epoch without records anyway (L-20), and a broker may become leader of thousands of logs at once.
    pub fn assign_epoch_start(&mut self, epoch: LeaderEpoch) {
        if let Some(epochs) = self.epochs_with(epoch, self.bounds.log_end) {
            self.epochs = Arc::new(epochs);
            self.epoch_checkpoint = EpochCheckpointState::Stale;
            self.publish_snapshot();
        }
    }

    /// Ensures that the file has an epoch before its first record is written, whether the epoch started with
    /// [`Log::assign_epoch_start`] or starts with this record.
    pub(super) fn write_epoch(&mut self, epoch: LeaderEpoch, start: Offset) -> Result<(), LogFault> {
        match (self.epochs_with(epoch, start), self.epoch_checkpoint) {
            (Some(epochs), _) => self.replace_epochs(epochs),
            (None, EpochCheckpointState::Stale) => self.replace_epochs((*self.epochs).clone()),
            (None, EpochCheckpointState::Current) => Ok(()),
        }
    }

    /// Returns the cache with one more epoch, if that epoch is newer than all others.
    fn epochs_with(&self, epoch: LeaderEpoch, start: Offset) -> Option<LeaderEpochCache> {
        if self.epochs.latest().is_some_and(|latest| epoch <= latest) {
            return None;
        }
        let mut epochs = (*self.epochs).clone();
        (epochs.assign(epoch, start) == EpochChange::Changed).then_some(epochs)
    }

    /// Writes the epochs and publishes them to readers. The file is not synced here, because recovery can rebuild it
    /// from the batches.
    fn replace_epochs(&mut self, epochs: LeaderEpochCache) -> Result<(), LogFault> {
        let path = write_epochs(&*self.host.disk, &self.dir, &epochs)?;
        self.mark_unsynced(path);
        self.epoch_checkpoint = EpochCheckpointState::Current;
        self.epochs = Arc::new(epochs);
        self.publish_snapshot();
        Ok(())
    }

    /// Publishes a cache whose oldest or newest epochs were removed. On a full disk, the file is written with the next
    /// record instead. Deleting records is what frees space, and a restart discards epochs outside the log anyway.
    pub(super) fn truncate_epochs(&mut self, epochs: LeaderEpochCache) -> Result<(), LogFault> {
        if self.has_directory() {
            match self.replace_epochs(epochs.clone()) {
                Err(fault) if fault.is_retriable() => {}
                done => return done,
            }
        }
        self.epochs = Arc::new(epochs);
        self.epoch_checkpoint = EpochCheckpointState::Stale;
        Ok(())
    }
}

/// Replaces `leader-epoch-checkpoint`, and returns its path.
pub(crate) fn write_epochs(
    disk: &dyn Disk,
    dir: &Path,
    epochs: &LeaderEpochCache,
) -> Result<PathBuf, LogFault> {
    let path = dir.join(EPOCH_CHECKPOINT);
    replace_unsynced(
        disk,
        &path,
        checkpoint::format_epochs(epochs.entries()).as_bytes(),
    )?;
    Ok(path)
}

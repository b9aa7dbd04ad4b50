//! The leader epochs of a log, as readers see them and as `leader-epoch-checkpoint` says.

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
    /// Notes that this leader epoch begins at the log end (L-54). An epoch that is not newer than the latest changes
    /// nothing. Readers see it at once; the file is told with the first record of the epoch. An epoch without a record is
    /// forgotten by a restart anyway (L-20), and a broker may begin to lead thousands of logs in one moment.
    pub fn assign_epoch_start(&mut self, epoch: LeaderEpoch) {
        if let Some(epochs) = self.epochs_with(epoch, self.bounds.log_end) {
            self.epochs = Arc::new(epochs);
            self.epoch_checkpoint = EpochCheckpointState::Stale;
            self.publish_snapshot();
        }
    }

    /// Makes sure that the file has an epoch before its first record is written, whether it began with
    /// [`Log::assign_epoch_start`] or begins with this record.
    pub(super) fn write_epoch(&mut self, epoch: LeaderEpoch, start: Offset) -> Result<(), LogFault> {
        match (self.epochs_with(epoch, start), self.epoch_checkpoint) {
            (Some(epochs), _) => self.replace_epochs(epochs),
            (None, EpochCheckpointState::Stale) => self.replace_epochs((*self.epochs).clone()),
            (None, EpochCheckpointState::Current) => Ok(()),
        }
    }

    /// The history with one more epoch, if it is newer than all of them.
    fn epochs_with(&self, epoch: LeaderEpoch, start: Offset) -> Option<LeaderEpochCache> {
        if self.epochs.latest().is_some_and(|latest| epoch <= latest) {
            return None;
        }
        let mut epochs = (*self.epochs).clone();
        (epochs.assign(epoch, start) == EpochChange::Changed).then_some(epochs)
    }

    /// Writes the history down and shows it to readers. It is not synced here: after a power loss it can be built again
    /// from the batches.
    fn replace_epochs(&mut self, epochs: LeaderEpochCache) -> Result<(), LogFault> {
        let path = write_epochs(&*self.host.disk, &self.dir, &epochs)?;
        self.mark_unsynced(path);
        self.epoch_checkpoint = EpochCheckpointState::Current;
        self.epochs = Arc::new(epochs);
        self.publish_snapshot();
        Ok(())
    }

    /// Shows a history from which the oldest or the newest epochs are gone. Where a full disk has no room for it, the file is
    /// told with the next record: deleting records is what makes room, and a restart forgets what lies before the log's start
    /// and behind its end anyway.
    pub(super) fn truncate_epochs(&mut self, epochs: LeaderEpochCache) -> Result<(), LogFault> {
        match self.replace_epochs(epochs.clone()) {
            Err(fault) if fault.is_retriable() => {
                self.epochs = Arc::new(epochs);
                self.epoch_checkpoint = EpochCheckpointState::Stale;
                Ok(())
            }
            done => done,
        }
    }
}

/// Replaces the file.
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

//! `committed-epoch-checkpoint`: the leader epoch of the last record below each checkpointed high watermark.
//!
//! A log that has lost that record can tell from it whether a leader has other records at the same offsets. The file is
//! written before the high watermarks, so an epoch is never older than its high watermark.

use std::collections::BTreeMap;

use super::LogDir;
use crate::checkpoint::{self, CommittedEpoch};
use crate::errors::LogFault;
use crate::types::TopicPartition;

const COMMITTED_EPOCHS: &str = "committed-epoch-checkpoint";

impl LogDir {
    pub(super) fn load_committed_epochs(&mut self) -> Result<(), LogFault> {
        self.committed_epochs = self.read_checkpoint(COMMITTED_EPOCHS, checkpoint::parse_committed_epochs)?;
        Ok(())
    }

    /// Returns the checkpointed epoch.
    pub fn committed_epoch(&self, partition: &TopicPartition) -> Option<CommittedEpoch> {
        self.committed_epochs.get(partition).copied()
    }

    /// Writes the checkpoint if any of these epochs is new, which is rare. Call it before their high watermarks are written.
    ///
    /// # Errors
    /// I/O errors. The checkpoint is then unchanged.
    pub fn update_committed_epochs(
        &mut self,
        epochs: &[(&TopicPartition, CommittedEpoch)],
    ) -> Result<(), LogFault> {
        let is_stored = |(partition, epoch): &(&TopicPartition, CommittedEpoch)| {
            self.committed_epoch(partition) == Some(*epoch)
        };
        if epochs.iter().all(is_stored) {
            return Ok(());
        }
        let mut updated: BTreeMap<TopicPartition, CommittedEpoch> = self.committed_epochs.clone();
        updated.retain(|partition, _| self.high_watermarks.contains_key(partition));
        updated.extend(
            epochs
                .iter()
                .map(|(partition, epoch)| ((*partition).clone(), *epoch)),
        );
        let path = self.path.join(COMMITTED_EPOCHS);
        let text = checkpoint::format_committed_epochs(&updated);
        host::replace_file(&*self.host.disk, &path, text.as_bytes()).map_err(LogFault::io("write", &path))?;
        self.committed_epochs = updated;
        Ok(())
    }
}

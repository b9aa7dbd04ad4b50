//! `committed-epoch-checkpoint`: the leader epoch of the last record below each checkpointed high watermark.
//!
//! A log that has lost that record can tell from it whether a leader has other records at the same offsets. The file is
//! written before the high watermarks, so an epoch is never older than its high watermark.

use std::collections::BTreeMap;

use super::{COMMITTED_EPOCHS, LogDir};
use crate::checkpoint::{self, CommittedEpoch};
use crate::errors::LogFault;
use crate::types::TopicPartition;

impl LogDir {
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
        self.replace_committed_epochs(updated)
    }

    /// Removes an entry, whose log start offset must not outlive its log.
    pub(super) fn remove_committed_epoch(&mut self, partition: &TopicPartition) -> Result<(), LogFault> {
        if !self.committed_epochs.contains_key(partition) {
            return Ok(());
        }
        let mut rest = self.committed_epochs.clone();
        // A recreated topic would otherwise rewrite the file once for each of its partitions.
        rest.retain(|other, _| {
            other != partition && self.high_watermarks.contains_key(other) && !self.deleted.contains(other)
        });
        self.replace_committed_epochs(rest)
    }

    fn replace_committed_epochs(
        &mut self,
        epochs: BTreeMap<TopicPartition, CommittedEpoch>,
    ) -> Result<(), LogFault> {
        self.write_checkpoint(COMMITTED_EPOCHS, &checkpoint::format_committed_epochs(&epochs))?;
        self.committed_epochs = epochs;
        Ok(())
    }
}

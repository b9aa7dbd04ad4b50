//! The per-log offsets for the checkpoints, and their invalidation by truncation.

use std::collections::BTreeMap;

use ids::Offset;
use local_log::{CommittedEpoch, TopicPartition};

use super::directory::DirIndex;

/// The offsets of one log that are checkpointed periodically.
#[derive(Clone, Debug)]
pub struct CheckpointOffsets {
    pub partition: TopicPartition,
    pub dir: DirIndex,
    /// All records below this offset are durable.
    pub recovery_point: Offset,
    pub log_start: Offset,
    pub high_watermark: Offset,
    /// `None` if no record was ever committed.
    pub committed_epoch: Option<CommittedEpoch>,
    /// All records below this offset are compacted.
    pub cleaned_upto: Offset,
    /// The truncation count when these offsets were collected.
    pub truncations: u64,
}

/// Tracks truncations, which invalidate checkpoint offsets collected earlier.
#[derive(Debug, Default)]
pub struct Truncations {
    count: u64,
    /// The value of `count` after each log's last truncation.
    last_truncation: BTreeMap<TopicPartition, u64>,
}

impl Truncations {
    /// Returns the number of truncations so far, for [`CheckpointOffsets::truncations`].
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Records a truncation, which invalidates the log's earlier offsets.
    pub fn invalidate(&mut self, partition: &TopicPartition) {
        self.count += 1;
        self.last_truncation.insert(partition.clone(), self.count);
    }

    /// Forgets a deleted log.
    pub fn forget(&mut self, partition: &TopicPartition) {
        self.last_truncation.remove(partition);
    }

    /// Returns true if the log was truncated after `entry` was collected.
    pub fn is_stale(&self, entry: &CheckpointOffsets) -> bool {
        let since = self.last_truncation.get(&entry.partition);
        since.is_some_and(|since| entry.truncations < *since)
    }
}

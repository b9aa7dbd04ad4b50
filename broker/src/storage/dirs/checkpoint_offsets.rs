//! What is noted of each log for the checkpoints, and when a note became void because its log was cut.

use std::collections::BTreeMap;

use ids::Offset;
use partition_log::TopicPartition;

use super::directory::DirIndex;

/// What is written down regularly about one log.
#[derive(Clone, Debug)]
pub struct CheckpointOffsets {
    pub partition: TopicPartition,
    /// In which directory.
    pub dir: DirIndex,
    /// Everything before is durable.
    pub recovery_point: Offset,
    /// First readable offset.
    pub log_start: Offset,
    /// Everything before is committed.
    pub high_watermark: Offset,
    /// Everything before is compacted.
    pub cleaned_upto: Offset,
    /// How often logs had been cut when this was noted.
    pub truncations: u64,
}

/// When the marks of a log became void that were noted before.
#[derive(Debug, Default)]
pub struct Truncations {
    count: u64,
    /// By the count after the cut.
    last_truncation: BTreeMap<TopicPartition, u64>,
}

impl Truncations {
    /// How often logs have been cut so far, for [`CheckpointOffsets::truncations`].
    pub fn count(&self) -> u64 {
        self.count
    }

    /// This log is cut: what was noted of it before is void.
    pub fn invalidate(&mut self, partition: &TopicPartition) {
        self.count += 1;
        self.last_truncation.insert(partition.clone(), self.count);
    }

    /// There is no log of this name any more.
    pub fn forget(&mut self, partition: &TopicPartition) {
        self.last_truncation.remove(partition);
    }

    /// Whether its log was cut after this was noted.
    pub fn is_stale(&self, entry: &CheckpointOffsets) -> bool {
        let since = self.last_truncation.get(&entry.partition);
        since.is_some_and(|since| entry.truncations < *since)
    }
}

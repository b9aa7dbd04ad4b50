//! The partitions as a broker describes them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use serde::Serialize;
use text::amounts::{format_bytes, format_ids};

/// A summary of the cluster's partitions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct PartitionsView {
    pub count: usize,
    pub leaderless: Vec<UnhealthyPartition>,
    /// Partitions below `min.insync.replicas`. `None` if that setting could not be read.
    pub under_min_in_sync: Option<Vec<UnhealthyPartition>>,
    /// The number of partitions without a full ISR. Replicas that a reassignment is adding do not count.
    pub under_replicated: usize,
    /// Those partitions.
    pub under_replicated_partitions: Vec<UnhealthyPartition>,
    /// The reassignments in progress. `None` if they could not be queried.
    pub reassigning: Option<Vec<ReassignmentView>>,
    /// The `min.insync.replicas` of each topic, which the metadata lacks if it is set only in the brokers' files.
    #[serde(skip)]
    pub min_isrs: BTreeMap<String, usize>,
}

/// A reassignment in progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ReassignmentView {
    pub topic: String,
    pub partition: i32,
    /// The old and the new replicas.
    pub replicas: Vec<i32>,
    pub adding: Vec<i32>,
    pub removing: Vec<i32>,
}

/// A partition that is leaderless or has too few in-sync replicas.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct UnhealthyPartition {
    pub topic: String,
    pub partition: i32,
    pub replicas: Vec<i32>,
    pub in_sync: Vec<i32>,
    /// The required ISR size, if known.
    pub min_in_sync: Option<usize>,
    /// The replicas that are offline.
    pub offline: Vec<i32>,
    /// The ELR, if known. Only queried for leaderless partitions.
    pub eligible: Option<Vec<i32>>,
    /// The last known leaders, if known. Only queried for leaderless partitions.
    pub last_leaders: Option<Vec<i32>>,
}

/// The replication of a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Replication {
    pub topic: String,
    /// The lowest and the highest intended replication factor of its partitions.
    pub factors: RangeInclusive<usize>,
    pub min_isr: usize,
    /// The registered brokers that can host its replicas.
    pub brokers: usize,
}

/// A transaction that no coordinator will end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HangingTransaction {
    pub topic: String,
    pub partition: i32,
    pub producer_id: i64,
    pub start_offset: i64,
    /// The timestamp of its last record.
    pub last_written_ms: Option<i64>,
    pub abort_command: String,
}

/// A transaction that its producer or its coordinator has yet to end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenTransaction {
    pub topic: String,
    pub partition: i32,
    pub start_offset: i64,
    pub since_ms: Option<i64>,
    /// Completes the words "it ends".
    pub ends: String,
}

/// The records that wait for the operator.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct PausedRetention {
    /// The number of topics whose retention and compaction are paused.
    pub topics: usize,
    /// The bytes that retention would delete now, per topic and summed over all replicas and the object store.
    pub expired_bytes: BTreeMap<String, u64>,
    /// The topics that would be compacted.
    pub compacted_topics: Vec<String>,
    /// The brokers whose replicas are missing from `expired_bytes`.
    pub uncounted_brokers: BTreeSet<i32>,
}

impl PausedRetention {
    /// Describes how much retention would delete.
    pub fn amount(&self) -> String {
        let mut text = format!(
            "retention would now delete {} of records across all replicas",
            format_bytes(self.expired_bytes.values().sum())
        );
        if !self.uncounted_brokers.is_empty() {
            let ids: Vec<i32> = self.uncounted_brokers.iter().copied().collect();
            text += &format!(", not counting brokers {}", format_ids(&ids));
        }
        text
    }
}

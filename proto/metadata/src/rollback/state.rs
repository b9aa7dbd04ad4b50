//! The state that the metadata keeps about its most recent rollback.

use std::collections::BTreeMap;

use ids::{BrokerId, LeaderEpoch, MetadataOffset, Offset, PartitionId, TopicId};
use imbl::{OrdMap, OrdSet};

use super::Counters;

/// The most recent rollback, and the elections that still wait because of it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RollbackImage {
    pub last: Option<Rollback>,
    /// The partitions whose ISR was discarded. An entry ends when the partition gets an ISR or an ELR again.
    pub deferred: OrdMap<PartitionId, ReportedLogs>,
    /// The tiered topics from before the rollback that were deleted after it. Nothing else tells their objects from those
    /// of a topic that the rollback has lost.
    pub deleted_topics: OrdSet<TopicId>,
}

/// A rollback that the controllers know of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rollback {
    /// The offset at which the counters were raised. A lost history forked at or before it.
    pub offset: MetadataOffset,
    /// The values that the counters were raised to.
    pub raised_to: Counters,
    /// An operator has accepted the loss, so brokers that followed the lost history may rejoin.
    pub is_accepted: bool,
    /// Some partition was served from the old metadata before the rollback was noticed. The two histories may then have
    /// written different records in the same leader epoch.
    pub may_share_epochs: bool,
    /// `min.insync.replicas` changed while elections were deferred, or may have been raised before. Its current value then
    /// does not tell how many replicas have a committed record.
    pub min_isr_changed: bool,
    /// The lost history may have kept records longer than this one does, so retention and compaction wait for an operator.
    pub is_retention_paused: bool,
}

/// The report of each broker that has reported on a partition.
pub type ReportedLogs = BTreeMap<BrokerId, LogReport>;

/// What a broker has reported about its log of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogReport {
    Found(ReplicaLog),
    /// The broker has no log of the partition.
    Missing,
    /// The broker may have a log that it could not read. It reports again after a restart.
    Unreadable,
}

impl LogReport {
    /// Returns the log, if the broker could read one.
    #[must_use]
    pub fn log(self) -> Option<ReplicaLog> {
        match self {
            Self::Found(log) => Some(log),
            Self::Missing | Self::Unreadable => None,
        }
    }
}

/// The facts about a replica's log from which the best one is chosen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReplicaLog {
    /// The leader epoch of the last record. `None` for an empty log.
    pub last_epoch: Option<LeaderEpoch>,
    /// The offset at which `last_epoch` starts.
    pub last_epoch_start: Offset,
    pub log_end: Offset,
    /// The checkpointed high watermark, which lags after a crash.
    pub high_watermark: Offset,
    /// The log has not been in the ISR since it was created, or since it may have lost records, as in a crash.
    pub is_untrusted: bool,
}

impl ReplicaLog {
    /// Returns true if the last epoch of this log committed nothing, and a later leader committed the records of an earlier
    /// epoch in its place. That leader need not have written a record of its own, so the higher epoch alone proves nothing.
    #[must_use]
    pub fn is_superseded_by(&self, other: &Self) -> bool {
        self.is_contested_by(other) && self.last_epoch_start < other.high_watermark
    }

    /// Returns true if `other` has records of an earlier epoch where this log's last epoch is not known to have committed any.
    fn is_contested_by(&self, other: &Self) -> bool {
        other.last_epoch.is_some()
            && other.last_epoch < self.last_epoch
            && self.high_watermark <= self.last_epoch_start
            && self.last_epoch_start < other.log_end
    }
}

/// Returns true if two logs diverge above their high watermarks. A follower learns of a commit late, so a replica that has
/// not reported may be the only one that knows which log has the committed records.
#[must_use]
pub fn has_undecided_divergence(reported: &ReportedLogs) -> bool {
    let logs = || reported.values().filter_map(|report| report.log());
    logs().any(|log| {
        logs().any(|other| log.is_contested_by(&other)) && !logs().any(|other| log.is_superseded_by(&other))
    })
}

impl RollbackImage {
    /// Returns true until an operator confirms the retention settings that the last rollback has brought back.
    #[must_use]
    pub fn is_retention_paused(&self) -> bool {
        self.last.is_some_and(|last| last.is_retention_paused)
    }

    /// Returns the deferred elections that have no report from this broker.
    pub fn unreported_by(&self, broker: BrokerId) -> impl Iterator<Item = PartitionId> + '_ {
        let unreported = self
            .deferred
            .iter()
            .filter(move |(_, logs)| !logs.contains_key(&broker));
        unreported.map(|(id, _)| *id)
    }
}

//! Decides when a delayed fetch completes (F-13) and which events wake it (F-14), like Kafka's `DelayedFetch`. The
//! shell reads the partitions again on completion; this module only decides whether that is worthwhile.

use ids::{LeaderEpoch, Offset, PartitionId};

use super::FetchIsolation;
use crate::offsets::EpochEndOffset;
use crate::replica::{ReplicaView, ServingState};

/// A position in a log, precise enough to count the bytes between two positions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "LogOffsetMetadata")]
pub struct LogPosition {
    pub offset: Offset,
    /// The base offset of the segment.
    pub segment: Offset,
    /// Byte position within the segment.
    pub byte: u64,
}

/// One partition of a delayed fetch, as it was when the wait started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "FetchPartitionStatus")]
#[doc(alias = "DelayedFetch")]
pub struct DelayedFetchPartition {
    pub partition: PartitionId,
    /// The position to read from.
    pub from: LogPosition,
    pub bound: FetchIsolation,
    /// The request's byte limit for this partition.
    pub max_bytes: u64,
    /// The leader epoch when the wait started.
    pub leader_epoch: LeaderEpoch,
    pub at_leader: AtLeader,
}

/// The role of the replica that served a read: leader (`Yes`) or follower (`No`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AtLeader {
    Yes,
    No,
}

/// The state of a partition when a delayed fetch wakes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionSnapshot<'a> {
    /// `None` if the replica is no longer on this broker.
    pub view: Option<&'a ReplicaView>,
    /// The current end of what the client may read.
    pub bound: LogPosition,
    /// Set if the client's log diverges from the local log.
    pub diverging: Option<EpochEndOffset>,
    /// A throttled replica gets no data and does not complete the fetch (F-16).
    pub throttled: Throttled,
}

/// The replication throttle state of a fetching replica (F-16).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Throttled {
    Yes,
    No,
}

/// The contribution of one partition to a delayed fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionReadiness {
    /// Respond now, because the client must be notified of a change.
    CompleteNow,
    /// This many bytes are available.
    Bytes(u64),
}

impl DelayedFetchPartition {
    /// Checks the partition again (F-13).
    #[must_use]
    pub fn readiness(&self, now: &PartitionSnapshot<'_>) -> PartitionReadiness {
        let Some(view) = now.view else {
            return PartitionReadiness::CompleteNow;
        };
        let is_leader = matches!(view.serving, ServingState::Leader { .. });
        let same_role = is_leader == (self.at_leader == AtLeader::Yes);
        let unusable = view.serving == ServingState::Offline || view.leader_epoch != self.leader_epoch;
        if unusable || !same_role || now.diverging.is_some() {
            return PartitionReadiness::CompleteNow;
        }
        if now.bound.offset < self.from.offset {
            return PartitionReadiness::CompleteNow; // The log was truncated below the fetch offset.
        }
        if now.throttled == Throttled::Yes {
            return PartitionReadiness::Bytes(0);
        }
        if self.from.segment < now.bound.segment {
            return PartitionReadiness::CompleteNow; // A segment was rolled, so at least the rest of the old segment is available.
        }
        if now.bound.offset == self.from.offset {
            return PartitionReadiness::Bytes(0);
        }
        PartitionReadiness::Bytes(now.bound.byte.saturating_sub(self.from.byte).min(self.max_bytes))
    }
}

/// Returns true if a delayed fetch can complete, given the readiness of its partitions and its minimum bytes (F-13).
#[must_use]
pub fn can_complete(partitions: impl IntoIterator<Item = PartitionReadiness>, min: u64) -> bool {
    let mut bytes: u64 = 0;
    for partition in partitions {
        match partition {
            PartitionReadiness::CompleteNow => return true,
            PartitionReadiness::Bytes(more) => bytes = bytes.saturating_add(more),
        }
    }
    min <= bytes
}

/// A log event that may wake delayed fetches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WakeReason {
    Appended,
    /// The high watermark moved, on the leader or on a follower that learned it from the leader.
    HighWatermarkMoved,
    /// The role, leader or leader epoch changed, or the replica was removed.
    RoleChanged,
}

/// Returns true if a delayed fetch with this isolation must be checked again after the event (F-14).
#[must_use]
pub fn should_wake(wake: WakeReason, bound: FetchIsolation) -> bool {
    match (wake, bound) {
        (WakeReason::RoleChanged, _)
        | (WakeReason::Appended, FetchIsolation::LogEnd)
        | (WakeReason::HighWatermarkMoved, FetchIsolation::HighWatermark | FetchIsolation::LastStable) => {
            true
        }
        (WakeReason::Appended, FetchIsolation::HighWatermark | FetchIsolation::LastStable)
        | (WakeReason::HighWatermarkMoved, FetchIsolation::LogEnd) => false,
    }
}

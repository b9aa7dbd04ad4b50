//! When a fetch that waits is answered (F-13), and what wakes it (F-14). On waking, the partitions are read again;
//! here it is only decided whether that is worth it.

use ids::{LeaderEpoch, Offset, PartitionId};

use super::FetchIsolation;
use crate::offsets::EpochEndOffset;
use crate::replica::{ReplicaView, ServingState};

/// A place in a log, precise enough to count bytes between two of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "LogOffsetMetadata")]
pub struct LogPosition {
    /// The record.
    pub offset: Offset,
    /// The segment that holds it, by its base offset.
    pub segment: Offset,
    /// Byte position within the segment.
    pub byte: u64,
}

/// One partition of a fetch that waits, as it was when the wait began.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "FetchPartitionStatus")]
#[doc(alias = "DelayedFetch")]
pub struct DelayedFetchPartition {
    /// Which partition.
    pub partition: PartitionId,
    /// From where it is read.
    pub from: LogPosition,
    /// Up to which end.
    pub bound: FetchIsolation,
    /// At most so many bytes count (the request's limit for the partition).
    pub max_bytes: u64,
    /// The leadership under which the wait began.
    pub leader_epoch: LeaderEpoch,
    /// Whether it was read at the leader.
    pub at_leader: AtLeader,
}

/// Where a read was served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AtLeader {
    /// By the leader.
    Yes,
    /// By a follower.
    No,
}

/// What a partition looks like on waking.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionSnapshot<'a> {
    /// The replica; absent if it has left this broker.
    pub view: Option<&'a ReplicaView>,
    /// Where the reader's bound is now.
    pub bound: LogPosition,
    /// The reader's history leaves ours here.
    pub diverging: Option<EpochEndOffset>,
    /// Whether the reader's traffic is held back at the moment: it then gets nothing and does not end the wait (F-16).
    pub throttled: Throttled,
}

/// Whether a replica's traffic is held back (F-16).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Throttled {
    /// It is.
    Yes,
    /// It is not.
    No,
}

/// What one partition adds to a waiting fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionReadiness {
    /// Answer now: the reader must be told something.
    CompleteNow,
    /// So many bytes are there.
    Bytes(u64),
}

impl DelayedFetchPartition {
    /// Looks at the partition again (F-13).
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
            return PartitionReadiness::CompleteNow; // The log was truncated below the reader.
        }
        if now.throttled == Throttled::Yes {
            return PartitionReadiness::Bytes(0);
        }
        if self.from.segment < now.bound.segment {
            return PartitionReadiness::CompleteNow; // A segment was rolled: at least the rest of the old one is there.
        }
        if now.bound.offset == self.from.offset {
            return PartitionReadiness::Bytes(0);
        }
        PartitionReadiness::Bytes(now.bound.byte.saturating_sub(self.from.byte).min(self.max_bytes))
    }
}

/// Whether a waiting fetch is answered, given what each of its partitions adds and the least that it waits for (F-13).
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

/// What happened to a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WakeReason {
    /// It grew.
    Appended,
    /// The watermark moved, here or as the leader said.
    HighWatermarkMoved,
    /// Role, leader or epoch changed, or the replica left.
    RoleChanged,
}

/// Whether a fetch that waits for a bound must look again after that (F-14).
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

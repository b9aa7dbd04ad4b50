//! Fetch validation: which clients may read at this replica, up to which offset, and whether their logs diverge. Works
//! on offsets only. This module must not touch records.

mod budget;
mod delayed_fetch;
mod replica_selector;
#[cfg(test)]
mod tests;

use ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, TopicId};

pub use self::budget::{FetchBudget, FetchLimits, NegativeSize, PartitionLimit, ReadOutcome};
pub use self::delayed_fetch::{WakeReason, should_wake};
pub use self::replica_selector::ReplicaSelector;
use crate::mutants::{self, Mutant};
use crate::offsets::{EpochEndOffset, LogEnd, LogStart};
use crate::replica::{ReplicaAssignment, ReplicaRegistration, ReplicaView, ServingState};

/// The sender of a fetch request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchClient {
    Consumer {
        /// A consumer with client metadata can be redirected, so it may also read from a follower (F-4).
        client_metadata: ClientMetadata,
        isolation: IsolationLevel,
    },
    /// A replica of the partition (F-1).
    Follower {
        id: BrokerId,
        /// The broker epoch. Old Fetch versions do not carry it.
        epoch: Option<BrokerEpoch>,
    },
}

/// The presence of client metadata in a consumer's request (F-4).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientMetadata {
    /// Fetch version 11 or later.
    Present,
    /// An older request, or one that only the leader may serve.
    Absent,
}

/// A consumer's `isolation.level`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IsolationLevel {
    /// Reads up to the high watermark.
    ReadUncommitted,
    /// Reads up to the last stable offset.
    ReadCommitted,
}

/// The exclusive upper bound of what a client may read (F-7).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchIsolation {
    /// For followers.
    LogEnd,
    /// For `read_uncommitted` consumers.
    HighWatermark,
    /// For `read_committed` consumers.
    LastStable,
}

/// The leader epoch and topic ID that a request expects a partition to have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpectedPartition {
    /// `None` skips the check (F-3).
    pub leader_epoch: Option<LeaderEpoch>,
    /// `None` below Fetch version 13.
    pub topic: Option<TopicId>,
}

/// The current leader, returned with an error (F-6, KIP-951).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderHint {
    /// `None` if the partition has no leader.
    pub leader: Option<BrokerId>,
    /// The current leader epoch, or the last one if there is no leader.
    pub epoch: LeaderEpoch,
}

/// The reason why a fetch is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FetchRefusal {
    /// The request's topic ID differs from the replica's (F-2).
    #[error("the request has topic ID {given}, but the replica has topic ID {current}")]
    InconsistentTopicId { current: TopicId, given: TopicId },
    #[error("the log is offline")]
    LogOffline,
    /// The client's leader epoch is older than the current one (F-3).
    #[error("leader epoch {given} is fenced; the current leader epoch is {}", hint.epoch)]
    FencedLeaderEpoch { given: LeaderEpoch, hint: LeaderHint },
    /// The client's leader epoch is newer than this broker's (F-3).
    #[error("leader epoch {given} is newer than this broker's leader epoch {current}")]
    UnknownLeaderEpoch {
        given: LeaderEpoch,
        current: LeaderEpoch,
    },
    /// Only the leader may serve this client (F-4).
    #[error("this broker is not the leader; the leader is {:?} in leader epoch {}", hint.leader, hint.epoch)]
    NotLeader { hint: LeaderHint },
    /// The fetching broker is not a replica (F-5). The error code depends on whether it sent a leader epoch.
    #[error("broker {reader} is not a replica of the partition")]
    NotAReplica {
        reader: BrokerId,
        given: Option<LeaderEpoch>,
        hint: LeaderHint,
    },
    /// The fetch comes from an earlier incarnation of the broker (F-29).
    #[error("broker epoch {given} is stale; the registered epoch is {current}")]
    StaleBrokerEpoch {
        current: BrokerEpoch,
        given: BrokerEpoch,
        hint: LeaderHint,
    },
    /// The offset is outside the log, or the local log has no end offset for its epoch (L-44, F-22).
    #[error("offset {requested} is outside the log's range {}..{end}", start.0)]
    OffsetOutOfRange {
        requested: Offset,
        start: LogStart,
        end: LogEnd,
    },
}

/// Validates a fetch and returns how far the client may read (F-2 to F-7). The checks run in Kafka's order: topic ID,
/// leader epoch, replica role, client.
///
/// # Errors
/// The first check that fails.
pub fn validate_fetch(
    view: &ReplicaView,
    assignment: &ReplicaAssignment,
    reader: FetchClient,
    expected: ExpectedPartition,
) -> Result<FetchIsolation, FetchRefusal> {
    let current = assignment.partition.topic;
    if let Some(given) = expected.topic
        && given != current
    {
        return Err(FetchRefusal::InconsistentTopicId { current, given });
    }
    if view.serving == ServingState::Offline {
        return Err(FetchRefusal::LogOffline);
    }
    let hint = LeaderHint {
        leader: view.leader,
        epoch: view.leader_epoch,
    };
    check_leader_epoch(expected.leader_epoch, hint)?;
    let is_leader = matches!(view.serving, ServingState::Leader { .. });
    match reader {
        FetchClient::Consumer {
            client_metadata,
            isolation,
        } => {
            // The log of a diskless partition is incomplete until its takeover has ended.
            if !is_leader && (client_metadata == ClientMetadata::Absent || assignment.is_diskless()) {
                return Err(FetchRefusal::NotLeader { hint });
            }
            Ok(match isolation {
                _ if mutants::is_selected(Mutant::ReadPastWatermark) => FetchIsolation::LogEnd,
                IsolationLevel::ReadUncommitted => FetchIsolation::HighWatermark,
                IsolationLevel::ReadCommitted => FetchIsolation::LastStable,
            })
        }
        FetchClient::Follower { .. } if !is_leader => Err(FetchRefusal::NotLeader { hint }),
        FetchClient::Follower { id, epoch } => {
            if id == assignment.me || !assignment.state.replicas.contains(&id) {
                return Err(FetchRefusal::NotAReplica {
                    reader: id,
                    given: expected.leader_epoch,
                    hint,
                });
            }
            check_broker_epoch(epoch, assignment.registrations.get(&id), hint)?;
            Ok(FetchIsolation::LogEnd)
        }
    }
}

/// Compares the client's leader epoch with the local one (F-3). This check precedes the leadership check.
///
/// # Errors
/// [`FetchRefusal::FencedLeaderEpoch`] or [`FetchRefusal::UnknownLeaderEpoch`].
pub fn check_leader_epoch(given: Option<LeaderEpoch>, hint: LeaderHint) -> Result<(), FetchRefusal> {
    match given {
        Some(given) if given < hint.epoch => Err(FetchRefusal::FencedLeaderEpoch { given, hint }),
        Some(given) if hint.epoch < given => Err(FetchRefusal::UnknownLeaderEpoch {
            given,
            current: hint.epoch,
        }),
        Some(_) | None => Ok(()),
    }
}

fn check_broker_epoch(
    given: Option<BrokerEpoch>,
    registered: Option<&ReplicaRegistration>,
    hint: LeaderHint,
) -> Result<(), FetchRefusal> {
    match (given, registered) {
        (Some(given), Some(registered)) if given < registered.epoch => Err(FetchRefusal::StaleBrokerEpoch {
            current: registered.epoch,
            given,
            hint,
        }),
        _ => Ok(()),
    }
}

/// Checks that an offset is within the log (L-44).
///
/// # Errors
/// [`FetchRefusal::OffsetOutOfRange`].
pub fn check_offset_range(requested: Offset, start: LogStart, end: LogEnd) -> Result<(), FetchRefusal> {
    if requested < start.0 || end.0 < requested {
        return Err(FetchRefusal::OffsetOutOfRange {
            requested,
            start,
            end,
        });
    }
    Ok(())
}

/// Returns the epoch and offset at which the client's log diverges from the local log, if it does (F-22).
/// `last_fetched` is the epoch of the client's last record, and `found` is the local end offset for that epoch (L-51).
/// A diverging client must get no records, and its fetch must not count as progress.
///
/// # Errors
/// [`FetchRefusal::OffsetOutOfRange`] if `found` is `None` or the offset is below the log start offset. Both are
/// checked before divergence.
pub fn diverging_epoch(
    last_fetched: LeaderEpoch,
    requested: Offset,
    found: Option<EpochEndOffset>,
    start: LogStart,
    end: LogEnd,
) -> Result<Option<EpochEndOffset>, FetchRefusal> {
    let found = found.ok_or(FetchRefusal::OffsetOutOfRange {
        requested,
        start,
        end,
    })?;
    if requested < start.0 {
        return Err(FetchRefusal::OffsetOutOfRange {
            requested,
            start,
            end,
        });
    }
    let diverges = found.epoch < last_fetched || found.end < requested;
    Ok(diverges.then_some(found))
}

//! Reading: who may read what at this replica, how far, and whether the histories agree. Decides over offsets only;
//! must not touch records.

mod budget;
mod delayed_fetch;
mod list_offsets;
mod replica_selector;
#[cfg(test)]
mod tests;

use ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, TopicId};

pub use self::budget::{FetchBudget, FetchLimits, NegativeSize, PartitionLimit, ReadOutcome};
pub use self::delayed_fetch::{
    AtLeader, DelayedFetchPartition, LogPosition, PartitionReadiness, PartitionSnapshot, Throttled,
    WakeReason, can_complete, should_wake,
};
pub use self::list_offsets::{LeaderLog, ListOffsetsCaller, OffsetNotAvailable};
pub use self::replica_selector::ReplicaSelector;
use crate::mutants::{self, Mutant};
use crate::offsets::{EpochEndOffset, LogEnd, LogStart};
use crate::replica::{ReplicaAssignment, ReplicaRegistration, ReplicaView, ServingState};

/// Who reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchClient {
    /// A consumer.
    Consumer {
        /// Whether it can be sent to another replica, and so may also read at a follower (F-4).
        client_metadata: ClientMetadata,
        /// How far it may see.
        isolation: IsolationLevel,
    },
    /// A replica of the partition (F-1).
    Follower {
        /// Which broker.
        id: BrokerId,
        /// Which incarnation; old versions do not tell.
        epoch: Option<BrokerEpoch>,
    },
}

/// What a consumer's request tells of it (F-4).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientMetadata {
    /// A request that carries client metadata: Fetch from version 11 on.
    Present,
    /// An older request, or one that only the leader may answer.
    Absent,
}

/// How far a consumer may see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IsolationLevel {
    /// Up to the watermark.
    ReadUncommitted,
    /// Up to the first open transaction.
    ReadCommitted,
}

/// The end of what a reader may see, exclusive (F-7).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchIsolation {
    /// Followers see everything.
    LogEnd,
    /// Consumers see what is committed.
    HighWatermark,
    /// Or what is committed and belongs to no open transaction.
    LastStable,
}

/// What a request claims to know of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpectedPartition {
    /// The leader epoch the client believes in; absent: no claim (F-3).
    pub leader_epoch: Option<LeaderEpoch>,
    /// The identity under which it asks; absent below Fetch version 13.
    pub topic: Option<TopicId>,
}

/// Who leads, as evidence in a refusal (F-6, KIP-951).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderHint {
    /// Nobody, if absent.
    pub leader: Option<BrokerId>,
    /// In which epoch; that of the last leadership while nobody leads.
    pub epoch: LeaderEpoch,
}

/// Why nothing is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FetchRefusal {
    /// The identity is not that of the topic held here (F-2).
    #[error("the request has topic ID {given}, but the replica has topic ID {current}")]
    InconsistentTopicId {
        /// Held here.
        current: TopicId,
        /// Asked for.
        given: TopicId,
    },
    /// The log cannot be used.
    #[error("the log is offline")]
    LogOffline,
    /// The client's epoch is over (F-3).
    #[error("leader epoch {given} is fenced; the current leader epoch is {}", hint.epoch)]
    FencedLeaderEpoch {
        /// As given.
        given: LeaderEpoch,
        /// Who leads.
        hint: LeaderHint,
    },
    /// The client knows of a later leadership than this broker does (F-3).
    #[error("leader epoch {given} is newer than this broker's leader epoch {current}")]
    UnknownLeaderEpoch {
        /// As given.
        given: LeaderEpoch,
        /// Known here.
        current: LeaderEpoch,
    },
    /// This replica may not serve this reader (F-4).
    #[error("this broker is not the leader; the leader is {:?} in leader epoch {}", hint.leader, hint.epoch)]
    NotLeader {
        /// Who leads.
        hint: LeaderHint,
    },
    /// The reader holds no replica (F-5). Which error it is told depends on whether it gave an epoch.
    #[error("broker {reader} is not a replica of the partition")]
    NotAReplica {
        /// Who reads.
        reader: BrokerId,
        /// The leader epoch it gave.
        given: Option<LeaderEpoch>,
        /// Who leads.
        hint: LeaderHint,
    },
    /// A former incarnation reads (F-29).
    #[error("broker epoch {given} is stale; the registered epoch is {current}")]
    StaleBrokerEpoch {
        /// Registered.
        current: BrokerEpoch,
        /// As given.
        given: BrokerEpoch,
        /// Who leads.
        hint: LeaderHint,
    },
    /// The offset lies outside of the log, or its epoch has no end here (L-44, F-22).
    #[error("offset {requested} is outside the log's range {}..{end}", start.0)]
    OffsetOutOfRange {
        /// Asked for.
        requested: Offset,
        /// Log start.
        start: LogStart,
        /// Log end.
        end: LogEnd,
    },
}

/// Checks a read before it is done (F-2 to F-7): how far may this reader see? The checks stand in Kafka's order: the
/// identity, the epoch, who may serve, who reads.
///
/// # Errors
/// The first check that fails, with evidence.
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
            if !is_leader && client_metadata == ClientMetadata::Absent {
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

/// Compares the leader epoch that a client believes in with the one known here (F-3). Comes before the question who
/// leads.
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

/// Whether a log may be read from an offset (L-44).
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

/// Compares the reader's history with ours (F-22). `last_fetched` is the epoch of the reader's last record, `found` our
/// history's answer for it (L-51). Gives where the reader's history leaves ours; it must then be sent no records, and
/// its fetch does not count.
///
/// # Errors
/// [`FetchRefusal::OffsetOutOfRange`] if our history has no answer, or the offset lies before the log: that is checked
/// before the histories are compared.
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

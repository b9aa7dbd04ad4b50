//! The requests to a share coordinator and its replies, without their wire format (H-13).

use coordinator_shard::WriteError;
use groups_core::{ShareStateChange, ShareStateJob};
use ids::{LeaderEpoch, Offset};

use super::epoch_starts::EpochStarts;
use super::progress::Progress;
use super::record::{SharePartitionKey, StateEpoch, StoredState};

/// A request about one share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    pub key: SharePartitionKey,
    pub operation: Operation,
}

/// What a request does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Creates the state. Without an offset, the leader chooses one by `share.auto.offset.reset`.
    Initialize(StateEpoch, Option<Offset>),
    /// Like `Initialize`, for an administrator, who must not get a newer state instead.
    Reset(StateEpoch, Offset),
    /// Returns the state as far as it is about records in this leader's log, and fences the leaders of earlier epochs.
    Read(LeaderEpoch, EpochStarts),
    Write(StateUpdate),
    Delete,
    /// Returns the state, and changes nothing.
    Summarize,
}

/// A change that a partition leader wants to store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateUpdate {
    pub state_epoch: StateEpoch,
    pub leader_epoch: LeaderEpoch,
    pub change: Progress,
}

/// The reply to a request. Only [`Operation::Read`] and [`Operation::Summarize`] return a state.
pub type Reply = Result<Option<StoredState>, Refusal>;

/// The reason why a share coordinator rejects a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("a partition index or an epoch is negative")]
    NegativeNumber,
    #[error("the topic or partition does not exist")]
    UnknownPartition,
    #[error("the share partition is not initialised")]
    Uninitialized,
    #[error("the partition has a newer leader")]
    FencedLeaderEpoch,
    #[error("the share partition has been reset")]
    FencedStateEpoch,
    #[error(transparent)]
    WriteFailed(WriteError),
}

impl Request {
    /// Returns the requests that run a job of the group coordinator.
    pub fn for_job(job: &ShareStateJob) -> impl Iterator<Item = Self> {
        job.changes.iter().map(|(partition, change)| Self {
            key: SharePartitionKey {
                group: job.group.clone(),
                partition: *partition,
            },
            operation: match *change {
                ShareStateChange::Initialize(start) => Operation::Initialize(StateEpoch(job.epoch.0), start),
                ShareStateChange::Reset(start) => Operation::Reset(StateEpoch(job.epoch.0), start),
                ShareStateChange::Delete => Operation::Delete,
            },
        })
    }

    /// Returns true if a job's request has no need for a retry after this rejection. A group that finds a newer state
    /// than it wanted to create continues from that state.
    #[must_use]
    pub fn is_settled_by(&self, refusal: Refusal) -> bool {
        refusal == Refusal::FencedStateEpoch && matches!(self.operation, Operation::Initialize(..))
    }
}

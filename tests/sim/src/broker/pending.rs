//! Work in progress in a broker process: outbound requests, log writes and client requests.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use broker_core::fetch::{FetchIsolation, IsolationLevel, WakeReason, should_wake};
use broker_core::offsets::{HighWatermark, LogEnd, LogStart};
use broker_core::pipeline::{self, Pipeline};
use broker_core::replica::IsrProposal;
use broker_core::replica_fetcher::{self, PartitionFetch};
use broker_core::transaction::{TopicPartition, TransactionalId};
use broker_core::witness::Neighbour;
use bytes::Bytes;
use ids::{BrokerEpoch, BrokerId, LeaderEpoch, Moment, Offset, PartitionId};
use partition_log::{FutureLog, PartitionDir, RestartPoint, VerificationGuard};

use super::dirs::DirIndex;
use super::share_calls::ShareCall;
use crate::message::{CallKey, ClientError, ClientRequest, ResponseBody, StreamKey};

/// An outbound request that awaits its response.
pub(super) enum InFlight {
    Fetch(BrokerId, replica_fetcher::FetchRequestId),
    LeaderEnd(BrokerId, PartitionId, LeaderEpoch),
    LeaderStart(BrokerId, PartitionId, LeaderEpoch),
    AlterPartition(Vec<IsrProposal>),
    ProducerIds,
    AssignDirectories,
    MirrorAction,
    /// A witness probe, with the time that it was sent.
    Probe(Neighbour, Duration),
    /// A verification for a request that will write with this guard.
    Verify(RequestKey, VerificationGuard),
    /// A marker for the coordinator of this partition and leader epoch.
    WriteMarker((PartitionId, LeaderEpoch), TransactionalId, TopicPartition),
    ShareState(ShareCall),
}

/// A pending write to a follower's log.
pub(super) struct FollowerWrite {
    /// The leader whose fetcher requested the write.
    pub leader: BrokerId,
    pub partition: PartitionId,
    /// The leader epoch in which the write was requested.
    pub leader_epoch: LeaderEpoch,
    pub kind: FollowerWriteKind,
}

pub(super) enum FollowerWriteKind {
    Append {
        at: LogEnd,
        batches: Bytes,
        high_watermark: HighWatermark,
        last_stable: Offset,
        log_start: LogStart,
    },
    Truncate(LogEnd),
    TruncateFully(LogStart),
    RestartFromRemote(RestartPoint),
}

/// The requested moves of a broker.
#[derive(Default)]
pub(super) struct LogMoves {
    pub queued: VecDeque<(PartitionId, DirIndex)>,
    pub running: Option<RunningMove>,
}

/// The move of one log that is being copied.
pub(super) struct RunningMove {
    pub partition: PartitionId,
    pub to: DirIndex,
    pub future_dir: PartitionDir,
    pub copy: FutureLog,
}

/// A client's connection.
pub(super) struct Connection {
    pub pipeline: Pipeline,
    /// Requests that the client has sent and the broker has not read.
    pub socket: VecDeque<ClientRequest>,
    pub requests: BTreeMap<pipeline::RequestId, (ClientRequest, Moment)>,
    pub responses: BTreeMap<pipeline::RequestId, ResponseBody>,
    pub last_responded: Option<u64>,
    /// Effects to execute, in order. Effects that they cause are queued at the back.
    pub effects: VecDeque<pipeline::Effect>,
    /// Set while effects are being executed, so that nested calls only enqueue.
    pub is_applying: bool,
}

/// One request of one connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RequestKey {
    pub connection: StreamKey,
    pub request: pipeline::RequestId,
}

/// A Produce request that arrived before the metadata that it depends on.
pub(super) struct HeldProduce {
    pub handle: RequestKey,
    pub partition: PartitionId,
    pub arrived: Moment,
    /// The time to retry, unless an image is published earlier.
    pub until: Moment,
}

/// A fetch that waits.
pub(super) struct DelayedFetch {
    pub deadline: Duration,
    pub waiter: FetchWaiter,
}

/// The client of a delayed fetch.
#[derive(Clone)]
pub(super) enum FetchWaiter {
    Consumer(RequestKey, ConsumerFetch),
    Follower(
        CallKey,
        BrokerId,
        Option<BrokerEpoch>,
        Vec<(PartitionId, PartitionFetch)>,
    ),
}

/// A consumer's fetch: partition, offset, known leader epoch and isolation level.
pub(super) type ConsumerFetch = (PartitionId, Offset, Option<LeaderEpoch>, IsolationLevel);

impl DelayedFetch {
    /// Returns true if the fetch arrived on this connection.
    pub fn is_on_connection(&self, connection: StreamKey) -> bool {
        matches!(&self.waiter, FetchWaiter::Consumer(handle, _) if handle.connection == connection)
    }

    /// Returns true if this event on `partition` should wake the fetch.
    pub fn is_woken(&self, partition: PartitionId, wake: WakeReason) -> bool {
        match &self.waiter {
            FetchWaiter::Consumer(_, (fetched, ..)) => {
                *fetched == partition && should_wake(wake, FetchIsolation::HighWatermark)
            }
            FetchWaiter::Follower(_, _, _, fetches) => {
                fetches.iter().any(|(fetched, _)| *fetched == partition)
                    && should_wake(wake, FetchIsolation::LogEnd)
            }
        }
    }
}

/// The offsets of an appended batch, or the reason for its rejection.
pub(super) type AppendResult = Result<std::ops::Range<Offset>, ClientError>;

//! What a process has begun and not ended: questions to others, work on its way to logs, requests of clients.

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
use partition_log::VerificationGuard;

use crate::message::{CallKey, ClientRequest, ResponseBody, StreamKey};

/// A question that is open.
pub(super) enum InFlight {
    Fetch(BrokerId, replica_fetcher::FetchRequestId),
    LeaderEnd(BrokerId, PartitionId, LeaderEpoch),
    LeaderStart(BrokerId, PartitionId, LeaderEpoch),
    AlterPartition(Vec<IsrProposal>),
    ProducerIds,
    /// Of a witness, and when it went out.
    Probe(Neighbour, Duration),
    /// For a request that will write with this guard.
    Verify(RequestKey, VerificationGuard),
    /// For the post of this leadership.
    WriteMarker((PartitionId, LeaderEpoch), TransactionalId, TopicPartition),
}

/// Something to be done to a followed partition's log.
pub(super) struct FollowerWrite {
    /// Whose fetcher wants it.
    pub leader: BrokerId,
    pub partition: PartitionId,
    /// The leadership under which it was decided.
    pub leader_epoch: LeaderEpoch,
    pub kind: FollowerWriteKind,
}

pub(super) enum FollowerWriteKind {
    Append {
        at: LogEnd,
        batches: Bytes,
        high_watermark: HighWatermark,
        log_start: LogStart,
    },
    Truncate(LogEnd),
    TruncateFully(LogStart),
}

/// A client's connection.
pub(super) struct Connection {
    pub pipeline: Pipeline,
    /// Sent and not read yet.
    pub socket: VecDeque<ClientRequest>,
    pub requests: BTreeMap<pipeline::RequestId, (ClientRequest, Moment)>,
    pub responses: BTreeMap<pipeline::RequestId, ResponseBody>,
    pub last_responded: Option<u64>,
    /// To be carried out, in order: what one leads to comes behind those that are there.
    pub effects: VecDeque<pipeline::Effect>,
    /// Somebody carries them out: whoever adds more leaves them to him.
    pub is_applying: bool,
}

/// One request of one connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RequestKey {
    pub connection: StreamKey,
    pub request: pipeline::RequestId,
}

/// A Produce that came before the news it is about.
pub(super) struct HeldProduce {
    pub handle: RequestKey,
    pub partition: PartitionId,
    pub arrived: Moment,
    /// It is looked at again then, if nothing is published before.
    pub until: Moment,
}

/// A fetch that waits.
pub(super) struct DelayedFetch {
    pub deadline: Duration,
    pub waiter: FetchWaiter,
}

/// Who waits.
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

/// What a consumer wants: a partition, from where, the leader epoch that it knows, and how far.
pub(super) type ConsumerFetch = (PartitionId, Offset, Option<LeaderEpoch>, IsolationLevel);

impl DelayedFetch {
    /// Whether it came on this connection.
    pub fn is_on_connection(&self, connection: StreamKey) -> bool {
        matches!(&self.waiter, FetchWaiter::Consumer(handle, _) if handle.connection == connection)
    }

    pub fn is_woken(&self, partition: PartitionId, wake: WakeReason) -> bool {
        match &self.waiter {
            FetchWaiter::Consumer(_, (expected, ..)) => {
                *expected == partition && should_wake(wake, FetchIsolation::HighWatermark)
            }
            FetchWaiter::Follower(_, _, _, fetches) => {
                fetches.iter().any(|(expected, _)| *expected == partition)
                    && should_wake(wake, FetchIsolation::LogEnd)
            }
        }
    }
}

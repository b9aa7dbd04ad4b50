//! What a process has begun and not ended: questions to others, work on its way to logs, requests of clients.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use broker_core::fetch::{FetchIsolation, IsolationLevel, WakeReason, should_wake};
use broker_core::fetcher::{self, PartitionFetch};
use broker_core::offsets::{HighWatermark, LogEnd, LogStart};
use broker_core::pipeline::{self, Pipeline};
use broker_core::replica::IsrProposal;
use broker_core::transaction::{TopicPartition, TransactionalId};
use broker_core::witness::Neighbour;
use bytes::Bytes;
use ids::{BrokerEpoch, BrokerId, LeaderEpoch, Moment, Offset, PartitionId};
use partition_log::VerificationGuard;

use crate::message::{CallKey, ClientAnswer, ClientRequest, StreamKey};

/// A question that is open.
pub(super) enum Errand {
    Fetch(BrokerId, fetcher::FetchRequestId),
    LeaderEnd(BrokerId, PartitionId, LeaderEpoch),
    LeaderStart(BrokerId, PartitionId, LeaderEpoch),
    InSync(Vec<IsrProposal>),
    ProducerIds,
    /// Of a witness, and when it went out.
    Watch(Neighbour, Duration),
    /// For a request that will write with this guard.
    Verify(Place, VerificationGuard),
    /// For the post of this leadership.
    Mark((PartitionId, LeaderEpoch), TransactionalId, TopicPartition),
}

/// Something to be done to a followed partition's log.
pub(super) struct Work {
    /// Whose fetcher wants it.
    pub leader: BrokerId,
    pub partition: PartitionId,
    /// The leadership under which it was decided.
    pub leader_epoch: LeaderEpoch,
    pub what: WorkKind,
}

pub(super) enum WorkKind {
    Append {
        at: LogEnd,
        batches: Bytes,
        watermark: HighWatermark,
        log_start: LogStart,
    },
    Truncate(LogEnd),
    Restart(LogStart),
}

/// A client's connection.
pub(super) struct Connection {
    pub pipeline: Pipeline,
    /// Sent and not read yet.
    pub socket: VecDeque<ClientRequest>,
    pub requests: BTreeMap<pipeline::RequestId, (ClientRequest, Moment)>,
    pub answers: BTreeMap<pipeline::RequestId, ClientAnswer>,
    pub last_answered: Option<u64>,
    /// To be carried out, in order: what one leads to comes behind those that are there.
    pub effects: VecDeque<pipeline::Effect>,
    /// Somebody carries them out: whoever adds more leaves them to him.
    pub carried: bool,
}

/// One request of one connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub connection: StreamKey,
    pub request: pipeline::RequestId,
}

/// A Produce that came before the news it is about.
pub(super) struct Held {
    pub place: Place,
    pub partition: PartitionId,
    pub arrived: Moment,
    /// It is looked at again then, if nothing is published before.
    pub until: Moment,
}

/// A fetch that waits.
pub(super) struct Parked {
    pub deadline: Duration,
    pub what: Waiting,
}

/// Who waits.
#[derive(Clone)]
pub(super) enum Waiting {
    Consumer(Place, Consume),
    Follower(
        CallKey,
        BrokerId,
        Option<BrokerEpoch>,
        Vec<(PartitionId, PartitionFetch)>,
    ),
}

/// What a consumer wants: a partition, from where, the leader epoch that it knows, and how far.
pub(super) type Consume = (PartitionId, Offset, Option<LeaderEpoch>, IsolationLevel);

impl Parked {
    /// Whether it came on this connection.
    pub fn is_of(&self, connection: StreamKey) -> bool {
        matches!(&self.what, Waiting::Consumer(place, _) if place.connection == connection)
    }

    pub fn is_woken(&self, partition: PartitionId, wake: WakeReason) -> bool {
        match &self.what {
            Waiting::Consumer(_, (wanted, ..)) => {
                *wanted == partition && should_wake(wake, FetchIsolation::HighWatermark)
            }
            Waiting::Follower(_, _, _, fetches) => {
                fetches.iter().any(|(wanted, _)| *wanted == partition)
                    && should_wake(wake, FetchIsolation::LogEnd)
            }
        }
    }
}

//! What nodes say to each other: words on streams (ordered, they break as a whole) and calls (a question, an answer,
//! either of which may be lost, late or repeated).
//!
//! Holds the typed messages of the contracts; bytes are not part of this simulation.

use std::collections::BTreeMap;

use broker_core::coordinator::CoordinatorUnavailable;
use broker_core::fetch::IsolationLevel;
use broker_core::group::{JoinGroup, MemberId, OffsetStability, Reply, Request};
use broker_core::metadata_loader::{Lineage, SnapshotChunk};
use broker_core::offsets::{EpochEndOffset, HighWatermark, LogEnd, LogStart};
use broker_core::replica_fetcher::PartitionFetch;
use broker_core::shard::WriteError;
use broker_core::transaction::{
    self, AddPartitions, ProducerIdAndEpoch, TopicPartition, TransactionVersion, TransactionalId, TxnMarker,
};
use bytes::Bytes;
use controller_core::command::{self, Command, Heartbeat, HeartbeatReply, RegisterBroker};
use controller_core::refusal::Refusal;
use ids::{
    BrokerEpoch, BrokerId, ControllerId, LeaderEpoch, MetadataOffset, Offset, PartitionId, ProducerId, Term,
};
use metadata::batch::MetadataBatch;
use partition_log::AbortedTransaction;

/// The topic that transactions write to.
pub const LEDGER: &str = "ledger";

/// Somebody who takes part.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeId {
    /// A controller.
    Controller(i32),
    /// A broker.
    Broker(i32),
    /// A client.
    Client(u32),
}

impl std::fmt::Debug for NodeId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Controller(id) => write!(f, "controller {id}"),
            Self::Broker(id) => write!(f, "broker {id}"),
            Self::Client(id) => write!(f, "client {id}"),
        }
    }
}

/// Names a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StreamKey {
    /// Who opened it.
    pub opener: NodeId,
    /// Its number among the opener's.
    pub number: u64,
}

/// Names a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallKey {
    /// Who asks.
    pub caller: NodeId,
    /// Its number among the asker's.
    pub number: u64,
}

/// What a stream is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamPurpose {
    /// A broker's session with a controller.
    Session,
    /// A broker follows the metadata from here.
    Metadata {
        /// Wanted next.
        next_offset: MetadataOffset,
        /// Term of the last batch held.
        last_term: Term,
    },
    /// A client's connection.
    Client,
}

/// A word on a stream.
#[derive(Clone, Debug)]
pub enum StreamMessage {
    /// Broker to controller.
    Register(Box<RegisterBroker>),
    /// Broker to controller.
    Heartbeat(Heartbeat),
    /// Broker to controller: the end of the stream is meant.
    Goodbye,
    /// Controller to broker.
    Registered(BrokerEpoch),
    /// Controller to broker.
    HeartbeatResponse(HeartbeatReply),
    /// Controller to broker, and who is active.
    Refused(Box<Refusal>, Option<ControllerId>),
    /// Controller to broker: it is not active any more.
    ActiveMoved(Option<ControllerId>),
    /// Controller to broker: the first word of following.
    Hello(Lineage),
    /// Controller to broker.
    Snapshot(Box<SnapshotChunk>),
    /// Controller to broker.
    Batch(std::sync::Arc<MetadataBatch>),
    /// Controller to broker.
    Progress {
        /// Everything below was sent.
        committed_end: MetadataOffset,
        /// In which term.
        term: Term,
        /// Who is active.
        active: Option<ControllerId>,
    },
    /// Client to broker.
    Request(ClientRequest),
    /// Broker to client, in the order of the requests.
    Response(u64, ResponseBody),
}

/// What a client asks of a broker.
#[derive(Clone, Debug)]
pub struct ClientRequest {
    /// Its correlation id.
    pub correlation_id: u64,
    pub body: RequestBody,
}

/// What a client asks of a broker.
#[derive(Clone, Debug)]
pub enum RequestBody {
    /// Append one batch, acks=all.
    Produce {
        partition: PartitionId,
        /// One batch.
        batch: Bytes,
        /// In whose transaction; its sequence is 0 then.
        writer: Option<TxnIdentity>,
    },
    /// Read as a consumer.
    Fetch {
        partition: PartitionId,
        /// From.
        offset: Offset,
        /// The leader epoch that the client believes in.
        leader_epoch: Option<LeaderEpoch>,
        /// How far.
        isolation: IsolationLevel,
    },
    /// Where do the partitions of the plain topics live?
    Metadata,
    /// And those of the others?
    TxnMetadata,
    /// A producer id.
    InitProducerId,
    /// Who coordinates this group?
    FindCoordinator(String),
    /// Something for the coordinator of a group.
    Group(String, Box<GroupRequest>),
    /// Something for the coordinator of a transactional id.
    Transaction(transaction::Request),
    /// Commit an offset in a transaction.
    TxnOffsetCommit(Box<TxnOffsetCommit>),
}

/// Who writes in a transaction.
#[derive(Clone, Debug)]
pub struct TxnIdentity {
    /// Its transactional id.
    pub id: TransactionalId,
    /// Its id and epoch.
    pub producer: ProducerIdAndEpoch,
    /// Which requests it speaks.
    pub version: TransactionVersion,
}

/// An offset that is committed in a transaction.
#[derive(Clone, Debug)]
pub struct TxnOffsetCommit {
    /// By whom.
    pub writer: TxnIdentity,
    /// For which group.
    pub group: String,
    /// Of which partition of the ledger.
    pub partition: PartitionId,
    /// A name that no other commit has.
    pub commit: String,
}

/// What a member asks of its group's coordinator.
#[derive(Clone, Debug)]
pub enum GroupRequest {
    /// To join; the broker adds a text that no other newcomer gets.
    Join(Box<JoinGroup>),
    /// Something else, as the coordinator takes it.
    Member(Request),
    /// To remember offsets.
    Commit {
        member: MemberId,
        /// In which generation.
        generation: i32,
        /// Of which partition, how far, and a name that no other commit has.
        offsets: Vec<(PartitionId, i64, String)>,
    },
    /// What was committed.
    Fetch(Vec<PartitionId>, OffsetStability),
}

/// A broker's answer to a client.
#[derive(Clone, Debug)]
pub enum ResponseBody {
    /// To a produce.
    Produce(Result<Offset, ClientError>),
    /// To a fetch.
    Fetch(Result<FetchedData, ClientError>),
    /// Every partition there is, and how new the metadata is that says so.
    Metadata(MetadataOffset, BTreeMap<PartitionId, PartitionInfo>),
    /// To a producer id.
    ProducerId(Option<ProducerId>),
    /// Who coordinates a group, if anybody.
    FindCoordinator(Option<BrokerId>),
    /// Of a group's coordinator, except for offsets; or why a coordinator gives no answer.
    Group(Result<Reply, CoordinatorUnavailable>),
    /// Of a transaction's coordinator.
    Transaction(transaction::Reply),
    /// Committed offsets, of partitions that there are.
    Offsets(Vec<(PartitionId, Option<i64>)>),
}

/// Where a partition is, as a broker's metadata says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionInfo {
    /// The name of its topic.
    pub topic: String,
    /// Who leads, if anybody.
    pub leader: Option<BrokerId>,
    /// In which epoch.
    pub leader_epoch: LeaderEpoch,
    /// Who holds replicas.
    pub replicas: Vec<BrokerId>,
}

/// What a consumer got.
#[derive(Clone, Debug)]
pub struct FetchedData {
    /// Whole batches.
    pub batches: Bytes,
    /// The aborted transactions among them, for who reads what is committed.
    pub aborted: Vec<AbortedTransaction>,
    /// The watermark.
    pub high_watermark: HighWatermark,
}

/// Why a client did not get what it asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientError {
    /// Ask the leader, or again.
    NotLeader,
    /// The epoch given is over, or not known yet: ask for metadata.
    LeaderEpochMismatch,
    /// Not enough replicas in sync, or the like: again later. Nothing was written.
    Retriable(&'static str),
    /// The outcome is unknown to the broker: it is written, but not replicated yet.
    OutcomeUnknown,
    /// A sequence is missing before this one.
    OutOfOrderSequence,
    /// The offset lies outside of the log.
    OffsetOutOfRange,
    /// It will never be taken.
    Refused(String),
}

/// A question of one node to another.
#[derive(Clone, Debug)]
pub enum NodeRequest {
    /// To a controller, through its command queue.
    Command(Box<Command>),
    /// A follower fetches.
    Fetch {
        follower: BrokerId,
        /// Which incarnation.
        epoch: Option<BrokerEpoch>,
        fetches: Vec<(PartitionId, PartitionFetch)>,
    },
    /// A follower wants to know where the leader's log ends.
    LogEnd(PartitionId, LeaderEpoch),
    /// A follower wants to know where the leader's log starts.
    LogStart(PartitionId, LeaderEpoch),
    /// A leader wants a partition in a transaction.
    Verify(TransactionalId, AddPartitions),
    /// A coordinator wants a marker written.
    WriteMarker(TxnMarker, TopicPartition),
    /// A witness wants any answer.
    Probe,
}

/// The answer.
#[derive(Clone, Debug)]
pub enum NodeResponse {
    /// Of a controller.
    Command(Box<Result<command::Reply, Refusal>>),
    /// Of a leader, to a follower's fetch.
    Fetch(BTreeMap<PartitionId, FollowerResponse>),
    /// Of a leader.
    LogEnd(Option<LogEnd>),
    /// Of a leader.
    LogStart(Option<LogStart>),
    /// Of a transaction's coordinator, if it is here and serves.
    Verify(Option<transaction::Reply>),
    /// Of a leader, for a marker.
    WriteMarker(Result<(), WriteError>),
    /// To a witness: whether the port is open.
    Probe(bool),
}

/// A leader's answer to a follower, for one partition.
#[derive(Clone, Debug)]
pub enum FollowerResponse {
    /// Records, perhaps none.
    Records {
        /// Whole batches.
        batches: Bytes,
        /// The leader's watermark.
        high_watermark: HighWatermark,
        /// The leader's log start.
        log_start: LogStart,
    },
    /// The histories part.
    Diverging(EpochEndOffset),
    /// An error.
    Failed(broker_core::replica_fetcher::PartitionError),
}

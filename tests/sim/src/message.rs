//! Messages between nodes. Streams are ordered and break as a whole. Calls are a request and a response, either of
//! which may be lost, late or duplicated.
//!
//! Brokers send each other frames of the Kafka protocol. All other messages are typed values.

use std::collections::BTreeMap;

use broker_core::fetch::IsolationLevel;
use broker_core::metadata_loader::{Lineage, SnapshotChunk};
use broker_core::offsets::HighWatermark;
use broker_core::produce::Acks;
use bytes::Bytes;
use controller_core::command::{self, Command, HeartbeatReply};
use controller_core::refusal::Refusal;
use coordinator_core::CoordinatorUnavailable;
use groups_core::{Epoch, JoinGroup, MemberId, OffsetStability, Reply, Request};
use ids::{
    BrokerEpoch, BrokerId, ControllerId, LeaderEpoch, MetadataOffset, Offset, PartitionId, ProducerId, Term,
};
use local_log::AbortedTransaction;
use metadata::batch::MetadataBatch;
use metadata::rollback::{BrokerLineage, TermStart};
use share_groups_core::{Acknowledgement, AcquireMode, AcquiredRecords, SessionEpoch};
use transactions_core::{ProducerIdAndEpoch, TransactionVersion, TransactionalId};
use wire::ErrorCode;

use crate::store::StoreError;

/// The topic that transactions write to.
pub const LEDGER: &str = "ledger";
/// The dead-letter topic of the share group.
pub const DEAD_LETTERS: &str = "dlq.jobs";

/// The name of a run's mirror.
pub const MIRROR: &str = "standby";
/// The topic of a run's mirror.
pub const MIRRORED: &str = "mirrored";
/// The group whose members use the consumer rebalance protocol, at least some of the time.
pub const CONSUMER_GROUP: &str = "consumer-group";

/// The share group.
pub const SHARE_GROUP: &str = "share-group";

/// The group whose members use the streams rebalance protocol.
pub const STREAMS_GROUP: &str = "streams-group";

/// The operator, which is not a node.
pub const OPERATOR: NodeId = NodeId::Client(999);

/// A participant in the simulation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeId {
    Controller(i32),
    Broker(i32),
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

/// Identifies a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StreamKey {
    pub opener: NodeId,
    /// Unique among the opener's streams.
    pub number: u64,
}

/// Identifies a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallKey {
    pub caller: NodeId,
    /// Unique among the caller's calls.
    pub number: u64,
}

/// The purpose of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamPurpose {
    /// A broker's session with a controller.
    Session,
    /// A broker follows the metadata log from this position.
    Metadata {
        next_offset: MetadataOffset,
        /// Term of the last batch held.
        last_term: Term,
        /// The end of the broker's stored lineage and its last term, which also cover earlier processes.
        followed: Option<(MetadataOffset, TermStart)>,
    },
    /// A client's connection.
    Client,
}

/// A message on a stream.
#[derive(Clone, Debug)]
pub enum StreamMessage {
    /// Broker to controller: a registration or a heartbeat.
    Session(Box<Command>, Box<BrokerLineage>),
    /// Broker to controller: the stream is being closed on purpose, with the failure that ends the broker, if any.
    Goodbye(Option<String>),
    /// Controller to broker.
    Registered(BrokerEpoch),
    /// Controller to broker, with the logs to set aside.
    Rejoined(BrokerEpoch, Vec<PartitionId>, metadata::rollback::Lineage),
    /// Controller to broker.
    HeartbeatResponse(HeartbeatReply),
    RestartLeaseDenied(String),
    /// Controller to broker, with the active controller.
    Refused(Box<Refusal>, Option<ControllerId>),
    /// Controller to broker: this controller is no longer active.
    ActiveMoved(Option<ControllerId>),
    /// Controller to broker: the first message on a metadata stream.
    Hello(Lineage),
    /// Controller to broker.
    Snapshot(Box<SnapshotChunk>),
    /// Controller to broker.
    Batch(std::sync::Arc<MetadataBatch>),
    /// Controller to broker.
    Progress {
        /// Everything below was sent.
        committed_end: MetadataOffset,
        term: Term,
        active: Option<ControllerId>,
    },
    /// Client to broker.
    Request(ClientRequest),
    /// Broker to client, in the order of the requests.
    Response(u64, ResponseBody),
}

/// A client's request to a broker.
#[derive(Clone, Debug)]
pub struct ClientRequest {
    pub correlation_id: u64,
    pub body: RequestBody,
}

/// The body of a client request.
#[derive(Clone, Debug)]
pub enum RequestBody {
    /// Append one batch.
    Produce {
        partition: PartitionId,
        batch: Bytes,
        /// The transactional producer, if any. Its sequence is then 0.
        writer: Option<TxnIdentity>,
        acks: Acks,
    },
    /// Read as a consumer.
    Fetch {
        partition: PartitionId,
        offset: Offset,
        /// The leader epoch that the client knows.
        leader_epoch: Option<LeaderEpoch>,
        isolation: IsolationLevel,
    },
    /// Metadata for the plain topics.
    Metadata,
    /// Metadata for the ledger and the internal topics.
    TxnMetadata,
    InitProducerId,
    FindCoordinator(String),
    /// A request to a group coordinator.
    Group(String, Box<GroupRequest>),
    /// A request to a transaction coordinator.
    Transaction(transactions_core::Request),
    /// Commit an offset in a transaction.
    TxnOffsetCommit(Box<TxnOffsetCommit>),
    ShareFetch(Box<ShareFetch>),
}

/// A worker's acknowledgements, and its request for more records.
#[derive(Clone, Debug)]
pub struct ShareFetch {
    pub member: MemberId,
    pub epoch: SessionEpoch,
    pub acknowledgements: Vec<(PartitionId, Vec<Acknowledgement>)>,
    pub partitions: Vec<PartitionId>,
    pub mode: AcquireMode,
    pub records_max: i32,
}

/// The response to a [`ShareFetch`] that fits its session.
#[derive(Clone, Debug, Default)]
pub struct ShareFetched {
    /// The partitions whose acknowledgements are confirmed.
    pub confirmed: Vec<PartitionId>,
    pub acquired: Vec<(PartitionId, AcquiredRecords)>,
}

/// The identity of a transactional producer.
#[derive(Clone, Debug)]
pub struct TxnIdentity {
    pub id: TransactionalId,
    pub producer: ProducerIdAndEpoch,
    pub version: TransactionVersion,
}

/// An offset that is committed in a transaction.
#[derive(Clone, Debug)]
pub struct TxnOffsetCommit {
    pub writer: TxnIdentity,
    pub group: String,
    /// The ID and the epoch of the member whose offset it is, if the group has members.
    pub member: Option<(MemberId, i32)>,
    pub partition: PartitionId,
    /// A unique name for the commit.
    pub commit: String,
}

/// A member's request to its group coordinator.
#[derive(Clone, Debug)]
pub enum GroupRequest {
    /// Join the group. The broker adds a unique member ID suffix.
    Join(Box<JoinGroup>),
    /// Any other request, in the coordinator's own form.
    Member(Request),
    /// Commit offsets.
    Commit {
        member: MemberId,
        generation: i32,
        /// Partition, offset, and a unique name for the commit.
        offsets: Vec<(PartitionId, i64, String)>,
    },
    /// Fetch committed offsets. A member with the consumer protocol sends its ID and its epoch.
    Fetch(Vec<PartitionId>, OffsetStability, Option<(MemberId, Epoch)>),
}

/// A broker's response to a client.
#[derive(Clone, Debug)]
pub enum ResponseBody {
    Produce(Result<Offset, ClientError>),
    Fetch(Result<FetchedData, ClientError>),
    /// All partitions, with the metadata offset that they reflect.
    Metadata(MetadataOffset, BTreeMap<PartitionId, PartitionInfo>),
    ProducerId(Option<ProducerId>),
    FindCoordinator(Option<BrokerId>),
    /// A group coordinator's reply, other than fetched offsets, or the reason that the coordinator is unavailable.
    Group(Result<Reply, CoordinatorUnavailable>),
    /// `None` if the request does not fit its session.
    ShareFetch(Option<ShareFetched>),
    /// The broker does not serve the consumer rebalance protocol, or share groups.
    UnsupportedVersion,
    Transaction(transactions_core::Reply),
    /// Committed offsets of existing partitions.
    Offsets(Vec<(PartitionId, Option<i64>)>),
}

/// A partition's leader and replicas, from a broker's metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionInfo {
    pub topic: String,
    pub leader: Option<BrokerId>,
    pub leader_epoch: LeaderEpoch,
    pub replicas: Vec<BrokerId>,
}

/// The data of a consumer's fetch response.
#[derive(Clone, Debug)]
pub struct FetchedData {
    /// Whole batches.
    pub batches: Bytes,
    /// The aborted transactions among the batches, for `read_committed`.
    pub aborted: Vec<AbortedTransaction>,
    pub high_watermark: HighWatermark,
}

/// An error returned to a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientError {
    /// A temporary error. A write may have happened.
    Retriable(ErrorCode),
    /// A sequence is missing before this one.
    OutOfOrderSequence,
    /// The offset is outside the log.
    OffsetOutOfRange { log_start: Offset },
    /// A permanent rejection.
    Refused(ErrorCode),
}

/// A request from one node to another.
#[derive(Clone, Debug)]
pub enum NodeRequest {
    /// To a controller, through its command queue.
    Command(Box<Command>, Option<Box<BrokerLineage>>),
    /// To a broker: a frame of the Kafka protocol.
    Kafka(Bytes),
}

/// The response to a [`NodeRequest`].
#[derive(Clone, Debug)]
pub enum NodeResponse {
    Command(Box<Result<command::Reply, Refusal>>),
    /// `None` if the broker does not listen, or closes the connection.
    Kafka(Option<Bytes>),
    /// From the object store.
    Store(Box<Result<remote_log::Outcome, StoreError>>),
}

//! The requests, replies, events and effects of a transaction shard: Kafka's messages without their wire format.

use std::time::Duration;

use coordinator_shard::{ReplyId, WriteError, WriteId, WriteOutcome};
use ids::ProducerId;

use super::record::{Record, TransactionMetadata, TxnState};
use super::types::{
    ProducerIdAndEpoch, TopicPartition, TransactionVersion, TransactionalId, TxnMarker, TxnResult,
};

/// The configuration of the transaction coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "TransactionStateManagerConfig")]
pub struct Settings {
    /// `transaction.max.timeout.ms`
    pub timeout_ms_max: i32,
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`; greater than zero.
    pub abort_interval: Duration,
    /// `transactional.id.expiration.ms`
    pub id_expiration_ms: i64,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`; greater than zero.
    pub expiry_interval: Duration,
    /// `add.partitions.to.txn.retry.backoff.max.ms`: how long a request waits for the markers of the previous
    /// transaction.
    pub defer_timeout: Duration,
}

/// A request to a transaction shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Init(TransactionalId, InitProducerId),
    Add(TransactionalId, AddPartitions),
    End(TransactionalId, EndTxn),
    Describe(TransactionalId),
    List,
}

/// An InitProducerId request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InitProducerId {
    pub timeout: TxnTimeout,
    /// The producer's current ID and epoch, if it has any.
    pub expected: Option<ProducerIdAndEpoch>,
}

/// The timeout of a transaction that its producer does not end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TxnTimeout {
    /// The coordinator aborts it after this many milliseconds.
    After(i32),
    /// Only the next producer ends it, because it takes part in a two-phase commit.
    Never,
}

/// An AddPartitionsToTxn or AddOffsetsToTxn request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddPartitions {
    pub producer: ProducerIdAndEpoch,
    pub partitions: Vec<TopicPartition>,
    pub mode: AddMode,
}

/// The handling of a partition that is not in the transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddMode {
    /// Add the partition, for a request of this transaction version.
    Add(TransactionVersion),
    /// List the partition in the response without adding it (T-19).
    VerifyOnly,
}

/// An EndTxn request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndTxn {
    pub producer: ProducerIdAndEpoch,
    pub txn_result: TxnResult,
    /// The transaction version that the request's version implies.
    pub version: TransactionVersion,
}

/// The reply of a transaction shard to a request.
pub type Reply = Result<TxnResponse, Refusal>;

/// The result of a successful request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TxnResponse {
    /// For `Init` and `End`: the producer ID and epoch to use next.
    Producer(ProducerIdAndEpoch),
    /// For `Add`: the partitions that are not in the transaction.
    MissingPartitions(Vec<TopicPartition>),
    Description(Box<TransactionMetadata>),
    Listing(Vec<TransactionListing>),
}

/// A transactional ID in a ListTransactions response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionListing {
    pub id: TransactionalId,
    pub producer_id: ProducerId,
    pub state: TxnState,
    /// The start time of the transaction, in ms since 1970.
    pub started_ms: Option<i64>,
}

/// The reason why a transaction shard rejects a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Not above 0, or above `transaction.max.timeout.ms` (T-13).
    #[error("the transaction timeout is not between 1 and transaction.max.timeout.ms")]
    InvalidTimeout,
    /// The transactional ID is unknown, or has another producer ID (T-18).
    #[error("the producer ID is not assigned to this transactional ID")]
    InvalidProducerIdMapping,
    /// The transactional ID has another producer epoch (T-15, T-18).
    #[error("the producer is fenced")]
    ProducerFenced,
    /// The coordinator has aborted the transaction, and no other producer has taken over (T-30).
    #[error("the transaction has timed out")]
    TransactionTimedOut,
    /// An earlier operation has not completed. The client should retry.
    #[error("the previous transaction has not completed yet")]
    ConcurrentTransactions,
    /// There is no transaction to end, or it ended with the other result (T-24).
    #[error("the request is not valid in the current state of the transaction")]
    InvalidState,
    /// The transactional ID to describe is unknown (D-4).
    #[error("the transactional ID does not exist")]
    NotFound,
    /// The controller has not allocated the next block of IDs yet (T-12).
    #[error("no producer ID is available yet")]
    NoProducerId,
    /// The request's record was not written (T-33).
    #[error(transparent)]
    WriteFailed(WriteError),
}

/// An input to a transaction shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A request from a client or a partition leader.
    Request(ReplyId, Request),
    /// A write completed or timed out.
    WriteCompleted(WriteId, WriteOutcome),
    /// The result of some of the requested markers.
    MarkersWritten(MarkerResult),
    /// Timers may be due. Sent only when no earlier event is queued.
    Tick,
}

/// An action for the shell to execute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Append these records atomically and in write order, and report the outcome.
    Append {
        write: WriteId,
        records: Vec<Record>,
    },
    Reply {
        to: ReplyId,
        reply: Reply,
    },
    /// Write markers, and report the result once for each partition.
    WriteMarkers(MarkerRequest),
    /// Log an event for the operator.
    Notice(TxnNotice),
}

/// A request to write transaction markers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MarkerRequest {
    pub id: TransactionalId,
    pub marker: TxnMarker,
    pub partitions: Vec<TopicPartition>,
}

/// The result of writing transaction markers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MarkerResult {
    pub id: TransactionalId,
    /// Partitions where the marker is committed, that no longer exist, or that have a newer producer epoch (T-29).
    pub done: Vec<TopicPartition>,
    /// Partitions where the marker may not be committed.
    pub failed: Vec<TopicPartition>,
}

/// A transaction event of interest to operators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TxnNotice {
    /// A transaction's result is decided.
    Prepared(TxnResult),
    /// A transaction exceeded this timeout in milliseconds, and is being aborted.
    TimedOut(TransactionalId, i32),
    /// A transaction's markers have been failing on these partitions for a while.
    Stuck(TransactionalId, Vec<TopicPartition>),
    /// This many unused transactional IDs are being expired.
    Expired(usize),
}

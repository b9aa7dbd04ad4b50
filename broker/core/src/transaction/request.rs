//! What a shard is asked and told, and what it answers and wants: Kafka's requests without their wire form.

use std::time::Duration;

use ids::ProducerId;

use super::record::{Record, TransactionMetadata, TxnState};
use super::types::{
    ProducerIdAndEpoch, TopicPartition, TransactionVersion, TransactionalId, TxnMarker, TxnResult,
};
use crate::shard::{ReplyId, WriteError, WriteId, WriteOutcome};

/// What the shell configures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "TransactionStateManagerConfig")]
pub struct Settings {
    /// `transaction.max.timeout.ms`
    pub timeout_ms_max: i32,
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`; longer than nothing.
    pub abort_interval: Duration,
    /// `transactional.id.expiration.ms`
    pub id_expiration_ms: i64,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`; longer than nothing.
    pub expiry_interval: Duration,
    /// `add.partitions.to.txn.retry.backoff.max.ms`: how long a request waits for the markers of the transaction before.
    pub defer_timeout: Duration,
}

/// A question to a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Become the producer of this id.
    Init(TransactionalId, InitProducerId),
    /// Have these partitions in the transaction.
    Add(TransactionalId, AddPartitions),
    /// End it.
    End(TransactionalId, EndTxn),
    /// What is known of this id?
    Describe(TransactionalId),
    /// Which ids are there?
    List,
}

/// InitProducerId.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InitProducerId {
    /// How long its transactions may be open.
    pub timeout: TxnTimeout,
    /// Who it takes itself to be, if it has been here before.
    pub expected: Option<ProducerIdAndEpoch>,
}

/// What ends a transaction that its producer does not end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TxnTimeout {
    /// This coordinator, after so many ms as the client said.
    After(i32),
    /// Nothing but the next producer: it takes part in a two-phase commit.
    Never,
}

/// AddPartitionsToTxn and AddOffsetsToTxn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddPartitions {
    pub producer: ProducerIdAndEpoch,
    pub partitions: Vec<TopicPartition>,
    /// Whether they are added.
    pub mode: AddMode,
}

/// What becomes of a partition that is not in the transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddMode {
    /// It is added, by a request of this version.
    Add(TransactionVersion),
    /// It is named in the answer (T-19).
    VerifyOnly,
}

/// EndTxn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndTxn {
    pub producer: ProducerIdAndEpoch,
    pub txn_result: TxnResult,
    /// What its request stands for.
    pub version: TransactionVersion,
}

/// What a shard answers.
pub type Reply = Result<TxnResponse, Refusal>;

/// What a shard has done or found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TxnResponse {
    /// To an init and an end: who goes on.
    Producer(ProducerIdAndEpoch),
    /// To an add: the partitions that are not in the transaction.
    MissingPartitions(Vec<TopicPartition>),
    /// To a description.
    Description(Box<TransactionMetadata>),
    /// To a list.
    Listing(Vec<TransactionListing>),
}

/// A transactional id in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionListing {
    pub id: TransactionalId,
    /// Its producer.
    pub producer_id: ProducerId,
    /// How far its transaction is.
    pub state: TxnState,
    /// When that began, in ms since 1970.
    pub started_ms: Option<i64>,
}

/// Why a shard does not do what it is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Not above 0, or above `transaction.max.timeout.ms` (T-13).
    #[error("the transaction timeout is not between 1 and transaction.max.timeout.ms")]
    InvalidTimeout,
    /// The transactional id is not known, or has another producer id (T-18).
    #[error("the producer ID is not assigned to this transactional ID")]
    InvalidProducerIdMapping,
    /// It has another epoch (T-15, T-18).
    #[error("the producer is fenced")]
    ProducerFenced,
    /// Something else is not finished yet: ask again.
    #[error("the previous transaction has not completed yet")]
    ConcurrentTransactions,
    /// There is nothing to end, or it has ended otherwise (T-24).
    #[error("the request is not valid in the current state of the transaction")]
    InvalidState,
    /// Nothing is known that could be described (D-4).
    #[error("the transactional ID does not exist")]
    NotFound,
    /// The controller has not given more yet (T-12).
    #[error("no producer ID is available yet")]
    NoProducerId,
    /// What follows from it was not written (T-33).
    #[error(transparent)]
    WriteFailed(WriteError),
}

/// Something that happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A client, or a partition's leader, asks.
    Request(ReplyId, Request),
    /// A write ended, or nobody can wait for it any longer.
    WriteCompleted(WriteId, WriteOutcome),
    /// Some of the markers that were asked for are written, or are not.
    MarkersWritten(MarkerResult),
    /// Time has passed, and nothing that came before waits.
    Tick,
}

/// What must be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Append these together, in the order of the writes, and say what became of it.
    Append {
        /// Its name.
        write: WriteId,
        /// What to append.
        records: Vec<Record>,
    },
    /// Answer.
    Reply { to: ReplyId, reply: Reply },
    /// Write markers, and say of each partition once what became of it.
    WriteMarkers(MarkerRequest),
    /// Tell the operator.
    Notice(TxnNotice),
}

/// Markers that are to be written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MarkerRequest {
    pub id: TransactionalId,
    pub marker: TxnMarker,
    pub partitions: Vec<TopicPartition>,
}

/// What became of markers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MarkerResult {
    pub id: TransactionalId,
    /// It is committed there; or the partition is no more, or has seen a later epoch of the producer (T-29).
    pub done: Vec<TopicPartition>,
    /// It may not be.
    pub failed: Vec<TopicPartition>,
}

/// What an operator may want to know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TxnNotice {
    /// A transaction is decided.
    Prepared(TxnResult),
    /// One was open for longer than so many ms, and is being aborted.
    TimedOut(TransactionalId, i32),
    /// The markers of one cannot be written to these partitions for a while now.
    Stuck(TransactionalId, Vec<TopicPartition>),
    /// So many ids were not used for long, and are being forgotten.
    Expired(usize),
}

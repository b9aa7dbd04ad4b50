//! What a shard is asked and told, and what it answers and wants: Kafka's requests without their wire form.

use std::time::Duration;

use ids::ProducerId;

use super::names::{Decision, Marker, Producer, TopicPartition, TransactionalId, Version};
use super::record::{Record, State, Transaction};
use crate::shard::{Outcome, ReplyId, Unwritten, WriteId};

/// What the shell configures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
    pub hold_max: Duration,
}

/// A question to a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Become the producer of this id.
    Init(TransactionalId, Init),
    /// Have these partitions in the transaction.
    Add(TransactionalId, Add),
    /// End it.
    End(TransactionalId, End),
    /// What is known of this id?
    Describe(TransactionalId),
    /// Which ids are there?
    List,
}

/// InitProducerId.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Init {
    /// How long its transactions may be open.
    pub timeout: Timeout,
    /// Who it takes itself to be, if it has been here before.
    pub expected: Option<Producer>,
}

/// What ends a transaction that its producer does not end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timeout {
    /// This coordinator, after so many ms as the client said.
    After(i32),
    /// Nothing but the next producer: it takes part in a two-phase commit.
    Never,
}

/// AddPartitionsToTxn and AddOffsetsToTxn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Add {
    /// Who.
    pub producer: Producer,
    /// Which.
    pub partitions: Vec<TopicPartition>,
    /// Whether they are added.
    pub adding: Adding,
}

/// What becomes of a partition that is not in the transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Adding {
    /// It is added, by a request of this version.
    Adds(Version),
    /// It is named in the answer (T-19).
    VerifiesOnly,
}

/// EndTxn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct End {
    /// Who.
    pub producer: Producer,
    /// How.
    pub decision: Decision,
    /// What its request stands for.
    pub version: Version,
}

/// What a shard answers.
pub type Reply = Result<Answer, Refusal>;

/// What a shard has done or found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// To an init and an end: who goes on.
    Producer(Producer),
    /// To an add: the partitions that are not in the transaction.
    Absent(Vec<TopicPartition>),
    /// To a description.
    Described(Box<Transaction>),
    /// To a list.
    Listed(Vec<Listed>),
}

/// A transactional id in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// Which.
    pub id: TransactionalId,
    /// Its producer.
    pub producer_id: ProducerId,
    /// How far its transaction is.
    pub state: State,
    /// When that began, in ms since 1970.
    pub started_ms: Option<i64>,
}

/// Why a shard does not do what it is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Not above 0, or above `transaction.max.timeout.ms` (T-13).
    #[error("the timeout is outside of its limits")]
    InvalidTimeout,
    /// The transactional id is not known, or has another producer id (T-18).
    #[error("not the producer id of this transactional id")]
    OtherProducerId,
    /// It has another epoch (T-15, T-18).
    #[error("the producer is fenced")]
    Fenced,
    /// Something else is not finished yet: ask again.
    #[error("the transaction before is not finished")]
    Concurrent,
    /// There is nothing to end, or it has ended otherwise (T-24).
    #[error("the transaction is in another state")]
    InvalidState,
    /// Nothing is known that could be described (D-4).
    #[error("no such transactional id")]
    NotFound,
    /// The controller has not given more yet (T-12).
    #[error("no producer id is at hand")]
    NoProducerId,
    /// What follows from it was not written (T-33).
    #[error(transparent)]
    Unwritten(Unwritten),
}

/// Something that happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A client, or a partition's leader, asks.
    Asked(ReplyId, Request),
    /// A write ended, or nobody can wait for it any longer.
    Written(WriteId, Outcome),
    /// Some of the markers that were asked for are written, or are not.
    Marked(Marked),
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
    Reply {
        /// Whom.
        to: ReplyId,
        /// What.
        reply: Reply,
    },
    /// Write markers, and say of each partition once what became of it.
    Mark(Marking),
    /// Tell the operator.
    Notice(Notice),
}

/// Markers that are to be written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Marking {
    /// Whose.
    pub id: TransactionalId,
    /// What.
    pub marker: Marker,
    /// Where.
    pub partitions: Vec<TopicPartition>,
}

/// What became of markers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Marked {
    /// Whose.
    pub id: TransactionalId,
    /// It is committed there; or the partition is no more, or has seen a later epoch of the producer (T-29).
    pub done: Vec<TopicPartition>,
    /// It may not be.
    pub failed: Vec<TopicPartition>,
}

/// What an operator may want to know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// A transaction is decided.
    Decided(Decision),
    /// One was open for longer than so many ms, and is being aborted.
    TimedOut(TransactionalId, i32),
    /// The markers of one cannot be written to these partitions for a while now.
    Stuck(TransactionalId, Vec<TopicPartition>),
    /// So many ids were not used for long, and are being forgotten.
    Expired(usize),
}

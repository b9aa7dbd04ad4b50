//! The operations on a cluster and their results. They are facts only; nothing here checks them.

use std::collections::BTreeSet;

/// A partition, as numbered by the recorder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Partition(pub u32);

/// A consumer that reads partitions from some offset onward.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reader(pub u32);

/// The outcome of a send, as far as its producer knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It was acknowledged with this offset.
    Acknowledged(i64),
    /// Acknowledged without an offset. librdkafka infers this from a later batch's acknowledgement when the batch's own
    /// response was lost.
    Confirmed,
    /// Permanently rejected. The record must never be read.
    Refused,
    /// The record may or may not have been written.
    Unknown,
}

/// One record handed to a producer. The order of sends of one producer to one partition is their order in the
/// history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Send {
    /// The producer, which is idempotent unless the history says otherwise.
    pub producer: u32,
    pub partition: Partition,
    /// The record's value; different for every send.
    pub payload: Vec<u8>,
    /// The producer's batch that held the record, if the recorder knows it.
    pub batch: Option<u64>,
    pub outcome: Outcome,
}

/// One record that a consumer received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Read {
    /// A reader's reads from one partition appear in the history in the order that they happened.
    pub reader: Reader,
    pub partition: Partition,
    pub offset: i64,
    pub payload: Vec<u8>,
}

/// All sends and reads of a run.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// Every send, in order.
    pub sends: Vec<Send>,
    /// Every read, in order.
    pub reads: Vec<Read>,
    /// Readers that read every partition from its start to its end after everything had healed.
    pub complete: BTreeSet<Reader>,
    /// Readers that started at the beginning of every partition and read until nothing was left.
    pub settled: BTreeSet<Reader>,
    /// Non-idempotent producers, for which duplicates and gaps are allowed.
    pub non_idempotent: BTreeSet<u32>,
}

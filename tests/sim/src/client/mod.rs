//! Clients: they find leaders, keep connections, and write down what they were told.
//!
//! A client here is the careful one of the promise: it retries in order, gives up only after a long time, and never
//! counts as acknowledged what was not.

mod committed_reader;
mod connections;
mod consumer;
mod member;
mod pending_requests;
mod producer;
mod txn_producer;

use std::time::Duration;

pub use self::committed_reader::CommittedReader;
pub use self::consumer::{ConsumedRecord, Consumer, decode_records};
pub use self::member::{Member, MemberConfig};
pub use self::producer::{Producer, ProducerKind, SentRecord};
pub use self::txn_producer::{TxnProducer, TxnProducerConfig};
use crate::node::{Input, Output, Process, SimTime};

/// A client of transactions.
pub enum TxnClient {
    /// It writes them.
    Writer(Box<TxnProducer>),
    /// It reads what is committed.
    Reader(Box<CommittedReader>),
}

impl Process for TxnClient {
    fn handle_input(&mut self, at: SimTime, input: Input) -> Vec<Output> {
        match self {
            Self::Writer(writer) => writer.handle_input(at, input),
            Self::Reader(reader) => reader.handle_input(at, input),
        }
    }

    fn next_tick(&self) -> Option<Duration> {
        match self {
            Self::Writer(writer) => writer.next_tick(),
            Self::Reader(reader) => reader.next_tick(),
        }
    }
}

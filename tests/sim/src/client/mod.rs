//! Simulated clients. They find leaders, keep connections, and record the responses.
//!
//! They are the careful clients that the guarantees assume: they retry in order, give up only after a long timeout, and
//! never treat an unacknowledged write as acknowledged.

mod committed_reader;
mod connections;
mod consumer;
mod consumer_member;
mod coordinator_connection;
mod member;
mod pending_requests;
mod producer;
mod share_session;
mod share_worker;
mod stream_thread;
mod txn_producer;

use std::time::Duration;

pub use self::committed_reader::CommittedReader;
pub use self::consumer::{ConsumedRecord, Consumer, decode_records};
pub use self::consumer_member::{ConsumerMember, ProtocolMix};
pub use self::member::{HEARTBEAT_INTERVAL, Member, MemberConfig};
pub use self::producer::{Producer, ProducerKind, SentRecord};
pub use self::share_worker::ShareWorker;
pub use self::stream_thread::StreamThread;
pub use self::txn_producer::{TxnProducer, TxnProducerConfig};
use crate::node::{Input, Output, Process, SimTime};

/// A group member.
pub enum GroupClient {
    /// A member of a group that only uses the classic protocol.
    Classic(Box<Member>),
    /// A member of the consumer group.
    Consumer(Box<ConsumerMember>),
    /// A member of the share group.
    Share(Box<ShareWorker>),
    /// A member of the streams group.
    Streams(Box<StreamThread>),
}

impl Process for GroupClient {
    fn handle_input(&mut self, at: SimTime, input: Input) -> Vec<Output> {
        match self {
            Self::Classic(member) => member.handle_input(at, input),
            Self::Consumer(member) => member.handle_input(at, input),
            Self::Share(worker) => worker.handle_input(at, input),
            Self::Streams(thread) => thread.handle_input(at, input),
        }
    }

    fn next_tick(&self) -> Option<Duration> {
        match self {
            Self::Classic(member) => member.next_tick(),
            Self::Consumer(member) => member.next_tick(),
            Self::Share(worker) => worker.next_tick(),
            Self::Streams(thread) => thread.next_tick(),
        }
    }
}

/// A transactional client.
pub enum TxnClient {
    /// A transactional producer.
    Writer(Box<TxnProducer>),
    /// A `read_committed` consumer.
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

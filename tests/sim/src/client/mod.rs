//! Clients: they find leaders, keep connections, and write down what they were told.
//!
//! A client here is the careful one of the promise: it retries in order, gives up only after a long time, and never
//! counts as acknowledged what was not.

mod auditor;
mod errands;
mod links;
mod member;
mod producer;
mod reader;
mod transactor;

use std::time::Duration;

pub use self::auditor::Auditor;
pub use self::member::{Habits, Member};
pub use self::producer::{Kind, Producer, Sent};
pub use self::reader::{Reader, Seen, records};
pub use self::transactor::{Manners, Transactor};
use crate::node::{At, Input, Output, Process};

/// A client of transactions.
pub enum Party {
    /// It writes them.
    Writer(Box<Transactor>),
    /// It reads what is committed.
    Reader(Box<Auditor>),
}

impl Process for Party {
    fn take(&mut self, at: At, input: Input) -> Vec<Output> {
        match self {
            Self::Writer(writer) => writer.take(at, input),
            Self::Reader(reader) => reader.take(at, input),
        }
    }

    fn next_tick(&self) -> Option<Duration> {
        match self {
            Self::Writer(writer) => writer.next_tick(),
            Self::Reader(reader) => reader.next_tick(),
        }
    }
}

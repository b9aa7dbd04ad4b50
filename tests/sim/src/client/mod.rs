//! Clients: they find leaders, keep connections, and write down what they were told.
//!
//! A client here is the careful one of the promise: it retries in order, gives up only after a long time, and never
//! counts as acknowledged what was not.

mod auditor;
mod errands;
mod member;
mod producer;
mod reader;
mod transactor;

use std::collections::BTreeMap;
use std::time::Duration;

use metadata::ids::{BrokerId, MetadataOffset, PartitionId};

pub use self::auditor::Auditor;
pub use self::member::{Habits, Member};
pub use self::producer::{Kind, Producer, Sent};
pub use self::reader::{Reader, Seen, records};
pub use self::transactor::{Manners, Transactor};
use crate::chance::Chance;
use crate::message::{ClientAsk, ClientRequest, NodeId, Place, Purpose, StreamKey, Word};
use crate::node::{At, Input, Output, Process};

/// How often metadata is asked for again.
const REFRESH: Duration = Duration::from_millis(700);
/// After an error.
const REFRESH_SOON: Duration = Duration::from_millis(60);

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

/// Connections to brokers, and what is known of leaders.
struct Links {
    me: NodeId,
    brokers: Vec<BrokerId>,
    chance: Chance,
    next_number: u64,
    open: BTreeMap<BrokerId, (StreamKey, bool)>,
    places: BTreeMap<PartitionId, Place>,
    known_upto: MetadataOffset,
    refresh_at: Duration,
    /// Which topics it asks for.
    locate: ClientAsk,
}

impl Links {
    fn new(me: NodeId, brokers: Vec<BrokerId>, chance: Chance) -> Self {
        let (open, places) = (BTreeMap::new(), BTreeMap::new());
        Self {
            me,
            brokers,
            chance,
            next_number: 0,
            open,
            places,
            known_upto: MetadataOffset(0),
            refresh_at: Duration::ZERO,
            locate: ClientAsk::Locate,
        }
    }

    fn number(&mut self) -> u64 {
        self.next_number += 1;
        self.next_number
    }

    /// The connection to a broker if it is ready; else it is opened.
    fn to(&mut self, broker: BrokerId, out: &mut Vec<Output>) -> Option<StreamKey> {
        match self.open.get(&broker) {
            Some((key, true)) => Some(*key),
            Some((_, false)) => None,
            None => {
                let key = StreamKey {
                    opener: self.me,
                    number: self.number(),
                };
                self.open.insert(broker, (key, false));
                out.push(Output::Open(key, NodeId::Broker(broker.0), Purpose::Client));
                None
            }
        }
    }

    fn ready(&mut self, key: StreamKey) {
        if let Some((_, ready)) = self.open.values_mut().find(|(held, _)| *held == key) {
            *ready = true;
        }
    }

    /// A connection ended; which broker it led to, if it was in use.
    fn closed(&mut self, now: Duration, key: StreamKey) {
        self.open.retain(|_, (held, _)| *held != key);
        self.refresh_soon(now);
    }

    fn refresh_soon(&mut self, now: Duration) {
        self.refresh_at = self.refresh_at.min(now + REFRESH_SOON);
    }

    fn send(&mut self, key: StreamKey, what: ClientAsk, out: &mut Vec<Output>) -> u64 {
        let number = self.number();
        out.push(Output::Say(key, Word::Request(ClientRequest { number, what })));
        number
    }

    fn any_broker(&mut self) -> BrokerId {
        *self.chance.pick(&self.brokers)
    }

    /// Asks somebody for metadata when that is due.
    fn refresh(&mut self, now: Duration, out: &mut Vec<Output>) {
        if now < self.refresh_at {
            return;
        }
        self.refresh_at = now + REFRESH;
        let broker = self.any_broker();
        match self.to(broker, out) {
            Some(key) => {
                self.send(key, self.locate.clone(), out);
            }
            None => self.refresh_soon(now),
        }
    }

    /// Takes over what a broker knows, unless something newer is known. Partitions that are gone are forgotten.
    fn located(&mut self, upto: MetadataOffset, places: BTreeMap<PartitionId, Place>) {
        if self.known_upto <= upto {
            self.known_upto = upto;
            self.places = places;
        }
    }
}

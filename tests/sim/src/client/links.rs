//! What every client has: connections to brokers, and what it knows of leaders.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{BrokerId, MetadataOffset, PartitionId};

use crate::chance::Chance;
use crate::message::{ClientAsk, ClientRequest, NodeId, Place, Purpose, StreamKey, Word};
use crate::node::Output;

/// How often metadata is asked for again.
const REFRESH: Duration = Duration::from_millis(700);
/// After an error.
const REFRESH_SOON: Duration = Duration::from_millis(60);

/// Connections to brokers, and what is known of leaders.
pub(super) struct Links {
    pub me: NodeId,
    brokers: Vec<BrokerId>,
    pub chance: Chance,
    next_number: u64,
    open: BTreeMap<BrokerId, (StreamKey, bool)>,
    pub places: BTreeMap<PartitionId, Place>,
    known_upto: MetadataOffset,
    pub refresh_at: Duration,
    /// Which topics it asks for.
    pub locate: ClientAsk,
}

impl Links {
    pub fn new(me: NodeId, brokers: Vec<BrokerId>, chance: Chance) -> Self {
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

    pub fn number(&mut self) -> u64 {
        self.next_number += 1;
        self.next_number
    }

    /// The connection to a broker if it is ready; else it is opened.
    pub fn to(&mut self, broker: BrokerId, out: &mut Vec<Output>) -> Option<StreamKey> {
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

    pub fn ready(&mut self, key: StreamKey) {
        if let Some((_, ready)) = self.open.values_mut().find(|(held, _)| *held == key) {
            *ready = true;
        }
    }

    /// A connection ended; which broker it led to, if it was in use.
    pub fn closed(&mut self, now: Duration, key: StreamKey) {
        self.open.retain(|_, (held, _)| *held != key);
        self.refresh_soon(now);
    }

    pub fn refresh_soon(&mut self, now: Duration) {
        self.refresh_at = self.refresh_at.min(now + REFRESH_SOON);
    }

    pub fn send(&mut self, key: StreamKey, what: ClientAsk, out: &mut Vec<Output>) -> u64 {
        let number = self.number();
        out.push(Output::Say(key, Word::Request(ClientRequest { number, what })));
        number
    }

    pub fn any_broker(&mut self) -> BrokerId {
        *self.chance.pick(&self.brokers)
    }

    /// Asks somebody for metadata when that is due.
    pub fn refresh(&mut self, now: Duration, out: &mut Vec<Output>) {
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
    pub fn located(&mut self, upto: MetadataOffset, places: BTreeMap<PartitionId, Place>) {
        if self.known_upto <= upto {
            self.known_upto = upto;
            self.places = places;
        }
    }
}

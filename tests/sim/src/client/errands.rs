//! Requests of a client of transactions: each goes to the leader of its partition, again and again until it is done with.

use std::time::Duration;

use broker_core::coordinator::{self, CoordinatorType};
use ids::{BrokerId, PartitionId};

use super::links::Links;
use crate::chance::Chance;
use crate::message::{ClientAnswer, ClientAsk, NodeId, StreamKey, Word};
use crate::node::{Input, Output};

/// An answer that does not come within this is given up, and its connection closed: others would wait behind it.
const PATIENCE: Duration = Duration::from_secs(3);
/// Before a request is sent again.
const PAUSE: Duration = Duration::from_millis(40);

/// A request, and what its client knows it by.
pub(super) struct Errand<T> {
    pub purpose: T,
    pub to: PartitionId,
    /// It may go to any replica.
    pub strays: bool,
    pub ask: ClientAsk,
}

struct Open<T> {
    errand: Errand<T>,
    sent: Option<(u64, StreamKey)>,
    /// When it is sent, or given up.
    due: Duration,
}

/// All that a client has on its way.
pub(super) struct Errands<T> {
    pub links: Links,
    open: Vec<Open<T>>,
}

impl<T> Errands<T> {
    pub fn new(me: u32, brokers: Vec<BrokerId>, seed: u64) -> Self {
        let mut links = Links::new(
            NodeId::Client(me),
            brokers,
            Chance::of(seed, &format!("links {me}")),
        );
        links.locate = ClientAsk::LocateOfTransactions;
        Self {
            links,
            open: Vec::new(),
        }
    }

    /// The partitions of a topic, as far as they are known.
    pub fn partitions(&self, topic: &str) -> Vec<PartitionId> {
        let places = self.links.places.iter().filter(|(_, place)| place.topic == topic);
        places.map(|(partition, _)| *partition).collect()
    }

    /// The partition whose leader coordinates a key.
    pub fn place_of(&self, kind: CoordinatorType, key: &str) -> Option<PartitionId> {
        let partitions = self.partitions(kind.topic());
        let place = coordinator::partition_for(key, i32::try_from(partitions.len()).ok()?)?;
        partitions.get(usize::try_from(place).ok()?).copied()
    }

    pub fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    pub fn purposes(&self) -> impl Iterator<Item = &T> {
        self.open.iter().map(|open| &open.errand.purpose)
    }

    pub fn begin(&mut self, errand: Errand<T>, due: Duration) {
        self.open.push(Open {
            errand,
            sent: None,
            due,
        });
    }

    /// After a refusal that passes.
    pub fn again(&mut self, errand: Errand<T>, now: Duration) {
        self.links.refresh_soon(now);
        self.begin(errand, now + PAUSE);
    }

    /// Nobody listens for their answers any more. What was sent is still on its way.
    pub fn drop_all(&mut self) {
        self.open.clear();
    }

    /// Takes in an input; gives the errand that it answers.
    pub fn take(&mut self, now: Duration, input: Input) -> Option<(Errand<T>, ClientAnswer)> {
        match input {
            Input::StreamReady(key) => self.links.ready(key),
            Input::StreamClosed(key, _) => self.lost(now, key),
            Input::Heard(_, Word::Answer(_, ClientAnswer::Located(upto, places))) => {
                self.links.located(upto, places)
            }
            Input::Heard(_, Word::Answer(number, answer)) => {
                let place = self
                    .open
                    .iter()
                    .position(|open| open.sent.is_some_and(|(sent, _)| sent == number))?;
                return Some((self.open.remove(place).errand, answer));
            }
            _ => {}
        }
        None
    }

    fn lost(&mut self, now: Duration, key: StreamKey) {
        self.links.closed(now, key);
        for open in &mut self.open {
            if open.sent.take_if(|(_, on)| *on == key).is_some() {
                open.due = now + PAUSE;
            }
        }
    }

    /// Sends what is due.
    pub fn pump(&mut self, now: Duration, out: &mut Vec<Output>) {
        self.links.refresh(now, out);
        while let Some((_, key)) = self
            .open
            .iter()
            .find_map(|open| open.sent.filter(|_| open.due <= now))
        {
            out.push(Output::Close(key));
            self.lost(now, key);
        }
        for open in self.open.iter_mut().filter(|open| open.due <= now) {
            let place = self.links.places.get(&open.errand.to).cloned();
            let to = place.and_then(|place| match open.errand.strays {
                true => Some(*self.links.chance.pick(&place.replicas)),
                false => place.leader,
            });
            let key = to.and_then(|broker| self.links.to(broker, out));
            open.sent = key.map(|key| (self.links.send(key, open.errand.ask.clone(), out), key));
            open.due = now + if key.is_some() { PATIENCE } else { PAUSE };
        }
    }

    pub fn next_tick(&self) -> Duration {
        self.open
            .iter()
            .map(|open| open.due)
            .fold(self.links.refresh_at, Duration::min)
    }
}

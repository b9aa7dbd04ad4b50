//! A broker as a witness: it asks its neighbours whether they are there, and tells the controller of those that are not.
//!
//! A fetch would not do: it rests at the leader, waits for its disk, and goes only to who leads. Must not decide what
//! follows from a doubt; the controller does. Laws: nothing is said of one that never answered, for its address may be
//! wrong; and time in which this broker stood still is not counted against another.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{BrokerEpoch, BrokerId, Moment};
use metadata::image::Image;
use metadata::testimony::{FailureKind, Suspicion, WitnessReport};

/// So many brokers are watched on either side, by number and round the ends: a cluster of five knows itself whole.
const NEIGHBOURS: usize = 2;
/// How often each is asked. It adds to the time until a silence is acted on.
const ASK_EVERY: Duration = Duration::from_millis(200);
/// An answer that takes less is no news.
const DOUBT_AFTER: Duration = Duration::from_secs(1);
/// How often the controller hears of a doubt that is young.
const TELL_EVERY: Duration = Duration::from_millis(100);
/// Of a longer time between two steps, this broker has not run for the rest.
const STEP_MAX: Duration = Duration::from_millis(250);

/// A process of another broker.
pub type Neighbour = (BrokerId, BrokerEpoch);

/// What happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// It answered, whatever it said.
    Answered(Neighbour),
    /// It did not.
    Unanswered(Neighbour, FailureKind),
    /// Time has passed.
    Tick,
}

/// What must be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Ask it something that costs nothing; an outcome must come back.
    Ask(Neighbour),
    /// Heartbeats say this from now on.
    Testify {
        /// All that there is to say.
        testimony: Vec<WitnessReport>,
        /// The next one is to go at once.
        is_urgent: bool,
    },
}

/// What one broker knows of its neighbours.
#[derive(Clone, Debug)]
pub struct Witness {
    me: BrokerId,
    /// `broker.session.timeout.ms`: a broker that is still in service after so long a doubt is heard by the controller.
    hurry_max: Duration,
    watched: BTreeMap<Neighbour, Watched>,
    /// For how long this broker has been running; all other times are of this clock.
    awake: Duration,
    stepped_at: Moment,
    ask_at: Moment,
    tell_at: Moment,
    told: Vec<WitnessReport>,
}

#[derive(Clone, Debug, Default)]
struct Watched {
    is_asked: bool,
    has_answered: bool,
    /// When the first question went out that has no answer.
    unanswered_since: Option<Duration>,
    is_port_closed: bool,
}

impl Witness {
    /// One that watches nobody yet.
    #[must_use]
    pub fn new(me: BrokerId, session_timeout: Duration, now: Moment) -> Self {
        Self {
            me,
            hurry_max: session_timeout,
            watched: BTreeMap::new(),
            awake: Duration::ZERO,
            stepped_at: now,
            ask_at: now,
            tell_at: now,
            told: Vec::new(),
        }
    }

    /// Watches its neighbours among the brokers that are in service in this image, and no others.
    pub fn watch(&mut self, image: &Image) {
        let others = image
            .brokers
            .iter()
            .filter(|(id, broker)| **id != self.me && !broker.fenced);
        let mut ring: Vec<Neighbour> = others.map(|(id, broker)| (*id, broker.epoch)).collect();
        let behind_me = ring.partition_point(|(id, _)| *id < self.me);
        ring.rotate_left(behind_me);
        if ring.len() > 2 * NEIGHBOURS {
            ring.drain(NEIGHBOURS..ring.len() - NEIGHBOURS);
        }
        self.watched.retain(|neighbour, _| ring.contains(neighbour));
        for neighbour in ring {
            self.watched.entry(neighbour).or_default();
        }
    }

    /// Whether this is one of them.
    #[must_use]
    pub fn watches(&self, neighbour: Neighbour) -> bool {
        self.watched.contains_key(&neighbour)
    }

    /// When [`Event::Tick`] is due next; never while there is nobody to watch, and nothing to take back.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        let due = match self.is_in_a_hurry(&self.told) {
            true => self.ask_at.min(self.tell_at),
            false => self.ask_at,
        };
        (!self.watched.is_empty() || !self.told.is_empty()).then_some(due)
    }

    /// Takes in one event.
    #[must_use]
    pub fn step(&mut self, event: Event, now: Moment) -> Vec<Effect> {
        self.awake += now.since(self.stepped_at).min(STEP_MAX);
        self.stepped_at = now;
        let mut effects = Vec::new();
        match event {
            Event::Answered(neighbour) => {
                if let Some(watched) = self.watched.get_mut(&neighbour) {
                    *watched = Watched {
                        has_answered: true,
                        ..Watched::default()
                    };
                }
            }
            Event::Unanswered(neighbour, sign) => {
                if let Some(watched) = self.watched.get_mut(&neighbour) {
                    (watched.is_asked, watched.is_port_closed) = (false, sign == FailureKind::ClosedPort);
                }
            }
            Event::Tick if self.ask_at <= now => effects = self.ask(now),
            Event::Tick => {}
        }
        effects.extend(self.testify(now));
        effects
    }

    fn ask(&mut self, now: Moment) -> Vec<Effect> {
        self.ask_at = now.after(ASK_EVERY);
        let mut effects = Vec::new();
        for (neighbour, watched) in self.watched.iter_mut().filter(|(_, it)| !it.is_asked) {
            watched.is_asked = true;
            watched.unanswered_since.get_or_insert(self.awake);
            effects.push(Effect::Ask(*neighbour));
        }
        effects
    }

    /// A doubt that begins or ends is told at once, and in between again and again: the controller goes by what was said
    /// last, and adds no time of its own.
    fn testify(&mut self, now: Moment) -> Option<Effect> {
        let testimony = self.testimony();
        let signs = |all: &[WitnessReport]| -> Vec<(BrokerId, FailureKind)> {
            all.iter()
                .filter_map(|it| Some((it.broker, it.suspicion?.kind)))
                .collect()
        };
        let is_due = self.is_in_a_hurry(&testimony) && self.tell_at <= now;
        let is_urgent = is_due || signs(&testimony) != signs(&self.told);
        if is_urgent {
            self.tell_at = now.after(TELL_EVERY);
        } else if testimony == self.told {
            return None;
        }
        self.told.clone_from(&testimony);
        Some(Effect::Testify { testimony, is_urgent })
    }

    fn testimony(&self) -> Vec<WitnessReport> {
        let doubt = |watched: &Watched| {
            let lasts = self.awake - watched.unanswered_since?;
            match watched.is_port_closed {
                true => Some(Suspicion {
                    kind: FailureKind::ClosedPort,
                    duration: lasts,
                }),
                false => (lasts >= DOUBT_AFTER).then_some(Suspicion {
                    kind: FailureKind::Unresponsive,
                    duration: lasts,
                }),
            }
        };
        let known = self.watched.iter().filter(|(_, watched)| watched.has_answered);
        known
            .map(|(&(broker, epoch), watched)| WitnessReport {
                broker,
                epoch,
                suspicion: doubt(watched),
            })
            .collect()
    }

    fn is_in_a_hurry(&self, testimony: &[WitnessReport]) -> bool {
        testimony
            .iter()
            .filter_map(|it| it.suspicion)
            .any(|doubt| doubt.duration < self.hurry_max)
    }
}

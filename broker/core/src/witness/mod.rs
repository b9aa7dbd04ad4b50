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
use metadata::witness_report::{FailureKind, Suspicion, WitnessReport};

/// So many brokers are watched on either side, by number and round the ends: a cluster of five knows itself whole.
const NEIGHBOURS: usize = 2;
/// How often each is asked. It adds to the time until a silence is acted on.
const PROBE_INTERVAL: Duration = Duration::from_millis(200);
/// An answer that takes less is no news.
const SUSPECT_AFTER: Duration = Duration::from_secs(1);
/// How often the controller hears of a doubt that is young.
const REPORT_INTERVAL: Duration = Duration::from_millis(100);
/// Of a longer time between two steps, this broker has not run for the rest.
const STEP_MAX: Duration = Duration::from_millis(250);

/// A process of another broker.
pub type Neighbour = (BrokerId, BrokerEpoch);

/// What happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// It answered, whatever it said.
    ProbeSucceeded(Neighbour),
    /// It did not.
    ProbeFailed(Neighbour, FailureKind),
    /// Time has passed.
    Tick,
}

/// What must be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Ask it something that costs nothing; an outcome must come back.
    Probe(Neighbour),
    /// Heartbeats say this from now on.
    Report {
        /// All that there is to say.
        witness_reports: Vec<WitnessReport>,
        /// The next one is to go at once.
        is_urgent: bool,
    },
}

/// What one broker knows of its neighbours.
#[derive(Clone, Debug)]
pub struct Witness {
    me: BrokerId,
    /// `broker.session.timeout.ms`: a broker that is still in service after so long a doubt is heard by the controller.
    urgent_window: Duration,
    neighbours: BTreeMap<Neighbour, NeighbourState>,
    /// For how long this broker has been running; all other times are of this clock.
    uptime: Duration,
    stepped_at: Moment,
    next_probe_at: Moment,
    next_report_at: Moment,
    last_reports: Vec<WitnessReport>,
}

#[derive(Clone, Debug, Default)]
struct NeighbourState {
    probe_in_flight: bool,
    has_responded: bool,
    /// When the first question went out that has no answer.
    unresponsive_since: Option<Duration>,
    is_port_closed: bool,
}

impl Witness {
    /// One that watches nobody yet.
    #[must_use]
    pub fn new(me: BrokerId, session_timeout: Duration, now: Moment) -> Self {
        Self {
            me,
            urgent_window: session_timeout,
            neighbours: BTreeMap::new(),
            uptime: Duration::ZERO,
            stepped_at: now,
            next_probe_at: now,
            next_report_at: now,
            last_reports: Vec::new(),
        }
    }

    /// Watches its neighbours among the brokers that are in service in this image, and no others.
    pub fn update_neighbours(&mut self, image: &Image) {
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
        self.neighbours.retain(|neighbour, _| ring.contains(neighbour));
        for neighbour in ring {
            self.neighbours.entry(neighbour).or_default();
        }
    }

    /// Whether this is one of them.
    #[must_use]
    pub fn is_neighbour(&self, neighbour: Neighbour) -> bool {
        self.neighbours.contains_key(&neighbour)
    }

    /// When [`Event::Tick`] is due next; never while there is nobody to watch, and nothing to take back.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        let due = match self.has_recent_suspicion(&self.last_reports) {
            true => self.next_probe_at.min(self.next_report_at),
            false => self.next_probe_at,
        };
        (!self.neighbours.is_empty() || !self.last_reports.is_empty()).then_some(due)
    }

    /// Takes in one event.
    #[must_use]
    pub fn step(&mut self, event: Event, now: Moment) -> Vec<Effect> {
        self.uptime += now.since(self.stepped_at).min(STEP_MAX);
        self.stepped_at = now;
        let mut effects = Vec::new();
        match event {
            Event::ProbeSucceeded(neighbour) => {
                if let Some(state) = self.neighbours.get_mut(&neighbour) {
                    *state = NeighbourState {
                        has_responded: true,
                        ..NeighbourState::default()
                    };
                }
            }
            Event::ProbeFailed(neighbour, kind) => {
                if let Some(state) = self.neighbours.get_mut(&neighbour) {
                    (state.probe_in_flight, state.is_port_closed) = (false, kind == FailureKind::ClosedPort);
                }
            }
            Event::Tick if self.next_probe_at <= now => effects = self.send_probes(now),
            Event::Tick => {}
        }
        effects.extend(self.maybe_report(now));
        effects
    }

    fn send_probes(&mut self, now: Moment) -> Vec<Effect> {
        self.next_probe_at = now.after(PROBE_INTERVAL);
        let mut effects = Vec::new();
        for (neighbour, state) in self.neighbours.iter_mut().filter(|(_, it)| !it.probe_in_flight) {
            state.probe_in_flight = true;
            state.unresponsive_since.get_or_insert(self.uptime);
            effects.push(Effect::Probe(*neighbour));
        }
        effects
    }

    /// A doubt that begins or ends is told at once, and in between again and again: the controller goes by what was said
    /// last, and adds no time of its own.
    fn maybe_report(&mut self, now: Moment) -> Option<Effect> {
        let witness_reports = self.witness_reports();
        let kinds = |all: &[WitnessReport]| -> Vec<(BrokerId, FailureKind)> {
            all.iter()
                .filter_map(|it| Some((it.broker, it.suspicion?.kind)))
                .collect()
        };
        let is_due = self.has_recent_suspicion(&witness_reports) && self.next_report_at <= now;
        let is_urgent = is_due || kinds(&witness_reports) != kinds(&self.last_reports);
        if is_urgent {
            self.next_report_at = now.after(REPORT_INTERVAL);
        } else if witness_reports == self.last_reports {
            return None;
        }
        self.last_reports.clone_from(&witness_reports);
        Some(Effect::Report {
            witness_reports,
            is_urgent,
        })
    }

    fn witness_reports(&self) -> Vec<WitnessReport> {
        let suspicion = |state: &NeighbourState| {
            let duration = self.uptime - state.unresponsive_since?;
            match state.is_port_closed {
                true => Some(Suspicion {
                    kind: FailureKind::ClosedPort,
                    duration,
                }),
                false => (duration >= SUSPECT_AFTER).then_some(Suspicion {
                    kind: FailureKind::Unresponsive,
                    duration,
                }),
            }
        };
        let known = self.neighbours.iter().filter(|(_, state)| state.has_responded);
        known
            .map(|(&(broker, epoch), state)| WitnessReport {
                broker,
                epoch,
                suspicion: suspicion(state),
            })
            .collect()
    }

    fn has_recent_suspicion(&self, witness_reports: &[WitnessReport]) -> bool {
        witness_reports
            .iter()
            .filter_map(|it| it.suspicion)
            .any(|suspicion| suspicion.duration < self.urgent_window)
    }
}

//! The broker as a witness: it probes its neighbours, and reports those that do not respond to the controller.
//!
//! Replica fetches cannot serve as probes: they long-poll, wait for the leader's disk, and go only to leaders.
//! Invariants: a neighbour that has never responded is not reported, because its address may be wrong. Time in which
//! this broker was paused does not count against a neighbour. This module must not decide what follows from a
//! suspicion; the controller does.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{BrokerEpoch, BrokerId, Moment};
use metadata::image::Image;
use metadata::witness_report::{FailureKind, Suspicion, WitnessReport};

/// The number of brokers watched on each side, in a ring ordered by ID. In a cluster of five, every broker watches all
/// others.
const NEIGHBOURS: usize = 2;
/// The time between probes. It adds to the detection time.
const PROBE_INTERVAL: Duration = Duration::from_millis(200);
/// The time without a response after which a neighbour is suspected.
const SUSPECT_AFTER: Duration = Duration::from_secs(1);
/// The time between reports of a recent suspicion.
const REPORT_INTERVAL: Duration = Duration::from_millis(100);
/// The maximum time counted between two steps. Anything longer is a pause of this broker.
const STEP_MAX: Duration = Duration::from_millis(250);

/// An incarnation of another broker.
pub type Neighbour = (BrokerId, BrokerEpoch);

/// An input to the witness.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// The neighbour sent any response.
    ProbeSucceeded(Neighbour),
    ProbeFailed(Neighbour, FailureKind),
    Tick,
}

/// An action for the shell to execute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Send the neighbour a cheap request. The shell must report an outcome.
    Probe(Neighbour),
    /// Include these reports in heartbeats from now on.
    Report {
        /// The complete list, which replaces the previous one.
        witness_reports: Vec<WitnessReport>,
        /// True if the next heartbeat must be sent immediately.
        is_urgent: bool,
    },
}

/// The state of one broker's neighbours.
#[derive(Clone, Debug)]
pub struct Witness {
    me: BrokerId,
    /// `broker.session.timeout.ms`. A broker that is still unfenced after a suspicion this long has a live session with
    /// the controller.
    urgent_window: Duration,
    neighbours: BTreeMap<Neighbour, NeighbourState>,
    /// The time that this broker has run, excluding pauses. All other durations use this clock.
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
    /// The uptime when the first probe without a response was sent.
    unresponsive_since: Option<Duration>,
    is_port_closed: bool,
}

impl Witness {
    /// Creates a witness without neighbours.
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

    /// Selects the neighbours from the unfenced brokers in the image.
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

    /// Returns true if the witness watches this broker incarnation.
    #[must_use]
    pub fn is_neighbour(&self, neighbour: Neighbour) -> bool {
        self.neighbours.contains_key(&neighbour)
    }

    /// Returns when the next [`Event::Tick`] is due, or `None` if there are no neighbours and no reports to withdraw.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        let due = if self.has_recent_suspicion(&self.last_reports) {
            self.next_probe_at.min(self.next_report_at)
        } else {
            self.next_probe_at
        };
        (!self.neighbours.is_empty() || !self.last_reports.is_empty()).then_some(due)
    }

    /// Handles an event and returns the effects to execute.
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
                    state.probe_in_flight = false;
                    state.is_port_closed = kind == FailureKind::ClosedPort;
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
        for (neighbour, state) in self
            .neighbours
            .iter_mut()
            .filter(|(_, state)| !state.probe_in_flight)
        {
            state.probe_in_flight = true;
            state.unresponsive_since.get_or_insert(self.uptime);
            effects.push(Effect::Probe(*neighbour));
        }
        effects
    }

    /// Reports a suspicion as soon as it starts or ends, and repeatedly in between. The controller uses the last
    /// reported duration and adds no time of its own.
    fn maybe_report(&mut self, now: Moment) -> Option<Effect> {
        let witness_reports = self.witness_reports();
        let kinds = |all: &[WitnessReport]| -> Vec<(BrokerId, FailureKind)> {
            all.iter()
                .filter_map(|report| Some((report.broker, report.suspicion?.kind)))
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
            if state.is_port_closed {
                Some(Suspicion {
                    kind: FailureKind::ClosedPort,
                    duration,
                })
            } else {
                (duration >= SUSPECT_AFTER).then_some(Suspicion {
                    kind: FailureKind::Unresponsive,
                    duration,
                })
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
            .filter_map(|report| report.suspicion)
            .any(|suspicion| suspicion.duration < self.urgent_window)
    }
}

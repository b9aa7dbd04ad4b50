//! Decides when reports from other brokers are enough to fence a broker, long before its session timeout.
//!
//! The controller alone cannot distinguish a failed host from a failed link or from a fault of its own. So all of these
//! must be true:
//!
//! - two witnesses get no response from the broker, and no healthy witness still gets one;
//! - the controller has also lost contact, counting only time in which it could receive heartbeats;
//! - fewer than half of the brokers are suspected, since otherwise the fault may be on the controller's side;
//! - fencing the broker causes no unclean election.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{BrokerId, Moment};
use metadata::image::Image;
use metadata::witness_report::{FailureKind, Suspicion};

use super::session::{BrokerSession, ExpiredSession, FenceCause, StreamState};
use crate::election_config::{ElectionConfigCache, UncleanPolicy};
use crate::mutants::{self, Mutant};
use crate::settings::Settings;

/// One witness is not enough, because the fault may be at the witness's end of the link.
const WITNESSES_MIN: usize = 2;

/// A heartbeat that is at most this late still counts as on time.
const HEARTBEAT_LATE_MAX: Duration = Duration::from_millis(300);

/// The time that a new active controller waits for a broker to reconnect. The witnesses have reconnected by then.
const RECONNECT_TIMEOUT: Duration = Duration::from_millis(250);

/// The current reports of unfenced brokers about each other.
#[derive(Debug, Default)]
pub(super) struct WitnessReports(BTreeMap<BrokerId, BrokerReports>);

/// The reports about one broker, by witness.
#[derive(Debug, Default)]
struct BrokerReports {
    suspicions: Vec<(BrokerId, Suspicion)>,
    reachable_from: Vec<BrokerId>,
}

impl WitnessReports {
    pub(super) fn collect(
        sessions: &BTreeMap<BrokerId, BrokerSession>,
        image: &Image,
        settings: &Settings,
        now: Moment,
    ) -> Self {
        let mut reports = Self::default();
        if settings.witness_silence_timeout.is_none() {
            return reports;
        }
        let is_current = |id: BrokerId, epoch| {
            let session = sessions.get(&id);
            session.is_some_and(|session| session.epoch == epoch && session.is_unfenced(id, image))
        };
        for (witness, session) in sessions
            .iter()
            .filter(|(id, session)| session.is_unfenced(**id, image))
        {
            // A suspicion may be outdated, so it must be fresh. A report of reachability is valid until it is
            // withdrawn.
            let is_fresh =
                now.since(session.last_contact) <= settings.heartbeat_interval + HEARTBEAT_LATE_MAX;
            for report in session
                .witness_reports
                .iter()
                .filter(|report| is_current(report.broker, report.epoch))
            {
                let broker_reports = reports.0.entry(report.broker).or_default();
                match report.suspicion {
                    Some(suspicion) if is_fresh => broker_reports.suspicions.push((*witness, suspicion)),
                    Some(_) => {}
                    None => broker_reports.reachable_from.push(*witness),
                }
            }
        }
        reports
    }

    /// Returns true if any witness gets no response from the broker.
    pub(super) fn is_suspected(&self, broker: BrokerId) -> bool {
        self.0
            .get(&broker)
            .is_some_and(|broker_reports| !broker_reports.suspicions.is_empty())
    }

    /// Returns true if a witness gets responses from the broker. Reports from a witness that has itself failed are
    /// ignored.
    fn is_reachable(&self, broker: BrokerId) -> bool {
        let is_reachable = |broker_reports: &BrokerReports| {
            broker_reports
                .reachable_from
                .iter()
                .any(|witness| !self.has_enough_suspicions(*witness))
        };
        self.0.get(&broker).is_some_and(is_reachable) && !mutants::is_selected(Mutant::FencesOnOneWitness)
    }

    /// Returns true if the witness reports are inconsistent with a killed process.
    pub(super) fn contradicts_crash(&self, broker: BrokerId) -> bool {
        let is_silent = |broker_reports: &BrokerReports| {
            broker_reports
                .suspicions
                .iter()
                .any(|(_, suspicion)| suspicion.kind == FailureKind::Unresponsive)
        };
        self.is_reachable(broker) || self.0.get(&broker).is_some_and(is_silent)
    }

    fn has_enough_suspicions(&self, broker: BrokerId) -> bool {
        self.0
            .get(&broker)
            .is_some_and(|broker_reports| broker_reports.suspicions.len() >= witnesses_needed())
    }

    /// Returns a broker for which there is enough evidence of failure.
    pub(super) fn next_to_fence(
        &self,
        sessions: &mut BTreeMap<BrokerId, BrokerSession>,
        image: &Image,
        settings: &Settings,
        now: Moment,
    ) -> Option<ExpiredSession> {
        let suspected: Vec<_> = self
            .0
            .iter()
            .filter(|(id, _)| self.has_enough_suspicions(**id))
            .collect();
        let unfenced = image.brokers.values().filter(|broker| !broker.fenced).count();
        if 2 * suspected.len() >= unfenced && !mutants::is_selected(Mutant::FencesOnOneWitness) {
            return None;
        }
        suspected.into_iter().find_map(|(id, broker_reports)| {
            let session = sessions
                .get_mut(id)
                .filter(|session| !session.ignores_witnesses && !self.is_reachable(*id))?;
            let (cause, witnesses) = broker_reports.evaluate(session, settings, now)?;
            session.ignores_witnesses = causes_unclean_election(*id, image, settings);
            (!session.ignores_witnesses).then(|| ExpiredSession {
                witnesses,
                ..session.to_expired(*id, now, cause)
            })
        })
    }
}

impl BrokerReports {
    /// A crash closes the port and the connection together. A port that closed much earlier, for example because of a
    /// firewall or a connection limit, belongs to a broker that may well reconnect.
    fn grace(&self, broken_for: Duration, settings: &Settings) -> Duration {
        let mut durations = self.suspicions.iter().map(|(_, suspicion)| suspicion.duration);
        if durations.all(|duration| duration <= broken_for + HEARTBEAT_LATE_MAX) {
            settings.closed_port_grace
        } else {
            settings.disconnect_grace
        }
    }

    /// Combines the suspicions with the controller's own view. Returns the cause and the witnesses if the broker should
    /// be fenced.
    fn evaluate(
        &self,
        session: &BrokerSession,
        settings: &Settings,
        now: Moment,
    ) -> Option<(FenceCause, Vec<BrokerId>)> {
        let is_closed = self
            .suspicions
            .iter()
            .all(|(_, suspicion)| suspicion.kind == FailureKind::ClosedPort);
        let since_contact = now
            .since(session.last_contact)
            .saturating_sub(session.excused_delay);

        let silence = settings.witness_silence_timeout?;
        let heartbeat_is_late =
            since_contact >= silence.max(settings.heartbeat_interval + HEARTBEAT_LATE_MAX);
        let (cause, is_overdue, min_duration) = match session.stream_state {
            StreamState::Broken { at, .. } | StreamState::BrokenPastGrace { at } if is_closed => {
                let broken_for = now.since(at);
                (
                    FenceCause::ClosedPort,
                    broken_for >= self.grace(broken_for, settings),
                    Duration::ZERO,
                )
            }
            StreamState::AwaitingReconnect if is_closed => (
                FenceCause::ClosedPort,
                since_contact >= RECONNECT_TIMEOUT,
                settings.closed_port_grace,
            ),
            StreamState::AwaitingReconnect => {
                (FenceCause::Silence, since_contact >= RECONNECT_TIMEOUT, silence)
            }
            _ => (FenceCause::Silence, heartbeat_is_late, silence),
        };
        let witnesses = self
            .suspicions
            .iter()
            .filter(|(_, suspicion)| suspicion.duration >= min_duration);
        let witnesses: Vec<BrokerId> = witnesses.map(|(witness, _)| *witness).collect();
        (is_overdue && witnesses.len() >= witnesses_needed()).then_some((cause, witnesses))
    }
}

fn witnesses_needed() -> usize {
    if mutants::is_selected(Mutant::FencesOnOneWitness) {
        1
    } else {
        WITNESSES_MIN
    }
}

/// Returns true if the broker is the last ISR member of a partition that allows unclean elections.
fn causes_unclean_election(broker: BrokerId, image: &Image, settings: &Settings) -> bool {
    let mut config = ElectionConfigCache::new(image, settings);
    image.lookup().with_isr_member(broker).any(|id| {
        let is_last = image
            .partition(id)
            .is_some_and(|partition| partition.isr.len() == 1 && partition.replicas.len() > 1);
        let topic = image.topics.get(&id.topic);
        is_last && topic.is_some_and(|topic| config.for_topic(topic).unclean == UncleanPolicy::Allowed)
    })
}

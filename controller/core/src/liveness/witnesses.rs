//! When what other brokers see of one is enough to fence it, long before its session timeout.
//!
//! The controller alone cannot tell a lost host from a lost link, nor from its own trouble. So all of this must hold:
//!
//! - two witnesses get no answer from it, and no witness that is itself beyond doubt still gets one;
//! - the controller misses it as well, by time in which it was listening;
//! - fewer than half of the brokers are missed, or the trouble may be on this side;
//! - no unclean election follows from the fence.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{BrokerId, Moment};
use metadata::image::Image;
use metadata::testimony::{FailureKind, Suspicion};

use super::session::{FenceCause, Lapse, Line, Session};
use crate::mutants::{self, Mutant};
use crate::rules::{TopicRules, Unclean};
use crate::settings::Settings;

/// A link has two ends, and one of them may be the witness's.
const WITNESSES_MIN: usize = 2;

/// So much later than its interval a heartbeat is still on time.
const HEARTBEAT_LATE_MAX: Duration = Duration::from_millis(300);

/// A new controller waits so long for one that has not come. Its witnesses have found the way by then.
const ARRIVAL_MAX: Duration = Duration::from_millis(250);

/// What the brokers in service say of each other now.
#[derive(Debug, Default)]
pub(super) struct Hearing(BTreeMap<BrokerId, Case>);

/// What is said of one broker, and by whom.
#[derive(Debug, Default)]
struct Case {
    doubts: Vec<(BrokerId, Suspicion)>,
    vouched_by: Vec<BrokerId>,
}

impl Hearing {
    pub(super) fn of(
        sessions: &BTreeMap<BrokerId, Session>,
        image: &Image,
        settings: &Settings,
        now: Moment,
    ) -> Self {
        let mut hearing = Self::default();
        if settings.witnessed_silence.is_none() {
            return hearing;
        }
        let is_current = |id: BrokerId, epoch| {
            let session = sessions.get(&id);
            session.is_some_and(|it| it.epoch == epoch && it.is_in_service(id, image))
        };
        for (witness, session) in sessions.iter().filter(|(id, it)| it.is_in_service(**id, image)) {
            // A doubt may be over unseen; that somebody answers holds until it is taken back.
            let is_fresh =
                now.since(session.last_contact) <= settings.heartbeat_interval + HEARTBEAT_LATE_MAX;
            for said in session
                .testimony
                .iter()
                .filter(|it| is_current(it.broker, it.epoch))
            {
                let case = hearing.0.entry(said.broker).or_default();
                match said.suspicion {
                    Some(doubt) if is_fresh => case.doubts.push((*witness, doubt)),
                    Some(_) => {}
                    None => case.vouched_by.push(*witness),
                }
            }
        }
        hearing
    }

    /// Whether anybody gets no answer from it.
    pub(super) fn is_doubted(&self, broker: BrokerId) -> bool {
        self.0.get(&broker).is_some_and(|case| !case.doubts.is_empty())
    }

    /// Whether somebody gets answers from it. The last word of one that is gone itself does not count.
    fn is_vouched_for(&self, broker: BrokerId) -> bool {
        let vouched = |case: &Case| case.vouched_by.iter().any(|witness| !self.is_missed(*witness));
        self.0.get(&broker).is_some_and(vouched) && !mutants::is_selected(Mutant::FencesOnOneWitness)
    }

    /// Whether what others see does not look like a process that was killed.
    pub(super) fn denies_crash(&self, broker: BrokerId) -> bool {
        let is_silent = |case: &Case| {
            case.doubts
                .iter()
                .any(|(_, doubt)| doubt.kind == FailureKind::Unresponsive)
        };
        self.is_vouched_for(broker) || self.0.get(&broker).is_some_and(is_silent)
    }

    fn is_missed(&self, broker: BrokerId) -> bool {
        self.0
            .get(&broker)
            .is_some_and(|case| case.doubts.len() >= witnesses_needed())
    }

    /// A broker against which the evidence is enough.
    pub(super) fn next_gone(
        &self,
        sessions: &mut BTreeMap<BrokerId, Session>,
        image: &Image,
        settings: &Settings,
        now: Moment,
    ) -> Option<Lapse> {
        let missed: Vec<_> = self.0.iter().filter(|(id, _)| self.is_missed(**id)).collect();
        let in_service = image.brokers.values().filter(|broker| !broker.fenced).count();
        if 2 * missed.len() >= in_service && !mutants::is_selected(Mutant::FencesOnOneWitness) {
            return None;
        }
        missed.into_iter().find_map(|(id, case)| {
            let session = sessions
                .get_mut(id)
                .filter(|it| !it.is_spared && !self.is_vouched_for(*id))?;
            let (cause, witnesses) = case.verdict(session, settings, now)?;
            session.is_spared = brings_unclean_election(*id, image, settings);
            (!session.is_spared).then(|| Lapse {
                witnesses,
                ..session.lapse(*id, now, cause)
            })
        })
    }
}

impl Case {
    /// What the doubts add up to with what the controller knows itself, and whose they are.
    fn verdict(
        &self,
        session: &Session,
        settings: &Settings,
        now: Moment,
    ) -> Option<(FenceCause, Vec<BrokerId>)> {
        let is_closed = self
            .doubts
            .iter()
            .all(|(_, doubt)| doubt.kind == FailureKind::ClosedPort);
        let unheard = now.since(session.last_contact).saturating_sub(session.excused);
        let (grace, silence) = (settings.disconnect_grace, settings.witnessed_silence?);
        let heartbeat_is_late = unheard >= silence.max(settings.heartbeat_interval + HEARTBEAT_LATE_MAX);
        let (cause, is_missed_here, lasting) = match session.line {
            Line::Broken { at, .. } | Line::BrokenAndWaitedFor { at } if is_closed => {
                (FenceCause::ClosedPort, now.since(at) >= grace, Duration::ZERO)
            }
            Line::Awaited if is_closed => (FenceCause::ClosedPort, unheard >= ARRIVAL_MAX, grace),
            Line::Awaited => (FenceCause::Silence, unheard >= ARRIVAL_MAX, silence),
            _ => (FenceCause::Silence, heartbeat_is_late, silence),
        };
        let witnesses = self.doubts.iter().filter(|(_, doubt)| doubt.duration >= lasting);
        let witnesses: Vec<BrokerId> = witnesses.map(|(witness, _)| *witness).collect();
        (is_missed_here && witnesses.len() >= witnesses_needed()).then_some((cause, witnesses))
    }
}

fn witnesses_needed() -> usize {
    match mutants::is_selected(Mutant::FencesOnOneWitness) {
        true => 1,
        false => WITNESSES_MIN,
    }
}

/// It is the last in-sync replica of a partition that would go on with a log that may lack records.
fn brings_unclean_election(broker: BrokerId, image: &Image, settings: &Settings) -> bool {
    let mut rules = TopicRules::of(image, settings);
    image.lookup().with_isr_member(broker).any(|id| {
        let is_last = image
            .partition(id)
            .is_some_and(|it| it.isr.len() == 1 && it.replicas.len() > 1);
        let topic = image.topics.get(&id.topic).filter(|_| is_last);
        topic.is_some_and(|topic| rules.election(topic).unclean == Unclean::Allowed)
    })
}

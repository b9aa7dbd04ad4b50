//! What probes are told: whether this controller has its vote and the log of a quorum that makes progress, and if not, why.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use host::Clock;
use observe::{HealthSource, NotReady};

use super::counted::ControllerMetrics;
use crate::quorum::Lack;
use crate::services::Desk;
use crate::space::Space;

/// The active controller writes at least so often while it has not much to say; several are missed before a controller
/// counts as left behind.
const MISSED_MAX: u32 = 6;
/// Shorter silences are a busy machine's.
const SILENCE_MIN: Duration = Duration::from_secs(3);

/// What the endpoint asks.
pub struct Watch {
    metrics: Arc<ControllerMetrics>,
    clock: Arc<dyn Clock>,
    /// How often the active controller writes something; nothing is expected without it.
    idle_interval: Option<Duration>,
    /// What there is once the log is open.
    desk: OnceLock<Weak<Desk>>,
    /// What is wrong with the log, if the others are waited for.
    waits: OnceLock<String>,
}

impl Watch {
    /// A controller that begins.
    #[must_use]
    pub fn new(
        metrics: Arc<ControllerMetrics>,
        clock: Arc<dyn Clock>,
        idle_interval: Option<Duration>,
    ) -> Watch {
        Watch {
            metrics,
            clock,
            idle_interval,
            desk: OnceLock::new(),
            waits: OnceLock::new(),
        }
    }

    /// The log is damaged, and can only be learnt anew from the others.
    pub fn waits(&self, why: &str) {
        // It is opened once.
        let _ = self.waits.set(why.to_owned());
    }

    /// The log is open, and everything is at work.
    pub fn works(&self, desk: &Arc<Desk>) {
        // It begins once.
        let _ = self.desk.set(Arc::downgrade(desk));
    }

    fn obstacle(&self) -> Option<String> {
        let Some(desk) = self.desk.get().and_then(Weak::upgrade) else {
            return Some(match self.waits.get() {
                None => "starting: the metadata log is being opened".into(),
                Some(why) => format!(
                    "the metadata log is damaged ({why}): waiting for the other controllers to lead without this one, to \
                     learn everything from them"
                ),
            });
        };
        if let Some(why) = desk.quarantine.lock().as_ref() {
            return Some(format!("the metadata log cannot be replayed further: {why}"));
        }
        let standing = desk.quorum.standing();
        let (role, term) = (standing.role.as_str(), standing.term);
        if standing.leader.is_none() {
            return Some(format!("{role}: no leader is known in term {term}"));
        }
        if standing.leads().is_some() && desk.inbox.active().is_none() {
            return Some(format!(
                "leader of term {term}, and not active: no majority has answered lately"
            ));
        }
        let lacks = desk.quorum.lack();
        if lacks == Some(Lack::Vote) {
            let me = desk.quorum.addressing().controller_id();
            return Some(
                match desk
                    .quorum
                    .seats()
                    .get(&me)
                    .is_none_or(|seat| seat.is_or_will_be_voter())
                {
                    true => "learner: it has no vote yet".into(),
                    false => format!("observer: it has no vote; `millrace controller add {me}` gives it one"),
                },
            );
        }
        if let Some(lack) = lack(desk.inbox.space()) {
            return Some(format!("{role}: the disk of the metadata log is {lack}"));
        }
        let silent = self.clock.now().since(self.metrics.applied_at());
        if self
            .idle_interval
            .is_some_and(|idle| (idle * MISSED_MAX).max(SILENCE_MIN) < silent)
        {
            return Some(format!(
                "{role}: nothing was committed for {} ms",
                silent.as_millis()
            ));
        }
        lacks.map(|_| format!("{role}: it has not caught up with a leader"))
    }
}

/// What lack of room means for those who ask this controller.
fn lack(space: Space) -> Option<&'static str> {
    match space {
        Space::Enough => None,
        Space::Scarce => Some("almost full: no topic and no partition is added"),
        Space::Exhausted => {
            Some("full: no topic and no partition is added, and another controller should lead")
        }
    }
}

impl HealthSource for Watch {
    fn metrics(&self) -> Result<String, String> {
        self.metrics.metrics.encode()
    }

    fn ready(&self) -> Result<(), NotReady> {
        match self.obstacle() {
            None => Ok(()),
            Some(obstacle) => Err(NotReady(obstacle)),
        }
    }
}

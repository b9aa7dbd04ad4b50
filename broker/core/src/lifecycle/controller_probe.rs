//! Whether any controller is left for a broker that leaves. One that is lost has successors, and they are waited for; where
//! nothing listens at any controller's address, all were stopped, and nobody will let the broker go.

use std::time::Duration;

use ids::Moment;

/// How often it is looked.
const PROBE_INTERVAL: Duration = Duration::from_millis(250);
/// For so long nobody may be there: controllers that are restarted are back by then.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_secs(2);

/// What a look at the addresses of all controllers showed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeOutcome {
    /// Something listens at one at least, whether it answers or not.
    Reachable,
    /// Nothing listens anywhere.
    Unreachable,
}

/// What is known of it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ControllerProbe {
    /// A look that has no result yet.
    in_flight: bool,
    next_at: Option<Moment>,
    unreachable_since: Option<Moment>,
}

impl ControllerProbe {
    /// Whether to look now, for want of a session.
    pub fn start_if_due(&mut self, now: Moment) -> bool {
        let is_due = !self.in_flight && self.next_at.is_none_or(|next_at| next_at <= now);
        if is_due {
            self.in_flight = true;
            self.next_at = Some(now.after(PROBE_INTERVAL));
        }
        is_due
    }

    /// When to look next, if there is no session then.
    pub fn next_tick(&self) -> Option<Moment> {
        self.next_at.filter(|_| !self.in_flight)
    }

    /// Takes in what was seen. Returns whether all are gone for good.
    pub fn on_result(&mut self, outcome: ProbeOutcome, now: Moment) -> bool {
        self.in_flight = false;
        match outcome {
            ProbeOutcome::Reachable => self.unreachable_since = None,
            ProbeOutcome::Unreachable => {
                self.unreachable_since.get_or_insert(now);
            }
        }
        self.unreachable_since
            .is_some_and(|since| since.after(UNREACHABLE_TIMEOUT) <= now)
    }

    /// One answered a session.
    pub fn reset(&mut self) {
        self.unreachable_since = None;
    }
}

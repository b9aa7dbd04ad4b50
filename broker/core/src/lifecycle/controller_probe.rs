//! Detects during shutdown whether any controller is left. The broker waits for the successor of a failed controller.
//! If nothing listens at any controller's address, all controllers were stopped and none can approve the shutdown.

use std::time::Duration;

use ids::Moment;

/// The time between probes.
const PROBE_INTERVAL: Duration = Duration::from_millis(250);
/// The time for which all controllers may be unreachable. Restarted controllers are back within it.
const UNREACHABLE_TIMEOUT: Duration = Duration::from_secs(2);

/// The result of probing the addresses of all controllers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeOutcome {
    /// At least one address accepts connections, whether or not it responds.
    Reachable,
    /// No address accepts connections.
    Unreachable,
}

/// The state of controller probing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ControllerProbe {
    in_flight: bool,
    next_at: Option<Moment>,
    unreachable_since: Option<Moment>,
}

impl ControllerProbe {
    /// Starts a probe if one is due, and returns true if it did. Call it only while there is no session.
    pub fn start_if_due(&mut self, now: Moment) -> bool {
        let is_due = !self.in_flight && self.next_at.is_none_or(|next_at| next_at <= now);
        if is_due {
            self.in_flight = true;
            self.next_at = Some(now.after(PROBE_INTERVAL));
        }
        is_due
    }

    /// Returns when the next probe is due, if there is still no session then.
    pub fn next_tick(&self) -> Option<Moment> {
        if self.in_flight { None } else { self.next_at }
    }

    /// Records a probe result. Returns true once all controllers have been unreachable for the whole timeout.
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

    /// Resets the timeout after a controller accepted a session.
    pub fn reset(&mut self) {
        self.unreachable_since = None;
    }
}

//! Starts a controlled shutdown, in which the controller moves leadership away before the broker exits, and sets its timeouts.

use std::time::Duration;

use ids::Moment;

use super::effect::{Effect, StopCause};
use super::{BrokerLifecycle, BrokerState};

/// The maximum duration of a controlled shutdown (R1.27).
const CONTROLLED_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(300);
/// The maximum wait for a controller response during shutdown. A healthy quorum elects a new leader within this time,
/// and container runtimes kill a process after ten seconds.
const SHUTDOWN_RESPONSE_TIMEOUT: Duration = Duration::from_secs(6);
/// Shutdown requests within this time of the first are duplicates. When a launcher is killed, the kernel sends the
/// signal once for each of its threads.
const SHUTDOWN_SIGNAL_DEBOUNCE: Duration = Duration::from_millis(500);

/// The interval at which a broker retries its restart lease request. The first retry is quicker, because the other brokers
/// may be stopping too.
const LEASE_RETRY: Duration = Duration::from_millis(250);
const FIRST_LEASE_RETRY: Duration = Duration::from_millis(50);

impl BrokerLifecycle {
    pub(super) fn on_shutdown_requested(&mut self, now: Moment) -> Vec<Effect> {
        match self.state {
            BrokerState::Unfencing(epoch) | BrokerState::Running(epoch, _) => {
                let lease_deadline = now.after(self.config.restart_lease_wait);
                let deadline = lease_deadline.after(CONTROLLED_SHUTDOWN_TIMEOUT);
                self.state = BrokerState::ShuttingDown {
                    epoch,
                    deadline,
                    response_deadline: now.after(self.config.session_timeout.min(SHUTDOWN_RESPONSE_TIMEOUT)),
                    debounce_until: now.after(SHUTDOWN_SIGNAL_DEBOUNCE),
                    retries: 0,
                    lease_deadline,
                    lease_denial: None,
                };
                self.session.schedule_immediately(now);
                Vec::new()
            }
            BrokerState::ShuttingDown { debounce_until, .. } if now < debounce_until => Vec::new(),
            BrokerState::ShuttingDown { .. } => self.stop(StopCause::AskedAgain),
            BrokerState::Stopped => Vec::new(),
            BrokerState::Registering { .. } | BrokerState::CatchingUp(_) | BrokerState::Recovering(_) => {
                self.stop(StopCause::NothingToHandOver)
            }
        }
    }

    pub(super) fn on_lease_denied(&mut self, reason: String, now: Moment) -> Vec<Effect> {
        if !self.complete_heartbeat(now) {
            return Vec::new();
        }
        let BrokerState::ShuttingDown { lease_denial, .. } = &mut self.state else {
            return Vec::new();
        };
        let previous = lease_denial.replace(reason.clone());
        let next_request_at = now.after(if previous.is_some() {
            LEASE_RETRY
        } else {
            FIRST_LEASE_RETRY
        });
        self.extend_response_deadline(next_request_at);
        self.session.schedule_request(next_request_at);
        if previous.as_ref() == Some(&reason) {
            Vec::new()
        } else {
            vec![Effect::WaitingForLease(reason)]
        }
    }

    /// Extends the response deadline after the active controller responded. The timeout counts from `next_request_at`.
    pub(super) fn extend_response_deadline(&mut self, next_request_at: Moment) {
        if let BrokerState::ShuttingDown {
            response_deadline, ..
        } = &mut self.state
        {
            *response_deadline =
                next_request_at.after(self.config.session_timeout.min(SHUTDOWN_RESPONSE_TIMEOUT));
        }
    }
}

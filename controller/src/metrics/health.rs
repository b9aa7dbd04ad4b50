//! The readiness probe. A controller is ready if it is a voter and is caught up with a quorum that makes progress.
//! Otherwise the probe returns the reason.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use host::Clock;
use observe::{HealthSource, NotReady};

use super::counters::ControllerMetrics;
use crate::apis::ServiceContext;
use crate::disk_space::DiskSpace;
use crate::quorum::NotReadyReason;

/// A controller counts as stalled after it misses this many of the active controller's idle writes.
const MISSED_WRITES_MAX: u32 = 6;
/// Shorter stalls are normal on a busy machine.
const STALL_THRESHOLD_MIN: Duration = Duration::from_secs(3);

/// The source of metrics and readiness for the HTTP endpoint.
pub struct ControllerHealth {
    metrics: Arc<ControllerMetrics>,
    clock: Arc<dyn Clock>,
    /// The interval of the active controller's idle writes. Without it, stalls are not detected.
    idle_interval: Option<Duration>,
    /// Set once the log is open.
    context: OnceLock<Weak<ServiceContext>>,
    /// The damage to the log, while this controller waits for the others.
    awaiting_recovery: OnceLock<String>,
}

impl ControllerHealth {
    /// Creates the health state of a starting controller.
    #[must_use]
    pub fn new(
        metrics: Arc<ControllerMetrics>,
        clock: Arc<dyn Clock>,
        idle_interval: Option<Duration>,
    ) -> ControllerHealth {
        ControllerHealth {
            metrics,
            clock,
            idle_interval,
            context: OnceLock::new(),
            awaiting_recovery: OnceLock::new(),
        }
    }

    /// Records that the log is damaged and must be copied from the other controllers.
    pub fn awaiting_recovery(&self, reason: &str) {
        // The log is opened only once.
        let _ = self.awaiting_recovery.set(reason.to_owned());
    }

    /// Records that the log is open and all tasks are running.
    pub fn set_running(&self, context: &Arc<ServiceContext>) {
        // The controller starts only once.
        let _ = self.context.set(Arc::downgrade(context));
    }

    fn not_ready_reason(&self) -> Option<String> {
        let Some(context) = self.context.get().and_then(Weak::upgrade) else {
            return Some(match self.awaiting_recovery.get() {
                None => "starting: the metadata log is being opened".into(),
                Some(reason) => format!(
                    "the metadata log is damaged ({reason}): waiting for the other controllers to elect \
                     a leader, then this controller copies the metadata from them"
                ),
            });
        };
        if let Some(reason) = context.quarantine.lock().as_ref() {
            return Some(format!("the metadata log cannot be replayed further: {reason}"));
        }
        if let Some(problem) = context.security_problem() {
            return Some(problem);
        }
        let status = context.quorum.status();
        let role = status.role.as_str();
        let term = status.term;
        if status.leader.is_none() {
            return Some(format!("{role}: no leader is known in term {term}"));
        }
        if status.leader_term().is_some() && context.inbox.active().is_none() {
            return Some(format!(
                "leader of term {term}, but not active: no recent response from a majority of the voters"
            ));
        }
        let not_ready = context.quorum.not_ready_reason();
        if not_ready == Some(NotReadyReason::NotVoter) {
            let me = context.quorum.peers().controller_id();
            return Some(
                if context
                    .quorum
                    .committed_members()
                    .get(&me)
                    .is_none_or(|member| member.is_or_will_be_voter())
                {
                    "learner: this controller is not a voter yet".into()
                } else {
                    format!(
                        "observer: this controller is not a voter; run `millrace controller add {me}` to \
                     make it one"
                    )
                },
            );
        }
        if let Some(disk_problem) = describe_disk_space(context.inbox.space()) {
            return Some(format!("{role}: the metadata log disk is {disk_problem}"));
        }
        let since_applied = self.clock.now().since(self.metrics.applied_at());
        if self
            .idle_interval
            .is_some_and(|idle| (idle * MISSED_WRITES_MAX).max(STALL_THRESHOLD_MIN) < since_applied)
        {
            return Some(format!(
                "{role}: nothing has been committed for {} ms",
                since_applied.as_millis()
            ));
        }
        not_ready.map(|_| format!("{role}: this controller has not caught up with a leader"))
    }
}

/// Describes the effect of low disk space on clients.
fn describe_disk_space(space: DiskSpace) -> Option<&'static str> {
    match space {
        DiskSpace::Enough => None,
        DiskSpace::Scarce => Some("almost full: topics and partitions cannot be created"),
        DiskSpace::Exhausted => {
            Some("full: topics and partitions cannot be created, and another controller should lead")
        }
    }
}

impl HealthSource for ControllerHealth {
    fn metrics(&self) -> Result<String, String> {
        self.metrics.metrics.encode()
    }

    fn ready(&self) -> Result<(), NotReady> {
        match self.not_ready_reason() {
            None => Ok(()),
            Some(reason) => Err(NotReady(reason)),
        }
    }
}

//! The balancer's metrics. A standby controller reports its gauges as 0.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use controller_core::balancer::BalancerStatus;
use metadata::balancer::{BalancerMode, Goal};
use observe::{Collected, Counter, Metrics};

/// What the balancer has done in this process.
#[derive(Debug)]
pub struct BalancerMetrics {
    pub changes: Counter,
    rounds: Counter,
    last_round_micros: AtomicU64,
}

impl BalancerMetrics {
    pub(super) fn new(metrics: &Metrics) -> Self {
        Self {
            changes: metrics.counter("millrace_balancer_changes_total", "Moves of replicas and leaders that the balancer started, cancelled or gave another throttle."),
            rounds: metrics.counter("millrace_balancer_rounds_total", "Plans that the balancer made."),
            last_round_micros: AtomicU64::new(0),
        }
    }

    /// Counts a round that took this long.
    pub fn record_round(&self, duration: Duration) {
        self.rounds.inc();
        self.last_round_micros
            .store(duration.as_micros() as u64, Ordering::Relaxed);
    }

    pub(super) fn collect(&self, status: Option<&BalancerStatus>, collected: &mut Collected) {
        let value = |read: fn(&BalancerStatus) -> u64| status.map_or(0, read) as f64;
        let seconds = self.last_round_micros.load(Ordering::Relaxed) as f64 / 1e6;
        collected.gauge(
            "millrace_balancer_last_round_seconds",
            "The time that the latest plan took.",
            seconds,
        );
        collected.gauge(
            "millrace_balancer_running_moves",
            "The balancer's moves in progress.",
            value(|status| status.running.len() as u64),
        );
        collected.gauge(
            "millrace_balancer_planned_moves",
            "Moves that are planned or advised, and have not started.",
            value(|status| status.planned_moves),
        );
        collected.gauge(
            "millrace_balancer_remaining_bytes",
            "Bytes that the running and planned moves still have to copy.",
            value(|status| status.bytes_left),
        );
        collected.gauge(
            "millrace_balancer_waiting",
            "1 if some or all moves must wait; millrace status has the reason.",
            value(|status| u64::from(!status.waits.is_empty())),
        );
        for mode in BalancerMode::ALL {
            let is_current = status.is_some_and(|status| status.mode == mode);
            collected.gauge_with_labels(
                "millrace_balancer_mode",
                "1 for the current balancer.mode.",
                &[("mode", mode.name())],
                f64::from(is_current),
            );
        }
        for goal in Goal::ALL {
            let is_unmet = status
                .iter()
                .flat_map(|status| &status.unmet_goals)
                .any(|unmet| unmet.goal == goal);
            collected.gauge_with_labels(
                "millrace_balancer_unmet_goal",
                "1 if no move can meet the goal.",
                &[("goal", goal.name())],
                f64::from(is_unmet),
            );
        }
    }
}

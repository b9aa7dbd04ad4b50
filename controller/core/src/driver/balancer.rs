//! Starts the balancer's rounds, and applies their results. Nothing here may take time in proportion to the partitions.

use std::sync::Arc;
use std::time::Duration;

use metadata::image::Image;
use metadata::record::ConfigResource;

use super::balancer_state::LastRound;
use super::event::Effect;
use super::{CommandRequest, Driver};
use crate::balancer::{BalancerStatus, FinishedRound, ReceivedReport, Round, RoundInput};
use crate::command::Command;
use crate::decision::check_broker_epoch;
use crate::time::Now;

/// A change starts a round before its interval is over, but not sooner than this, or than ten times a round's duration.
const ROUND_SPACING_MIN: Duration = Duration::from_secs(1);

impl Driver {
    /// Returns the result of the balancer's latest round, if this is the active controller.
    #[must_use]
    pub fn balancer_status(&self) -> Option<Arc<BalancerStatus>> {
        self.balancer.active.status.clone()
    }

    /// Keeps a load report, and notes that a reassignment may start or end.
    pub(super) fn observe_for_balancer(&mut self, request: &CommandRequest) {
        if matches!(request.command.as_ref(), Command::AlterPartitionReassignments(_)) {
            self.balancer.active.needs_early_round = true;
        }
        if let Command::ReportLoad(report) = request.command.as_ref()
            && check_broker_epoch(&self.decided, report.broker, report.epoch).is_ok()
        {
            let received = ReceivedReport {
                at: request.arrived,
                report: Arc::clone(report),
            };
            let previous = self.balancer.active.reports.insert(report.broker, received);
            self.balancer.active.needs_early_round |= previous.is_none();
        }
    }

    pub(super) fn start_balancer_round(&mut self, now: Now, effects: &mut Vec<Effect>) {
        if self.balancer.is_round_running || !self.is_round_due(now) {
            return;
        }
        let image = &self.decided;
        let settings = config::balancer_settings(image, &self.settings.node);
        let active = &mut self.balancer.active;
        active.reports.retain(|id, received| {
            check_broker_epoch(image, *id, received.report.epoch).is_ok_and(|broker| !broker.fenced)
        });
        active.needs_early_round = false;
        active.last_round = Some(LastRound {
            image: image.clone(),
            started_at: now.at,
            interval: settings.interval,
            duration: Duration::ZERO,
        });
        let lease_waiter = self
            .liveness
            .restarts
            .waiters(now.at)
            .find_map(|denial| denial.node.broker());
        let input = RoundInput {
            now: now.at,
            image: image.clone(),
            settings,
            reports: active.reports.clone(),
            dependable: self.liveness.dependable_brokers(image, &self.settings, now.at),
            unfenced_at: self.balancer.unfenced_at.clone(),
            watching_since: self.balancer.watching_since.unwrap_or(now.at),
            restarting_at: self.balancer.restarting_at,
            lease_waiter,
        };
        let memory = std::mem::take(&mut active.memory);
        self.balancer.is_round_running = true;
        effects.push(Effect::RunBalancerRound(Box::new(Round { input, memory })));
    }

    pub(super) fn finish_balancer_round(
        &mut self,
        now: Now,
        mut round: FinishedRound,
        effects: &mut Vec<Effect>,
    ) {
        self.balancer.is_round_running = false;
        let can_decide = self.can_decide(now) && self.quarantine.is_none();
        // Without a last round, the state that this one was planned on has been discarded meanwhile.
        let Some(last) = &mut self.balancer.active.last_round else {
            return;
        };
        last.duration = now.at.since(last.started_at);
        self.balancer.active.needs_early_round |= !round.steps.is_empty();
        if can_decide && has_same_conditions(&last.image, &self.decided) {
            self.balancer.active.status = Some(round.status);
            for (reason, steps) in round.steps {
                self.run_internal_command(now, &Command::ApplyBalancerSteps(steps), reason, effects);
            }
        }
        if let Some(message) = round.failure {
            self.decision_failed(&Command::ApplyBalancerSteps(Vec::new()), message, effects);
        }
        round.memory.observe_steps(&self.decided);
        self.balancer.active.memory = round.memory;
    }

    fn is_round_due(&self, now: Now) -> bool {
        let Some(last) = &self.balancer.active.last_round else {
            return !self.decided.brokers.is_empty();
        };
        let elapsed = now.at.since(last.started_at);
        let status = self.balancer.active.status.as_ref();
        let has_changed = || {
            self.balancer.active.needs_early_round
                || status
                    .and_then(|status| status.expires_at)
                    .is_some_and(|at| at <= now.at)
                || last.image.balancer_moves.len() != self.decided.balancer_moves.len()
                || !has_same_conditions(&last.image, &self.decided)
        };
        elapsed >= last.interval || (ROUND_SPACING_MIN.max(10 * last.duration) <= elapsed && has_changed())
    }
}

/// Returns true if nothing has changed that concerns a whole plan. The cluster-wide configs include the mode and the drains.
fn has_same_conditions(before: &Image, after: &Image) -> bool {
    before.brokers == after.brokers
        && before.restarts == after.restarts
        && before.features == after.features
        && before.rollback.last == after.rollback.last
        && before.configs.get(&ConfigResource::ClusterDefault)
            == after.configs.get(&ConfigResource::ClusterDefault)
}

//! Handles gaining, activating and losing leadership. [`super::role`] defines when a leader is active.

use ids::{Moment, Term};

use super::clock_jumps::ClockBaseline;
use super::event::{Effect, LogPosition};
use super::role::{Role, Stage};
use super::{Driver, Proposal};
use crate::liveness::BrokerLiveness;
use crate::mutation_quota::MutationAccounts;
use crate::refusal::Refusal;
use crate::time::Now;

impl Driver {
    pub(super) fn on_became_leader(
        &mut self,
        now: Moment,
        term: Term,
        log_end: LogPosition,
        effects: &mut Vec<Effect>,
    ) {
        if self.role.is_leader_in(term) {
            return;
        }
        self.on_leadership_lost(effects);
        self.role = Role::new_leader(term, log_end, self.applied_term == Some(term), now);
    }

    /// Becomes a follower. Pending proposals may still commit, so waiting callers must retry on another controller
    /// (R0.6).
    pub(super) fn on_leadership_lost(&mut self, effects: &mut Vec<Effect>) {
        self.step_down(effects);
        self.pending.clear();
        self.decided = self.committed.as_ref().clone();
        self.role = Role::Follower;
    }

    /// Drops all sessions and fails all waiting commands. Proposals stay pending until their outcome is known.
    fn step_down(&mut self, effects: &mut Vec<Effect>) {
        let replies = self
            .pending
            .iter_mut()
            .filter_map(|proposal: &mut Proposal| proposal.reply.take());
        let mut pending_ids: Vec<_> = replies.map(|(id, _)| id).collect();
        pending_ids.extend(self.deferred_replies.drain(..).map(|deferred| deferred.id));
        pending_ids.extend(self.queued.drain(..).map(|request| request.id));
        pending_ids.extend(self.awaiting_log_reports.drain(..).map(|request| request.id));
        self.pending_elections = Default::default();
        self.balancer.active = Default::default();
        for id in pending_ids {
            effects.push(self.reply(id, Err(Refusal::NotActive)));
        }
        self.liveness = BrokerLiveness::default();
        if let Some(term) = self.role.active_term() {
            effects.push(Effect::Deactivated { term });
        }
    }

    /// Steps down if the lease has been expired for longer than an election takes, because another controller may be
    /// active by now.
    pub(super) fn demote_if_lease_expired(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        let timeout = self.settings.quorum_lease + self.settings.demotion_timeout;
        if self.role.has_lost_quorum(now, timeout) {
            self.step_down(effects);
            self.role.expire_lease();
        }
    }

    /// Becomes the active controller if all preconditions are met.
    pub(super) fn maybe_activate(&mut self, now: Now, effects: &mut Vec<Effect>) {
        if !self.pending.is_empty() {
            return;
        }
        let lease = self.settings.quorum_lease;
        let Some(term) = self.role.activate(self.position, now.at, lease) else {
            return;
        };
        self.decided = self.committed.as_ref().clone();
        self.liveness = BrokerLiveness::on_activation(&self.committed, now.at);
        self.mutation_accounts = MutationAccounts::default();
        self.pending_elections.is_stale = true;
        self.last_proposal = now.at;
        self.last_preferred_election = now.at;
        self.deferred_changed_at = now.at;
        self.clock_baseline = ClockBaseline::at(now);
        effects.push(Effect::Activated { term });
    }

    /// Resumes deciding from the committed image once every proposal has an outcome.
    pub(super) fn maybe_finish_draining(&mut self, now: Moment) {
        if !self.pending.is_empty() || self.role.stage() != Some(Stage::Draining) {
            return;
        }
        self.role.finish_draining();
        self.balancer.discard_rounds();
        self.pending_elections.is_stale = true;
        self.decided = self.committed.as_ref().clone();
        self.liveness.clear_shutdowns_past(self.committed.next_offset);
        self.liveness.ensure_sessions(&self.decided, now);
    }
}

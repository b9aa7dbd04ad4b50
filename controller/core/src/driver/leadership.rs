//! What the driver does when a leadership comes, becomes good for decisions, or goes. When it is good is said in
//! [`super::role`].

use ids::{Moment, Term};

use super::event::{Effect, LogPosition};
use super::role::{Role, Stage};
use super::{Driver, Proposal};
use crate::liveness::Liveness;
use crate::mutations::Debts;
use crate::refusal::Refusal;
use crate::time::Now;

impl Driver {
    pub(super) fn led(&mut self, now: Moment, term: Term, log_end: LogPosition, effects: &mut Vec<Effect>) {
        if self.role.leads(term) {
            return;
        }
        self.lost(effects);
        self.role = Role::leading(term, log_end, self.applied_term == Some(term), now);
    }

    /// Leads no more: what was proposed may still come to be, so whoever waits must ask elsewhere (R0.6).
    pub(super) fn lost(&mut self, effects: &mut Vec<Effect>) {
        self.step_down(effects);
        self.pending.clear();
        self.decided = self.committed.as_ref().clone();
        self.role = Role::Follower;
    }

    /// Sessions end and nothing is answered any more; proposals still await their outcome.
    fn step_down(&mut self, effects: &mut Vec<Effect>) {
        let answers = self
            .pending
            .iter_mut()
            .filter_map(|proposal: &mut Proposal| proposal.answer.take());
        let mut unanswered: Vec<_> = answers.map(|(id, _)| id).collect();
        unanswered.extend(self.waiting.drain(..).map(|waiting| waiting.id));
        unanswered.extend(self.held.drain(..).map(|asked| asked.id));
        unanswered.extend(self.awaiting_logs.drain(..).map(|asked| asked.id));
        self.inquiries = Default::default();
        for id in unanswered {
            effects.push(self.reply(id, Err(Refusal::NotActive)));
        }
        self.liveness = Liveness::default();
        if let Some(term) = self.role.active_in() {
            effects.push(Effect::Deposed { term });
        }
    }

    /// A lease that is lapsed for longer than an election takes: another controller may be active by now.
    pub(super) fn demote_when_lapsed(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        let patience = self.settings.quorum_lease + self.settings.demotion_after;
        if self.role.is_out_of_touch(now, patience) {
            self.step_down(effects);
            self.role.lapse();
        }
    }

    /// Becomes active when everything is there that it takes.
    pub(super) fn activate(&mut self, now: Now, effects: &mut Vec<Effect>) {
        if !self.pending.is_empty() {
            return;
        }
        let lease = self.settings.quorum_lease;
        let Some(term) = self.role.activate(self.position, now.at, lease) else {
            return;
        };
        self.decided = self.committed.as_ref().clone();
        self.liveness = Liveness::fresh(&self.committed, now.at);
        self.debts = Debts::default();
        self.inquiries.is_stale = true;
        self.last_proposal = now.at;
        self.last_rebalance = now.at;
        effects.push(Effect::Activated { term });
    }

    /// Once every proposal has its outcome, the committed state is the only one, and decisions go on from there.
    pub(super) fn settle(&mut self, now: Moment) {
        if !self.pending.is_empty() || self.role.stage() != Some(Stage::Settling) {
            return;
        }
        self.role.settled();
        self.inquiries.is_stale = true;
        self.decided = self.committed.as_ref().clone();
        self.liveness.forget_shutdowns_past(self.committed.next_offset);
        self.liveness.ensure_sessions(&self.decided, now);
    }
}

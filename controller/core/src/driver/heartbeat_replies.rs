//! Keeps broker sessions alive while commits are slow.
//!
//! A reply normally waits for all earlier proposals (R0.2). A broker has only one heartbeat in flight, so on a slow disk
//! its session would expire during that wait. This module must not release a reply that reveals uncommitted state.

use ids::Moment;

use super::event::Effect;
use super::{COMMIT_LATENCY_THRESHOLD, CommandRequest, Driver};
use crate::command::Command;
use crate::mutants::{self, Mutant};

impl Driver {
    /// Marks the deferred reply to a heartbeat if it depends only on the broker's committed registration.
    pub(super) fn mark_if_independent(&mut self, request: &CommandRequest) {
        let Command::Heartbeat(heartbeat) = request.command.as_ref() else {
            return;
        };
        let is_committed =
            self.committed.brokers.get(&heartbeat.broker) == self.decided.brokers.get(&heartbeat.broker);
        if let Some(deferred) = self
            .deferred_replies
            .back_mut()
            .filter(|deferred| deferred.id == request.id)
        {
            deferred.is_independent = is_committed;
        }
    }

    /// Sends the marked replies once a commit is overdue.
    pub(super) fn release_heartbeat_replies(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        let oldest = self.pending.front();
        let is_overdue =
            oldest.is_some_and(|proposal| now.since(proposal.proposed_at) > COMMIT_LATENCY_THRESHOLD);
        if !is_overdue || mutants::is_selected(Mutant::IgnoresBusyController) {
            return;
        }
        for deferred in std::mem::take(&mut self.deferred_replies) {
            if deferred.is_independent {
                effects.push(self.reply(deferred.id, deferred.result))
            } else {
                self.deferred_replies.push_back(deferred)
            }
        }
    }
}

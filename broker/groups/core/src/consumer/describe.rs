//! ConsumerGroupDescribe (G-41).

use std::sync::Arc;

use super::group::{ConsumerGroup, Member};
use crate::consumer_reply::{ConsumerGroupDescription, ConsumerGroupState, ConsumerMemberDescription};
use crate::context::{GroupContext, Timer};
use crate::types::MemberId;

impl ConsumerGroup {
    /// Returns the group's state (G-5).
    pub fn state(&self) -> ConsumerGroupState {
        if self.is_empty() {
            ConsumerGroupState::Empty
        } else if self.target.epoch != self.epoch.epoch {
            ConsumerGroupState::Assigning
        } else if self
            .members
            .values()
            .all(|member| member.is_reconciled_to(self.target.epoch))
        {
            ConsumerGroupState::Stable
        } else {
            ConsumerGroupState::Reconciling
        }
    }

    /// Describes the group, with the timers that end its rebalance.
    pub fn describe(&self, ctx: &GroupContext<'_>) -> ConsumerGroupDescription {
        let describe_member = |(id, member): (&MemberId, &Member)| ConsumerMemberDescription {
            member: id.clone(),
            metadata: member.metadata.clone(),
            current: member.current.clone(),
            target: Arc::clone(&member.target),
            revoking_for: if member.current.pending_revocation.is_empty() {
                None
            } else {
                member.revoking_since.map(|since| ctx.at.now.since(since))
            },
            rebalance_timeout_left: ctx.time_left(&Timer::Rebalance(self.id.clone(), id.clone())),
            session_timeout_left: ctx.time_left(&Timer::Session(self.id.clone(), id.clone())),
        };
        ConsumerGroupDescription {
            state: self.state(),
            epoch: self.epoch.epoch,
            assignment_epoch: self.target.epoch,
            assignor: self.assignor(&ctx.settings.consumer),
            members: self.members.iter().map(describe_member).collect(),
            assignment_delay: ctx.time_left(&Timer::Assignment(self.id.clone())),
        }
    }
}

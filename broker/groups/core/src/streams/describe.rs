//! The state and the description of a streams group (G-5).

use std::sync::Arc;

use super::group::{DescriptionState, StreamsGroup};
use super::member::Member;
use crate::context::{GroupContext, Timer};
use crate::streams_reply::{StreamsGroupDescription, StreamsMemberDescription};
use crate::types::MemberId;

impl StreamsGroup {
    /// Returns Kafka's name for the group's state.
    pub fn state_name(&self) -> &'static str {
        if self.is_empty() {
            "Empty"
        } else if self.layout.is_err() {
            "NotReady"
        } else if self.target.epoch != self.epoch.epoch {
            "Assigning"
        } else if self
            .members
            .values()
            .all(|member| member.is_reconciled_to(self.target.epoch))
        {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    /// Describes the group and its members.
    pub fn describe(&self, ctx: &GroupContext<'_>) -> StreamsGroupDescription {
        let describe_member = |(id, member): (&MemberId, &Member)| StreamsMemberDescription {
            member: id.clone(),
            metadata: member.metadata.clone(),
            current: member.current.clone(),
            target: Arc::clone(&member.target),
            task_offsets: member.task_offsets.clone(),
            task_end_offsets: member.task_end_offsets.clone(),
            revoking_for: (!member.current.pending_revocation.is_empty())
                .then(|| ctx.at.now.since(member.changed_at)),
            rebalance_timeout_left: ctx.time_left(&Timer::Rebalance(self.id.clone(), id.clone())),
            session_timeout_left: ctx.time_left(&Timer::Session(self.id.clone(), id.clone())),
        };
        StreamsGroupDescription {
            state: self.state_name(),
            epoch: self.epoch.epoch,
            assignment_epoch: self.target.epoch,
            topology: self.topology.clone().unwrap_or_default(),
            problem: self.layout.as_ref().err().cloned(),
            topology_description: match &self.description {
                DescriptionState::Received(description) => Some(description.clone()),
                _ => None,
            },
            members: self.members.iter().map(describe_member).collect(),
            assignment_delay: ctx.time_left(&Timer::Assignment(self.id.clone())),
            shutdown_requested_by: self.shutdown_requested_by.clone(),
        }
    }
}

//! LeaveGroup (G-23).

use super::members::ClassicGroup;
use crate::classic_state::GroupState;
use crate::context::GroupContext;
use crate::group_event::Departure;
use crate::refusal::Refusal;
use crate::reply::Reply;
use crate::request::LeaveGroup;
use crate::types::{InstanceId, MemberId, ReplyId};

impl ClassicGroup {
    /// Removes the members, then starts one rebalance for the rest.
    pub fn leave(&mut self, ctx: &mut GroupContext<'_>, to: ReplyId, leave: &LeaveGroup) {
        let results: Vec<Result<(), Refusal>> = leave
            .members
            .iter()
            .map(|(member, instance)| self.leave_member(ctx, member, instance.as_ref(), &leave.reason))
            .collect();
        if self.state != GroupState::Empty && results.iter().any(Result::is_ok) {
            self.maybe_rebalance(ctx);
        }
        ctx.reply_when_written(to, Reply::Leave(Ok(results)));
    }

    fn leave_member(
        &mut self,
        ctx: &mut GroupContext<'_>,
        member: &MemberId,
        instance: Option<&InstanceId>,
        reason: &str,
    ) -> Result<(), Refusal> {
        let member = match instance {
            // An administrator knows only a static member's instance ID.
            Some(instance) if member.is_empty() => self
                .static_members
                .get(instance)
                .cloned()
                .ok_or(Refusal::UnknownMember)?,
            None if self.pending_join_members.contains(member) => member.clone(),
            _ => self.validate_member(member, instance)?.id.clone(),
        };
        self.expel(ctx, &member, Departure::left(reason));
        Ok(())
    }
}

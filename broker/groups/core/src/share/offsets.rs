//! AlterShareGroupOffsets, DeleteShareGroupOffsets and DeleteGroups (H-15). Each needs an empty group, and keeps members
//! out until the share coordinator has the change.

use std::collections::{BTreeMap, BTreeSet};

use ids::{Offset, PartitionId, TopicId};

use super::group::{Operation, ShareGroup};
use super::state_partitions::mark_initializing;
use crate::context::{GroupContext, Timer};
use crate::refusal::Refusal;
use crate::reply::Reply;
use crate::share_record::ShareRecord;
use crate::types::ReplyId;

impl ShareGroup {
    /// Starts to reset these partitions. The new group epoch fences the leaders that still have the old state.
    pub fn alter_offsets(
        &mut self,
        ctx: &mut GroupContext<'_>,
        to: ReplyId,
        offsets: BTreeMap<PartitionId, Offset>,
    ) {
        let is_deleting = offsets
            .keys()
            .any(|id| self.state.deleting.contains_key(&id.topic));
        let allowed = self.check_idle(ctx).and(if is_deleting {
            Err(Refusal::ShareGroupBusy)
        } else {
            Ok(())
        });
        if allowed.is_ok() {
            self.update_state(|state| {
                offsets
                    .keys()
                    .for_each(|id| mark_initializing(state, ctx.image, *id))
            });
            self.needs_rebalance = true;
        }
        self.start_operation(ctx, to, Operation::AlterOffsets(offsets), allowed);
    }

    /// Starts to delete the state of these topics.
    pub fn delete_offsets(&mut self, ctx: &mut GroupContext<'_>, to: ReplyId, mut topics: BTreeSet<TopicId>) {
        let allowed = self.check_idle(ctx);
        if allowed.is_ok() {
            self.mark_deleting(|topic| topics.contains(topic));
            topics.retain(|topic| self.state.deleting.contains_key(topic));
        }
        self.start_operation(ctx, to, Operation::DeleteOffsets(topics), allowed);
    }

    /// Starts to delete the group.
    pub fn delete(&mut self, ctx: &mut GroupContext<'_>, to: ReplyId) {
        let allowed = self.check_idle(ctx);
        if allowed.is_ok() {
            self.mark_deleting(|_| true);
        }
        self.start_operation(ctx, to, Operation::DeleteGroup, allowed);
    }

    /// Responds to the operation if it is complete or has timed out. If it deletes the group, only writes the group's
    /// tombstones, and returns the request.
    pub fn complete_operation(&mut self, ctx: &mut GroupContext<'_>) -> Option<ReplyId> {
        let is_complete = match &self.operation.as_ref()?.1 {
            Operation::AlterOffsets(offsets) => offsets.is_empty(),
            Operation::DeleteOffsets(_) | Operation::DeleteGroup => self.state.deleting.is_empty(),
        };
        let timer = Timer::ShareOperation(self.id.clone());
        if !is_complete && ctx.timers.deadline(&timer).is_some() {
            return None;
        }
        ctx.timers.cancel(&timer);
        let (to, operation) = self.operation.take()?;
        let result = if is_complete {
            Ok(())
        } else {
            Err(Refusal::ShareStateUnavailable)
        };
        let result = result.and(ctx.check_writable(&self.id));
        if let (Operation::DeleteGroup, Ok(())) = (&operation, result) {
            self.record(ShareRecord::StatePartitions(None));
            self.record(ShareRecord::TargetMetadata(None));
            self.record(ShareRecord::Metadata(None));
            return Some(to);
        }
        self.replies.push((to, operation.into_reply(result)));
        None
    }

    fn check_idle(&self, ctx: &GroupContext<'_>) -> Result<(), Refusal> {
        if !self.is_empty() {
            return Err(Refusal::NonEmptyGroup);
        }
        if self.operation.is_some() {
            return Err(Refusal::ShareGroupBusy);
        }
        ctx.check_writable(&self.id)
    }

    fn start_operation(
        &mut self,
        ctx: &mut GroupContext<'_>,
        to: ReplyId,
        operation: Operation,
        allowed: Result<(), Refusal>,
    ) {
        if allowed.is_err() {
            return ctx.reply(to, operation.into_reply(allowed));
        }
        // The group's own record and that of the share coordinator each get one timeout.
        let deadline = ctx.at.now.after(2 * ctx.settings.consumer.commit_timeout);
        ctx.timers.set(Timer::ShareOperation(self.id.clone()), deadline);
        self.operation = Some((to, operation));
    }

    fn mark_deleting(&mut self, matches: impl Fn(&TopicId) -> bool) {
        self.update_state(|state| {
            let initializing = state.initializing.extract_if(.., |topic, _| matches(topic));
            let topics = initializing.chain(state.initialized.extract_if(.., |topic, _| matches(topic)));
            state
                .deleting
                .extend(topics.map(|(topic, (name, _))| (topic, name)));
        });
        // A topic that was deleted meanwhile has no partitions for a job.
        self.refreshed_at = None;
    }
}

impl Operation {
    fn into_reply(self, result: Result<(), Refusal>) -> Reply {
        match self {
            Self::AlterOffsets(_) => Reply::AlterShareOffsets(result),
            Self::DeleteOffsets(topics) => Reply::DeleteShareOffsets(result.map(|()| topics)),
            Self::DeleteGroup => Reply::Delete(result),
        }
    }
}

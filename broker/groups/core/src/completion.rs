//! Completes a group shard's writes, and responds to the requests that wait for them.
//!
//! Committed writes take effect in log order. A request never waits longer than its write's timeout, even behind an
//! earlier write that cannot be committed.

use coordinator_shard::{WriteError, WriteOutcome};

use super::any_group::Group;
use super::context::{AfterWrite, Effect, PendingWrite, WriteStatus, WriteWaiters};
use super::offsets;
use super::refusal::Refusal;
use super::reply::Reply;
use super::request::{OffsetFetch, OffsetStability};
use super::shard::Shard;
use super::types::{Now, OffsetKey, ReplyId, WriteId};
use crate::mutants::{self, Mutant};

/// Whether an OffsetFetch has waited for the writes that were in flight when it arrived.
#[derive(Clone, Copy, PartialEq, Eq)]
enum EarlierWrites {
    Completed,
    /// The offsets that they change are reported as unstable.
    Stalled,
}

impl Shard {
    /// Handles an OffsetFetch. One that requires stable offsets waits for the writes in flight.
    pub(super) fn fetch(&mut self, out: &mut Vec<Effect>, to: ReplyId, fetch: OffsetFetch) {
        if let (Some(group), Some((member, epoch))) = (self.groups.get(&fetch.group), &fetch.member)
            && let Err(reason) = group.validate_offset_fetch(member, *epoch)
        {
            let reply = Reply::Fetch(Err(reason));
            return out.push(Effect::Reply { to, reply });
        }
        if fetch.stability != OffsetStability::RequireStable {
            return self.fetch_now(out, to, fetch, EarlierWrites::Completed);
        }
        match self.services.writes.queue.back_mut() {
            None => self.fetch_now(out, to, fetch, EarlierWrites::Completed),
            Some(last) if last.status == WriteStatus::TimedOut => {
                self.fetch_now(out, to, fetch, EarlierWrites::Stalled)
            }
            Some(last) => last.waiters.fetches.push((to, fetch)),
        }
    }

    fn fetch_now(&self, out: &mut Vec<Effect>, to: ReplyId, fetch: OffsetFetch, earlier: EarlierWrites) {
        let is_unstable = |key: &OffsetKey| {
            self.services.txn_offsets.contains(key)
                || (earlier == EarlierWrites::Stalled && self.services.writes.changes_offset(key))
        };
        let reply = Reply::Fetch(Ok(offsets::fetch(
            self.groups.get(&fetch.group),
            is_unstable,
            fetch,
        )));
        out.push(Effect::Reply { to, reply });
    }

    /// Handles the outcome of a write. Outcomes may arrive in any order.
    pub(super) fn on_write_completed(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        id: WriteId,
        outcome: WriteOutcome,
    ) {
        let writes = &mut self.services.writes;
        let is_behind_another = writes.queue.front().is_some_and(|first| first.id != id);
        let Some(write) = writes.get(id) else {
            return;
        };
        let failed_queue = if outcome == WriteOutcome::Committed {
            None
        } else {
            write.queued_by.clone()
        };
        match outcome {
            WriteOutcome::Committed => write.status = WriteStatus::Committed,
            WriteOutcome::TimedOut if write.status == WriteStatus::InFlight => {
                // The write still takes effect if it is committed later.
                write.status = WriteStatus::TimedOut;
                let waiters = std::mem::take(&mut write.waiters);
                self.fail_waiters(out, at, waiters, WriteError::NotEnoughReplicas);
            }
            WriteOutcome::TimedOut => {}
            WriteOutcome::Failed(_)
                if is_behind_another && mutants::is_selected(Mutant::FailedWriteStaysQueued) => {}
            WriteOutcome::Failed(reason) => {
                let waiters = std::mem::take(&mut write.waiters);
                writes.queue.retain(|write| write.id != id);
                self.fail_waiters(out, at, waiters, reason);
            }
        }
        if let Some(group) = failed_queue {
            self.on_queued_write(out, at, &group, outcome);
        }
        let is_committed = |write: &mut PendingWrite| write.status == WriteStatus::Committed;
        while let Some(write) = self.services.writes.queue.pop_front_if(is_committed) {
            self.complete_write(out, at, write);
        }
    }

    fn fail_waiters(&mut self, out: &mut Vec<Effect>, at: Now, waiters: WriteWaiters, reason: WriteError) {
        let reason = Refusal::WriteFailed(reason);
        fail_replies(out, waiters.replies, reason);
        self.run_after_write(out, at, waiters.after_write, Err(reason));
        for (to, fetch) in waiters.fetches {
            self.fetch_now(out, to, fetch, EarlierWrites::Stalled);
        }
    }

    fn complete_write(&mut self, out: &mut Vec<Effect>, at: Now, write: PendingWrite) {
        self.apply_committed_write(write.records, write.transactional, at);
        let replies = write.waiters.replies.into_iter();
        out.extend(replies.map(|(to, reply)| Effect::Reply { to, reply }));
        self.run_after_write(out, at, write.waiters.after_write, Ok(()));
        for (to, fetch) in write.waiters.fetches {
            self.fetch_now(out, to, fetch, EarlierWrites::Completed);
        }
        if let Some(group) = write.queued_by {
            self.on_queued_write(out, at, &group, WriteOutcome::Committed);
        }
    }

    fn run_after_write(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        after_write: AfterWrite,
        result: Result<(), Refusal>,
    ) {
        let mut ctx = self.services.context(out, at);
        let name = match &after_write {
            AfterWrite::Nothing => return,
            AfterWrite::ContinuesUntil(last) => {
                // The client must not see success just because the later writes succeed.
                if let (Err(reason), Some(last)) = (result, ctx.writes.get(*last)) {
                    fail_replies(ctx.effects, std::mem::take(&mut last.waiters.replies), reason);
                }
                return;
            }
            AfterWrite::GroupCreated(group)
            | AfterWrite::Assigned { group, .. }
            | AfterWrite::StaticMemberReplaced { group, .. } => group.clone(),
        };
        let Some(group) = self.groups.get_mut(&name).and_then(Group::classic) else {
            return;
        };
        match (after_write, result) {
            (AfterWrite::Nothing | AfterWrite::ContinuesUntil(_), _)
            | (AfterWrite::GroupCreated(_), Ok(())) => {}
            (AfterWrite::GroupCreated(_), Err(reason)) => group.on_create_failed(&mut ctx, reason),
            (
                AfterWrite::Assigned {
                    generation,
                    assignments,
                    ..
                },
                Ok(()),
            ) => group.on_assignment_written(&mut ctx, generation, &assignments),
            (AfterWrite::Assigned { generation, .. }, Err(reason)) => {
                group.on_assignment_failed(&mut ctx, generation, reason)
            }
            (
                AfterWrite::StaticMemberReplaced {
                    new_member_id,
                    previous_leader,
                    skip_assignment,
                    ..
                },
                Ok(()),
            ) => {
                group.on_static_member_replaced(&mut ctx, &new_member_id, previous_leader, skip_assignment);
            }
            (
                AfterWrite::StaticMemberReplaced {
                    instance,
                    old_member,
                    new_member_id,
                    ..
                },
                Err(reason),
            ) => {
                group.revert_static_member(&mut ctx, &instance, *old_member, &new_member_id, reason);
            }
        }
        self.remove_if_unused(&name);
    }
}

fn fail_replies(out: &mut Vec<Effect>, replies: Vec<(ReplyId, Reply)>, reason: Refusal) {
    out.extend(replies.into_iter().map(|(to, reply)| Effect::Reply {
        to,
        reply: reply.with_write_error(reason),
    }));
}

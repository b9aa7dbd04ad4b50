//! Writes the records of each group's write queue, and responds to the requests that wait for them.

use std::time::Duration;

use coordinator_shard::{WriteError, WriteOutcome};

use super::context::{AfterWrite, Effect, GroupContext, GroupNotice, Timer};
use super::record::Record;
use super::refusal::Refusal;
use super::reply::{JoinGroupError, Reply};
use super::request::Request;
use super::shard::Shard;
use super::streams::StreamsGroup;
use super::types::{GroupId, Now, ReplyId};
use super::write_queue::WriteQueue;
use crate::group_event::Departure;
use crate::mutants::{self, Mutant};

/// The backoff before a failed write is retried.
const RETRY_BACKOFF: Duration = Duration::from_millis(250);

impl GroupContext<'_> {
    /// Adds records to a group's write queue.
    pub fn enqueue(&mut self, group: &GroupId, records: Vec<Record>) {
        if records.is_empty() {
            return;
        }
        let queue = self.write_queues.entry(group.clone()).or_default();
        queue.records.extend(records);
        if queue.error.is_none() {
            self.write_queued(group);
        }
    }

    /// Starts the next write of a group's queue, unless one is in flight.
    pub fn write_queued(&mut self, group: &GroupId) {
        let queue = self.write_queues.get_mut(group);
        if let Some(records) = queue.and_then(|queue| queue.start_write(self.batch_limit)) {
            let write = self.append(records, AfterWrite::Nothing);
            self.writes
                .get(write)
                .expect("the write was just added")
                .queued_by = Some(group.clone());
        }
    }

    /// Sends a reply once the group's queued records are committed. While they cannot be written, the group accepts
    /// only requests that do not depend on them, so the reply is sent at once.
    pub fn reply_when_committed(&mut self, group: &GroupId, to: ReplyId, reply: Reply) {
        match self.write_queues.get_mut(group) {
            Some(queue)
                if queue.error.is_none() && !mutants::is_selected(Mutant::AssignmentSentBeforeCommit) =>
            {
                queue.hold(
                    to,
                    reply,
                    self.at.now.after(self.settings.consumer.commit_timeout),
                );
                self.schedule_queue_timeout(group);
            }
            _ => self.reply(to, reply),
        }
    }

    /// Sets the timer for the oldest request that waits for a group's queue. The timeout of a write does not suffice,
    /// because a request may wait behind many writes.
    pub fn schedule_queue_timeout(&mut self, group: &GroupId) {
        let timer = Timer::QueueTimeout(group.clone());
        match self.write_queues.get(group).and_then(WriteQueue::next_deadline) {
            Some(deadline) => self.timers.set(timer, deadline),
            None => self.timers.cancel(&timer),
        }
    }
}

impl Shard {
    /// Handles the outcome of a write from a group's queue.
    pub(super) fn on_queued_write(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        group: &GroupId,
        outcome: WriteOutcome,
    ) {
        match outcome {
            WriteOutcome::Committed => self.continue_queue(out, at, group),
            // The write is in the log, so its final outcome is still to come.
            WriteOutcome::TimedOut => self.fail_queue_waiters(out, group, WriteError::NotEnoughReplicas),
            WriteOutcome::Failed(WriteError::Invalid) => self.drop_rejected_record(out, at, group),
            WriteOutcome::Failed(error) => self.retry_write(out, at, group, error),
        }
        self.services.context(out, at).schedule_queue_timeout(group);
    }

    fn retry_write(&mut self, out: &mut Vec<Effect>, at: Now, group: &GroupId, error: WriteError) {
        self.fail_queue_waiters(out, group, error);
        if let Some(queue) = self.services.write_queues.get_mut(group) {
            queue.abort_write();
        }
        let retry = Timer::RetryWrite(group.clone());
        self.services.timers.set(retry, at.now.after(RETRY_BACKOFF));
    }

    fn continue_queue(&mut self, out: &mut Vec<Effect>, at: Now, group: &GroupId) {
        let Some(queue) = self.services.write_queues.get_mut(group) else {
            return;
        };
        out.extend(
            queue
                .finish_write()
                .map(|(to, reply)| Effect::Reply { to, reply }),
        );
        if !queue.records.is_empty() {
            return self.services.context(out, at).write_queued(group);
        }
        let deferred = std::mem::take(&mut queue.deferred);
        self.services.write_queues.remove(group);
        for (_, to, request) in deferred {
            self.handle_request(out, at, to, request);
        }
        // A share group's next job has waited for these records.
        self.update_share_group(out, at, group, |_, _| ());
    }

    /// Discards a record that is too large for the log, because a retry would block the group for ever. Its member
    /// cannot be stored, and is removed. Only a share group's list of partitions is retried until it fits.
    fn drop_rejected_record(&mut self, out: &mut Vec<Effect>, at: Now, group: &GroupId) {
        let Some(queue) = self.services.write_queues.get_mut(group) else {
            return;
        };
        if queue.split_write() {
            return self.services.context(out, at).write_queued(group);
        }
        if queue.is_writing_state_partitions() {
            if queue.error.is_none() {
                let mut ctx = self.services.context(out, at);
                ctx.notify(group, GroupNotice::StatePartitionsTooLarge);
            }
            return self.retry_write(out, at, group, WriteError::NotEnoughReplicas);
        }
        if queue.is_writing_topology() {
            let reason =
                Refusal::InvalidTopology("its record exceeds max.message.bytes of __consumer_offsets");
            let replies = queue.take_replies();
            out.extend(replies.map(|(to, reply)| Effect::Reply {
                to,
                reply: reply.with_write_error(reason),
            }));
            self.update_streams_group(out, at, group, StreamsGroup::discard_topology);
            return self.continue_queue(out, at, group);
        }
        let size_bytes = queue.records.front().map_or(0, Record::size_bytes);
        let member = queue.discard_first_record();
        if let Some(member) = &member {
            let reason = Refusal::MemberTooLarge(size_bytes.try_into().unwrap_or(u32::MAX));
            let replies = queue.take_replies_to(member);
            out.extend(replies.map(|(to, reply)| Effect::Reply {
                to,
                reply: reply.with_write_error(reason),
            }));
        }
        // The other members get an error after which they retry.
        self.fail_queue_waiters(out, group, WriteError::NotEnoughReplicas);
        if let Some(member) = member {
            let reason = "its record exceeds max.message.bytes of __consumer_offsets";
            self.fence(out, at, group, &member, Departure::removed(reason));
        }
        self.continue_queue(out, at, group);
    }

    fn fail_queue_waiters(&mut self, out: &mut Vec<Effect>, group: &GroupId, error: WriteError) {
        let Some(queue) = self.services.write_queues.get_mut(group) else {
            return;
        };
        queue.error = Some(error);
        let reason = Refusal::WriteFailed(error);
        let deferred = std::mem::take(&mut queue.deferred).into_iter();
        let replies = queue
            .take_replies()
            .map(|(to, reply)| (to, reply.with_write_error(reason)))
            .chain(deferred.map(|(_, to, request)| (to, rejection(request, reason))));
        out.extend(replies.map(|(to, reply)| Effect::Reply { to, reply }));
    }
}

/// Returns the reply that rejects a request which changes a group's members or deletes the group.
pub(super) fn rejection(request: Request, reason: Refusal) -> Reply {
    match request {
        Request::Join(join) => Reply::Join(Err(JoinGroupError {
            reason,
            member: join.member,
        })),
        Request::Sync(_) => Reply::Sync(Err(reason)),
        Request::Leave(_) => Reply::Leave(Err(reason)),
        _ => Reply::Delete(Err(reason)),
    }
}

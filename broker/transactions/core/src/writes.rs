//! The in-flight writes of a transaction shard. They complete in log order, whatever order their outcomes arrive in.

use std::collections::BTreeMap;

use coordinator_shard::{ReplyId, WriteError, WriteId, WriteOutcome};

use super::record::Record;
use super::request::{Effect, Refusal, Reply};
use super::types::TransactionalId;

/// An in-flight write.
#[derive(Clone, Debug)]
pub(super) struct PendingWrite {
    pub records: Vec<Record>,
    /// Replies to send once the write is committed.
    pub replies: Vec<(ReplyId, Reply)>,
    /// The last reported outcome.
    pub outcome: Option<WriteOutcome>,
}

impl PendingWrite {
    /// Returns true if it is unknown when or whether the write takes effect. No later write may depend on it.
    pub fn is_failed_or_timed_out(&self) -> bool {
        self.outcome
            .is_some_and(|outcome| outcome != WriteOutcome::Committed)
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct PendingWrites {
    queue: BTreeMap<WriteId, PendingWrite>,
    /// The newest write of each ID, and the index of its record in that write.
    latest: BTreeMap<TransactionalId, (WriteId, usize)>,
    last_id: WriteId,
}

impl PendingWrites {
    /// Queues a write and emits its append.
    pub fn enqueue(&mut self, records: Vec<Record>, out: &mut Vec<Effect>) {
        self.last_id.0 += 1;
        for (index, record) in records.iter().enumerate() {
            self.latest.insert(record.id.clone(), (self.last_id, index));
        }
        let write = PendingWrite {
            records: records.clone(),
            replies: Vec::new(),
            outcome: None,
        };
        self.queue.insert(self.last_id, write);
        out.push(Effect::Append {
            write: self.last_id,
            records,
        });
    }

    /// Returns the newest in-flight write of an ID, and the ID's record in it.
    pub fn latest(&self, id: &TransactionalId) -> Option<(&PendingWrite, &Record)> {
        let (write, index) = self.latest.get(id)?;
        let write = &self.queue[write];
        Some((write, &write.records[*index]))
    }

    /// Sends a reply once all writes of the ID are committed.
    pub fn reply(&mut self, id: &TransactionalId, to: ReplyId, reply: Reply, out: &mut Vec<Effect>) {
        match self
            .latest
            .get(id)
            .and_then(|(write, _)| self.queue.get_mut(write))
        {
            Some(write) => write.replies.push((to, reply)),
            None => out.push(Effect::Reply { to, reply }),
        }
    }

    /// Records an outcome. If the write failed or timed out, its waiting requests fail immediately.
    pub fn on_outcome(&mut self, id: WriteId, outcome: WriteOutcome, out: &mut Vec<Effect>) {
        let Some(write) = self.queue.get_mut(&id) else {
            return;
        };
        write.outcome = Some(outcome);
        let reason = match outcome {
            WriteOutcome::Committed => return,
            WriteOutcome::Failed(reason) => reason,
            WriteOutcome::TimedOut => WriteError::NotEnoughReplicas,
        };
        out.extend(write.replies.drain(..).map(|(to, _)| Effect::Reply {
            to,
            reply: Err(Refusal::WriteFailed(reason)),
        }));
    }

    /// Removes and returns the oldest write if it has completed.
    pub fn pop_completed(&mut self) -> Option<PendingWrite> {
        let oldest = self.queue.first_entry()?;
        oldest
            .get()
            .outcome
            .filter(|outcome| *outcome != WriteOutcome::TimedOut)?;
        let (name, write) = oldest.remove_entry();
        for record in &write.records {
            if self
                .latest
                .get(&record.id)
                .is_some_and(|(newest, _)| *newest == name)
            {
                self.latest.remove(&record.id);
            }
        }
        Some(write)
    }
}

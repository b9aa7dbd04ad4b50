//! The writes under way. They are settled in their order, which is that of the log, however their outcomes come in.

use std::collections::BTreeMap;

use super::record::Record;
use super::request::{Effect, Refusal, Reply};
use super::types::TransactionalId;
use crate::shard::{ReplyId, WriteError, WriteId, WriteOutcome};

/// A write under way.
#[derive(Clone, Debug)]
pub(super) struct PendingWrite {
    pub records: Vec<Record>,
    /// Answers that are given when it is committed.
    pub replies: Vec<(ReplyId, Reply)>,
    /// What was last heard of it.
    pub outcome: Option<WriteOutcome>,
}

impl PendingWrite {
    /// Whether there is no telling when it counts, or if: nothing is built on it.
    pub fn is_failed_or_timed_out(&self) -> bool {
        self.outcome
            .is_some_and(|outcome| outcome != WriteOutcome::Committed)
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct PendingWrites {
    queue: BTreeMap<WriteId, PendingWrite>,
    /// Of each id that has one, its newest write and the place in it.
    latest: BTreeMap<TransactionalId, (WriteId, usize)>,
    last_id: WriteId,
}

impl PendingWrites {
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

    /// The newest write of an id, and what it says of it.
    pub fn latest(&self, id: &TransactionalId) -> Option<(&PendingWrite, &Record)> {
        let (write, index) = self.latest.get(id)?;
        let write = &self.queue[write];
        Some((write, &write.records[*index]))
    }

    /// Answers as soon as all that was decided of the id is committed.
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

    /// Takes note of an outcome. Who waits for a write that is in trouble hears so at once.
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

    /// Takes out the oldest write, if it has come to its end.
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

//! The writes under way. They are settled in their order, which is that of the log, however their outcomes come in.

use std::collections::BTreeMap;

use super::names::TransactionalId;
use super::record::Record;
use super::request::{Effect, Refusal, Reply};
use crate::shard::{Outcome, ReplyId, Unwritten, WriteId};

/// A write under way.
#[derive(Clone, Debug)]
pub(super) struct Write {
    pub records: Vec<Record>,
    /// Answers that are given when it is committed.
    pub replies: Vec<(ReplyId, Reply)>,
    /// What was last heard of it.
    pub outcome: Option<Outcome>,
}

impl Write {
    /// Whether there is no telling when it counts, or if: nothing is built on it.
    pub fn is_in_trouble(&self) -> bool {
        self.outcome.is_some_and(|outcome| outcome != Outcome::Committed)
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Writes {
    queue: BTreeMap<WriteId, Write>,
    /// Of each id that has one, its newest write and the place in it.
    newest: BTreeMap<TransactionalId, (WriteId, usize)>,
    last: WriteId,
}

impl Writes {
    pub fn begin(&mut self, records: Vec<Record>, out: &mut Vec<Effect>) {
        self.last.0 += 1;
        for (place, record) in records.iter().enumerate() {
            self.newest.insert(record.id.clone(), (self.last, place));
        }
        let write = Write {
            records: records.clone(),
            replies: Vec::new(),
            outcome: None,
        };
        self.queue.insert(self.last, write);
        out.push(Effect::Append {
            write: self.last,
            records,
        });
    }

    /// The newest write of an id, and what it says of it.
    pub fn newest(&self, id: &TransactionalId) -> Option<(&Write, &Record)> {
        let (write, place) = self.newest.get(id)?;
        let write = &self.queue[write];
        Some((write, &write.records[*place]))
    }

    /// Answers as soon as all that was decided of the id is committed.
    pub fn reply(&mut self, id: &TransactionalId, to: ReplyId, reply: Reply, out: &mut Vec<Effect>) {
        match self
            .newest
            .get(id)
            .and_then(|(write, _)| self.queue.get_mut(write))
        {
            Some(write) => write.replies.push((to, reply)),
            None => out.push(Effect::Reply { to, reply }),
        }
    }

    /// Takes note of an outcome. Who waits for a write that is in trouble hears so at once.
    pub fn written(&mut self, id: WriteId, outcome: Outcome, out: &mut Vec<Effect>) {
        let Some(write) = self.queue.get_mut(&id) else {
            return;
        };
        write.outcome = Some(outcome);
        let why = match outcome {
            Outcome::Committed => return,
            Outcome::Refused(why) => why,
            Outcome::Overdue => Unwritten::Unavailable,
        };
        out.extend(write.replies.drain(..).map(|(to, _)| Effect::Reply {
            to,
            reply: Err(Refusal::Unwritten(why)),
        }));
    }

    /// Takes out the oldest write, if it has come to its end.
    pub fn settled(&mut self) -> Option<Write> {
        let oldest = self.queue.first_entry()?;
        oldest
            .get()
            .outcome
            .filter(|outcome| *outcome != Outcome::Overdue)?;
        let (name, write) = oldest.remove_entry();
        for record in &write.records {
            if self
                .newest
                .get(&record.id)
                .is_some_and(|(newest, _)| *newest == name)
            {
                self.newest.remove(&record.id);
            }
        }
        Some(write)
    }
}

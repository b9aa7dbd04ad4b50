//! One post on its lane: who waits for it, and how what it wants is carried out.
//!
//! Must not: wait, or decide.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{Effect, Entry, Kind, Post, Reply, Request, Unanswered};
use broker_core::group::Expired;
use broker_core::produce::Acks;
use broker_core::shard::{Outcome, ReplyId, Stamp, Unwritten, WriteId};
use broker_core::transaction::{Decision, Notice};
use partition_log::AppendOrigin;
use tokio::sync::oneshot;
use tracing::{info, warn};
use wire::codec::Codec;

use super::batches::Batches;
use super::event::{Report, Surroundings, WayBack};
use super::writes::Following;
use crate::metrics::BrokerMetrics;
use crate::storage::event::{Event as StorageEvent, Wish};
use crate::storage::hosted::Hosted;
use crate::storage::ticket::Ticket;

/// Where an answer goes.
pub type Answer = oneshot::Sender<Result<Reply, Unanswered>>;

/// A partition that this broker leads.
pub struct Slot {
    pub kind: Kind,
    pub hosted: Arc<Hosted>,
    pub post: Post,
    pub around: Arc<dyn Surroundings>,
    pub back: WayBack,
    pub metrics: Arc<BrokerMetrics>,
    /// Who waits for an answer. When the post ends they see their channels close.
    pub waiting: HashMap<ReplyId, Answer>,
    /// What is to be appended.
    pub outgoing: Vec<(WriteId, Entry)>,
}

impl Slot {
    pub fn ask(&mut self, at: Stamp, to: ReplyId, request: Request, answer: Answer) {
        self.supply(Some(&request));
        match self.post.asked(to, request, at) {
            Ok(effects) => {
                self.waiting.insert(to, answer);
                self.carry_out(effects);
            }
            // Whoever asked may have gone.
            Err(why) => drop(answer.send(Err(why))),
        }
    }

    pub fn take(&mut self, at: Stamp, report: Report) {
        let effects = match report {
            Report::Loaded(shard) => self.post.loaded(shard, at),
            Report::Written(writes, outcome) => {
                let written = |write| self.post.written(write, outcome, at);
                writes.into_iter().flat_map(written).collect()
            }
            Report::Marked(marked) => {
                self.supply(None);
                self.post.marked(marked, at)
            }
        };
        self.carry_out(effects);
    }

    pub fn tick(&mut self, at: Stamp) {
        if self.post.is_due(at.now) {
            self.supply(None);
            let effects = self.post.tick(at);
            self.carry_out(effects);
        }
    }

    fn supply(&mut self, request: Option<&Request>) {
        if self.kind == Kind::Transactions {
            self.post
                .supply(&self.around.image(), request, || self.around.producer_id());
        }
    }

    pub fn carry_out(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Append(write, entry) => self.outgoing.push((write, entry)),
                Effect::Reply(to, reply) => {
                    if let Some(answer) = self.waiting.remove(&to) {
                        // Whoever asked may have gone.
                        let _ = answer.send(Ok(reply));
                    }
                }
                Effect::Mark(marking) => self.around.mark(marking, self.back.clone()),
                Effect::Expired(Expired {
                    group,
                    offsets,
                    with_group,
                }) => {
                    self.metrics.offset_expirations.inc_by(offsets as u64);
                    info!(group = group.as_str(), offsets, with_group, "offsets expire");
                }
                Effect::Notice(notice) => self.tell(notice),
            }
        }
    }

    fn tell(&self, notice: Notice) {
        let counts = &self.metrics.transactions;
        match notice {
            Notice::Decided(Decision::Commit) => counts.committed.inc(),
            Notice::Decided(Decision::Abort) => counts.aborted.inc(),
            Notice::TimedOut(id, timeout_ms) => {
                counts.timed_out.inc();
                warn!(
                    transactional_id = id.as_str(),
                    timeout_ms,
                    "a transaction is aborted: it was open for longer than its transaction.timeout.ms"
                );
            }
            Notice::Stuck(id, partitions) => {
                let first = partitions
                    .first()
                    .map(|(topic, index)| format!("{topic}-{index}"));
                warn!(
                    transactional_id = id.as_str(),
                    partitions = partitions.len(),
                    first,
                    "a transaction is decided, and its markers cannot be written yet: that takes a leader with \
                     min.insync.replicas in sync. `millrace status` says what is missing"
                );
            }
            Notice::Expired(ids) => info!(partition = %self.hosted.name, ids, "transactional ids expire"),
        }
    }

    /// Sends off what was decided since, in its order. Must be called inside the runtime.
    pub fn send_off(&mut self, codec: Codec, wall_ms: i64, patience: Duration) {
        let mut batches = Batches::new(codec, wall_ms);
        for (write, entry) in self.outgoing.drain(..) {
            if let Err(error) = batches.add(write, &entry) {
                warn!(partition = %self.hosted.name, %error, "a coordinator's record cannot be written");
                self.back.tell(Report::Written(
                    vec![write],
                    Outcome::Refused(Unwritten::Impossible),
                ));
            }
        }
        for built in batches.finish() {
            let ticket = Arc::new(Ticket::new(vec![self.hosted.id]));
            self.hosted.lane.send(StorageEvent::Append {
                partition: self.hosted.id,
                batch: built.batch,
                wish: Wish {
                    acks: Acks::All,
                    origin: AppendOrigin::Coordinator,
                    under: Some(self.post.under()),
                    transaction: built.transaction,
                },
                ticket: (Arc::clone(&ticket), 0),
            });
            let following = Following {
                hosted: Arc::clone(&self.hosted),
                writes: built.writes,
                patience,
                back: self.back.clone(),
            };
            tokio::spawn(following.run(ticket));
        }
    }
}

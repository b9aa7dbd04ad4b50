//! One post on its lane: who waits for it, and how what it wants is carried out.
//!
//! Must not: wait, or decide.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{
    CoordinatorContext, CoordinatorType, CoordinatorUnavailable, Effect, Reply, Request, WriteEntry,
};
use broker_core::group::ExpiredOffsets;
use broker_core::produce::Acks;
use broker_core::shard::{Now, ReplyId, WriteError, WriteId, WriteOutcome};
use broker_core::transaction::{TxnNotice, TxnResult};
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
pub type Answer = oneshot::Sender<Result<Reply, CoordinatorUnavailable>>;

/// A partition that this broker leads.
pub struct Slot {
    pub kind: CoordinatorType,
    pub hosted: Arc<Hosted>,
    pub post: CoordinatorContext,
    pub around: Arc<dyn Surroundings>,
    pub back: WayBack,
    pub metrics: Arc<BrokerMetrics>,
    /// Who waits for an answer. When the post ends they see their channels close.
    pub waiting: HashMap<ReplyId, Answer>,
    /// What is to be appended.
    pub outgoing: Vec<(WriteId, WriteEntry)>,
}

impl Slot {
    pub fn ask(&mut self, at: Now, to: ReplyId, request: Request, answer: Answer) {
        self.supply(Some(&request));
        match self.post.handle_request(to, request, at) {
            Ok(effects) => {
                self.waiting.insert(to, answer);
                self.carry_out(effects);
            }
            // Whoever asked may have gone.
            Err(why) => drop(answer.send(Err(why))),
        }
    }

    pub fn take(&mut self, at: Now, report: Report) {
        let effects = match report {
            Report::Loaded(shard) => self.post.on_loaded(shard, at),
            Report::Written(writes, outcome) => {
                let written = |write| self.post.on_write_completed(write, outcome, at);
                writes.into_iter().flat_map(written).collect()
            }
            Report::Marked(marked) => {
                self.supply(None);
                self.post.on_markers_written(marked, at)
            }
        };
        self.carry_out(effects);
    }

    pub fn tick(&mut self, at: Now) {
        if self.post.is_due(at.now) {
            self.supply(None);
            let effects = self.post.tick(at);
            self.carry_out(effects);
        }
    }

    fn supply(&mut self, request: Option<&Request>) {
        if self.kind == CoordinatorType::Transactions {
            self.post
                .provide_producer_id(&self.around.image(), request, || self.around.producer_id());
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
                Effect::WriteMarkers(marking) => self.around.mark(marking, self.back.clone()),
                Effect::Expired(ExpiredOffsets {
                    group,
                    offsets,
                    group_deleted: with_group,
                }) => {
                    self.metrics.offset_expirations.inc_by(offsets as u64);
                    info!(group = group.as_str(), offsets, with_group, "offsets expire");
                }
                Effect::Notice(notice) => self.tell(notice),
            }
        }
    }

    fn tell(&self, notice: TxnNotice) {
        let counts = &self.metrics.transactions;
        match notice {
            TxnNotice::Prepared(TxnResult::Commit) => counts.committed.inc(),
            TxnNotice::Prepared(TxnResult::Abort) => counts.aborted.inc(),
            TxnNotice::TimedOut(id, timeout_ms) => {
                counts.timed_out.inc();
                warn!(
                    transactional_id = id.as_str(),
                    timeout_ms,
                    "a transaction is aborted: it was open for longer than its transaction.timeout.ms"
                );
            }
            TxnNotice::Stuck(id, partitions) => {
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
            TxnNotice::Expired(ids) => info!(partition = %self.hosted.name, ids, "transactional ids expire"),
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
                    WriteOutcome::Failed(WriteError::Invalid),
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
                    under: Some(self.post.leader_epoch()),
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

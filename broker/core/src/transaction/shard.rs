//! The shard: finds what is newest of an id, has it decided, and sees each transaction through to its last marker.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::{LeaderEpoch, Moment, ProducerId};

use super::pending_markers::PendingMarkers;
use super::record::{NEVER_TIMES_OUT, Record, TransactionMetadata, TxnState};
use super::request::{
    Effect, Event, MarkerRequest, MarkerResult, Refusal, Reply, Request, Settings, TransactionListing,
    TxnNotice, TxnResponse,
};
use super::transitions::{self, Transition, TxnStateMachine};
use super::types::{TopicPartition, TransactionVersion, TransactionalId, TxnMarker};
use super::writes::{PendingWrite, PendingWrites};
use crate::mutants::{Mutant, is_selected};
use crate::shard::{self, Now, ReplyId, Timers, WriteOutcome};

/// Pause before a Complete record that was refused is written again.
const COMPLETE_RETRY_BACKOFF: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// What waits for the markers of this id has waited long enough.
    Deferred(TransactionalId),
    /// What failed of its ending is tried again.
    RetryMarkers(TransactionalId),
    /// It is time to look for transactions that are open for too long.
    AbortTimedOut,
    /// And for ids that nobody uses.
    Expiry,
}

/// The transactional ids of one partition of `__transaction_state`, on the broker that leads it.
#[derive(Clone, Debug)]
#[doc(alias = "TransactionCoordinator")]
#[doc(alias = "TransactionStateManager")]
pub struct Shard {
    settings: Settings,
    state_machine: TxnStateMachine,
    coordinator_epoch: LeaderEpoch,
    /// Some producer here has had its last epoch.
    has_seen_exhausted: bool,
    committed: BTreeMap<TransactionalId, TransactionMetadata>,
    writes: PendingWrites,
    pending_markers: BTreeMap<TransactionalId, PendingMarkers>,
    /// Requests that wait for an ending, oldest first.
    deferred: BTreeMap<TransactionalId, Vec<(ReplyId, Request)>>,
    timers: Timers<Timer>,
}

/// One step: when it is, and what follows from it.
struct StepContext {
    at: Now,
    effects: Vec<Effect>,
}

impl Shard {
    /// A shard without ids.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            state_machine: TxnStateMachine {
                timeout_ms_max: settings.timeout_ms_max,
                txn_version: TransactionVersion::Zero,
                spare_producer_id: None,
            },
            coordinator_epoch: LeaderEpoch(0),
            has_seen_exhausted: false,
            committed: BTreeMap::new(),
            writes: PendingWrites::default(),
            pending_markers: BTreeMap::new(),
            deferred: BTreeMap::new(),
            timers: Timers::default(),
        }
    }

    /// Takes in a record from the log.
    pub fn replay(&mut self, record: Record) {
        self.has_seen_exhausted |= record
            .value
            .as_ref()
            .is_some_and(|value| value.producer.is_epoch_exhausted());
        match record.value {
            Some(value) => self.committed.insert(record.id, value),
            None => self.committed.remove(&record.id),
        };
    }

    /// Everything is read, and the leader begins to serve. What was decided and not completed is finished first (T-34).
    #[must_use]
    pub fn on_loaded(&mut self, coordinator_epoch: LeaderEpoch, at: Now) -> Vec<Effect> {
        let mut ctx = StepContext {
            at,
            effects: Vec::new(),
        };
        self.coordinator_epoch = coordinator_epoch;
        self.timers
            .set(Timer::AbortTimedOut, at.now.after(self.settings.abort_interval));
        self.timers
            .set(Timer::Expiry, at.now.after(self.settings.expiry_interval));
        for (id, mut txn) in self.idle_matching(|txn| matches!(txn.state, TxnState::Prepare(_))) {
            if is_selected(Mutant::PreparedCompletedUnmarked) {
                txn.partitions.clear();
            }
            self.track_markers(&id, txn.partitions);
            self.send_markers_or_complete(&mut ctx, &id);
        }
        ctx.effects
    }

    /// Before a step: tells it the cluster's level, and gives it a producer id if it may need one, for this request or for epochs
    /// that run out.
    pub fn provide_producer_id(
        &mut self,
        level: TransactionVersion,
        request: Option<&Request>,
        new_id: impl FnOnce() -> Option<ProducerId>,
    ) {
        self.state_machine.txn_version = level;
        let is_new = |id| match self.writes.latest(id) {
            Some((_, record)) => record.value.is_none(),
            None => !self.committed.contains_key(id),
        };
        if self.has_seen_exhausted || matches!(request, Some(Request::Init(id, _)) if is_new(id)) {
            self.state_machine.spare_producer_id = self.state_machine.spare_producer_id.or_else(new_id);
        }
    }

    /// Takes an event in, and says what must be done.
    #[must_use]
    pub fn step(&mut self, event: Event, at: Now) -> Vec<Effect> {
        let mut ctx = StepContext {
            at,
            effects: Vec::new(),
        };
        match event {
            Event::Request(to, request) => self.handle_request(&mut ctx, to, request),
            Event::WriteCompleted(write, outcome) => {
                self.writes.on_outcome(write, outcome, &mut ctx.effects);
                while let Some(write) = self.writes.pop_completed() {
                    self.complete_write(&mut ctx, write);
                }
            }
            Event::MarkersWritten(marker_result) => self.on_markers_written(&mut ctx, marker_result),
            Event::Tick => self.tick(&mut ctx),
        }
        ctx.effects
    }

    /// When [`Event::Tick`] is due.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        self.timers.next_deadline()
    }

    /// How many transactional ids there are.
    #[must_use]
    pub fn id_count(&self) -> usize {
        self.committed.len()
    }

    fn handle_request(&mut self, ctx: &mut StepContext, to: ReplyId, request: Request) {
        let id = match &request {
            Request::Init(id, _) | Request::Add(id, _) | Request::End(id, _) => id.clone(),
            Request::Describe(id) => return ctx.reply(to, self.describe(id)),
            Request::List => return ctx.reply(to, Ok(TxnResponse::Listing(self.list()))),
        };
        let newest = match self.writes.latest(&id) {
            // Else each attempt would take another epoch while the log is down (BC-107).
            Some((write, _)) if write.is_failed_or_timed_out() => {
                return ctx.reply(to, Err(Refusal::ConcurrentTransactions));
            }
            Some((_, record)) => record.value.as_ref(),
            None => self.committed.get(&id),
        };
        let outcome = match &request {
            Request::Init(_, init) => self.state_machine.init_producer_id(newest, *init, ctx.at.wall_ms),
            Request::Add(_, add) => transitions::add_partitions(newest, add, ctx.at.wall_ms),
            Request::End(_, end) => self.state_machine.end_txn(newest, *end, ctx.at.wall_ms),
            Request::Describe(_) | Request::List => return,
        };
        let reply = match outcome {
            Ok(Transition::Defer) => return self.defer(ctx, id, to, request),
            Ok(Transition::Write(value, reply)) => {
                self.write(ctx, &id, value);
                reply
            }
            Ok(Transition::Respond(response)) => Ok(response),
            Err(reason) => Err(reason),
        };
        if is_selected(Mutant::TransactionAnsweredBeforeWritten) {
            return ctx.reply(to, reply);
        }
        self.writes.reply(&id, to, reply, &mut ctx.effects);
    }

    fn defer(&mut self, ctx: &StepContext, id: TransactionalId, to: ReplyId, request: Request) {
        if !self.deferred.contains_key(&id) {
            self.timers.set(
                Timer::Deferred(id.clone()),
                ctx.at.now.after(self.settings.defer_timeout),
            );
        }
        self.deferred.entry(id).or_default().push((to, request));
    }

    /// What was held is decided now, or held anew.
    fn resume_deferred(&mut self, ctx: &mut StepContext, id: &TransactionalId) {
        if let Some(txn) = self.deferred.remove(id) {
            self.timers.cancel(&Timer::Deferred(id.clone()));
            txn.into_iter()
                .for_each(|(to, request)| self.handle_request(ctx, to, request));
        }
    }

    fn write(&mut self, ctx: &mut StepContext, id: &TransactionalId, value: TransactionMetadata) {
        if is_selected(Mutant::MarkersBeforeDecision)
            && let Some(marker) = self.marker_for(&value)
        {
            let (id, partitions) = (id.clone(), value.partitions.iter().cloned().collect());
            ctx.effects.push(Effect::WriteMarkers(MarkerRequest {
                id,
                marker,
                partitions,
            }));
        }
        let record = self.record(id.clone(), Some(value));
        self.writes.enqueue(vec![record], &mut ctx.effects);
    }

    fn record(&self, id: TransactionalId, value: Option<TransactionMetadata>) -> Record {
        let level = self.state_machine.txn_version;
        Record {
            id,
            value,
            txn_version: level,
        }
    }

    fn complete_write(&mut self, ctx: &mut StepContext, write: PendingWrite) {
        ctx.effects.extend(
            write
                .replies
                .into_iter()
                .map(|(to, reply)| Effect::Reply { to, reply }),
        );
        for record in write.records {
            let id = record.id.clone();
            if write.outcome == Some(WriteOutcome::Committed) {
                let outcome = record.value.as_ref().and_then(|value| match value.state {
                    TxnState::Prepare(txn_result) => Some((txn_result, value.partitions.clone())),
                    _ => None,
                });
                self.replay(record);
                if let Some((txn_result, partitions)) = outcome {
                    ctx.effects.push(Effect::Notice(TxnNotice::Prepared(txn_result)));
                    self.track_markers(&id, partitions);
                    self.send_markers_or_complete(ctx, &id);
                }
            } else if self.writes.latest(&id).is_none() {
                // If what counts now is a Prepare record, this came after its markers.
                self.track_markers(&id, BTreeSet::new());
                self.timers.set(
                    Timer::RetryMarkers(id.clone()),
                    ctx.at.now.after(COMPLETE_RETRY_BACKOFF),
                );
                self.resume_deferred(ctx, &id);
            }
        }
    }

    fn marker_for(&self, value: &TransactionMetadata) -> Option<TxnMarker> {
        let TxnState::Prepare(txn_result) = value.state else {
            return None;
        };
        Some(TxnMarker {
            producer: value.producer,
            txn_result,
            coordinator_epoch: self.coordinator_epoch,
            version: value.version,
        })
    }

    /// If what is committed of the id is a decision: these partitions lack its marker.
    fn track_markers(&mut self, id: &TransactionalId, remaining: BTreeSet<TopicPartition>) {
        if let Some(marker) = self.committed.get(id).and_then(|value| self.marker_for(value)) {
            self.pending_markers
                .insert(id.clone(), PendingMarkers::new(marker, remaining));
        }
    }

    /// Sends the markers that are not on their way, or completes the transaction where none is missing.
    fn send_markers_or_complete(&mut self, ctx: &mut StepContext, id: &TransactionalId) {
        let Some(pending) = self.pending_markers.get_mut(id) else {
            return;
        };
        let marker = pending.marker;
        if pending.remaining.is_empty() {
            self.pending_markers.remove(id);
            let completed =
                transitions::prepare_complete(&self.committed[id], marker.txn_result, ctx.at.wall_ms);
            self.write(ctx, id, completed);
            return self.resume_deferred(ctx, id);
        }
        let (id, partitions) = (id.clone(), pending.start_attempt());
        if pending.has_become_stuck() {
            ctx.effects
                .push(Effect::Notice(TxnNotice::Stuck(id.clone(), partitions.clone())));
        }
        if !partitions.is_empty() {
            ctx.effects.push(Effect::WriteMarkers(MarkerRequest {
                id,
                marker,
                partitions,
            }));
        }
    }

    fn on_markers_written(&mut self, ctx: &mut StepContext, marker_result: MarkerResult) {
        let id = marker_result.id.clone();
        let Some(pending) = self.pending_markers.get_mut(&id) else {
            return;
        };
        pending.on_result(marker_result);
        if pending.remaining.is_empty() {
            self.send_markers_or_complete(ctx, &id);
        } else if !pending.failed.is_empty() {
            self.timers
                .set(Timer::RetryMarkers(id), ctx.at.now.after(pending.backoff()));
        }
    }

    fn tick(&mut self, ctx: &mut StepContext) {
        while let Some(timer) = self.timers.pop_due(ctx.at.now) {
            match timer {
                Timer::Deferred(id) => {
                    for (to, _) in self.deferred.remove(&id).unwrap_or_default() {
                        ctx.reply(to, Err(Refusal::ConcurrentTransactions));
                    }
                }
                Timer::RetryMarkers(id) => self.send_markers_or_complete(ctx, &id),
                Timer::AbortTimedOut => self.abort_timed_out(ctx),
                Timer::Expiry => self.expire_ids(ctx),
            }
        }
    }

    /// T-30. What cannot be written now is found again by the next look.
    fn abort_timed_out(&mut self, ctx: &mut StepContext) {
        let now_ms = ctx.at.wall_ms;
        let is_timed_out = |txn: &TransactionMetadata| {
            let end_ms = txn.started_ms.unwrap_or(0).saturating_add(txn.timeout_ms.into());
            txn.state == TxnState::Ongoing && txn.timeout_ms != NEVER_TIMES_OUT && end_ms < now_ms
        };
        for (id, txn) in self.idle_matching(is_timed_out) {
            if let Ok(aborted) = self.state_machine.fence_producer(&txn, now_ms) {
                self.write(ctx, &id, aborted);
                ctx.effects
                    .push(Effect::Notice(TxnNotice::TimedOut(id, txn.timeout_ms)));
            }
        }
        self.timers.set(
            Timer::AbortTimedOut,
            ctx.at.now.after(self.settings.abort_interval),
        );
    }

    /// T-31, in as many writes as it takes (BC-109).
    fn expire_ids(&mut self, ctx: &mut StepContext) {
        let used_ms = ctx.at.wall_ms.saturating_sub(self.settings.id_expiration_ms);
        let is_unused = |txn: &TransactionMetadata| {
            matches!(txn.state, TxnState::Empty | TxnState::Complete(_)) && txn.updated_ms <= used_ms
        };
        let unused = self.idle_matching(is_unused).into_iter();
        let tombstones: Vec<Record> = unused.map(|(id, _)| self.record(id, None)).collect();
        if !tombstones.is_empty() {
            ctx.effects
                .push(Effect::Notice(TxnNotice::Expired(tombstones.len())));
        }
        for part in shard::split_into_batches(tombstones, |record| record.id.as_str().len()) {
            self.writes.enqueue(part, &mut ctx.effects);
        }
        self.timers
            .set(Timer::Expiry, ctx.at.now.after(self.settings.expiry_interval));
    }

    /// The ids of which nothing is being written, and this holds.
    fn idle_matching(
        &self,
        predicate: impl Fn(&TransactionMetadata) -> bool,
    ) -> Vec<(TransactionalId, TransactionMetadata)> {
        let found = self
            .committed
            .iter()
            .filter(|(id, txn)| predicate(txn) && self.writes.latest(id).is_none());
        found.map(|(id, txn)| (id.clone(), txn.clone())).collect()
    }

    /// D-4. While markers are written, with the partitions that lack theirs.
    fn describe(&self, id: &TransactionalId) -> Reply {
        let mut txn = Box::new(self.committed.get(id).ok_or(Refusal::NotFound)?.clone());
        if let Some(pending) = self.pending_markers.get(id) {
            txn.partitions.clone_from(&pending.remaining);
        }
        Ok(TxnResponse::Description(txn))
    }

    fn list(&self) -> Vec<TransactionListing> {
        let listed = |(id, txn): (&TransactionalId, &TransactionMetadata)| TransactionListing {
            id: id.clone(),
            producer_id: txn.producer.id,
            state: txn.state,
            started_ms: txn.started_ms,
        };
        self.committed.iter().map(listed).collect()
    }
}

impl StepContext {
    fn reply(&mut self, to: ReplyId, reply: Reply) {
        self.effects.push(Effect::Reply { to, reply });
    }
}

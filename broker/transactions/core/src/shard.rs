//! The transaction shard: applies each request to the newest state of its ID, and drives each transaction to its last
//! marker.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use coordinator_shard::{BatchLimit, Now, ReplyId, Timers, WriteOutcome};
use ids::{LeaderEpoch, Moment, ProducerId};

use super::attempted_starts::AttemptedStarts;
use super::pending_markers::PendingMarkers;
use super::record::{EpochBump, NEVER_TIMES_OUT, Record, TransactionMetadata, TxnState};
use super::request::{
    Effect, Event, MarkerRequest, MarkerResult, Refusal, Reply, Request, Settings, TransactionListing,
    TxnNotice, TxnResponse,
};
use super::transitions::{self, Transition, TxnStateMachine};
use super::types::{TopicPartition, TransactionVersion, TransactionalId, TxnMarker};
use super::writes::{PendingWrite, PendingWrites};
use crate::mutants::{Mutant, is_selected};

/// The delay before a failed Complete record is written again.
const COMPLETE_RETRY_BACKOFF: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// The timeout of the requests that wait for this ID's markers.
    Deferred(TransactionalId),
    /// The retry of failed markers or of a failed Complete record.
    RetryMarkers(TransactionalId),
    /// The periodic check for timed-out transactions.
    AbortTimedOut,
    /// The periodic check for unused transactional IDs.
    Expiry,
}

/// The transactional IDs of one partition of `__transaction_state`, on the broker that leads it.
#[derive(Clone, Debug)]
#[doc(alias = "TransactionCoordinator")]
#[doc(alias = "TransactionStateManager")]
pub struct Shard {
    settings: Settings,
    batch_limit: BatchLimit,
    state_machine: TxnStateMachine,
    coordinator_epoch: LeaderEpoch,
    /// True if some producer in this shard has exhausted its epochs.
    has_seen_exhausted: bool,
    committed: BTreeMap<TransactionalId, TransactionMetadata>,
    writes: PendingWrites,
    pending_markers: BTreeMap<TransactionalId, PendingMarkers>,
    /// Requests that wait for a transaction's markers, oldest first.
    deferred: BTreeMap<TransactionalId, Vec<(ReplyId, Request)>>,
    attempted_starts: AttemptedStarts,
    timers: Timers<Timer>,
}

/// The time and the effects of one step.
struct StepContext {
    at: Now,
    effects: Vec<Effect>,
}

impl Shard {
    /// Creates a shard without transactional IDs.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            batch_limit: BatchLimit::default(),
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
            attempted_starts: AttemptedStarts::default(),
            timers: Timers::default(),
        }
    }

    /// Replays a record from the log.
    pub fn replay(&mut self, record: Record) {
        self.has_seen_exhausted |= record
            .value
            .as_ref()
            .is_some_and(|value| value.producer.is_epoch_exhausted());
        match record.value {
            Some(value) => self.committed.insert(record.id, value),
            None => {
                self.attempted_starts.forget(&record.id);
                self.committed.remove(&record.id)
            }
        };
    }

    /// Finishes loading, and resumes the transactions that were prepared but not completed (T-34).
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

    /// Sets the cluster's transaction version, and obtains a producer ID if this request or an exhausted epoch may need
    /// one. Call it before each step.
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

    /// Sets the size limit for later writes of tombstones.
    pub fn set_batch_limit(&mut self, limit: BatchLimit) {
        self.batch_limit = limit;
    }

    /// Handles an event and returns the effects to execute.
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

    /// Returns when [`Event::Tick`] is due.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        self.timers.next_deadline()
    }

    /// Returns the number of transactional IDs.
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
        let in_flight = self.writes.latest(&id);
        let newest = match in_flight {
            Some((_, record)) => record.value.as_ref(),
            None => self.committed.get(&id),
        };
        if let Some(txn) = newest {
            self.attempted_starts.on_request(&request, txn);
        }
        // Otherwise each retry would consume another epoch while the log is down (BC-107).
        if in_flight.is_some_and(|(write, _)| write.is_failed_or_timed_out()) {
            return ctx.reply(to, Err(Refusal::ConcurrentTransactions));
        }
        let outcome = match &request {
            Request::Init(_, init) => self.state_machine.init_producer_id(newest, *init, ctx.at.wall_ms),
            Request::Add(_, add) => transitions::add_partitions(newest, add, ctx.at.wall_ms),
            Request::End(_, end) => match newest {
                Some(txn) if self.attempted_starts.is_aborted_by(&id, *end, txn) => {
                    transitions::abort_unstarted(txn, end.version, ctx.at.wall_ms)
                }
                _ => self.state_machine.end_txn(newest, *end, ctx.at.wall_ms),
            },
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

    /// Handles the deferred requests of an ID. They may be deferred again.
    fn resume_deferred(&mut self, ctx: &mut StepContext, id: &TransactionalId) {
        if let Some(requests) = self.deferred.remove(id) {
            self.timers.cancel(&Timer::Deferred(id.clone()));
            requests
                .into_iter()
                .for_each(|(to, request)| self.handle_request(ctx, to, request));
        }
    }

    fn write(&mut self, ctx: &mut StepContext, id: &TransactionalId, value: TransactionMetadata) {
        if is_selected(Mutant::MarkersBeforeDecision)
            && let Some(marker) = self.marker_for(&value)
        {
            let id = id.clone();
            let partitions = value.partitions.iter().cloned().collect();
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
                let prepared = record.value.as_ref().and_then(|value| match value.state {
                    TxnState::Prepare(txn_result) => Some((txn_result, value.partitions.clone())),
                    _ => None,
                });
                self.replay(record);
                if let Some((txn_result, partitions)) = prepared {
                    ctx.effects.push(Effect::Notice(TxnNotice::Prepared(txn_result)));
                    self.track_markers(&id, partitions);
                    self.send_markers_or_complete(ctx, &id);
                }
            } else if self.writes.latest(&id).is_none() {
                // If the committed state is Prepare, the failed write came after its markers.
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

    /// Starts tracking markers for the `remaining` partitions, if the ID's committed state is Prepare.
    fn track_markers(&mut self, id: &TransactionalId, remaining: BTreeSet<TopicPartition>) {
        if let Some(marker) = self.committed.get(id).and_then(|value| self.marker_for(value)) {
            self.pending_markers
                .insert(id.clone(), PendingMarkers::new(marker, remaining));
        }
    }

    /// Sends the markers that are not in flight, or completes the transaction if all are written.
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
        let id = id.clone();
        let partitions = pending.start_attempt();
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

    /// Aborts timed-out transactions (T-30). If a write fails, the next check finds the transaction again.
    fn abort_timed_out(&mut self, ctx: &mut StepContext) {
        let now_ms = ctx.at.wall_ms;
        let is_timed_out = |txn: &TransactionMetadata| {
            let end_ms = txn.started_ms.unwrap_or(0).saturating_add(txn.timeout_ms.into());
            txn.state == TxnState::Ongoing && txn.timeout_ms != NEVER_TIMES_OUT && end_ms < now_ms
        };
        for (id, txn) in self.idle_matching(is_timed_out) {
            if let Ok(aborted) = self
                .state_machine
                .fence_producer(&txn, EpochBump::SameProducer, now_ms)
            {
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

    /// Expires unused transactional IDs (T-31), in as many writes as needed (BC-109).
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
        for part in self
            .batch_limit
            .split_tombstones(tombstones, |record| record.id.as_str().len())
        {
            self.writes.enqueue(part, &mut ctx.effects);
        }
        self.timers
            .set(Timer::Expiry, ctx.at.now.after(self.settings.expiry_interval));
    }

    /// Returns the IDs that match `predicate` and have no in-flight write.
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

    /// Describes a transactional ID (D-4). While markers are being written, it lists the partitions that still lack
    /// one.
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

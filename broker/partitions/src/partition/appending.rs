//! A leader's appends, from producers and from this broker's coordinators, and their completion.
//!
//! This module must not decide who may append. [`broker_core::replica`] decides that.

use std::fmt::Display;
use std::sync::Arc;

use broker_core::fetch::WakeReason;
use broker_core::offsets::LogEnd;
use broker_core::outage::Activity;
use broker_core::produce::{Acks, ProduceRefusal, WaitOutcome};
use ids::{LeaderEpoch, Offset};
use local_log::{
    AppendError, AppendInfo, AppendOrigin, AppendOutcome, AppendRefusal, LeaderAppendParams, RetryRules,
    SyncAction,
};
use wire::batch::Batch;

use super::LocalPartition;
use super::unsynced::PendingAppend;
use crate::delayed_produce::{AppendState, DelayedProduce};
use crate::event::AppendOptions;
use crate::mutants::{self, Mutant};
use crate::observer::Change;
use crate::shared::LaneContext;
use crate::waiter::Waiter;

impl LocalPartition {
    /// Appends a producer's batch.
    pub fn append(
        &mut self,
        shared: &LaneContext,
        batch: &Batch,
        options: AppendOptions,
        delayed: (Arc<DelayedProduce>, usize),
    ) {
        let acks = options.acks;
        let start = shared.clock.now();
        let rules = self.retry_rules(shared, &batch.header, options);
        let leader_epoch = match self.check_append(shared, batch, options, rules) {
            Ok(epoch) => epoch,
            Err(refusal) => {
                self.handle.traffic.produce_rejected();
                self.record_refused_batch(shared, &batch.header, refusal);
                if refusal.is_unavailability() {
                    self.record_failed_write(shared, &refusal);
                }
                let log_start = Some(self.log.log_start());
                delayed
                    .0
                    .report(delayed.1, AppendState::Rejected { refusal, log_start });
                return;
            }
        };
        self.touch(shared);
        let params = LeaderAppendParams {
            leader_epoch,
            now: shared.wall(),
            origin: options.origin,
        };
        let appended = self
            .prepare_append(shared, &batch.bytes)
            .map_err(AppendError::Fault)
            .and_then(|()| {
                self.log
                    .append_with_rules(options.transaction, batch, params, rules)
            });
        delayed.0.add_write_time(shared.clock.now().since(start));
        match appended {
            Ok(mut appended) => {
                if mutants::is_selected(Mutant::AcknowledgedBeforeSync) && appended.sync != SyncAction::None {
                    appended.sync = SyncAction::Background;
                }
                self.record_append(appended);
                self.observe(shared, Change::Appended(batch, appended));
                self.report_to_wal(shared, batch, appended);
                let pending = PendingAppend {
                    appended,
                    acks,
                    delayed_produce: delayed,
                };
                self.on_written(shared, pending);
            }
            Err(error) => {
                self.record_append_failure(&error, batch);
                self.record_failed_batch(shared, &batch.header, options, &error);
                if let AppendError::Fault(fault) = &error {
                    self.record_failed_write(shared, fault);
                    self.handle_fault(shared, "an append failed", fault);
                }
                self.report_failure(shared, error, acks, delayed);
            }
        }
    }

    fn on_written(&mut self, shared: &LaneContext, pending: PendingAppend) {
        let AppendInfo { outcome, sync, .. } = pending.appended;
        if outcome == AppendOutcome::Written {
            self.wake_followers();
        }
        // A log's appends must complete in offset order.
        if sync == SyncAction::BeforeResponse || self.awaits_sync() {
            self.complete_after_sync(shared, pending);
        } else {
            self.complete_append(shared, pending);
        }
        self.write_back(shared);
        if sync == SyncAction::Background {
            self.sync_in_background(shared);
        }
    }

    pub(super) fn record_failed_write(&self, shared: &LaneContext, error: &dyn Display) {
        let outages = &shared.metrics.outages;
        outages.record(self.handle.id, Activity::Write, format!("writes fail: {error}"));
    }

    fn record_append(&self, appended: AppendInfo) {
        match appended.outcome {
            AppendOutcome::Written => {
                let records = appended.last_offset.next().0 - appended.first_offset.0;
                let bytes = u64::from(appended.size_bytes);
                self.handle
                    .record_produced(u64::try_from(records).unwrap_or(0), bytes);
            }
            AppendOutcome::Duplicate => self.handle.traffic.produce_rejected(),
        }
    }

    /// Counts a failed append. As in Kafka, only errors that clients do not expect count as failures.
    fn record_append_failure(&self, error: &AppendError, batch: &Batch) {
        let traffic = &self.handle.traffic;
        match error {
            AppendError::Rejected(AppendRefusal::BatchTooLarge { .. }) => {
                traffic.too_large(batch.header.size() as u64);
            }
            AppendError::Rejected(_) => traffic.produce_failed(),
            AppendError::Fault(_) => traffic.produce_rejected(),
        }
    }

    fn check_append(
        &self,
        shared: &LaneContext,
        batch: &Batch,
        options: AppendOptions,
        rules: RetryRules,
    ) -> Result<LeaderEpoch, ProduceRefusal> {
        let is_duplicate = || {
            options.origin == AppendOrigin::Client
                && rules != RetryRules::AppendReused
                && self.log.repeats_sequences(batch)
        };
        self.replica.check_writable()?;
        // The coordinator rejects a transactional producer that it does not know.
        if batch.header.producer_id >= 0 && !batch.header.attributes.is_transactional() {
            let producer = ids::ProducerId(batch.header.producer_id);
            self.replica
                .check_producer_origin(producer, |id| self.log.has_producer(id))?;
        }
        self.replica
            .check_wal_backlog(shared.outbox.wal.is_backlogged(), is_duplicate)?;
        let leader_epoch = match options.leader_epoch {
            Some(leader_epoch) => {
                self.replica
                    .validate_append_in_epoch(leader_epoch, options.acks, is_duplicate)?
            }
            None => self.replica.validate_append(options.acks, is_duplicate)?,
        };
        // Without a response, a client cannot retry.
        if let Some(client) = options.client
            && options.acks != Acks::None
        {
            self.check_first_batch(shared, &batch.header, client.library, leader_epoch)?;
        }
        Ok(leader_epoch)
    }

    /// Reports an append to the replica, and completes it unless it must wait for the ISR.
    pub(super) fn complete_append(&mut self, shared: &LaneContext, pending: PendingAppend) {
        let PendingAppend {
            appended,
            acks,
            delayed_produce: (delayed, index),
        } = pending;
        let end = appended.last_offset.next();
        if self.replica.must_await_commit(acks) {
            let waiter = shared.new_waiter_id();
            self.waiters
                .insert(waiter, Waiter::Produce(Arc::clone(&delayed), index));
            delayed.report(index, AppendState::Waiting { appended, waiter });
            self.on_log_appended(shared, appended);
            let effects = match appended.outcome {
                AppendOutcome::Written => self.replica.await_replication(waiter, end),
                AppendOutcome::Duplicate => self.replica.await_duplicate_replication(waiter, end),
            };
            self.apply_effects(shared, effects);
        } else {
            let outcome = WaitOutcome::Replicated;
            delayed.report(index, AppendState::Appended { appended, outcome });
            self.on_log_appended(shared, appended);
        }
    }

    fn on_log_appended(&mut self, shared: &LaneContext, appended: AppendInfo) {
        if appended.outcome == AppendOutcome::Written {
            self.on_log_extended(shared, appended.last_offset.next());
        }
    }

    /// Call it after each write, before [`LocalPartition::on_log_extended`].
    pub(super) fn wake_followers(&mut self) {
        let fetches = &self.handle.delayed_fetches;
        fetches.for_each_idle_follower(|follower, at| self.replica.on_idle_fetch(follower, at));
        fetches.wake(WakeReason::Appended);
    }

    pub(super) fn on_log_extended(&mut self, shared: &LaneContext, end: Offset) {
        let effects = self.replica.on_appended(LogEnd(end), shared.now());
        self.apply_effects(shared, effects);
    }
}

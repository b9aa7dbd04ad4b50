//! Runs one coordinator partition on its lane: tracks pending replies and applies effects. Kafka has a class of the
//! same name, `CoordinatorRuntime`.
//!
//! This module must not wait, or decide.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_core::outage::Activity;
use broker_core::produce::Acks;
use broker_metrics::damaged_records::DamagedRecord;
use broker_metrics::{BrokerMetrics, Observed};
use broker_partitions::delayed_produce::DelayedProduce;
use broker_partitions::event::{AppendOptions, Event as StorageEvent};
use broker_partitions::partition_handle::PartitionHandle;
use coordinator_core::{
    CoordinatorContext, CoordinatorType, CoordinatorUnavailable, Effect, Reply, Request, WriteEntry,
};
use coordinator_shard::{BatchLimit, Now, ReplyId, WriteError, WriteId, WriteOutcome};
use groups_core::{EventKind, ExpiredOffsets, GroupId, GroupNotice};
use ids::{Offset, TopicId};
use local_log::AppendOrigin;
use share_groups_core::PruneStep;
use tokio::sync::oneshot;
use tracing::{info, warn};
use transactions_core::{TxnNotice, TxnResult};

use super::batches::BatchAccumulator;
use super::event::{CoordinatorHandle, CoordinatorReport, CoordinatorServices};
use super::settings::WriteSettings;
use super::writes::PendingAppend;

/// The channel for a request's reply.
pub type ReplySender = oneshot::Sender<Result<Reply, CoordinatorUnavailable>>;

/// A coordinator partition that this broker leads.
pub struct CoordinatorRuntime {
    pub kind: CoordinatorType,
    pub handle: Arc<PartitionHandle>,
    pub write_settings: WriteSettings,
    pub context: CoordinatorContext,
    pub services: Arc<dyn CoordinatorServices>,
    pub coordinator: CoordinatorHandle,
    pub metrics: Arc<BrokerMetrics>,
    /// Callers waiting for a reply. Their channels close when the runtime is dropped.
    pub pending_replies: BTreeMap<ReplyId, ReplySender>,
    /// Writes to append at the next flush.
    pub pending_writes: Vec<(WriteId, WriteEntry)>,
    /// The log end offset at the last [`PruneStep::Mark`].
    pub prune_offset: Offset,
}

impl CoordinatorRuntime {
    /// Passes a request to the coordinator and registers its reply channel.
    pub fn handle_request(&mut self, now: Now, reply_id: ReplyId, request: Request, reply_tx: ReplySender) {
        self.prepare_step(Some(&request));
        match self.context.handle_request(reply_id, request, now) {
            Ok(effects) => {
                self.pending_replies.insert(reply_id, reply_tx);
                self.apply_effects(effects);
            }
            Err(reason) => {
                if reason == CoordinatorUnavailable::LoadFailed {
                    let outages = &self.metrics.storage.outages;
                    outages.record(self.handle.id, Activity::Coordinate, "a record cannot be loaded");
                }
                // The caller may be gone.
                let _ = reply_tx.send(Err(reason));
            }
        }
    }

    /// Handles the result of a load, a write or a marker request.
    pub fn handle_report(&mut self, now: Now, report: CoordinatorReport) {
        let effects = match report {
            CoordinatorReport::Loaded(shard, damaged) => {
                let owners = damaged.iter().filter_map(|record| record.owner.clone());
                self.context.quarantine(owners.collect());
                self.report_damage(damaged);
                if shard.is_some() {
                    self.metrics.observe(Observed::CoordinatorLoaded(
                        self.handle.id,
                        self.context.leader_epoch(),
                    ));
                }
                self.context.on_loaded(shard, now)
            }
            CoordinatorReport::Written(writes, outcome) => {
                if let WriteOutcome::Failed(error) = outcome {
                    self.record_failed_write(error);
                }
                // A committed write may start the group's next one.
                self.context.set_batch_limit(self.batch_limit());
                let written = |write| self.context.on_write_completed(write, outcome, now);
                writes.into_iter().flat_map(written).collect()
            }
            CoordinatorReport::MarkersWritten(marker_result) => {
                self.prepare_step(None);
                self.context.on_markers_written(marker_result, now)
            }
            CoordinatorReport::Assigned(computed) => {
                self.prepare_step(None);
                self.context.on_assigned(computed, now)
            }
            CoordinatorReport::ShareStateChanged(result) => {
                self.prepare_step(None);
                self.context.on_share_state_changed(result, now)
            }
        };
        self.apply_effects(effects);
    }

    /// Runs the coordinator's timers if any is due.
    pub fn tick(&mut self, now: Now) {
        if self.context.is_due(now.now) {
            self.prepare_step(None);
            let effects = self.context.tick(now);
            self.apply_effects(effects);
        }
    }

    /// Removes the offsets of deleted topics.
    pub fn handle_deleted_topics(&mut self, now: Now, deleted: &BTreeSet<TopicId>) {
        self.prepare_step(None);
        let effects = self.context.on_topics_deleted(deleted, now);
        self.apply_effects(effects);
    }

    fn record_failed_write(&self, error: WriteError) {
        let error = match error {
            WriteError::Invalid => {
                "the log rejects the coordinator's records; check max.message.bytes of the topic"
            }
            WriteError::NotEnoughReplicas => "the coordinator's records cannot be written or replicated",
            // These concern one producer, or a leadership that has ended.
            WriteError::NotLeader
            | WriteError::ProducerFenced
            | WriteError::CoordinatorFenced
            | WriteError::InvalidTxnState => return,
        };
        let outages = &self.metrics.storage.outages;
        outages.record(self.handle.id, Activity::Coordinate, error);
    }

    fn report_damage(&self, damaged: Vec<DamagedRecord>) {
        let name = self.handle.name.to_string();
        self.services.damaged_records().set(self.handle.id, name, damaged);
    }

    fn batch_limit(&self) -> BatchLimit {
        BatchLimit::for_log(self.handle.log.batch_bytes_max())
    }

    /// Gives the coordinator the inputs that can change between its steps.
    fn prepare_step(&mut self, request: Option<&Request>) {
        self.context.set_batch_limit(self.batch_limit());
        let image = self.services.image();
        self.context.set_image(&image);
        self.context
            .provide_producer_id(&image, request, || self.services.next_producer_id());
    }

    /// Applies the coordinator's effects. Writes are queued until the next flush.
    fn apply_effects(&mut self, effects: Vec<Effect>) {
        self.metrics.observe(Observed::CoordinatorEffects(
            self.handle.id,
            self.context.leader_epoch(),
            &effects,
        ));
        for effect in effects {
            match effect {
                Effect::Append(write, entry) => self.pending_writes.push((write, entry)),
                Effect::Reply(reply_id, reply) => self.reply(reply_id, Ok(reply)),
                Effect::Unconfirmed(reply_id) => {
                    self.reply(reply_id, Err(CoordinatorUnavailable::Unconfirmed))
                }
                Effect::WriteMarkers(marker_request) => self
                    .services
                    .send_markers(marker_request, self.coordinator.clone()),
                Effect::Expired(ExpiredOffsets {
                    group,
                    offsets,
                    group_deleted: with_group,
                }) => {
                    self.metrics.groups.offset_expirations.inc_by(offsets as u64);
                    if with_group {
                        self.metrics.groups.history.lock().forget(group.as_str());
                    }
                    info!(
                        group = group.as_str(),
                        offsets, with_group, "committed offsets expired and were deleted"
                    );
                }
                Effect::Assign(job) => {
                    let coordinator = self.coordinator.clone();
                    task::spawn_blocking(move || coordinator.report(CoordinatorReport::Assigned(job.run())));
                }
                Effect::ChangeShareState(job) => {
                    self.services.change_share_state(job, self.coordinator.clone())
                }
                Effect::Prune(PruneStep::Mark) => self.prune_offset = self.handle.log.bounds().log_end,
                // The next round deletes these records if this one fails.
                Effect::Prune(PruneStep::Delete) => self.handle.lane.send(StorageEvent::DeleteRecords {
                    partition: self.handle.id,
                    before: self.prune_offset.0,
                    reply: oneshot::channel().0,
                }),
                Effect::GroupNotice(group, notice) => self.record_group_notice(&group, notice),
                Effect::Notice(notice) => self.record_notice(notice),
            }
        }
    }

    fn reply(&mut self, reply_id: ReplyId, reply: Result<Reply, CoordinatorUnavailable>) {
        if let Some(reply_tx) = self.pending_replies.remove(&reply_id) {
            // The caller may be gone.
            let _ = reply_tx.send(reply);
        }
    }

    fn record_group_notice(&self, id: &GroupId, notice: GroupNotice) {
        let metrics = &self.metrics.groups;
        let group = id.as_str();
        match notice {
            GroupNotice::Event(group_type, event) => {
                if event.kind == EventKind::Rebalanced {
                    metrics.rebalances(group_type).inc();
                }
                metrics.history.record(id, *event);
            }
            GroupNotice::OffsetsCommitted(count) => metrics.offset_commits.inc_by(count as u64),
            GroupNotice::Migrated(to) => info!(group, "the group now has the type {}", to.name()),
            GroupNotice::StatePartitionsTooLarge => warn!(
                group,
                "the share group cannot store its list of partitions; raise max.message.bytes of __consumer_offsets"
            ),
        }
    }

    fn record_notice(&self, notice: TxnNotice) {
        let metrics = &self.metrics.transactions;
        match notice {
            TxnNotice::Prepared(TxnResult::Commit) => metrics.committed.inc(),
            TxnNotice::Prepared(TxnResult::Abort) => metrics.aborted.inc(),
            TxnNotice::TimedOut(id, timeout_ms) => {
                metrics.timed_out.inc();
                warn!(
                    transactional_id = id.as_str(),
                    timeout_ms,
                    "aborting a transaction that was open for longer than its transaction.timeout.ms"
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
                    "cannot write the markers of a committed or aborted transaction yet: each partition \
                     needs a leader and min.insync.replicas in the ISR. Run `millrace status` to see \
                     what is missing"
                );
            }
            TxnNotice::Expired(ids) => info!(partition = %self.handle.name, ids, "transactional IDs expired"),
        }
    }

    /// Appends the pending writes in order. Must be called inside the runtime.
    pub fn flush(&mut self, wall_ms: i64) {
        let WriteSettings { codec, timeout } = self.write_settings;
        if self.kind == CoordinatorType::Share {
            self.metrics
                .share
                .state_writes
                .inc_by(self.pending_writes.len() as u64);
        }
        let mut batches = BatchAccumulator::new(codec, self.batch_limit(), wall_ms);
        for (write, entry) in self.pending_writes.drain(..) {
            if let Err(error) = batches.push(write, &entry) {
                warn!(partition = %self.handle.name, %error, "cannot encode a coordinator record");
                self.coordinator.report(CoordinatorReport::Written(
                    vec![write],
                    WriteOutcome::Failed(WriteError::Invalid),
                ));
            }
        }
        for built in batches.finish() {
            let delayed = Arc::new(DelayedProduce::new(vec![self.handle.id]));
            self.handle.lane.send(StorageEvent::Append {
                partition: self.handle.id,
                batch: built.batch,
                options: AppendOptions {
                    acks: Acks::All,
                    origin: AppendOrigin::Coordinator,
                    leader_epoch: Some(self.context.leader_epoch()),
                    transaction: built.transaction,
                    client: None,
                },
                delayed_produce: (Arc::clone(&delayed), 0),
            });
            let pending = PendingAppend {
                handle: Arc::clone(&self.handle),
                writes: built.writes,
                timeout,
                coordinator: self.coordinator.clone(),
                metrics: Arc::clone(&self.metrics.storage),
            };
            task::detach(pending.run(delayed));
        }
    }
}

impl Drop for CoordinatorRuntime {
    fn drop(&mut self) {
        self.report_damage(Vec::new());
    }
}

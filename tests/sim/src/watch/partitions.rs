//! Observes the changes of the local replicas.

use broker_core::produce::WaitOutcome;
use broker_core::replica::{Effect, IsrProposal, Replica, Role};
use broker_partitions::LocalPartition;
use broker_partitions::observer::{Change, PartitionObserver};
use coordinator_core::{CoordinatorType, GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC};
use host::SimDisk;
use ids::{Offset, PartitionId};
use local_log::{AppendInfo, AppendOutcome, Log, OpenReport, TopicPartition};
use wire::batch::{Batch, BatchHeader, HEADER_SIZE};

use super::batches::{self, keyed_batch};
use super::watcher::{WatchedReplica, Watcher};
use crate::coverage::Mark;
use crate::message::{DEAD_LETTERS, MIRRORED};
use crate::observation::{Observation, StoredBatch};
use crate::plan::TopicKind;
use crate::setup;
use crate::store::TieringEvent;

impl PartitionObserver for Watcher {
    fn observe(&self, replica: &Replica, log: &Log, change: Change<'_>) {
        self.note_change(replica, log, &change);
        match change {
            Change::Opened(report) => self.on_opened(replica, log, report),
            Change::Applied(effect) => self.on_effect(replica, log, effect),
            Change::Appended(_, appended) if appended.outcome == AppendOutcome::Duplicate => {
                self.ports.mark(Mark::DuplicateRecognised)
            }
            Change::Appended(batch, appended) => {
                self.on_appended(replica, log);
                self.on_batch_written(replica, batch, appended);
            }
            Change::Mirrored => self.on_appended(replica, log),
            Change::Truncating { from, is_kept } => self.on_truncating(replica, log, from, is_kept),
            Change::Truncated => self.on_truncated(replica, log),
            Change::Repaired => self.on_repaired(replica, log),
            Change::SyncFailed => self.ports.mark(Mark::SyncFailed),
        }
    }
}

impl Watcher {
    fn with_replica<T>(&self, partition: PartitionId, act: impl FnOnce(&mut WatchedReplica) -> T) -> T {
        act(self
            .state
            .lock()
            .replicas
            .get_mut(&partition)
            .expect("a replica is opened first"))
    }

    fn on_opened(&self, replica: &Replica, log: &Log, report: &OpenReport) {
        let partition = replica.partition();
        let name = log
            .dir()
            .file_name()
            .and_then(|name| TopicPartition::parse(name.to_str()?));
        let topic = name
            .expect("a log's directory is named after its partition")
            .topic;
        let is_remote = self
            .plan
            .tiering
            .is_some_and(|plan| plan.kind(&topic) != TopicKind::Classic);
        let watched = WatchedReplica {
            is_trimmed: is_remote || (self.plan.deletes_plain_records() && setup::is_plain(&topic)),
            is_compacted: setup::is_compacted(&self.plan, &topic),
            topic,
            observed_below: Offset::ZERO,
            isr_size: replica.assignment().state.isr.len(),
            has_gap: !log.gaps().is_empty(),
            starts: None,
        };
        self.state.lock().replicas.insert(partition, watched);
        if report.truncated_tail.is_some() {
            self.ports.mark(Mark::TailLost);
        }
        self.ports.observe(Observation::Opened {
            by: self.ports.incarnation,
            registered: self.registered,
            partition,
            log_end: log.log_end(),
        });
        self.report_committed(replica, log);
        self.report_compacted_log(partition, log);
    }

    fn on_effect(&self, replica: &Replica, log: &Log, effect: &Effect) {
        let partition = replica.partition();
        match effect {
            Effect::EpochStarted { leader_epoch, at } => self.ports.observe(Observation::BecameLeader {
                by: self.ports.incarnation,
                partition,
                epoch: *leader_epoch,
                log_end: at.0,
            }),
            Effect::HighWatermarkMoved { to } => self.on_high_watermark_moved(replica, log, to.0),
            Effect::ProposeIsr(proposal) => self.report_isr_expansion(replica, proposal),
            Effect::IsrChanged { isr } => {
                let before = self.with_replica(partition, |watched| {
                    std::mem::replace(&mut watched.isr_size, isr.len())
                });
                match before.cmp(&isr.len()) {
                    std::cmp::Ordering::Less => self.ports.mark(Mark::IsrExpanded),
                    std::cmp::Ordering::Greater => self.ports.mark(Mark::IsrShrank),
                    std::cmp::Ordering::Equal => {}
                }
            }
            Effect::Completed {
                outcome: WaitOutcome::NotLeader { .. },
                ..
            } => self.ports.mark(Mark::WaitEndedByLeaderChange),
            _ => {}
        }
    }

    fn on_high_watermark_moved(&self, replica: &Replica, log: &Log, to: Offset) {
        let partition = replica.partition();
        let isr = match replica.role() {
            Role::Leader(leader) => Some((leader.isr().members().len(), replica.assignment().min_isr.0)),
            Role::Follower(_) | Role::Offline(_) => None,
        };
        self.ports.observe(Observation::HighWatermarkMoved {
            by: self.ports.incarnation,
            partition,
            to,
            isr,
        });
        self.report_committed(replica, log);
        // A coordinator acts on everything below its high watermark.
        let is_internal = |watched: &mut WatchedReplica| {
            CoordinatorType::ALL
                .iter()
                .any(|kind| kind.topic() == watched.topic)
        };
        if isr.is_some() && self.with_replica(partition, is_internal) {
            let epoch = replica.assignment().state.leader_epoch;
            self.ports.observe(Observation::Acknowledged {
                partition,
                epoch,
                end: to,
            });
        }
    }

    fn on_appended(&self, replica: &Replica, log: &Log) {
        if replica.assignment().is_diskless() {
            let status = self.node().wal.with_status(Clone::clone);
            self.ports
                .observe(Observation::Tiering(TieringEvent::AppendAdmitted(status)));
        }
        self.ports.observe(Observation::Appended {
            by: self.ports.incarnation,
            partition: replica.partition(),
            epoch: replica.assignment().state.leader_epoch,
            end: log.log_end(),
        });
    }

    fn on_batch_written(&self, replica: &Replica, batch: &Batch, appended: AppendInfo) {
        let topic = self.with_replica(replica.partition(), |watched| watched.topic.clone());
        match topic.as_str() {
            GROUP_METADATA_TOPIC => self.on_group_records_appended(replica, batch, appended.first_offset),
            MIRRORED if batch.header.attributes.is_control() => {
                self.ports.mark(Mark::MirroredTransactionAborted)
            }
            _ => {}
        }
    }

    /// Reports a batch that the leader has just acknowledged at `base`.
    pub fn on_acknowledged(&self, local: &LocalPartition, batch: &[u8], base: Offset, disks: &[SimDisk]) {
        let header = BatchHeader::parse(batch).expect("the broker has accepted the batch");
        let log = local.log();
        let last = Offset(base.0 + i64::from(header.last_offset_delta));
        // The lane may have truncated the batch or deleted it since.
        if base < log.log_start() || log.log_end() <= last {
            return;
        }
        let Some(leader_epoch) = log.view().epochs().epoch_for_offset(base) else {
            return;
        };
        let must_be_synced = self.plan.flush_every_batch && !local.replica().assignment().is_diskless();
        // Searching the disks is slow, so the log's own claim is verified only for a sample of the batches.
        let is_trusted =
            last < log.recovery_point() || (last < log.synced_end() && !header.crc.is_multiple_of(16));
        let is_durable = |bytes: &[u8]| disks.iter().any(|disk| disk.has_durable(bytes));
        let records = &batch[HEADER_SIZE..];
        // Followers get the newest batch from the leader's memory, so it is acknowledged even if the leader's disk has damaged it.
        let is_synced_with_damage = || last < log.synced_end() && self.files.was_damaged(log.dir());
        self.ports.observe(Observation::BatchAcknowledged {
            partition: local.replica().partition(),
            batch: StoredBatch {
                base,
                last,
                leader_epoch,
                crc: header.crc,
            },
            lacks_sync: must_be_synced && !is_trusted && !is_durable(records) && !is_synced_with_damage(),
        });
    }

    fn on_truncating(&self, replica: &Replica, log: &Log, from: Offset, is_kept: bool) {
        self.ports.mark(Mark::FollowerTruncated);
        if from < log.log_end() {
            self.ports.mark(Mark::RecordsTruncated);
        }
        let epochs = log.view().epochs();
        let removed = (from.0.max(log.log_start().0)..log.log_end().0).map(Offset);
        let records = removed.filter_map(|offset| Some((offset, epochs.epoch_for_offset(offset)?)));
        self.ports.observe(Observation::Truncating {
            partition: replica.partition(),
            leader_epoch: replica.assignment().state.leader_epoch,
            records: records.collect(),
            is_kept,
        });
    }

    fn on_truncated(&self, replica: &Replica, log: &Log) {
        let partition = replica.partition();
        let high_watermark = log.bounds().high_watermark;
        self.with_replica(partition, |watched| {
            watched.observed_below = watched.observed_below.min(high_watermark)
        });
        self.ports.observe(Observation::Truncated {
            by: self.ports.incarnation,
            partition,
            to: log.log_end(),
        });
    }

    /// Reports the whole log again, so that the checkers compare the new segments with what was committed.
    fn on_repaired(&self, replica: &Replica, log: &Log) {
        let partition = replica.partition();
        let has_gap = !log.gaps().is_empty();
        let had_gap = self.with_replica(partition, |watched| {
            watched.observed_below = Offset::ZERO;
            std::mem::replace(&mut watched.has_gap, has_gap)
        });
        if had_gap && !has_gap {
            self.ports.mark(Mark::GapFilled);
        }
        self.report_committed(replica, log);
        self.report_compacted_log(partition, log);
    }

    fn report_committed(&self, replica: &Replica, log: &Log) {
        let by = self.ports.incarnation;
        let partition = replica.partition();
        let is_compacted = self.with_replica(partition, |watched| watched.is_compacted);
        let committed = self.with_replica(partition, |watched| {
            batches::newly_committed(log, &self.files, &mut watched.observed_below)
        });
        let all = &committed.batches;
        for batch in all.iter().filter(|batch| batch.check().is_err()) {
            self.ports.observe(Observation::CorruptBatch {
                by,
                partition,
                at: Offset(batch.header.base_offset),
            });
        }
        let after_gap = batches::committed_after_gap(log, &self.files);
        let batches = (all.iter().chain(&after_gap))
            .filter_map(|batch| batches::stored_batch(batch, is_compacted))
            .collect();
        self.ports.observe(Observation::CommittedBatches {
            by,
            partition,
            batches,
        });
        if self.is_trimmed(partition) && !all.is_empty() {
            self.ports.observe(Observation::Tiering(TieringEvent::Committed(
                partition,
                all.clone(),
            )));
        }
        if is_compacted && !all.is_empty() {
            let batches = all.iter().filter_map(keyed_batch).collect();
            self.ports.observe(Observation::CommittedKeyed {
                by,
                partition,
                batches,
            });
        }
        if let Some(at) = committed.unreadable {
            self.ports.observe(Observation::Unreadable { by, partition, at });
        }
        let batches: Vec<_> = all.iter().filter_map(batches::txn_batch).collect();
        if !batches.is_empty() {
            self.ports
                .observe(Observation::CommittedTxnBatches { partition, batches });
        }
        if self.with_replica(partition, |watched| watched.topic == DEAD_LETTERS) {
            all.iter().for_each(|batch| self.report_dead_letters(batch));
        }
        if self.with_replica(partition, |watched| watched.topic == TRANSACTION_STATE_TOPIC) {
            let read_below = self.with_replica(partition, |watched| watched.observed_below);
            self.report_decisions(log, all, read_below);
        }
        self.report_oldest_transaction(replica, log);
    }

    /// Reports the open transaction that holds back a log's last stable offset. Replicas outside the ISR serve no consumer,
    /// and repair a missed marker before they join it.
    fn report_oldest_transaction(&self, replica: &Replica, log: &Log) {
        let assignment = replica.assignment();
        if assignment.state.isr.contains(&assignment.me)
            && let Some(oldest) = log.open_transactions().next()
            && let Some(first_offset) = oldest.txn_first_offset
        {
            self.ports.observe(Observation::TransactionOpen {
                by: self.ports.incarnation,
                partition: replica.partition(),
                producer: oldest.id,
                first_offset,
                high_watermark: log.bounds().high_watermark,
            });
        }
    }

    /// Reports each follower that is proposed for the ISR, with the leader's view of its log.
    fn report_isr_expansion(&self, replica: &Replica, proposal: &IsrProposal) {
        let Role::Leader(leader) = replica.role() else {
            return;
        };
        for follower in proposal.isr.iter().map(|member| member.broker) {
            if let Some(progress) = leader.followers().get(&follower)
                && !leader.isr().members().contains(&follower)
            {
                self.ports.observe(Observation::IsrExpansion {
                    by: self.ports.incarnation,
                    partition: proposal.partition,
                    follower,
                    log_end: progress.log_end.map(|end| end.0),
                    high_watermark: leader.log().high_watermark.0,
                    epoch_start: leader.epoch_start().0,
                });
            }
        }
    }

    /// Reports the full contents of a log that is compacted on this disk.
    pub fn report_compacted_log(&self, partition: PartitionId, log: &Log) {
        if let Some(contents) = self.compacted_log(partition, log) {
            self.ports.observe(contents);
        }
    }

    /// Returns the contents of a log, or `None` if it is not compacted on this disk.
    #[must_use]
    pub fn compacted_log(&self, partition: PartitionId, log: &Log) -> Option<Observation> {
        if !log.config().cleanup.compacts() || log.config().is_diskless() {
            return None;
        }
        let (batches, is_complete) = batches::keyed_batches(log, &self.files);
        let observed_below = self.with_replica(partition, |watched| watched.observed_below);
        Some(Observation::CompactedLog {
            by: self.ports.incarnation,
            partition,
            committed: is_complete.then_some(observed_below),
            batches,
        })
    }
}

//! One partition of this broker: its log and its replica.

use broker_core::offsets::{HighWatermark, LogEnd, LogStart};
use broker_core::replica::{Replica, ReplicaAssignment, Role};
use broker_core::replica_fetcher::LocalLog;
use ids::{LeaderEpoch, Offset, ProducerId};
use metadata::image::{Image, LogEndPosition, LogReport};
use partition_log::{FirstBatch, Log, LogFault, ReadError, TopicPartition};
use remote_log::{TopicPolicy, may_lead};
use wire::batch::{Batch, Batches};

use super::dirs::DirIndex;
use crate::digest::Digest;
use crate::observation::{KeyedBatch, KeyedRecord, StoredBatch, TxnBatch};

/// One partition on this broker.
pub(super) struct LocalPartition {
    pub name: TopicPartition,
    pub replica: Replica,
    pub log: Log,
    /// The log directory that holds the log.
    pub dir: DirIndex,
    /// The last leader epoch that this broker resigned from.
    pub resigned_epoch: Option<LeaderEpoch>,
    /// Everything below this offset has been reported to the checkers.
    pub observed_below: Offset,
    /// The ISR size at the last change.
    pub last_isr_size: usize,
    pub tiering: PartitionTiering,
}

/// The tiered storage state of a replica.
#[derive(Default)]
pub(super) struct PartitionTiering {
    /// Set if the run tiers the topic, even while its tiering is off.
    pub policy: Option<TopicPolicy>,
    /// The assignment of an elected replica that must first restart from the remote log.
    pub deferred_leadership: Option<ReplicaAssignment>,
    /// The log start offset and the local start that the checkers know.
    pub reported_starts: Option<(Offset, Offset)>,
}

impl PartitionTiering {
    /// Returns the assignment to apply to a replica that does not yet serve in its leader epoch.
    pub fn admit(&mut self, assignment: ReplicaAssignment, image: &Image, log: &Log) -> ReplicaAssignment {
        self.deferred_leadership = None;
        match assignment.is_local_leader() && !may_lead(image, assignment.partition, &(&log.view()).into()) {
            true => self.deferred_leadership.insert(assignment).without_leader(),
            false => assignment,
        }
    }
}

/// Returns the last epoch and end offset of a log.
#[must_use]
pub fn log_end_position(log: &Log) -> LogEndPosition {
    position_at(log, Offset(log.log_end().0))
}

fn position_at(log: &Log, end: Offset) -> LogEndPosition {
    LogEndPosition {
        last_epoch: log.view().epochs().last_written(end).map(|entry| entry.epoch),
        end_offset: end.0,
    }
}

impl LocalPartition {
    /// Returns the log report for an unclean election.
    pub fn report(&self) -> LogReport {
        let last_epoch = self
            .log
            .view()
            .epochs()
            .last_written(Offset(self.log.log_end().0));
        LogReport {
            leader_epoch: self.replica.view().leader_epoch,
            log_end: log_end_position(&self.log),
            before_last_epoch: last_epoch.map(|entry| position_at(&self.log, entry.start)),
            committed_end: self.log.bounds().high_watermark.0,
        }
    }

    /// Returns the log's bounds as the fetcher needs them.
    pub fn local_log(&self) -> LocalLog {
        let bounds = self.log.bounds();
        LocalLog {
            start: LogStart(bounds.log_start),
            end: LogEnd(bounds.log_end),
            last_epoch: self.log.latest_epoch(),
        }
    }

    /// Returns the replica's high watermark.
    pub fn high_watermark(&self) -> HighWatermark {
        match self.replica.role() {
            Role::Offline(_) => HighWatermark(self.log.bounds().high_watermark),
            Role::Leader(leader) => leader.log().high_watermark,
            Role::Follower(follower) => follower.log().high_watermark,
        }
    }

    /// Returns true unless the replica is offline.
    pub fn is_served(&self) -> bool {
        !matches!(self.replica.role(), Role::Offline(_))
    }

    /// Returns true if the log is compacted.
    pub fn is_compacted(&self) -> bool {
        self.log.config().cleanup.compacts()
    }

    /// Returns every readable batch, and true if no batch was unreadable.
    pub fn keyed_batches(&self) -> (Vec<KeyedBatch>, bool) {
        let (view, mut from) = (self.log.view(), self.log.log_start());
        let (mut batches, mut is_complete) = (Vec::new(), true);
        loop {
            let read = view.read(from, self.log.log_end(), u32::MAX, FirstBatch::Always);
            let bytes = match read.map(|slice| slice.map(|slice| slice.read())) {
                Ok(None) => return (batches, is_complete),
                Ok(Some(Ok(bytes))) => bytes,
                Ok(Some(Err(_))) | Err(_) => return (batches, false),
            };
            for batch in Batches::new(bytes.into()) {
                let Ok(batch) = batch else { return (batches, false) };
                from = ids::Offset(batch.header.last_offset() + 1);
                let read = keyed_batch(&batch);
                is_complete &= read.is_some();
                batches.extend(read);
            }
        }
    }

    /// Publishes a high watermark, and the matching last stable offset, to readers.
    pub fn publish(&mut self, to: HighWatermark) {
        let high_watermark = to.0;
        let last_stable = self.log.last_stable_offset(high_watermark);
        self.log.publish(high_watermark, last_stable);
    }

    /// Returns the unreported batches below the high watermark, and any corruption among them.
    pub fn newly_committed(&mut self, high_watermark: Offset) -> NewlyCommitted {
        let (view, mut committed) = (self.log.view(), NewlyCommitted::default());
        loop {
            let from = self.observed_below.max(view.local_start());
            let read = view.read(from, high_watermark, u32::MAX, FirstBatch::Always);
            let bytes = match read.map(|slice| slice.map(|slice| slice.read())) {
                Ok(Some(Ok(bytes))) => bytes,
                Err(ReadError::Fault(LogFault::Corrupt { .. })) => {
                    committed.unreadable = Some(from);
                    return committed;
                }
                _ => return committed,
            };
            let before = committed.batches.len();
            for batch in Batches::new(bytes.into()) {
                let Ok(batch) = batch else {
                    committed.unreadable = Some(self.observed_below);
                    return committed;
                };
                let header = batch.header;
                if high_watermark.0 <= header.last_offset() {
                    return committed;
                }
                if batch.check().is_err() {
                    committed.corrupt.push(Offset(header.base_offset));
                }
                committed.batches.push(StoredBatch {
                    base: Offset(header.base_offset),
                    last: Offset(header.last_offset()),
                    leader_epoch: LeaderEpoch(header.partition_leader_epoch),
                    crc: if self.is_compacted() { 0 } else { header.crc },
                });
                committed
                    .keyed
                    .extend(self.is_compacted().then(|| keyed_batch(&batch)).flatten());
                committed
                    .transactional
                    .extend(header.attributes.is_transactional().then_some(TxnBatch {
                        offset: Offset(header.base_offset),
                        producer: ProducerId(header.producer_id),
                        epoch: header.producer_epoch,
                        is_marker: header.attributes.is_control(),
                    }));
                committed.tiered.extend(self.tiering.policy.map(|_| batch));
                self.observed_below = Offset(header.last_offset() + 1);
            }
            if committed.batches.len() == before {
                return committed;
            }
        }
    }
}

/// Decodes a batch for the checkers, or returns `None` if it is corrupt.
#[must_use]
pub fn keyed_batch(batch: &Batch) -> Option<KeyedBatch> {
    let header = &batch.header;
    let body = batch.check().and_then(|()| batch.body(usize::MAX)).ok()?;
    // Compaction of transactional batches is checked by their readers.
    let is_checked = !header.attributes.is_transactional();
    let records = batch.records(&body).filter(|_| is_checked).map(|record| {
        let record = record.ok()?;
        let mut digest = Digest::default();
        digest.update(&(header.base_timestamp + record.timestamp_delta).to_le_bytes());
        digest.update(record.value.unwrap_or_default());
        (record.headers).for_each(|header| digest.update(header.value.unwrap_or_default()));
        Some(KeyedRecord {
            offset: Offset(header.base_offset + i64::from(record.offset_delta)),
            key: record.key?.to_vec(),
            value: record.value.map(|_| digest.value()),
        })
    });
    let txn_records = batch.records(&body).filter(|_| !is_checked);
    Some(KeyedBatch {
        producer: Some(header.producer_id).filter(|id| is_checked && 0 <= *id),
        last: Offset(header.last_offset()),
        has_delete_horizon: header.attributes.has_delete_horizon(),
        records: records.collect::<Option<_>>()?,
        txn_keys: txn_records
            .filter_map(|record| Some(record.ok()?.key?.to_vec()))
            .collect(),
    })
}

/// The part of a log below its high watermark that the checkers have not seen.
#[derive(Default)]
pub(super) struct NewlyCommitted {
    pub batches: Vec<StoredBatch>,
    /// The decoded batches of a compacted log, without corrupt ones.
    pub keyed: Vec<KeyedBatch>,
    pub transactional: Vec<TxnBatch>,
    /// The whole batches, if the run tiers the topic.
    pub tiered: Vec<Batch>,
    /// Offsets of batches with a bad checksum.
    pub corrupt: Vec<Offset>,
    /// The offset at which reading failed.
    pub unreadable: Option<Offset>,
}

//! The writes and the faults of one partition of the source.

use std::time::Duration;

use bytes::Bytes;
use ids::{LeaderEpoch, Offset, PartitionIndex};
use mirror::SourceLeader;
use wire::batch::{Batch, BatchBuilder, Batches, EndTxnMarker, HEADER_SIZE, ProducerState};
use wire::codec::Codec;

use super::cleaner::Cleaner;
use super::event::{BatchId, SourceEvent};
use super::leader_log::{LeaderLog, TRANSACTIONAL_PRODUCERS};
use crate::rng::Rng;

/// Few enough that keys are overwritten, and enough that a deleted one may stay deleted.
const KEYS: u64 = 10;

/// The way in which a partition loses records. No consumer can notice a truncation whose records were then deleted, so a
/// partition has only one of the two.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LossKind {
    Truncation,
    Deletion,
}

pub(super) struct Partition {
    index: PartitionIndex,
    loss: LossKind,
    log: LeaderLog,
    /// The previous leader, and the time until which it believes that it leads.
    deposed: Option<(LeaderLog, Duration)>,
    unreachable_until: Duration,
    highest_end: Offset,
    /// The last batch, even if it was deleted.
    last_written: Option<BatchId>,
    /// Set if the records have keys. Such a partition is never truncated.
    cleaner: Option<Cleaner>,
}

impl Partition {
    /// Creates an empty partition.
    pub fn new(index: PartitionIndex, loss: LossKind, cleaner: Option<Cleaner>) -> Self {
        Self {
            index,
            loss,
            log: LeaderLog::new(),
            deposed: None,
            unreachable_until: Duration::ZERO,
            highest_end: Offset::ZERO,
            last_written: None,
            cleaner,
        }
    }

    /// Returns the current leader's log.
    pub fn current_log(&self) -> &LeaderLog {
        &self.log
    }

    /// Returns true if the log has not grown back to its length before a truncation.
    pub fn is_shorter_than_before(&self) -> bool {
        self.log.offsets.end < self.highest_end
    }

    /// Returns the leader that a Metadata response names.
    pub fn advertised_leader(&self, now: Duration, rng: &mut Rng) -> Option<SourceLeader> {
        match self.deposed_log(now) {
            Some(deposed) if rng.per_mille(500) => Some(deposed.leader()),
            _ => (self.unreachable_until <= now).then(|| self.log.leader()),
        }
    }

    /// Returns the log of a reachable broker that believes that it leads in this epoch.
    pub fn served_log(&self, leader: SourceLeader, now: Duration) -> Option<&LeaderLog> {
        let current = (self.unreachable_until <= now).then_some(&self.log);
        let mut logs = current.into_iter().chain(self.deposed_log(now));
        logs.find(|log| log.leader() == leader)
    }

    fn deposed_log(&self, now: Duration) -> Option<&LeaderLog> {
        let (log, until) = self.deposed.as_ref()?;
        (now < *until).then_some(log)
    }

    /// Commits a plain batch, a transactional batch or a marker.
    pub fn write(&mut self, rng: &mut Rng, wall_ms: i64) -> SourceEvent {
        let producer = rng.per_mille(500).then(|| *rng.pick(&TRANSACTIONAL_PRODUCERS));
        let mut batch = match producer {
            Some(id) if self.log.open_transaction(id).is_some() && rng.per_mille(500) => {
                let marker = EndTxnMarker {
                    producer_id: id,
                    producer_epoch: 3,
                    committed: rng.per_mille(700),
                    coordinator_epoch: 90,
                };
                marker.to_batch(wall_ms)
            }
            _ => data_batch(producer, self.cleaner.is_some(), rng, wall_ms),
        };
        batch.header.base_offset = self.log.offsets.end.0;
        batch.header.partition_leader_epoch = self.log.leader().epoch.0;
        batch.bytes = Bytes::from([&batch.header.to_bytes()[..], &batch.bytes[HEADER_SIZE..]].concat());
        let id = BatchId::of(&batch);
        self.log.offsets.end = Offset(batch.header.last_offset()).next();
        self.highest_end = self.highest_end.max(self.log.offsets.end);
        self.log.transactional.extend(producer.map(|_| batch.header));
        self.log.batches.push(batch);
        SourceEvent::Written {
            partition: self.index,
            batch: id,
            previous: self.last_written.replace(id),
        }
    }

    /// Injects an outage, a failover, or a loss of records.
    pub fn inject_fault(&mut self, rng: &mut Rng, now: Duration) -> Option<SourceEvent> {
        let until = now + rng.duration(Duration::from_millis(100), Duration::from_secs(3));
        let is_keyed = self.cleaner.is_some();
        match (rng.below(10), self.loss) {
            (0..=1, _) => self.unreachable_until = until,
            (2..=3, LossKind::Deletion) if is_keyed => return Some(self.delete_records(rng)),
            // As in a real cluster, a deposed leader responds for much less than `delete.retention.ms`.
            _ if is_keyed => self.elect(self.log.clone(), now + (until - now) / 4),
            (2, LossKind::Truncation) => return self.truncate(rng, until),
            (2..=3, LossKind::Deletion) => return Some(self.delete_records(rng)),
            (4..=6, LossKind::Deletion) => return Some(self.compact(rng)),
            _ => self.elect(self.log.clone(), until),
        }
        None
    }

    fn elect(&mut self, deposed: LeaderLog, until: Duration) {
        let epoch = LeaderEpoch(deposed.leader().epoch.0 + 1);
        let end = self.log.offsets.end;
        self.log.epochs.retain(|(_, start)| *start <= end);
        self.log.epochs.push((epoch, end));
        self.deposed = Some((deposed, until));
    }

    fn truncate(&mut self, rng: &mut Rng, until: Duration) -> Option<SourceEvent> {
        let kept = self.log.batches.len().checked_sub(rng.between(1, 4) as usize)?;
        let deposed = self.log.clone();
        self.log.offsets.end = Offset(self.log.batches[kept].header.base_offset);
        self.log.batches.truncate(kept);
        self.log
            .transactional
            .retain(|header| header.base_offset < self.log.offsets.end.0);
        self.last_written = self.log.batches.last().map(BatchId::of);
        self.elect(deposed, until);
        Some(SourceEvent::Truncated(self.index, self.log.offsets.end))
    }

    /// Moves the log start offset, possibly to the middle of a batch or to the end of the log.
    fn delete_records(&mut self, rng: &mut Rng) -> SourceEvent {
        let kept = *rng.pick(&[0, 3, 10, 30]);
        let start = self.log.offsets.start.max(Offset(self.log.offsets.end.0 - kept));
        self.log.offsets.start = start;
        self.remove(|batch| batch.header.last_offset() < start.0)
    }

    /// Removes batches without a producer. Like Kafka's cleaner, it keeps the last batch.
    fn compact(&mut self, rng: &mut Rng) -> SourceEvent {
        let last = self.log.offsets.end.0 - 1;
        self.remove(|batch| {
            batch.header.producer_id < 0 && batch.header.last_offset() < last && rng.per_mille(600)
        })
    }

    /// Compacts by key.
    pub fn clean(&mut self, now: Duration) -> Option<SourceEvent> {
        let removed = self
            .cleaner
            .as_mut()?
            .clean(&self.log.batches, self.log.last_stable(), now);
        (!removed.is_empty()).then(|| self.remove(|batch| removed.contains(&batch.header.base_offset)))
    }

    fn remove(&mut self, mut is_removed: impl FnMut(&Batch) -> bool) -> SourceEvent {
        let removed = self.log.batches.extract_if(.., |batch| is_removed(batch));
        SourceEvent::Deleted {
            partition: self.index,
            batches: removed.map(|batch| BatchId::of(&batch)).collect(),
            log_start: self.log.offsets.start,
        }
    }
}

fn data_batch(producer: Option<i64>, is_keyed: bool, rng: &mut Rng, wall_ms: i64) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None);
    if let Some(id) = producer {
        builder = builder.transactional().producer(ProducerState {
            id,
            epoch: 3,
            base_sequence: 0,
        });
    }
    if is_keyed {
        let key = rng.below(KEYS).to_string();
        let value = rng.per_mille(700).then(|| rng.next_u64().to_string());
        builder.append(
            wall_ms,
            Some(key.as_bytes()),
            value.as_deref().map(str::as_bytes),
            &[],
        );
    } else {
        for _ in 0..rng.between(1, 3) {
            builder.append(wall_ms, None, Some(rng.next_u64().to_string().as_bytes()), &[]);
        }
    }
    let batch = Batches::new(builder.build()).next();
    batch.and_then(Result::ok).expect("the builder writes one batch")
}

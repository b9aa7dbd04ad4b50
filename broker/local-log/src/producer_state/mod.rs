//! Producer state: duplicate detection, sequence numbers and open transactions (T-1 to T-9), like Kafka's
//! `ProducerStateManager`.
//!
//! The state derives from one partition's batches alone, so replaying the same batches gives the same state on every
//! replica. This module must not query a coordinator.

mod expired;
mod rebuild;
mod recent_batches;
mod recordless_txns;
pub(crate) mod snapshot;
mod verification;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use host::WallMs;
use wire::batch::BatchHeader;

use crate::errors::AppendRefusal;
use crate::types::{CoordinatorEpoch, ProducerEpoch};
use ids::{Offset, ProducerId};

use self::expired::{ExpiredProducer, ExpiredProducers};
pub(crate) use self::rebuild::{replay, replay_from};
pub(crate) use self::verification::VerificationGuards;
pub use self::verification::{EpochPolicy, TxnAppend, TxnProducer, VerificationGuard, VerificationStatus};

/// Batches remembered per producer: a client has at most five requests in flight (T-1).
const NUM_BATCHES_TO_RETAIN: usize = 5;

/// The metadata of one of a producer's recent batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BatchMetadata {
    pub first_sequence: i32,
    pub last_sequence: i32,
    pub first_offset: Offset,
    pub last_offset: Offset,
    /// The batch's max timestamp.
    pub timestamp: i64,
}

/// The state of one producer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ProducerStateEntry {
    pub epoch: ProducerEpoch,
    /// The recent batches of the current epoch, oldest first.
    pub batches: VecDeque<BatchMetadata>,
    /// The coordinator epoch of the last marker.
    pub coordinator_epoch: Option<CoordinatorEpoch>,
    /// The max timestamp of the last batch or marker.
    pub last_timestamp: i64,
    /// The first offset of the open transaction.
    pub txn_first_offset: Option<Offset>,
}

/// A transaction that a marker ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CompletedTxn {
    pub producer: ProducerId,
    pub first_offset: Offset,
    /// The offset of the marker.
    pub last_offset: Offset,
    pub result: TransactionResult,
}

/// The result in a transaction marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TransactionResult {
    Aborted,
    Committed,
}

/// The batches of a producer that compaction must keep, at least as headers (L-40).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "LastRecord")]
pub(crate) enum RetainedBatches {
    /// The batch that ends at `last` has the last sequence number. The producer may still resend batches from `first`
    /// on, unless their transaction has ended. A replica that copies the compacted log must recognize them.
    Records { first: Offset, last: Offset },
    /// The producer has no records in this epoch, so only its markers carry the epoch.
    Markers(ProducerEpoch),
    /// All its recent batches may still be truncated, so any earlier batch may become the last.
    Undecided,
}

impl RetainedBatches {
    /// Returns true if this batch of the producer must be kept.
    pub(crate) fn contains(self, header: &BatchHeader) -> bool {
        match self {
            RetainedBatches::Records { last, .. } if header.attributes.is_transactional() => {
                header.last_offset() == last.0
            }
            RetainedBatches::Records { first, last } => (first.0..=last.0).contains(&header.last_offset()),
            RetainedBatches::Markers(epoch) => {
                header.attributes.is_control() && header.producer_epoch == epoch.0
            }
            RetainedBatches::Undecided => true,
        }
    }
}

/// All producers of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ProducerStateManager")]
pub(crate) struct ProducerStateTable {
    by_id: BTreeMap<ProducerId, ProducerStateEntry>,
    /// The first offset of each open transaction. It is queried on every high watermark change, so it must scale to
    /// many producers.
    ongoing_txns: BTreeSet<(Offset, ProducerId)>,
    /// Ended transactions whose marker is not yet below the high watermark: first offset → marker offset (F-7).
    unreplicated_txns: BTreeMap<Offset, Offset>,
    expired: ExpiredProducers,
}

impl ProducerStateTable {
    pub(crate) fn iter(&self) -> impl Iterator<Item = (ProducerId, &ProducerStateEntry)> {
        self.by_id.iter().map(|(id, producer)| (*id, producer))
    }

    pub(crate) fn with_open_transaction(&self) -> impl Iterator<Item = (ProducerId, &ProducerStateEntry)> {
        self.ongoing_txns.iter().map(|(_, id)| (*id, &self.by_id[id]))
    }

    pub(crate) fn contains(&self, id: ProducerId) -> bool {
        self.by_id.contains_key(&id)
    }

    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_id.is_empty() && self.expired().next().is_none()
    }

    /// Returns the producers whose state has expired, and that have not written since.
    fn expired(&self) -> impl Iterator<Item = ExpiredProducer> {
        self.expired.iter().filter(|producer| !self.contains(producer.id))
    }

    /// Returns the sequence with which the batch's producer would continue, if its state has expired.
    pub(crate) fn sequence_after_expiry(&self, header: &BatchHeader) -> Option<i32> {
        let (id, epoch) = producer_id_and_epoch(header)?;
        let mut expired = self.expired.iter();
        let found = expired.find(|producer| producer.id == id && producer.epoch == epoch)?;
        Some(increment_sequence(found.last_sequence, 1))
    }

    /// Returns the batches to keep, as of the high watermark. A replica that copies the compacted log may never get the
    /// uncommitted rest.
    pub(crate) fn retained_batches(&self, high_watermark: Offset) -> BTreeMap<ProducerId, RetainedBatches> {
        let retained = |producer: &ProducerStateEntry| match producer
            .batches
            .iter()
            .rfind(|batch| batch.last_offset < high_watermark)
        {
            Some(batch) => RetainedBatches::Records {
                first: producer.batches[0].first_offset,
                last: batch.last_offset,
            },
            None if producer.batches.is_empty() => RetainedBatches::Markers(producer.epoch),
            None => RetainedBatches::Undecided,
        };
        self.iter()
            .map(|(id, producer)| (id, retained(producer)))
            .collect()
    }

    /// Loads a snapshot entry. It replaces the producer's state, but earlier batches of the same epoch are kept.
    pub(crate) fn load_entry(&mut self, id: ProducerId, mut producer: ProducerStateEntry) {
        self.close_txn(id);
        self.ongoing_txns
            .extend(producer.txn_first_offset.map(|first| (first, id)));
        if let Some(before) = self.by_id.remove(&id)
            && before.epoch == producer.epoch
        {
            for batch in before.batches.into_iter().rev() {
                if producer.batches.len() < NUM_BATCHES_TO_RETAIN {
                    producer.batches.push_front(batch);
                }
            }
        }
        self.by_id.insert(id, producer);
    }

    /// Closes the producer's open transaction, and returns its first offset.
    fn close_txn(&mut self, id: ProducerId) -> Option<Offset> {
        let first = self.by_id.get_mut(&id)?.txn_first_offset.take()?;
        self.ongoing_txns.remove(&(first, id));
        Some(first)
    }

    /// Returns true if only one batch is known of a producer that wrote more.
    fn lacks_recent_batches(&self) -> bool {
        let is_only = |producer: &ProducerStateEntry| {
            producer.batches.len() == 1 && producer.batches.iter().all(|batch| batch.first_sequence != 0)
        };
        self.by_id.values().any(is_only)
    }

    /// Fills in each producer's earlier batches from `others`, which was built from the same log.
    fn fill_batches_from(&mut self, others: &ProducerStateTable) {
        for (id, producer) in &mut self.by_id {
            let Some(other) = others.by_id.get(id).filter(|other| other.epoch == producer.epoch) else {
                continue;
            };
            let is_same = |last: &BatchMetadata| {
                producer
                    .batches
                    .back()
                    .is_some_and(|current| current.last_offset == last.last_offset)
            };
            if other.batches.back().is_some_and(is_same) && producer.batches.len() < other.batches.len() {
                producer.batches.clone_from(&other.batches);
            }
        }
    }

    /// Returns the latest stored batch with the same producer, epoch and sequence range (T-2).
    pub(crate) fn find_duplicate(&self, header: &BatchHeader) -> Option<BatchMetadata> {
        #[cfg(feature = "mutants")]
        if crate::mutants::duplicate_sequence_accepted() {
            return None;
        }
        self.find_batch(header)
    }

    fn find_batch(&self, header: &BatchHeader) -> Option<BatchMetadata> {
        let (id, epoch) = producer_id_and_epoch(header)?;
        let producer = self.by_id.get(&id).filter(|producer| producer.epoch == epoch)?;
        let bounds = (header.base_sequence, last_sequence(header));
        producer
            .batches
            .iter()
            .copied()
            .rfind(|batch| (batch.first_sequence, batch.last_sequence) == bounds)
    }

    /// Returns true if a transactional batch has the first sequence of a recent batch whose transaction has ended.
    pub(crate) fn starts_in_ended_transaction(&self, header: &BatchHeader) -> bool {
        if !header.attributes.is_transactional() {
            return false;
        }
        let Some(producer) = self.by_id.get(&ProducerId(header.producer_id)) else {
            return false;
        };
        let is_ended = |batch: &BatchMetadata| {
            producer
                .txn_first_offset
                .is_none_or(|first| batch.first_offset < first)
        };
        let mut batches = producer.batches.iter();
        let latest = batches.rfind(|batch| batch.first_sequence == header.base_sequence);
        producer.epoch.0 == header.producer_epoch && latest.is_some_and(is_ended)
    }

    /// Returns true if a batch has the epoch and the first sequence of its producer's last one.
    pub(crate) fn starts_like_last_batch(&self, header: &BatchHeader) -> bool {
        let producer = self.by_id.get(&ProducerId(header.producer_id));
        let last = producer
            .filter(|producer| producer.epoch.0 == header.producer_epoch)
            .and_then(|producer| producer.batches.back());
        last.is_some_and(|last| last.first_sequence == header.base_sequence)
    }

    /// Validates a client's data batch against the producer's state (T-3, T-4, T-7).
    pub(crate) fn check(&self, header: &BatchHeader) -> Result<(), AppendRefusal> {
        let Some((id, actual)) = producer_id_and_epoch(header) else {
            return Ok(());
        };
        #[cfg(feature = "mutants")]
        if crate::mutants::duplicate_sequence_accepted() && self.find_batch(header).is_some() {
            return Ok(());
        }
        // An unknown producer may start at any sequence number, because its earlier records may be deleted. The partition
        // keeps it from overtaking its own batches.
        let Some(producer) = self.by_id.get(&id) else {
            return Ok(());
        };
        self.check_epoch(id, actual)?;
        let current = producer.epoch;
        let last = producer.batches.back().map(|batch| batch.last_sequence);
        let expected = match last {
            Some(last) if actual == current => increment_sequence(last, 1),
            _ => 0,
        };
        let unknown_epoch = current.0 < 0;
        if header.base_sequence != expected && !unknown_epoch {
            let current = if actual == current { last } else { None };
            return Err(AppendRefusal::OutOfOrderSequence {
                producer: id,
                current,
                actual: header.base_sequence,
            });
        }
        self.check_open_transaction(header)
    }

    /// Checks that the batch is transactional if its producer has an open transaction (T-7).
    pub(crate) fn check_open_transaction(&self, header: &BatchHeader) -> Result<(), AppendRefusal> {
        let id = ProducerId(header.producer_id);
        let is_open = || {
            self.by_id
                .get(&id)
                .is_some_and(|producer| producer.txn_first_offset.is_some())
        };
        if !header.attributes.is_transactional() && is_open() {
            return Err(AppendRefusal::TransactionOpen { producer: id });
        }
        Ok(())
    }

    /// Checks that the batch's producer, if it has one, is not fenced.
    pub(crate) fn check_batch_epoch(&self, header: &BatchHeader) -> Result<(), AppendRefusal> {
        producer_id_and_epoch(header).map_or(Ok(()), |(id, epoch)| self.check_epoch(id, epoch))
    }

    /// Checks that no newer epoch of the producer has written (T-3).
    fn check_epoch(&self, id: ProducerId, actual: ProducerEpoch) -> Result<(), AppendRefusal> {
        match self.by_id.get(&id) {
            Some(producer) if actual < producer.epoch => Err(AppendRefusal::StaleProducerEpoch {
                producer: id,
                current: producer.epoch,
                actual,
            }),
            _ => Ok(()),
        }
    }

    /// Applies a data batch that is in the log.
    pub(crate) fn replay_data(&mut self, header: &BatchHeader) {
        let Some((id, epoch)) = producer_id_and_epoch(header) else {
            return;
        };
        let producer = self
            .by_id
            .entry(id)
            .or_insert_with(|| ProducerStateEntry::new(epoch));
        producer.update_epoch(epoch);
        if producer.batches.len() == NUM_BATCHES_TO_RETAIN {
            producer.batches.pop_front();
        }
        producer.batches.push_back(BatchMetadata {
            first_sequence: header.base_sequence,
            last_sequence: last_sequence(header),
            first_offset: Offset(header.base_offset),
            last_offset: Offset(header.last_offset()),
            timestamp: header.max_timestamp,
        });
        producer.last_timestamp = header.max_timestamp;
        if header.attributes.is_transactional() && producer.txn_first_offset.is_none() {
            producer.txn_first_offset = Some(Offset(header.base_offset));
            self.ongoing_txns.insert((Offset(header.base_offset), id));
        }
    }

    /// Applies a marker that is in the log. Returns the transaction that it ended, if one was open (T-6).
    pub(crate) fn replay_marker(
        &mut self,
        header: &BatchHeader,
        result: TransactionResult,
        coordinator_epoch: CoordinatorEpoch,
    ) -> Option<CompletedTxn> {
        let (id, epoch) = producer_id_and_epoch(header)?;
        let producer = self
            .by_id
            .entry(id)
            .or_insert_with(|| ProducerStateEntry::new(epoch));
        producer.update_epoch(epoch);
        producer.coordinator_epoch = Some(coordinator_epoch);
        producer.last_timestamp = header.max_timestamp;
        let first = self.close_txn(id)?;
        let last = Offset(header.base_offset);
        self.unreplicated_txns.insert(first, last);
        Some(CompletedTxn {
            producer: id,
            first_offset: first,
            last_offset: last,
            result,
        })
    }

    /// Returns the first offset that a `read_committed` consumer may not pass at this high watermark (F-7).
    pub(crate) fn first_unstable_offset(&self, high_watermark: Offset) -> Option<Offset> {
        let ended = self
            .unreplicated_txns
            .iter()
            .find(|(_, marker)| high_watermark <= **marker)
            .map(|(first, _)| *first);
        self.first_undecided_offset().into_iter().chain(ended).min()
    }

    /// Returns the first offset of the earliest open transaction.
    pub(crate) fn first_undecided_offset(&self) -> Option<Offset> {
        self.ongoing_txns.first().map(|(first, _)| *first)
    }

    /// Drops the ended transactions whose marker is below the high watermark.
    pub(crate) fn on_high_watermark(&mut self, high_watermark: Offset) {
        if !self.unreplicated_txns.is_empty() {
            self.unreplicated_txns
                .retain(|_, marker| high_watermark <= *marker);
        }
    }

    /// Expires producers that have no open transaction and have been idle for `expiration_ms` (T-9).
    pub(crate) fn expire(&mut self, now: WallMs, expiration_ms: u64) {
        let expiration_ms = i64::try_from(expiration_ms).unwrap_or(i64::MAX);
        self.expired.retain(|id| !self.by_id.contains_key(&id));
        let idle = self.by_id.extract_if(.., |_, producer| {
            producer.txn_first_offset.is_none()
                && expiration_ms <= now.0.saturating_sub(producer.last_timestamp)
        });
        for (id, producer) in idle {
            // Without a batch in its epoch, the producer continues at sequence 0, like a new one.
            if let Some(last) = producer.batches.back() {
                self.expired.push(ExpiredProducer {
                    id,
                    epoch: producer.epoch,
                    last_sequence: last.last_sequence,
                });
            }
        }
    }
}

impl ProducerStateEntry {
    fn new(epoch: ProducerEpoch) -> ProducerStateEntry {
        ProducerStateEntry {
            epoch,
            batches: VecDeque::new(),
            coordinator_epoch: None,
            last_timestamp: -1,
            txn_first_offset: None,
        }
    }

    /// Updates the epoch. Sequence numbers restart with each epoch (T-3).
    fn update_epoch(&mut self, epoch: ProducerEpoch) {
        if self.epoch != epoch {
            self.epoch = epoch;
            self.batches.clear();
        }
    }
}

fn producer_id_and_epoch(header: &BatchHeader) -> Option<(ProducerId, ProducerEpoch)> {
    (header.producer_id >= 0).then_some((
        ProducerId(header.producer_id),
        ProducerEpoch(header.producer_epoch),
    ))
}

/// Returns the sequence number of a batch's last record.
pub(crate) fn last_sequence(header: &BatchHeader) -> i32 {
    increment_sequence(header.base_sequence, header.last_offset_delta)
}

/// Adds to a sequence number, wrapping from `i32::MAX` to 0.
pub(crate) fn increment_sequence(sequence: i32, delta: i32) -> i32 {
    let sum = i64::from(sequence) + i64::from(delta);
    i32::try_from(if sum > i64::from(i32::MAX) {
        sum - i64::from(i32::MAX) - 1
    } else {
        sum
    })
    .unwrap_or(0)
}

/// The inverse of [`increment_sequence`].
pub(crate) fn decrement_sequence(sequence: i32, delta: i32) -> i32 {
    let difference = i64::from(sequence) - i64::from(delta);
    i32::try_from(if difference < 0 {
        difference + i64::from(i32::MAX) + 1
    } else {
        difference
    })
    .unwrap_or(0)
}

#[cfg(test)]
mod tests {

    use super::*;
    use wire::batch::{Batch, BatchBuilder, ProducerState};
    use wire::codec::Codec;

    fn header(epoch: i16, sequence: i32, count: usize, base_offset: i64) -> BatchHeader {
        let mut builder = BatchBuilder::new(Codec::None)
            .base_offset(base_offset)
            .producer(ProducerState {
                id: 9,
                epoch,
                base_sequence: sequence,
            });
        for _ in 0..count {
            builder.append(1_000 + base_offset, None, Some(b"v"), &[]);
        }
        Batch::parse(&builder.build()).unwrap().header
    }

    fn transactional(header: BatchHeader) -> BatchHeader {
        BatchHeader {
            attributes: header.attributes.transactional(),
            ..header
        }
    }

    #[test]
    fn the_same_sequence_range_is_a_duplicate() {
        let mut producers = ProducerStateTable::default();
        producers.replay_data(&header(0, 0, 3, 10));
        producers.replay_data(&header(0, 3, 2, 13));

        let found = producers.find_duplicate(&header(0, 0, 3, 0)).unwrap();
        assert_eq!(
            (found.first_offset, found.last_offset, found.timestamp),
            (Offset(10), Offset(12), 1_010)
        );
        assert_eq!(producers.find_duplicate(&header(0, 0, 2, 0)), None);
        assert_eq!(producers.find_duplicate(&header(1, 0, 3, 0)), None);
    }

    #[test]
    fn a_duplicate_older_than_five_batches_is_out_of_order() {
        let mut producers = ProducerStateTable::default();
        for n in 0..6 {
            producers.replay_data(&header(0, n, 1, i64::from(n)));
        }
        assert!(producers.find_duplicate(&header(0, 1, 1, 0)).is_some());
        assert_eq!(producers.find_duplicate(&header(0, 0, 1, 0)), None);
        assert_eq!(
            producers.check(&header(0, 0, 1, 0)),
            Err(AppendRefusal::OutOfOrderSequence {
                producer: ProducerId(9),
                current: Some(5),
                actual: 0
            })
        );
    }

    #[test]
    fn an_older_epoch_is_rejected_and_a_newer_one_starts_at_sequence_zero() {
        let mut producers = ProducerStateTable::default();
        producers.replay_data(&header(4, 7, 1, 0));
        let stale = |current, actual| {
            Err(AppendRefusal::StaleProducerEpoch {
                producer: ProducerId(9),
                current: ProducerEpoch(current),
                actual: ProducerEpoch(actual),
            })
        };
        assert_eq!(producers.check(&header(3, 8, 1, 0)), stale(4, 3));
        assert_eq!(
            producers.check(&header(5, 8, 1, 0)),
            Err(AppendRefusal::OutOfOrderSequence {
                producer: ProducerId(9),
                current: None,
                actual: 8
            })
        );
        assert_eq!(producers.check(&header(5, 0, 1, 0)), Ok(()));
    }

    #[test]
    fn an_unknown_producer_may_start_at_any_sequence() {
        assert_eq!(ProducerStateTable::default().check(&header(3, 77, 1, 0)), Ok(()));
    }

    #[test]
    fn sequences_wrap_to_zero() {
        let mut producers = ProducerStateTable::default();
        producers.replay_data(&header(0, i32::MAX, 1, 0));
        assert_eq!(producers.check(&header(0, 0, 1, 0)), Ok(()));
        assert_eq!(increment_sequence(i32::MAX - 1, 3), 1);
        assert_eq!(decrement_sequence(1, 3), i32::MAX - 1);
    }

    #[test]
    fn non_transactional_records_are_rejected_while_a_transaction_is_open() {
        let mut producers = ProducerStateTable::default();
        producers.replay_data(&transactional(header(0, 0, 1, 5)));

        assert_eq!(
            producers.check(&header(0, 1, 1, 0)),
            Err(AppendRefusal::TransactionOpen {
                producer: ProducerId(9)
            })
        );
        assert_eq!(producers.check(&transactional(header(0, 1, 1, 0))), Ok(()));
    }

    #[test]
    fn readers_wait_for_open_transactions_and_for_markers_above_the_watermark() {
        let mut producers = ProducerStateTable::default();
        producers.replay_data(&transactional(header(0, 0, 1, 5)));
        assert_eq!(producers.first_unstable_offset(Offset(9)), Some(Offset(5)));

        let marker = header(1, -1, 1, 8);
        let ended = producers
            .replay_marker(&marker, TransactionResult::Aborted, CoordinatorEpoch(2))
            .unwrap();
        assert_eq!((ended.first_offset, ended.last_offset), (Offset(5), Offset(8)));
        assert_eq!(producers.first_unstable_offset(Offset(8)), Some(Offset(5)));
        assert_eq!(producers.first_unstable_offset(Offset(9)), None);
        producers.on_high_watermark(Offset(9));
        assert_eq!(producers.unreplicated_txns.len(), 0);
        // The marker bumped the epoch, so the next batch starts at sequence 0.
        assert_eq!(producers.check(&header(1, 0, 1, 0)), Ok(()));
    }

    #[test]
    fn idle_producers_expire_by_record_timestamp() {
        let mut producers = ProducerStateTable::default();
        producers.replay_data(&header(0, 0, 1, 0));
        producers.expire(WallMs(1_999), 1_000);
        assert_eq!(producers.len(), 1);
        producers.expire(WallMs(2_000), 1_000);
        assert_eq!(producers.len(), 0);

        producers.replay_data(&transactional(header(0, 0, 1, 0)));
        producers.expire(WallMs(i64::MAX), 0);
        assert_eq!(producers.len(), 1);
    }
}

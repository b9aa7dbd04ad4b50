//! Groups records into batches, with at most one batch per partition for each Produce request. Pure logic: it sends
//! nothing.

use std::collections::BTreeMap;

use wire::batch::ProducerState;

use super::batch::{ProducerBatch, ProducerRecord, advance};
use super::murmur::partition_for_key;

/// The maximum uncompressed batch size, far below the brokers' default limit of 1 MiB.
const BATCH_BYTES_MAX: usize = 256 << 10;

/// Partitions records and builds batches from them.
#[derive(Debug)]
#[doc(alias = "RecordAccumulator")]
pub struct Accumulator {
    partition_count: usize,
    batch_bytes_max: usize,
    /// The ID and the epoch of an idempotent producer.
    producer_id: Option<(i64, i16)>,
    /// The state of the next batch of each partition that has had one.
    next_states: BTreeMap<i32, ProducerState>,
    /// Selects the partition for records without a key, until its batch is full.
    sticky_index: usize,
    open: BTreeMap<i32, OpenBatch>,
}

#[derive(Debug, Default)]
struct OpenBatch {
    records: Vec<ProducerRecord>,
    size_bytes: usize,
}

impl Accumulator {
    /// Creates an accumulator for a topic.
    pub fn new(partition_count: usize, producer_id: Option<(i64, i16)>) -> Self {
        Self {
            partition_count: partition_count.max(1),
            batch_bytes_max: BATCH_BYTES_MAX,
            producer_id,
            next_states: BTreeMap::new(),
            sticky_index: 0,
            open: BTreeMap::new(),
        }
    }

    /// Lowers the batch size limit after the topic has rejected a batch of `bytes`.
    pub fn limit_batch_size(&mut self, bytes: usize) {
        self.batch_bytes_max = self.batch_bytes_max.min(bytes / 2);
    }

    /// Returns the partition that the record names or that its key selects.
    pub fn partition_of(&self, record: &ProducerRecord) -> Option<i32> {
        let by_key = || Some(partition_for_key(record.key.as_ref()?, self.partition_count) as i32);
        record.partition.or_else(by_key)
    }

    /// Adds a record, or gives it back if its batch is full.
    pub fn append(&mut self, record: ProducerRecord) -> Option<ProducerRecord> {
        let size = record.size_in_batch();
        let fixed = self.partition_of(&record);
        loop {
            let partition = fixed.unwrap_or((self.sticky_index % self.partition_count) as i32);
            let batch = self.open.entry(partition).or_default();
            if batch.records.is_empty() || batch.size_bytes + size <= self.batch_bytes_max {
                batch.size_bytes += size;
                batch.records.push(record);
                return None;
            }
            if fixed.is_some() || self.partition_count <= self.open.len() {
                return Some(record);
            }
            self.sticky_index += 1;
        }
    }

    /// Closes the batch of each partition.
    pub fn drain(&mut self) -> BTreeMap<i32, ProducerBatch> {
        self.sticky_index += 1;
        let mut batches = BTreeMap::new();
        for (partition, open) in std::mem::take(&mut self.open) {
            let state = self.producer_id.map(|(id, epoch)| {
                let first = ProducerState {
                    id,
                    epoch,
                    base_sequence: 0,
                };
                let next = self.next_states.entry(partition).or_insert(first);
                std::mem::replace(next, advance(*next, open.records.len()))
            });
            batches.insert(partition, ProducerBatch::new(open.records, state));
        }
        batches
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use wire::batch::Batch;

    use super::*;
    use crate::producer::batch::Origin;

    /// Appends records without keys, and returns the batches of those that fit.
    fn drain(accumulator: &mut Accumulator, values: &[&str]) -> BTreeMap<i32, ProducerBatch> {
        for value in values {
            accumulator.append(ProducerRecord {
                value: Some(Bytes::copy_from_slice(value.as_bytes())),
                ..ProducerRecord::new(Origin::CommandLine, 5)
            });
        }
        accumulator.drain()
    }

    #[test]
    fn keyless_records_stick_to_one_partition_per_drain() {
        let mut accumulator = Accumulator::new(3, None);
        assert_eq!(drain(&mut accumulator, &["a", "b"])[&0].records.len(), 2);
        assert_eq!(drain(&mut accumulator, &["c"])[&1].records.len(), 1);
    }

    #[test]
    fn sequences_continue_from_the_previous_batch_and_through_a_split() {
        let mut accumulator = Accumulator::new(1, Some((7, 1)));
        drain(&mut accumulator, &["a", "b"]);
        let halves = drain(&mut accumulator, &["c", "d"])[&0].split().unwrap();
        let headers = halves.map(|half| Batch::parse(&half.bytes).unwrap().header);
        assert_eq!(
            headers.map(|header| (header.producer_id, header.producer_epoch, header.base_sequence)),
            [(7, 1, 2), (7, 1, 3)]
        );
    }

    #[test]
    fn sequences_wrap_to_zero() {
        let last = ProducerState {
            id: 7,
            epoch: 1,
            base_sequence: i32::MAX,
        };
        assert_eq!([1, 3].map(|count| advance(last, count).base_sequence), [0, 2]);
    }

    #[test]
    fn records_that_do_not_fit_wait_for_the_next_request() {
        let long = "x".repeat(BATCH_BYTES_MAX / 2 + 1);
        let batches = drain(&mut Accumulator::new(2, None), &[&long, &long, &long]);
        assert!(batches.values().map(|batch| batch.records.len()).eq([1, 1]));
    }
}

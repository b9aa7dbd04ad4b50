//! A record batch that is built once and reused: only its header and one stamp are rewritten for each send.
//!
//! The stamp is in the first record's value and holds the due time of each record, so that a reader in the same process
//! can compute every record's latency.

use bytes::Bytes;
use wire::batch::{Batch, BatchBuilder, HEADER_SIZE, ProducerState, update_checksum};
use wire::codec::Codec;

use super::values::{XorShift, json_document, random_letters};

/// Non-text bytes that mark the start of a stamp.
const STAMP_MAGIC: [u8; 8] = [0xf1, 0x9a, 0x02, 0xc7, 0x5e, 0xb3, 0x88, 0x6d];

/// The times at which the records of a batch were scheduled to be sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DueTimes {
    /// Due time of the first record, in ns on the generator's clock.
    pub first_ns: u64,
    /// Interval between records, in ns.
    pub step_ns: u64,
}

/// The smallest value size that can hold a stamp, in bytes.
pub const VALUE_BYTES_MIN: usize = STAMP_MAGIC.len() + 16;

/// A full batch and the position at which each record ends.
#[derive(Debug, Clone)]
pub struct BatchTemplate {
    bytes: Vec<u8>,
    /// The batch size for each record count, starting at zero records.
    sizes: Vec<usize>,
    /// `None` in a compressed batch, which is always sent whole.
    stamp_at: Option<usize>,
}

impl BatchTemplate {
    /// Creates a template of at most `batch_size` bytes with values of `record_size` bytes. It always holds at least
    /// one record.
    pub fn new(record_size: usize, batch_size: usize) -> Self {
        assert!(
            record_size >= VALUE_BYTES_MIN,
            "the value must be large enough for the stamp"
        );
        let mut value = random_letters(record_size);
        value[..STAMP_MAGIC.len()].copy_from_slice(&STAMP_MAGIC);
        let mut builder = BatchBuilder::new(Codec::None);
        let mut sizes = vec![HEADER_SIZE];
        loop {
            let mut longer = builder.clone();
            longer.append(0, None, Some(&value), &[]);
            let size = HEADER_SIZE + longer.body_size();
            if sizes.len() > 1 && batch_size < size {
                break;
            }
            builder = longer;
            sizes.push(size);
            value = random_letters(record_size);
        }
        let bytes = builder.build().to_vec();
        let stamp_at = bytes
            .windows(STAMP_MAGIC.len())
            .position(|part| part == STAMP_MAGIC);
        let stamp_at = stamp_at.expect("the first value must start with the stamp magic") + STAMP_MAGIC.len();
        Self {
            bytes,
            sizes,
            stamp_at: Some(stamp_at),
        }
    }

    /// Creates a template of JSON documents, with at most `batch_size` bytes before compression.
    pub fn compressed_json(codec: Codec, record_size: usize, batch_size: usize) -> Self {
        let mut builder = BatchBuilder::new(codec);
        let mut random = XorShift::default();
        let count = (batch_size / record_size).max(1);
        for _ in 0..count {
            builder.append(0, None, Some(&json_document(&mut random, record_size)), &[]);
        }
        let bytes = builder.build().to_vec();
        Self {
            sizes: vec![bytes.len(); count + 1],
            bytes,
            stamp_at: None,
        }
    }

    /// Returns the number of records in a full batch.
    pub fn records_max(&self) -> usize {
        self.sizes.len() - 1
    }

    /// Returns the size of a full batch in bytes.
    pub fn bytes_max(&self) -> usize {
        self.bytes.len()
    }

    /// Builds a batch of the first `count` records.
    pub fn build(
        &self,
        count: usize,
        time_ms: i64,
        producer: Option<ProducerState>,
        stamp: DueTimes,
    ) -> Bytes {
        let size = self.sizes[count];
        let mut bytes = self.bytes[..size].to_vec();
        let mut put = |at: usize, field: &[u8]| bytes[at..at + field.len()].copy_from_slice(field);
        let count = i32::try_from(count).expect("the record count must fit in an i32");
        let length = i32::try_from(size - 12).expect("the batch length must fit in an i32");
        put(8, &length.to_be_bytes());
        put(23, &(count - 1).to_be_bytes());
        put(27, &time_ms.to_be_bytes());
        put(35, &time_ms.to_be_bytes());
        if let Some(producer) = producer {
            put(43, &producer.id.to_be_bytes());
            put(51, &producer.epoch.to_be_bytes());
            put(53, &producer.base_sequence.to_be_bytes());
        }
        put(57, &count.to_be_bytes());
        if let Some(stamp_at) = self.stamp_at {
            put(stamp_at, &stamp.first_ns.to_be_bytes());
            put(stamp_at + 8, &stamp.step_ns.to_be_bytes());
        }
        update_checksum(&mut bytes);
        bytes.into()
    }
}

/// Returns the stamp of a batch, if this load generator produced it.
pub fn read_stamp(batch: &Batch) -> Option<DueTimes> {
    let body = batch.body(usize::MAX).ok()?;
    let value = batch.records(&body).next()?.ok()?.value?;
    let (first, rest) = value.strip_prefix(&STAMP_MAGIC)?.split_first_chunk::<8>()?;
    let step = rest.first_chunk::<8>()?;
    Some(DueTimes {
        first_ns: u64::from_be_bytes(*first),
        step_ns: u64::from_be_bytes(*step),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batch_is_valid_for_every_record_count() {
        let template = BatchTemplate::new(100, 16_384);
        assert!(
            140 < template.records_max() && template.records_max() < 160,
            "{}",
            template.records_max()
        );
        for count in [1, 2, 17, template.records_max()] {
            let producer = ProducerState {
                id: 7,
                epoch: 2,
                base_sequence: 40,
            };
            let stamp_in = DueTimes {
                first_ns: 1_000_000,
                step_ns: 250,
            };
            let bytes = template.build(count, 1_700_000_000_000, Some(producer), stamp_in);
            assert!(bytes.len() <= 16_384);
            let batch = Batch::parse(&bytes).unwrap();
            assert_eq!(batch.bytes.len(), bytes.len());
            batch.check().unwrap();
            let body = batch.body(1 << 20).unwrap();
            let records: Vec<_> = batch.records(&body).map(Result::unwrap).collect();
            assert_eq!(records.len(), count);
            assert!(records.iter().all(|record| record.value.unwrap().len() == 100));
            assert_eq!(records[count - 1].offset_delta, batch.header.last_offset_delta);
            assert_eq!(batch.header.base_timestamp, 1_700_000_000_000);
            assert_eq!((batch.header.producer_id, batch.header.base_sequence), (7, 40));
            assert_eq!(read_stamp(&batch), Some(stamp_in));
        }
    }

    #[test]
    fn compressed_batch_is_valid_json_of_a_realistic_ratio() {
        for codec in [Codec::Lz4, Codec::Zstd] {
            let template = BatchTemplate::compressed_json(codec, 1024, 65_536);
            let stamp = DueTimes {
                first_ns: 1,
                step_ns: 0,
            };
            let bytes = template.build(template.records_max(), 1_700_000_000_000, None, stamp);
            assert!((65_536 / 8..65_536 / 2).contains(&bytes.len()), "{}", bytes.len());
            let batch = Batch::parse(&bytes).unwrap();
            batch.check().unwrap();
            let body = batch.body(1 << 20).unwrap();
            let values: Vec<_> = batch
                .records(&body)
                .map(|record| record.unwrap().value.unwrap())
                .collect();
            assert_eq!(values.len(), 64);
            for value in values {
                assert_eq!(value.len(), 1024);
                serde_json::from_slice::<serde_json::Value>(value).unwrap();
            }
        }
    }

    #[test]
    fn record_larger_than_the_batch_size_gets_its_own_batch() {
        assert_eq!(BatchTemplate::new(20_000, 16_384).records_max(), 1);
    }
}

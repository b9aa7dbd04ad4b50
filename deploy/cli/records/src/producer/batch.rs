//! The records that a producer is given, and the batches that it sends.

use std::fmt;

use bytes::Bytes;
use wire::batch::{BatchBuilder, ProducerState};
use wire::codec::Codec;

use crate::consume::record::ConsumerRecord;

/// About the size of the lengths and deltas of a record, and more than that of the lengths of a header.
const OVERHEAD_BYTES: usize = 10;

/// The place that a record was taken from. It names the record in errors.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    CommandLine,
    Line(u64),
    Offset(i64),
}

impl fmt::Display for Origin {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CommandLine => write!(out, "the record"),
            Self::Line(number) => write!(out, "line {number}"),
            Self::Offset(offset) => write!(out, "the record of offset {offset}"),
        }
    }
}

/// A record to write.
#[derive(Debug, Clone)]
pub struct ProducerRecord {
    pub origin: Origin,
    /// `None` leaves the choice to the producer.
    pub partition: Option<i32>,
    /// A batch has the codec of its first record.
    pub codec: Codec,
    /// In ms since 1970.
    pub timestamp: i64,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<(Bytes, Option<Bytes>)>,
}

impl ProducerRecord {
    /// Creates a record without a key, a value or headers.
    pub const fn new(origin: Origin, timestamp: i64) -> Self {
        Self {
            origin,
            partition: None,
            codec: Codec::None,
            timestamp,
            key: None,
            value: None,
            headers: Vec::new(),
        }
    }

    /// Returns the size of the key and the value.
    pub fn payload_bytes(&self) -> usize {
        self.key.iter().chain(&self.value).map(Bytes::len).sum()
    }

    /// Returns about the size of the record in an uncompressed batch.
    pub(super) fn size_in_batch(&self) -> usize {
        let header_bytes = |(name, value): &(Bytes, Option<Bytes>)| {
            OVERHEAD_BYTES + name.len() + value.as_ref().map_or(0, Bytes::len)
        };
        OVERHEAD_BYTES + self.payload_bytes() + self.headers.iter().map(header_bytes).sum::<usize>()
    }
}

/// A copy keeps the codec, because it may be too large for its topic without compression.
impl From<ConsumerRecord> for ProducerRecord {
    fn from(record: ConsumerRecord) -> Self {
        Self {
            origin: Origin::Offset(record.offset),
            partition: Some(record.partition),
            codec: record.codec,
            timestamp: record.timestamp,
            key: record.key,
            value: record.value,
            headers: record.headers,
        }
    }
}

/// A batch that is ready to be sent.
#[derive(Debug)]
pub struct ProducerBatch {
    /// Never empty.
    pub records: Vec<ProducerRecord>,
    producer: Option<ProducerState>,
    pub bytes: Bytes,
}

impl ProducerBatch {
    /// Encodes at least one record.
    pub fn new(records: Vec<ProducerRecord>, producer: Option<ProducerState>) -> Self {
        let mut builder = BatchBuilder::new(records[0].codec);
        if let Some(producer) = producer {
            builder = builder.producer(producer);
        }
        builder.reserve(records.iter().map(ProducerRecord::size_in_batch).sum());
        let mut headers = Vec::new();
        for record in &records {
            headers.clear();
            headers.extend(
                record
                    .headers
                    .iter()
                    .map(|(name, value)| (&name[..], value.as_deref())),
            );
            builder.append(
                record.timestamp,
                record.key.as_deref(),
                record.value.as_deref(),
                &headers,
            );
        }
        Self {
            records,
            producer,
            bytes: builder.build(),
        }
    }

    /// Returns the total size of the keys and values.
    pub fn payload_bytes(&self) -> usize {
        self.records.iter().map(ProducerRecord::payload_bytes).sum()
    }

    /// Splits the batch in two, preserving sequence numbers. Returns `None` for a single record.
    pub fn split(&self) -> Option<[Self; 2]> {
        let (first, second) = self.records.split_at(self.records.len() / 2);
        if first.is_empty() {
            return None;
        }
        let after_first = self.producer.map(|producer| advance(producer, first.len()));
        Some([
            Self::new(first.to_vec(), self.producer),
            Self::new(second.to_vec(), after_first),
        ])
    }
}

/// Returns the state after this many records. Sequence numbers wrap from 2³¹−1 to 0.
pub const fn advance(producer: ProducerState, records: usize) -> ProducerState {
    ProducerState {
        base_sequence: producer.base_sequence.wrapping_add(records as i32) & i32::MAX,
        ..producer
    }
}

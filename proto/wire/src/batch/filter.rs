//! A batch with fewer records than it had, as compaction leaves it (L-38, L-40, L-41).
//!
//! Offsets, sequences and the producer stay what they were. Must not: decide which records stay.

use super::header::{Attributes, BatchHeader, HEADER_SIZE, TimestampType};
use super::record::Record;
use crate::codec::{Codec, Compressor};
use crate::varint;

/// A batch in two parts, which are written one behind the other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilteredBatch {
    /// With length and checksum.
    pub header: BatchHeader,
    /// As they are stored.
    pub records: Vec<u8>,
}

/// Collects the records of a batch that stay.
pub struct BatchRewriter {
    header: BatchHeader,
    /// By how much the times of the records are counted from later than before.
    shift_ms: i64,
    compressor: Compressor,
    record_prefix: Vec<u8>,
}

impl BatchRewriter {
    /// None of the records of this batch yet. They keep their codec, at `level` or at its default.
    pub fn new(original: &BatchHeader, level: Option<i32>) -> BatchRewriter {
        let mut header = *original;
        header.record_count = 0;
        if header.attributes.timestamp_type() == TimestampType::CreateTime {
            header.max_timestamp = -1;
        }
        let codec = header.attributes.codec().unwrap_or(Codec::None);
        BatchRewriter {
            header,
            shift_ms: 0,
            compressor: Compressor::new(codec, level, i32::MAX as usize - HEADER_SIZE),
            record_prefix: Vec::new(),
        }
    }

    /// The batch says from when on its tombstones may go. That takes the place of the time that its records count from.
    #[must_use]
    pub fn with_delete_horizon(mut self, horizon_ms: i64) -> BatchRewriter {
        assert!(
            self.header.record_count == 0,
            "the delete horizon is set before any record is retained"
        );
        self.shift_ms = horizon_ms.wrapping_sub(self.header.base_timestamp);
        self.header.base_timestamp = horizon_ms;
        self.header.attributes = self.header.attributes.with_delete_horizon();
        self
    }

    /// A record stays; `stored` are all its bytes, as [`super::RecordStream::next_with_bytes`] gave them.
    pub fn retain(&mut self, record: &Record<'_>, stored: &[u8]) {
        let delta = record.timestamp_delta.wrapping_sub(self.shift_ms);
        self.header.record_count += 1;
        if self.header.attributes.timestamp_type() == TimestampType::CreateTime {
            let time = self.header.base_timestamp.wrapping_add(delta);
            self.header.max_timestamp = self.header.max_timestamp.max(time);
        }
        if self.shift_ms == 0 {
            return self.compressor.append(stored);
        }
        let behind = |bytes: &[u8]| bytes.iter().position(|byte| *byte < 0x80).map_or(0, |at| at + 1);
        let time_at = behind(stored) + 1;
        let rest = &stored[time_at + behind(&stored[time_at..])..];
        let mut size = 1 + rest.len() as i64;
        varint::write_i64(delta, |_| size += 1);
        self.record_prefix.clear();
        varint::write_i64(size, |byte| self.record_prefix.push(byte));
        self.record_prefix.push(record.attributes as u8);
        varint::write_i64(delta, |byte| self.record_prefix.push(byte));
        self.compressor.append(&self.record_prefix);
        self.compressor.append(rest);
    }

    /// The batch; nothing if it would be larger than a batch can say.
    pub fn finish(self) -> Option<FilteredBatch> {
        Some(FilteredBatch::finalized(
            self.header,
            self.compressor.finish().bytes?,
        ))
    }
}

impl FilteredBatch {
    /// What stays of a batch without any of its records.
    pub fn empty(original: &BatchHeader) -> FilteredBatch {
        let header = BatchHeader {
            attributes: original
                .attributes
                .with_codec(Codec::None)
                .without_delete_horizon(),
            base_timestamp: -1,
            record_count: 0,
            ..*original
        };
        FilteredBatch::finalized(header, Vec::new())
    }

    /// An empty batch that keeps only the offsets, the leader epoch and the timestamp. It belongs to no producer or transaction.
    pub fn placeholder(original: &BatchHeader) -> FilteredBatch {
        FilteredBatch::empty(&BatchHeader {
            attributes: Attributes::default().with_timestamp_type(original.attributes.timestamp_type()),
            producer_id: -1,
            producer_epoch: -1,
            base_sequence: -1,
            ..*original
        })
    }

    fn finalized(mut header: BatchHeader, records: Vec<u8>) -> FilteredBatch {
        header.update_length_and_checksum(&records);
        FilteredBatch { header, records }
    }
}

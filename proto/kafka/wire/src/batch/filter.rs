//! Rewrites a batch with a subset of its records, for compaction (L-38, L-40, L-41).
//!
//! Offsets, sequences and the producer are preserved.
//!
//! This module must not decide which records to retain.

use super::header::{Attributes, BatchHeader, HEADER_SIZE, TimestampType};
use super::record::Record;
use crate::codec::{Codec, Compressor};
use crate::varint;

/// The size of the records in the largest batch.
const RECORDS_SIZE_MAX: usize = i32::MAX as usize - HEADER_SIZE;

/// A rewritten batch, as a header and the record bytes that follow it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilteredBatch {
    /// Includes the updated length and checksum.
    pub header: BatchHeader,
    /// The records in their stored form.
    pub records: Vec<u8>,
}

/// A builder that collects the retained records of a batch.
pub struct BatchRewriter {
    header: BatchHeader,
    /// The amount by which the base timestamp has moved forward.
    shift_ms: i64,
    compressor: Compressor,
    record_prefix: Vec<u8>,
}

impl BatchRewriter {
    /// Starts a rewrite with no records. They keep their codec, at `level` or at its default.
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
            compressor: Compressor::new(codec, level, RECORDS_SIZE_MAX),
            record_prefix: Vec::new(),
        }
    }

    /// Sets the time after which the batch's tombstones may be removed. It replaces the base timestamp.
    #[must_use]
    pub fn with_delete_horizon(mut self, horizon_ms: i64) -> BatchRewriter {
        assert!(
            self.header.record_count == 0,
            "the delete horizon must be set before any record is retained"
        );
        self.shift_ms = horizon_ms.wrapping_sub(self.header.base_timestamp);
        self.header.base_timestamp = horizon_ms;
        self.header.attributes = self.header.attributes.with_delete_horizon();
        self
    }

    /// Retains a record. `stored` is its complete encoding, from [`super::RecordStream::next_with_bytes`].
    pub fn retain(&mut self, record: &Record<'_>, stored: &[u8]) {
        let delta = record.timestamp_delta.wrapping_sub(self.shift_ms);
        self.header.record_count = self.header.record_count.saturating_add(1);
        if self.header.attributes.timestamp_type() == TimestampType::CreateTime {
            let time = self.header.base_timestamp.wrapping_add(delta);
            self.header.max_timestamp = self.header.max_timestamp.max(time);
        }
        if self.shift_ms == 0 {
            return self.compressor.append(stored);
        }
        // The size, the attributes and the timestamp precede the rest.
        let rest = varint::skip(&varint::skip(stored)[1..]);
        let mut size = rest.len().saturating_add(1);
        varint::write_i64(delta, |_| size = size.saturating_add(1));
        self.record_prefix.clear();
        varint::write_length(size, |byte| self.record_prefix.push(byte));
        self.record_prefix.push(record.attributes.cast_unsigned());
        varint::write_i64(delta, |byte| self.record_prefix.push(byte));
        self.compressor.append(&self.record_prefix);
        self.compressor.append(rest);
    }

    /// Returns the batch, or `None` if it would exceed the maximum batch length.
    pub fn finish(self) -> Option<FilteredBatch> {
        Some(FilteredBatch::finalized(
            self.header,
            self.compressor.finish().bytes?,
        ))
    }
}

impl FilteredBatch {
    /// Returns the original batch without any records.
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

//! The first phase of a compaction pass: finds the newest offset of each key in the dirty part of the log (L-37).
//!
//! This module must not change anything, or use records from damaged batches or aborted transactions.

use std::ops::Range;

use wire::batch::{Batch, BatchError};

use super::offset_map::{KeyHash, LatestOffsets, OffsetMap};
use super::plan::CleaningPlan;
use super::segment_reader::{SegmentReader, Throttler, for_each_record};
use super::transactions::CleanedTransactions;
use crate::errors::CleaningError;
use ids::Offset;

/// The number of keys inserted at a time, so that the CPU can overlap their cache misses.
const PUT_BATCH_SIZE: usize = 256;

/// The result of building the offset map.
pub(super) struct OffsetMapResult {
    pub latest: LatestOffsets,
    /// The offsets that the map covers. The range ends early if the map filled up.
    pub mapped: Range<Offset>,
}

impl OffsetMapResult {
    pub(super) fn build(
        plan: &CleaningPlan,
        throttler: &mut Throttler<'_>,
    ) -> Result<OffsetMapResult, CleaningError> {
        let mut secret = [0; 16];
        plan.host.entropy.fill(&mut secret);
        let mut builder = OffsetMapBuilder {
            map: OffsetMap::new(plan.limits.offset_map, secret),
            pending: Vec::with_capacity(PUT_BATCH_SIZE),
            full_at: None,
        };
        let mut transactions = CleanedTransactions::new(plan.segments.clone());
        let dirty = plan.sources.iter().filter(|source| plan.dirty.start < source.end);
        'sources: for source in dirty {
            transactions.enter_segment(source)?;
            let mut reader = SegmentReader::new(source, throttler)?;
            while let Some(batch) = reader.next_batch(throttler)? {
                if batch.header.last_offset() < plan.dirty.start.0 {
                    continue;
                }
                batch.check().map_err(|error| reader.batch_error(error))?;
                if batch.header.attributes.is_control() {
                    transactions.on_control_batch(&batch.header);
                } else if !transactions.is_aborted(&batch.header) {
                    builder
                        .add_batch(&batch, plan)
                        .map_err(|error| reader.batch_error(error))?;
                }
                if builder.full_at.is_some() {
                    break 'sources;
                }
            }
        }
        builder.flush();
        if builder.full_at == Some(plan.dirty.start) {
            return Err(CleaningError::TooManyKeys { at: plan.dirty.start });
        }
        Ok(OffsetMapResult {
            latest: builder.map.finish(),
            mapped: plan.dirty.start..builder.full_at.unwrap_or(plan.dirty.end),
        })
    }
}

struct OffsetMapBuilder {
    map: OffsetMap,
    pending: Vec<(KeyHash, Offset)>,
    /// The offset of the first record that did not fit.
    full_at: Option<Offset>,
}

impl OffsetMapBuilder {
    fn add_batch(&mut self, batch: &Batch, plan: &CleaningPlan) -> Result<(), BatchError> {
        for_each_record(batch, plan.limits.max_record_bytes(), |offset, record, _| {
            if let Some(key) = record.key
                && plan.dirty.start <= offset
            {
                self.pending.push((self.map.hash_key(key), offset));
            }
            if self.pending.len() == PUT_BATCH_SIZE {
                self.flush();
            }
        })
    }

    fn flush(&mut self) {
        for (key, offset) in self.pending.drain(..) {
            if self.full_at.is_none() && self.map.put(key, offset).is_err() {
                self.full_at = Some(offset);
            }
        }
    }
}

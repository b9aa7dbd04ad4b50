//! The second phase of a compaction pass: decides whether to retain, rewrite or delete each batch (L-37 to L-41).
//!
//! This module must not touch a file.

use host::WallMs;
use wire::batch::{Batch, BatchError, BatchHeader, BatchRewriter, FilteredBatch, Record};

use super::build_map::OffsetMapResult;
use super::plan::{CleaningPlan, TombstonePolicy};
use super::segment_reader::for_each_record;
use super::transactions::{CleanedTransactions, TxnBatches};
use crate::leader_epoch_cache::EpochEntry;
use crate::segment::AbortedTxn;
use ids::{LeaderEpoch, Offset, ProducerId};

/// The decision for one batch.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum BatchRetention {
    Retain,
    Rewrite(FilteredBatch),
    Delete,
}

/// The decision for a batch, and its entry for the transaction index, if any.
pub(super) struct FilterResult {
    pub retention: BatchRetention,
    pub aborted: Option<AbortedTxn>,
}

/// The state that the filter carries from batch to batch.
#[derive(Clone, Debug)]
pub(super) struct FilterState {
    pub transactions: CleanedTransactions,
    /// The latest delete horizon of the retained tombstones and markers.
    pub delete_horizon: Option<WallMs>,
}

/// The position of a batch in the cleanable range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BatchPosition {
    Inner,
    Last,
}

#[doc(alias = "RecordFilter")]
pub(super) struct BatchFilter<'a> {
    pub plan: &'a CleaningPlan,
    pub key_map: &'a OffsetMapResult,
    pub state: &'a mut FilterState,
}

/// The retained records of a batch.
struct RetainedRecords {
    rewriter: BatchRewriter,
    count: i32,
    has_tombstone: bool,
}

impl BatchFilter<'_> {
    pub(super) fn filter_batch(
        &mut self,
        batch: &Batch,
        position: BatchPosition,
    ) -> Result<FilterResult, BatchError> {
        let header = &batch.header;
        if header.attributes.is_control() {
            let completed = self.state.transactions.on_control_batch(header);
            let retention = self.retain_header_if_needed(batch, position, |batch_filter| {
                batch_filter.filter_marker(batch, completed.batches)
            })?;
            return Ok(FilterResult {
                retention: self.keep_epoch_start(header, retention),
                aborted: if completed.batches == TxnBatches::NoneSeen {
                    None
                } else {
                    completed.aborted
                },
            });
        }
        let retention =
            self.retain_header_if_needed(batch, position, |batch_filter| batch_filter.filter_records(batch))?;
        let outcome = match retention {
            BatchRetention::Delete => TxnBatches::AllDeleted,
            BatchRetention::Retain | BatchRetention::Rewrite(_) => TxnBatches::SomeRetained,
        };
        self.state.transactions.on_data_batch(header, outcome);
        Ok(FilterResult {
            retention: self.keep_epoch_start(header, retention),
            aborted: None,
        })
    }

    /// Leaves an empty batch where a leader epoch starts. A follower learns the start of an epoch from its first batch, and as
    /// leader it uses that offset to tell other replicas where to truncate. Nothing can diverge before epoch 0.
    fn keep_epoch_start(&self, header: &BatchHeader, retention: BatchRetention) -> BatchRetention {
        let start = EpochEntry {
            epoch: LeaderEpoch(header.partition_leader_epoch),
            start: Offset(header.base_offset),
        };
        let entries = self.plan.epochs.entries();
        let starts_epoch = || {
            entries
                .binary_search_by_key(&start.epoch, |entry| entry.epoch)
                .is_ok_and(|at| entries[at] == start)
        };
        match retention {
            BatchRetention::Delete if start.epoch.0 > 0 && starts_epoch() => {
                let placeholder = FilteredBatch::placeholder(header);
                if placeholder.header == *header {
                    BatchRetention::Retain
                } else {
                    BatchRetention::Rewrite(placeholder)
                }
            }
            retention => retention,
        }
    }

    /// L-40: keeps an empty header for a producer's last batches, and for the final batch so that consumers can reach
    /// the end.
    fn retain_header_if_needed(
        &mut self,
        batch: &Batch,
        position: BatchPosition,
        decide: impl FnOnce(&mut Self) -> Result<BatchRetention, BatchError>,
    ) -> Result<BatchRetention, BatchError> {
        let header = &batch.header;
        if self.key_map.mapped.end.0 <= header.base_offset {
            return Ok(BatchRetention::Retain);
        }
        // Corrupt data must not affect retention or get a valid checksum. For a fully superseded batch, the header is
        // enough.
        if header.attributes.is_control() || !self.is_all_superseded(header) {
            batch.check()?;
        }
        let is_retained = || {
            #[cfg(feature = "mutants")]
            if crate::mutants::last_batch_of_producer_cleaned() {
                return false;
            }
            let retained = self.plan.producers.get(&ProducerId(header.producer_id));
            retained.is_some_and(|retained| retained.contains(header))
        };
        let is_needed = position == BatchPosition::Last || is_retained();
        Ok(match decide(self)? {
            BatchRetention::Delete if is_needed && header.record_count == 0 => BatchRetention::Retain,
            BatchRetention::Delete if is_needed => BatchRetention::Rewrite(FilteredBatch::empty(header)),
            retention => retention,
        })
    }

    /// L-39: a marker is kept while any batch of its transaction remains, and for a while longer for slow consumers.
    fn filter_marker(&mut self, batch: &Batch, batches: TxnBatches) -> Result<BatchRetention, BatchError> {
        let header = &batch.header;
        if header.record_count == 0 {
            return Ok(BatchRetention::Delete);
        }
        if batches == TxnBatches::SomeRetained || !header.attributes.is_transactional() {
            return Ok(BatchRetention::Retain);
        }
        if batches == TxnBatches::NoneSeen && self.has_expired(header) {
            return Ok(BatchRetention::Delete);
        }
        if let Some(horizon) = delete_horizon(header) {
            self.extend_horizon(horizon);
            return Ok(BatchRetention::Retain);
        }
        let mut rewriter = self.rewriter_with_horizon(header);
        for_each_record(batch, self.plan.limits.max_record_bytes(), |_, record, stored| {
            rewriter.retain(record, stored);
        })?;
        Ok(finish_rewrite(rewriter))
    }

    fn filter_records(&mut self, batch: &Batch) -> Result<BatchRetention, BatchError> {
        let header = &batch.header;
        if self.state.transactions.is_aborted(header) || self.is_all_superseded(header) {
            return Ok(BatchRetention::Delete);
        }
        let retained = self.retained_records(batch, self.rewriter(header))?;
        if retained.count == 0 {
            return Ok(BatchRetention::Delete);
        }
        if retained.has_tombstone && self.is_fully_mapped(header) {
            match delete_horizon(header) {
                Some(horizon) => self.extend_horizon(horizon),
                None => {
                    let rewriter = self.rewriter_with_horizon(header);
                    return Ok(finish_rewrite(self.retained_records(batch, rewriter)?.rewriter));
                }
            }
        }
        if retained.count == header.record_count {
            Ok(BatchRetention::Retain)
        } else {
            Ok(finish_rewrite(retained.rewriter))
        }
    }

    /// Returns true if the offset map covers the whole batch, so that its tombstones have superseded all earlier
    /// records.
    fn is_fully_mapped(&self, header: &BatchHeader) -> bool {
        header.last_offset() < self.key_map.mapped.end.0
    }

    /// Checks the offset map without reading records, so that most batches of a busy log are not even decompressed.
    fn is_all_superseded(&self, header: &BatchHeader) -> bool {
        let base = Offset(header.base_offset);
        let is_mapped = self.key_map.mapped.start <= base && self.is_fully_mapped(header);
        is_mapped
            && (self.key_map.latest.offsets_from(base).next())
                .is_none_or(|next| header.last_offset() < next.0)
    }

    fn retained_records(
        &self,
        batch: &Batch,
        rewriter: BatchRewriter,
    ) -> Result<RetainedRecords, BatchError> {
        let OffsetMapResult { latest, mapped } = self.key_map;
        let drop_tombstones = self.is_fully_mapped(&batch.header) && self.has_expired(&batch.header);
        let mut latest_offsets = latest.offsets_from(Offset(batch.header.base_offset)).peekable();
        let mut should_retain = |offset: Offset, record: &Record<'_>| {
            let Some(key) = record.key else {
                return mapped.end <= offset;
            };
            if offset < mapped.start {
                return !latest.contains_key(key);
            }
            while latest_offsets.next_if(|next| *next < offset).is_some() {}
            mapped.end <= offset || latest_offsets.peek() == Some(&offset)
        };
        let mut retained = RetainedRecords {
            rewriter,
            count: 0,
            has_tombstone: false,
        };
        for_each_record(
            batch,
            self.plan.limits.max_record_bytes(),
            |offset, record, stored| {
                let is_tombstone = record.value.is_none();
                if should_retain(offset, record) && !(is_tombstone && drop_tombstones) {
                    retained.rewriter.retain(record, stored);
                    retained.count += 1;
                    retained.has_tombstone |= is_tombstone;
                }
            },
        )?;
        Ok(retained)
    }

    fn has_expired(&self, header: &BatchHeader) -> bool {
        #[cfg(feature = "mutants")]
        if crate::mutants::tombstones_go_at_once() {
            return true;
        }
        self.plan.tombstones == TombstonePolicy::Expire
            && delete_horizon(header).is_some_and(|horizon| horizon <= self.plan.now)
    }

    fn extend_horizon(&mut self, horizon: WallMs) {
        self.state.delete_horizon = self.state.delete_horizon.max(Some(horizon));
    }

    fn rewriter(&self, header: &BatchHeader) -> BatchRewriter {
        let compression = self.plan.config.compression;
        let is_topics_codec = compression.codec() == header.attributes.codec();
        let level = if is_topics_codec {
            compression.level()
        } else {
            None
        };
        BatchRewriter::new(header, level)
    }

    /// L-38: the first pass only sets the delete horizon, after which a later pass may remove the record.
    fn rewriter_with_horizon(&mut self, header: &BatchHeader) -> BatchRewriter {
        let horizon = self.plan.config.compaction.delete_horizon(self.plan.now);
        self.extend_horizon(horizon);
        self.rewriter(header).with_delete_horizon(horizon.0)
    }
}

fn delete_horizon(header: &BatchHeader) -> Option<WallMs> {
    (header.attributes.has_delete_horizon()).then_some(WallMs(header.base_timestamp))
}

/// Finishes a rewrite. A batch that would become too large is retained unchanged.
fn finish_rewrite(rewriter: BatchRewriter) -> BatchRetention {
    rewriter
        .finish()
        .map_or(BatchRetention::Retain, BatchRetention::Rewrite)
}

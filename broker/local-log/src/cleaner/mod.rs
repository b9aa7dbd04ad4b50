//! Log compaction, which keeps only the newest record of each key (L-34 to L-43).
//!
//! ```text
//!  log start          first dirty offset             first uncleanable offset                log end
//!      │──── clean ──────────│────────────── dirty ──────────────│── recent, unstable, active ──│
//!                            └── offset map: newest of each key ─┘
//!      └──── filter ─► output, a group of segments at a time ────┘
//! ```
//! A record is removed only if a later committed record has its key, a marker has aborted it, or it is a tombstone or a
//! marker past its delete horizon. A pass that cannot read a batch replaces nothing from there on.
//!
//! The log's owner hands out a [`CleaningPass`] and continues. Any thread turns the pass into [`SegmentReplacement`]s.
//! The owner applies them oldest first, so that a tombstone is removed only after the values before it. This module
//! must not change the log itself, or sleep.

mod build_map;
mod filter;
mod offset_map;
mod output;
mod plan;
mod segment_reader;
mod transactions;

use wire::batch::HEADER_SIZE;

use self::build_map::OffsetMapResult;
use self::filter::{BatchFilter, BatchPosition, BatchRetention, FilterResult, FilterState};
use self::segment_reader::SegmentReader;
use self::transactions::CleanedTransactions;
use crate::errors::{CleaningError, LogFault};

pub use self::offset_map::OffsetMapSize;
pub use self::output::SegmentReplacement;
pub(crate) use self::output::{SegmentWriter, Target};
pub(crate) use self::plan::CleaningPlan;
pub use self::plan::{CleanerLimits, CleanerStats, TombstonePolicy};
pub use self::segment_reader::{CancelToken, ThrottleFn};
pub(crate) use self::segment_reader::{SourceSegment, Throttler};

/// The maximum number of segments whose files the owner renames between two appends.
const MAX_SEGMENTS_PER_GROUP: usize = 32;

/// One compaction pass over one log.
#[doc(alias = "Cleaner")]
pub struct CleaningPass {
    plan: CleaningPlan,
    key_map: Option<OffsetMapResult>,
    state: FilterState,
    /// The index of the first unprocessed source segment.
    next_source: usize,
    stats: CleanerStats,
}

/// The progress of a compaction pass.
#[derive(Debug)]
pub enum CleaningProgress {
    /// The log must apply this replacement before the pass continues.
    Replace(SegmentReplacement),
    /// The pass is complete. Pass the result to [`crate::Log::finish_cleaning`].
    Done(CleanerStats),
}

impl std::fmt::Debug for CleaningPass {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CleaningPass")
            .field("dir", &self.plan.dir)
            .field("dirty", &self.plan.dirty)
            .finish_non_exhaustive()
    }
}

impl CleaningPass {
    pub(crate) fn new(plan: CleaningPlan) -> CleaningPass {
        CleaningPass {
            state: FilterState {
                transactions: CleanedTransactions::new(plan.segments.clone()),
                delete_horizon: None,
            },
            plan,
            key_map: None,
            next_source: 0,
            stats: CleanerStats::default(),
        }
    }

    /// Returns the token through which the log cancels this pass.
    pub fn cancel_token(&self) -> &CancelToken {
        &self.plan.cancel_token
    }

    /// Runs until there is a result for the log. Blocks on the disk and on `throttle`, and may run on any thread.
    ///
    /// # Errors
    /// The reason why the pass cannot continue. The log stays intact, with the replacements made so far.
    pub fn advance(&mut self, throttle: ThrottleFn<'_>) -> Result<CleaningProgress, CleaningError> {
        let mut throttler = Throttler::new(
            throttle,
            &self.plan.cancel_token,
            self.plan.limits.buffer_bytes.max(1),
        );
        let progress = self.next_replacement(&mut throttler);
        self.stats.read_bytes += throttler.read_bytes;
        // Check for cancellation first: a file that the owner removed meanwhile is not a disk failure.
        throttler.report()?;
        Ok(match progress? {
            Some(replacement) => CleaningProgress::Replace(replacement),
            None => CleaningProgress::Done(self.stats),
        })
    }

    fn next_replacement(
        &mut self,
        throttler: &mut Throttler<'_>,
    ) -> Result<Option<SegmentReplacement>, CleaningError> {
        let key_map = match self.key_map.take() {
            Some(key_map) => key_map,
            None => {
                throttler.report()?;
                self.plan.target().remove_leftovers()?;
                OffsetMapResult::build(&self.plan, throttler)?
            }
        };
        let mut replacement = None;
        while replacement.is_none() && self.current_source(&key_map).is_some() {
            replacement = self.clean_segment_group(&key_map, throttler)?;
        }
        self.stats.end_offset = key_map.mapped.end;
        self.stats.delete_horizon = self.state.delete_horizon;
        self.stats.keys = key_map.latest.count();
        self.stats.utilization_percent = key_map.latest.utilization_percent();
        self.key_map = Some(key_map);
        Ok(replacement)
    }

    fn current_source(&self, key_map: &OffsetMapResult) -> Option<SourceSegment> {
        let source = self.plan.sources.get(self.next_source)?;
        (source.segment.base < key_map.mapped.end).then(|| source.clone())
    }

    /// Cleans consecutive segments into one output until it is large enough.
    fn clean_segment_group(
        &mut self,
        key_map: &OffsetMapResult,
        throttler: &mut Throttler<'_>,
    ) -> Result<Option<SegmentReplacement>, CleaningError> {
        let mut output: Option<SegmentWriter> = None;
        while let Some(source) = self.current_source(key_map) {
            if let Some(output) = &output
                && !self.can_merge(output, &source)?
            {
                break;
            }
            self.next_source += 1;
            self.stats.before_bytes += u64::from(source.segment.size());
            self.state.transactions.enter_segment(&source)?;
            if self.is_large(source.segment.size().into()) && self.retains_all(key_map, &source, throttler)? {
                self.stats.after_bytes += u64::from(source.segment.size());
                break;
            }
            let output = match &mut output {
                Some(output) => output,
                None => output.insert(SegmentWriter::new(self.plan.target(), source.segment.base)?),
            };
            self.clean_into(key_map, &source, output, throttler)?;
        }
        let Some(output) = output else {
            return Ok(None);
        };
        self.stats.after_bytes += output.size_bytes;
        self.stats.written_bytes += output.size_bytes;
        output.finish(throttler)
    }

    fn is_large(&self, size_bytes: u64) -> bool {
        u64::from(self.plan.config.segment_bytes) <= size_bytes * 2
    }

    /// Returns true if `source` may be merged into `output` (L-42). With time-based retention, newer records must not
    /// keep old ones alive.
    fn can_merge(&self, output: &SegmentWriter, source: &SourceSegment) -> Result<bool, LogFault> {
        let config = &self.plan.config;
        let fits = !self.is_large(output.size_bytes)
            && output.old.len() < MAX_SEGMENTS_PER_GROUP
            && source.end.0 - output.segment().base.0 <= i64::from(i32::MAX)
            && output.segment().indexes().offsets.count() * 12 * 2 < config.segment_index_bytes as usize;
        let has_time_retention = config.cleanup.deletes() && config.retention_ms.is_some();
        match output.first_timestamp {
            Some(first) if fits && has_time_retention => {
                Ok(source.segment.largest_timestamp()?.abs_diff(first) <= config.segment_ms)
            }
            _ => Ok(fits),
        }
    }

    /// Reads a segment until the first change, and returns true if there is none. Most of a large, already compacted
    /// log is only read.
    fn retains_all(
        &mut self,
        key_map: &OffsetMapResult,
        source: &SourceSegment,
        throttler: &mut Throttler<'_>,
    ) -> Result<bool, CleaningError> {
        let mut state = self.state.clone();
        let mut batch_filter = BatchFilter {
            plan: &self.plan,
            key_map,
            state: &mut state,
        };
        let mut reader = SegmentReader::new(source, throttler)?;
        while let Some(batch) = reader.next_batch(throttler)? {
            let filtered = batch_filter.filter_batch(&batch, batch_position(&self.plan, source, &reader));
            if filtered.map_err(|error| reader.batch_error(error))?.retention != BatchRetention::Retain {
                return Ok(false);
            }
        }
        self.state = state;
        Ok(true)
    }

    fn clean_into(
        &mut self,
        key_map: &OffsetMapResult,
        source: &SourceSegment,
        output: &mut SegmentWriter,
        throttler: &mut Throttler<'_>,
    ) -> Result<(), CleaningError> {
        let plan = &self.plan;
        let state = &mut self.state;
        let mut batch_filter = BatchFilter { plan, key_map, state };
        output.old.push(source.clone());
        let mut reader = SegmentReader::new(source, throttler)?;
        while let Some(batch) = reader.next_batch(throttler)? {
            let filtered = batch_filter.filter_batch(&batch, batch_position(plan, source, &reader));
            let FilterResult { retention, aborted } = filtered.map_err(|error| reader.batch_error(error))?;
            output.is_changed |= retention != BatchRetention::Retain;
            match &retention {
                BatchRetention::Retain => {
                    output.append(&batch.header, &batch.bytes[HEADER_SIZE..], throttler)?
                }
                BatchRetention::Rewrite(rewritten) => {
                    output.append(&rewritten.header, &rewritten.records, throttler)?
                }
                BatchRetention::Delete => continue,
            }
            if let Some(entry) = aborted {
                output.append_aborted_txn(entry)?;
            }
        }
        Ok(())
    }
}

fn batch_position(plan: &CleaningPlan, source: &SourceSegment, reader: &SegmentReader<'_>) -> BatchPosition {
    let is_last_with_batches = || {
        let mut non_empty = plan.sources.iter().filter(|source| source.segment.size() > 0);
        non_empty.next_back().is_some_and(|last| last.end == source.end)
    };
    if reader.is_at_end() && is_last_with_batches() {
        BatchPosition::Last
    } else {
        BatchPosition::Inner
    }
}

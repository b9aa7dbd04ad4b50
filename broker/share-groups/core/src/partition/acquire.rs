//! Acquires records for a ShareFetch (H-3, H-6, H-10, H-11).
//!
//! The shell queries where to read, lists the batch headers from there, and sends the batches that have acquired records.

use std::ops::Range;

use groups_core::MemberId;
use ids::{Moment, Offset};

use super::in_flight::{RecordState, SharePartition};
use crate::progress::length;

/// How far one batch may take the in-flight records beyond `share.partition.max.record.locks`.
const BATCH_OVERRUN_MAX: i64 = 10_000;

/// Whether the share partitions of a broker together use more memory than they should.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemoryPressure {
    Normal,
    /// A share partition takes new records only when it has none in flight.
    High,
}

/// What limits a fetch, apart from its own request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchBounds {
    /// From the log start offset to the high watermark or the last stable offset.
    pub readable: Range<Offset>,
    pub memory: MemoryPressure,
}

/// Whether a fetch can acquire records now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Availability {
    /// Read the log from this offset.
    From(Offset),
    /// There are records, but the leader must first renew its lease or wait for that of its predecessor.
    AwaitingLease,
    Nothing,
}

/// A record batch in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogBatch {
    pub offsets: Range<Offset>,
    /// False for a control batch, an empty batch, and an aborted one under `read_committed`.
    pub is_deliverable: bool,
}

/// All batches that overlap a range of offsets, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogBatches {
    pub offsets: Range<Offset>,
    pub batches: Vec<LogBatch>,
}

/// The `share.acquire.mode` of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcquireMode {
    /// The last batch is acquired whole, even if that exceeds the limit. Its records are reported in ranges of about this
    /// length.
    BatchOptimized(i64),
    RecordLimit,
}

/// The number of records that a fetch may still acquire, over all of its partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcquireBudget {
    mode: AcquireMode,
    records_left: i64,
    is_untouched: bool,
}

impl AcquireBudget {
    /// Creates the budget of a request.
    #[must_use]
    pub fn new(mode: AcquireMode, records_max: i64) -> Self {
        Self {
            mode,
            records_left: records_max,
            is_untouched: true,
        }
    }

    /// Returns true if the fetch has acquired nothing yet.
    #[must_use]
    pub fn is_untouched(&self) -> bool {
        self.is_untouched
    }

    /// Returns the number of records left, which is zero or less once the fetch is full.
    #[must_use]
    pub fn records_left(&self) -> i64 {
        self.records_left
    }
}

/// Consecutive records that a member has acquired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcquiredRecords {
    pub offsets: Range<Offset>,
    pub delivery_count: i16,
}

impl SharePartition {
    /// Returns the first offset that could be acquired.
    #[must_use]
    pub fn next_offset(&self, bounds: &FetchBounds) -> Option<Offset> {
        let first_available = self.available.first().map(|offsets| offsets.start);
        let next = first_available.or(self.has_room(bounds.memory).then_some(self.window.end));
        next.filter(|offset| *offset < bounds.readable.end)
    }

    /// Archives the records that the log no longer has, and returns whether a fetch can acquire any.
    pub fn availability(&mut self, bounds: &FetchBounds, arrived_at: Moment) -> Availability {
        self.skip(self.window.start..bounds.readable.start);
        self.assert_invariants();
        match self.next_offset(bounds) {
            None => Availability::Nothing,
            Some(offset) if self.paused_until.is_none() && self.writes.ensure_lease(arrived_at) => {
                Availability::From(offset)
            }
            Some(_) => Availability::AwaitingLease,
        }
    }

    /// Acquires records from batches that start at the offset from [`Self::availability`].
    pub fn acquire(
        &mut self,
        member: &MemberId,
        log: &LogBatches,
        memory: MemoryPressure,
        budget: &mut AcquireBudget,
        now: Moment,
    ) -> Vec<AcquiredRecords> {
        let lock = RecordState::Acquired(member.clone(), now.after(self.config.delivery.lock_duration));
        let mut acquired = Vec::new();
        let mut position = log.offsets.start;
        for batch in &log.batches {
            // Compaction has removed the offsets between two batches.
            self.skip(position..batch.offsets.start);
            position = batch.offsets.end;
            if batch.is_deliverable {
                self.admit(&batch.offsets, memory, budget.mode);
                self.acquire_batch(&batch.offsets, &lock, budget, &mut acquired);
            } else {
                self.skip(batch.offsets.clone());
            }
            if budget.records_left <= 0 || self.window.end < position {
                self.assert_invariants();
                return acquired;
            }
        }
        self.skip(position..log.offsets.end);
        self.assert_invariants();
        acquired
    }

    fn has_room(&self, memory: MemoryPressure) -> bool {
        match memory {
            MemoryPressure::Normal => length(&self.window) < self.config.delivery.in_flight_max,
            MemoryPressure::High => self.window.is_empty(),
        }
    }

    /// Adds a batch's records to those in flight, as far as there is room.
    fn admit(&mut self, offsets: &Range<Offset>, memory: MemoryPressure, mode: AcquireMode) {
        let overrun = match mode {
            AcquireMode::BatchOptimized(_) => BATCH_OVERRUN_MAX,
            AcquireMode::RecordLimit => 0,
        };
        if self.has_room(memory) {
            let limit = self
                .window
                .start
                .0
                .saturating_add(self.config.delivery.in_flight_max + overrun);
            self.extend_window(offsets.end.min(Offset(limit)));
        }
    }

    fn acquire_batch(
        &mut self,
        batch: &Range<Offset>,
        lock: &RecordState,
        budget: &mut AcquireBudget,
        acquired: &mut Vec<AcquiredRecords>,
    ) {
        let mut rest = batch.clone();
        while let Some((offsets, earlier_deliveries)) = self.first_available(&rest) {
            let isolated = self.isolated_length(&offsets, earlier_deliveries);
            let count = match (isolated, budget.mode) {
                (Some(_), _) if !budget.is_untouched => 0,
                (_, AcquireMode::RecordLimit) => isolated.unwrap_or(i64::MAX).min(budget.records_left),
                (_, AcquireMode::BatchOptimized(_)) => isolated.unwrap_or(i64::MAX),
            };
            let offsets = offsets.start..Offset(offsets.start.0 + count.clamp(0, length(&offsets)));
            if isolated.is_some() {
                budget.records_left = 0;
            } else {
                budget.records_left -= length(&offsets);
            }
            if offsets.is_empty() {
                return;
            }
            budget.is_untouched = false;
            rest.start = offsets.end;
            if earlier_deliveries > 0 {
                self.counts.redelivered += length(&offsets);
            }
            let delivery_count = earlier_deliveries.saturating_add(1);
            self.set_in_memory(offsets.clone(), lock.clone(), delivery_count);
            push_acquired(
                acquired,
                AcquiredRecords {
                    offsets,
                    delivery_count,
                },
                budget.mode,
            );
            if isolated.is_some() {
                return;
            }
        }
    }

    fn first_available(&self, offsets: &Range<Offset>) -> Option<(Range<Offset>, i16)> {
        let mut entries = self.entries(offsets);
        let (offsets, record) = entries.find(|(_, record)| record.state == RecordState::Available)?;
        Some((offsets, record.delivery_count))
    }

    /// Returns how many of these records may be delivered, with no others, if they have failed often. One record may
    /// crash its worker, and must not take its neighbours to the limit with it (H-6, BC-129).
    fn isolated_length(&self, offsets: &Range<Offset>, earlier_deliveries: i16) -> Option<i64> {
        let limit = self.config.delivery.delivery_count_limit;
        if earlier_deliveries < ((limit + 1) / 2).max(2) {
            None
        } else if earlier_deliveries >= limit - 1 {
            Some(1)
        } else {
            Some((length(offsets) / 2).max(1))
        }
    }

    /// Archives offsets that have no record to deliver. A member that holds one may still acknowledge it.
    fn skip(&mut self, offsets: Range<Offset>) {
        if offsets.is_empty() {
            return;
        }
        self.extend_window(offsets.end);
        let mut rest = offsets;
        while let Some((found, delivery_count)) = self.first_available(&rest) {
            rest.start = found.end;
            self.set(found, RecordState::Archived, delivery_count);
        }
    }
}

fn push_acquired(acquired: &mut Vec<AcquiredRecords>, next: AcquiredRecords, mode: AcquireMode) {
    let length_max = match mode {
        AcquireMode::BatchOptimized(batch_size) => batch_size,
        AcquireMode::RecordLimit => i64::MAX,
    };
    match acquired.last_mut() {
        Some(last)
            if last.offsets.end == next.offsets.start
                && last.delivery_count == next.delivery_count
                && length(&last.offsets) < length_max =>
        {
            last.offsets.end = next.offsets.end;
        }
        _ => acquired.push(next),
    }
}

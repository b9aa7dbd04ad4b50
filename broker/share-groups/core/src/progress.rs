//! The durable part of a share partition: its start offset, and the state of the records above it (H-2).

use std::ops::Range;

use ids::Offset;
use rangemap::RangeMap;

/// The stored state of a record. A record only moves to a later variant. Locks are not stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DeliveryState {
    Available,
    Acknowledged,
    /// The record must be written to the dead-letter topic.
    Archiving,
    Archived,
}

impl DeliveryState {
    /// Returns true if nothing is left to do for the record.
    #[must_use]
    pub fn is_complete(self) -> bool {
        matches!(self, Self::Acknowledged | Self::Archived)
    }
}

/// Consecutive records with the same stored state.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "PersisterStateBatch")]
pub struct StateBatch {
    pub offsets: Range<Offset>,
    pub state: DeliveryState,
    pub delivery_count: i16,
}

/// How far a share group has got in a partition, or a change of that.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    start: Option<Offset>,
    /// No range lies below `start`.
    batches: RangeMap<Offset, (DeliveryState, i16)>,
}

impl Progress {
    /// Creates the progress of a group that starts at this offset, or has not chosen one yet.
    #[must_use]
    pub fn starting_at(start: Option<Offset>) -> Self {
        Self {
            start,
            batches: RangeMap::new(),
        }
    }

    /// Creates a progress that has this start offset and this number of complete records, whose offsets are unknown.
    #[must_use]
    pub fn from_summary(start: Option<Offset>, complete_count: i64) -> Self {
        let mut progress = Self::starting_at(start);
        if let Some(start) = start {
            progress.add(StateBatch {
                offsets: start..Offset(start.0.saturating_add(complete_count)),
                state: DeliveryState::Archived,
                delivery_count: 0,
            });
        }
        progress
    }

    /// Returns the share-partition start offset. Every record below it is complete.
    #[must_use]
    #[doc(alias = "SPSO")]
    pub fn start(&self) -> Option<Offset> {
        self.start
    }

    /// Returns the states of the records, in offset order. A record without a state is available.
    pub fn batches(&self) -> impl Iterator<Item = StateBatch> {
        self.batches
            .iter()
            .map(|(offsets, &(state, delivery_count))| StateBatch {
                offsets: offsets.clone(),
                state,
                delivery_count,
            })
    }

    /// Returns the number of complete records at or above the start offset.
    #[must_use]
    #[doc(alias = "DeliveryCompleteCount")]
    pub fn complete_count(&self) -> i64 {
        let complete = self.batches().filter(|batch| batch.state.is_complete());
        complete.map(|batch| length(&batch.offsets)).sum()
    }

    /// Moves the start offset, unless it is already higher.
    pub fn advance_start(&mut self, start: Offset) {
        if self.start < Some(start) {
            self.start = Some(start);
            self.batches.remove(Offset(i64::MIN)..start);
        }
    }

    /// Forgets the records from this offset on, because the log has other ones there now.
    pub fn truncate(&mut self, end: Offset) {
        self.start = self.start.map(|start| start.min(end));
        if end.0 < i64::MAX {
            self.batches.remove(end..Offset(i64::MAX));
        }
        self.assert_invariants();
    }

    /// Returns the number of records in `log` that are not complete.
    #[must_use]
    pub fn lag(&self, log: Range<Offset>) -> i64 {
        let ahead = self.start.map_or(log.start, |start| start.max(log.start))..log.end;
        let complete = self.batches().filter(|batch| batch.state.is_complete());
        let complete = complete.map(|batch| length(&intersect(&batch.offsets, &ahead)));
        length(&ahead) - complete.sum::<i64>()
    }

    /// Sets the state of records, except for those that already have a later one.
    pub fn add(&mut self, batch: StateBatch) {
        let offsets = batch.offsets.start.max(self.start.unwrap_or(Offset::ZERO))..batch.offsets.end;
        if offsets.is_empty() {
            return;
        }
        let value = (batch.state, batch.delivery_count);
        let later = self
            .batches
            .overlapping(&offsets)
            .filter(|(_, known)| value < **known);
        let later: Vec<_> = later.map(|(range, known)| (range.clone(), *known)).collect();
        self.batches.insert(offsets, value);
        self.batches.extend(later);
    }

    /// Applies a change. The result does not depend on the order of changes, or on repeated ones.
    pub fn merge(&mut self, change: &Self) {
        if let Some(start) = change.start {
            self.advance_start(start);
        }
        change.batches().for_each(|batch| self.add(batch));
        self.assert_invariants();
    }

    fn assert_invariants(&self) {
        if let Some((first, _)) = self.batches.first_range_value() {
            assert!(
                self.start <= Some(first.start),
                "no range lies below the start offset"
            );
        }
    }
}

/// Returns the number of offsets in a range.
pub(super) fn length(offsets: &Range<Offset>) -> i64 {
    offsets.end.0.saturating_sub(offsets.start.0).max(0)
}

/// Returns the offsets that are in both ranges.
pub(super) fn intersect(first: &Range<Offset>, second: &Range<Offset>) -> Range<Offset> {
    first.start.max(second.start)..first.end.min(second.end)
}

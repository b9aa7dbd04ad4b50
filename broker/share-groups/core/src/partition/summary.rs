//! What an operator needs to know about a share partition.

use ids::Offset;

use super::in_flight::{DeliveryCounts, RecordState, SharePartition};
use crate::progress::length;

/// The record that holds the start offset back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OldestRecord {
    pub offset: Offset,
    pub state: RecordState,
    pub delivery_count: i16,
}

/// The in-flight records of a share partition, by state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InFlightSummary {
    pub available: i64,
    pub acquired: i64,
    pub archiving: i64,
    /// Acknowledged or archived, behind a record that is not.
    pub complete: i64,
    /// True if no new record is delivered until the start offset moves.
    pub is_window_full: bool,
    pub counts: DeliveryCounts,
    pub oldest: Option<OldestRecord>,
}

impl SharePartition {
    /// Summarizes the in-flight records.
    #[must_use]
    pub fn summary(&self) -> InFlightSummary {
        let mut summary = InFlightSummary {
            is_window_full: length(&self.window) >= self.config.delivery.in_flight_max,
            counts: self.counts,
            oldest: self
                .records
                .first_range_value()
                .map(|(offsets, record)| OldestRecord {
                    offset: offsets.start,
                    state: record.state.clone(),
                    delivery_count: record.delivery_count,
                }),
            ..InFlightSummary::default()
        };
        for (offsets, record) in self.records.iter() {
            *match record.state {
                RecordState::Available => &mut summary.available,
                RecordState::Acquired(..) => &mut summary.acquired,
                RecordState::Archiving(..) => &mut summary.archiving,
                RecordState::Acknowledged | RecordState::Archived => &mut summary.complete,
            } += length(offsets);
        }
        summary
    }
}

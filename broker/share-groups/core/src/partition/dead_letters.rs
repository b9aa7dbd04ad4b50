//! The records that wait for the dead-letter topic (H-14). A record is stored as archiving before its dead letter is
//! written, and as archived after. A failover in between repeats the dead letter, and never loses it.

use std::ops::Range;

use ids::Offset;

use super::in_flight::{DeadLetterCause, RecordState, SharePartition};
use crate::progress::length;

/// The number of records after which no more are added to one write to the dead-letter topic.
const RECORDS_PER_WRITE: i64 = 500;

/// Consecutive records for the dead-letter topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetters {
    pub offsets: Range<Offset>,
    pub delivery_count: i16,
    pub cause: DeadLetterCause,
}

impl SharePartition {
    /// Returns the next records to write to the dead-letter topic, in offset order.
    #[must_use]
    pub fn next_dead_letters(&self) -> Vec<DeadLetters> {
        let mut room = RECORDS_PER_WRITE;
        let mut found = Vec::new();
        for (offsets, record) in self.archiving.iter().flat_map(|offsets| self.entries(offsets)) {
            if let RecordState::Archiving(cause, change) = record.state
                && change <= self.writes.committed
            {
                let count = length(&offsets).min(room);
                found.push(DeadLetters {
                    offsets: offsets.start..Offset(offsets.start.0 + count),
                    delivery_count: record.delivery_count,
                    cause,
                });
                room -= count;
            }
            if room == 0 {
                break;
            }
        }
        found
    }

    /// Archives records from [`Self::next_dead_letters`]. Call it once for each.
    pub fn on_dead_letters_written(&mut self, written: &[DeadLetters]) {
        for letters in written {
            self.set(
                letters.offsets.clone(),
                RecordState::Archived,
                letters.delivery_count,
            );
        }
        self.assert_invariants();
    }
}

//! The events that lost or may have lost records. The metadata keeps each until an operator acknowledges it.

use std::ops::Range;

use ids::{MetadataOffset, PartitionId};

/// The data that a loss affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LossScope {
    /// A rollback, which may affect any partition.
    Metadata,
    Partition(PartitionId),
}

/// The unacknowledged events of one scope.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The end of the metadata when the latest event was decided.
    pub decided_at: MetadataOffset,
    /// The time of the latest event, in milliseconds since 1970.
    pub wall_time_ms: i64,
    /// A description of the latest event.
    pub cause: String,
    pub events: u32,
    /// The committed records that are known to be lost. Further ones may be.
    pub records: u64,
    /// The range that contains those records. An empty range gives only the offset from which records may be lost.
    pub offsets: Option<Range<i64>>,
}

impl Loss {
    /// Adds the events of an earlier loss in the same scope.
    #[must_use]
    pub fn after(mut self, earlier: Option<&Loss>) -> Self {
        if let Some(earlier) = earlier {
            self.events = self.events.saturating_add(earlier.events);
            self.records = self.records.saturating_add(earlier.records);
            let ranges = self.offsets.into_iter().chain(earlier.offsets.clone());
            self.offsets = ranges.reduce(|one, other| one.start.min(other.start)..one.end.max(other.end));
        }
        self
    }
}

/// A replica's report of committed records that its partition no longer has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LossReport {
    pub evidence: LossEvidence,
    pub offsets: Range<i64>,
}

/// The way in which a replica has learned of a loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LossEvidence {
    /// Its log ended below a checkpoint or a journal entry at startup, and the leader does not have the records either.
    ShortLog,
    /// It has truncated records below its high watermark, because the leader does not have them.
    Truncation,
    /// Its copy of the records is damaged, and no other replica has them.
    Damage,
}

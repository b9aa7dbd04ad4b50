//! The events that lost or may have lost records. The metadata keeps each until an operator acknowledges it.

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
}

impl Loss {
    /// Adds the events of an earlier loss in the same scope.
    #[must_use]
    pub fn after(mut self, earlier: Option<&Loss>) -> Self {
        if let Some(earlier) = earlier {
            self.events = self.events.saturating_add(earlier.events);
            self.records = self.records.saturating_add(earlier.records);
        }
        self
    }
}

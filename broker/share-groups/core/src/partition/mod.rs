//! A share partition: the delivery state machine of one share group at one partition leader, in one leader epoch.
//!
//! ```text
//!              acquire               accept
//!  Available ──────────► Acquired ──────────► Acknowledged
//!      ▲                   │  │
//!      └───────────────────┘  └─► Archiving ── dead letter written ──► Archived
//!     release, lock timeout     reject, or release at the delivery count limit
//! ```
//! Without a dead-letter topic, a record skips `Archiving`. The start offset moves over acknowledged and archived records.

mod acknowledge;
mod acquire;
mod dead_letters;
mod in_flight;
mod summary;
mod writes;

pub use acknowledge::{AcknowledgeRefusal, AcknowledgeType, Acknowledgement};
pub use acquire::{
    AcquireBudget, AcquireMode, AcquiredRecords, Availability, FetchBounds, LogBatch, LogBatches,
    MemoryPressure,
};
pub use dead_letters::DeadLetters;
pub use in_flight::{DeadLetterCause, DeliveryCounts, RecordState, SharePartition};
pub use summary::{InFlightSummary, OldestRecord};
pub use writes::{ChangeId, LEADER_LEASE, LEASE_EXPIRY};

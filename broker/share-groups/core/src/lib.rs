//! Share groups (KIP-932): the delivery of records at the partition leader, and the share coordinator that stores it.
//! The members of a share group are in [`groups_core`].
//!
//! ```text
//!  ShareFetch, ShareAcknowledge ─► session ─► SharePartition ── StateUpdate ──► Shard ──► __share_group_state
//!                                             (partition leader)                (share coordinator)
//! ```
//! The state of a record only moves forward, so the coordinator merges updates in any order and any number of times.
//! The leader therefore retries an update until it succeeds, and never rolls one back. Only the read of a new leader
//! discards states: those of records that an unclean election has removed from the log.
//!
//! This crate must not read a log. Only `encoding` and `error_codes` know Kafka's formats and error codes.
#![deny(clippy::unwrap_used)]

mod config;
mod coordinator;
pub mod encoding;
mod epoch_starts;
pub mod error_codes;
pub mod mutants;
mod partition;
mod progress;
mod record;
mod request;
mod session;
#[cfg(test)]
mod tests;

pub use config::{
    DEAD_LETTER_TOPIC_KEY, DeadLetterConfig, DeliverySettings, OffsetReset, ShareConfig, is_dead_letter_topic,
};
pub use coordinator::{Effect, PruneStep, Settings, Shard};
pub use epoch_starts::EpochStarts;
pub use partition::{
    AcknowledgeRefusal, AcknowledgeType, Acknowledgement, AcquireBudget, AcquireMode, AcquiredRecords,
    Availability, ChangeId, DeadLetterCause, DeadLetters, DeliveryCounts, FetchBounds, InFlightSummary,
    LEADER_LEASE, LEASE_EXPIRY, LogBatch, LogBatches, MemoryPressure, OldestRecord, RecordState,
    SharePartition,
};
pub use progress::{DeliveryState, Progress, StateBatch};
pub use record::{Record, SharePartitionKey, Snapshot, StateEpoch, StoredState, Update};
pub use request::{Operation, Refusal, Reply, Request, StateUpdate};
pub use session::{SessionEpoch, SessionKey, SessionRefusal, ShareSessions};

//! What coordinators of every kind are to a shell: a [`CoordinatorContext`] for each partition of their internal topics that this broker leads,
//! which is loaded, asked, and told what became of its writes.
//!
//! Decisions are [`crate::group`]'s and [`crate::transaction`]'s. Must not: make one, or read a log.

mod any_shard;
mod context;
mod partitioning;
#[cfg(test)]
mod tests;

pub use any_shard::{Effect, Record, Reply, Request, Settings, Shard, WriteEntry};
pub use context::{
    CommitStatus, CoordinatorChange, CoordinatorContext, CoordinatorContexts, CoordinatorUnavailable,
    commit_status, detect_pause, is_leader_in_epoch, load_end_offset, write_error_for, write_outcome_for,
};
pub use partitioning::{
    CoordinatorType, GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC, coordinator_partition,
    local_coordinator_partition, partition_for,
};

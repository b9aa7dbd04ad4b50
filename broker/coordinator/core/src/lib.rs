//! The interface between the shell and all coordinator types. Each internal topic partition that this broker leads has
//! a [`CoordinatorContext`], which the shell loads and then feeds with requests and write outcomes.
//!
//! The logic is in [`groups_core`], [`transactions_core`] and [`share_groups_core`]. This crate must not make their
//! decisions, or read a log.
#![deny(clippy::unwrap_used)]

mod any_shard;
mod context;
pub mod encoding;
pub mod error_codes;
mod final_replies;
pub mod mutants;
mod partitioning;
mod requests;
#[cfg(test)]
mod tests;

pub use any_shard::{Effect, Record, Reply, Request, Settings, Shard, WriteEntry};
pub use context::{
    CommitStatus, CoordinatorChange, CoordinatorContext, CoordinatorContexts, CoordinatorUnavailable,
    commit_status, detect_pause, is_leader_in_epoch, load_end_offset, write_error_for, write_outcome_for,
};
pub use metadata::internal_topics::{GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC};
pub use partitioning::{CoordinatorType, coordinator_partition, local_coordinator_partition, partition_for};
pub use requests::{
    AddToTransaction, AlterShareOffsets, CompleteTxn, CoordinatorRequest, DeleteGroup, DeleteOffsets,
    DeleteShareOffsets, DescribeClassicGroup, DescribeConsumerGroup, DescribeShareGroup,
    DescribeStreamsGroup, DescribeTransaction, EndTransaction, InitTransactions, ItemResults,
    ListActiveGroups, ListGroups, ListMirroredGroups, ListRequest, ListTransactions, TxnOffsetCommit,
};

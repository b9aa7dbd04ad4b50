//! The decisions of the group, transaction and share coordinators, and of the share partitions at their leaders.
//!
//! Like `broker-core`, this crate turns events into effects, which the shell executes. It must never contain I/O, clocks,
//! entropy, threads, async code, hash ordering, floats, or Kafka's wire types and error codes.
#![deny(clippy::unwrap_used)]

pub mod coordinator;
pub mod group;
pub mod mutants;
pub mod shard;
pub mod share;
pub mod transaction;

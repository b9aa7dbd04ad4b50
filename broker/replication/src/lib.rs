//! Replication: this broker as a follower, as a witness of other brokers, and with its ISR proposals as a leader.
//!
//! This crate must not make decisions. [`broker_core`] makes them.
#![deny(clippy::unwrap_used)]

pub mod alter_partition;
pub mod leader_offsets;
pub mod replica_fetcher;
pub mod witness;

//! Replication: this broker as a follower and a witness of other brokers, and its ISR proposals as a leader.
//!
//! This module must not make decisions. `broker_core::replica_fetcher`, [`broker_core::witness`] and
//! `broker_core::alter_partition` make the decisions.

pub mod alter_partition;
mod fetcher;
pub mod fetcher_pool;
pub mod leader_offsets;
pub mod request;
pub mod witness;

//! Replication apart from fetching: this broker as a witness of other brokers, and its ISR proposals as a leader.
//!
//! This module must not make decisions. [`broker_core::witness`] and [`broker_core::alter_partition`] make them.

pub mod alter_partition;
pub mod leader_offsets;
pub mod witness;

//! The cluster metadata: records, image, delta, feature levels and authorization.
//!
//! Reading order: [`record`] (the records), [`image`] (the resulting state), [`replay`] (applying records), [`batch`]
//! and [`codec`] (replication and encoding), [`snapshot`] and [`delta`] (passing state on).
//!
//! This crate is pure. It has no I/O, clocks, randomness, threads, async code, hash order, Kafka wire types or gRPC
//! types.
#![deny(clippy::unwrap_used)]

pub mod balancer;
pub mod batch;
pub mod codec;
pub mod delta;
pub mod diskless;
pub mod drain;
pub mod feature;
pub mod feature_update;
pub mod image;
pub mod internal_topics;
pub mod inventory;
pub mod load_report;
pub mod loss;
pub mod min_isr;
pub mod mirror;
pub mod mutant_macro;
#[cfg(feature = "mutants")]
pub mod mutants;
mod partition;
pub mod partition_index;
pub mod principal;
pub mod readiness;
pub mod reassignment_keys;
pub mod record;
pub mod recovery_quorum;
pub mod remote_log;
pub mod replay;
pub mod restart;
pub mod rollback;
pub mod schema_registry;
pub mod secret;
pub mod security;
mod security_protocol;
pub mod snapshot;
pub mod tiering;
pub mod topic_policy;
pub mod wal;
pub mod witness_report;

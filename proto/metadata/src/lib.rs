//! The cluster metadata: records, image, delta, configuration catalogue, feature levels and authorization.
//!
//! Reading order: [`record`] (the records), [`image`] (the resulting state), [`replay`] (applying records), [`batch`]
//! and [`codec`] (replication and encoding), [`snapshot`] and [`delta`] (passing state on), [`history`] and [`explain`]
//! (views for operators).
//!
//! This crate is pure. It has no I/O, clocks, randomness, threads, async code, hash order, Kafka wire types or gRPC
//! types.
#![deny(clippy::unwrap_used)]

pub mod balancer;
pub mod batch;
pub mod codec;
pub mod config;
pub mod delta;
pub mod diskless;
mod drain;
pub mod explain;
pub mod feature;
pub mod feature_update;
pub mod history;
pub mod image;
pub mod internal_topics;
pub mod inventory;
pub mod java_regex;
pub mod kerberos_rules;
pub mod load_report;
pub mod loss;
pub mod min_isr;
pub mod mirror;
pub mod mutant_macro;
#[cfg(feature = "mutants")]
pub mod mutants;
mod partition;
pub mod partition_index;
pub mod policy_checker;
pub mod principal;
pub mod readiness;
pub mod reassignment_keys;
pub mod record;
pub mod recovery_quorum;
pub mod remote;
pub mod replay;
pub mod restart;
pub mod rollback;
pub mod schema_registry;
mod secret;
pub mod security;
mod security_protocol;
pub mod snapshot;
pub mod tiering;
pub mod topic_policy;
pub mod wal;
pub mod what_if;
pub mod witness_report;

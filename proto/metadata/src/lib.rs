//! What the cluster *is*, and how a record changes it: ids, records, image, delta, configuration catalogue,
//! feature levels, and who may do what.
//!
//! Reading order: [`record`] (what is said), [`image`] (what it adds up to), [`replay`] (how), [`batch`] and
//! [`codec`] (how it is carried), [`snapshot_records`] and [`delta`] (how it is handed on), [`history`] and
//! [`explain`] (how people look at it).
//!
//! Pure. Never here: IO, clocks, entropy, threads, async, hash order, Kafka wire types, gRPC types.
#![deny(clippy::unwrap_used)]

pub mod batch;
pub mod codec;
pub mod config;
pub mod delta;
pub mod explain;
pub mod feature;
pub mod feature_update;
pub mod history;
pub mod image;
pub mod mutant_macro;
#[cfg(feature = "mutants")]
pub mod mutants;
mod partition;
pub mod partition_index;
pub mod principal;
pub mod reassignment_keys;
pub mod record;
pub mod replay;
pub mod security;
pub mod snapshot;
pub mod what_if;
pub mod witness_report;

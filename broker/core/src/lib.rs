//! The broker's decision logic: replicas, ISRs, high watermarks, produce waiters, fetching, metadata loading, the
//! broker lifecycle and response ordering on a connection.
//!
//! Every module is a state machine or a pure function that turns events into effects. The shell executes the effects
//! and reports the results. This crate must never contain I/O, clocks, entropy, threads, async code, hash ordering,
//! floats, Kafka's wire types and error codes, the log's types or gRPC types. Time is passed in as [`time::Moment`],
//! and randomness as an argument.
#![deny(clippy::unwrap_used)]

pub mod alter_partition;
pub mod copy_search;
pub mod fetch;
pub mod fetch_session;
pub mod leader_hint;
pub mod lifecycle;
pub mod log_gap;
pub mod log_ownership;
pub mod log_reports;
pub mod log_trust;
pub mod metadata_loader;
pub mod mutants;
pub mod offsets;
pub mod outage;
pub mod pipeline;
pub mod produce;
pub mod producer_ids;
pub mod quota;
pub mod replica;
pub mod replica_changes;
pub mod replica_fetcher;
pub mod replication_quota;
pub mod role_changes;
pub mod rollback;
pub mod short_log;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
pub mod truncation_loss;
pub mod witness;

//! The data plane's decisions: replicas, in-sync sets, watermarks, waiters, fetching, following the metadata, groups,
//! transactions, the broker's life, logins and the order of answers on a connection.
//!
//! Every module is a step machine or a pure decision: something happened, so this must be done. The shell carries the
//! effects out and reports back. Pure. Never here: IO, clocks, entropy, threads, async, hash order, floats, Kafka's
//! wire types and error codes, the log's types, gRPC types. Time enters as [`time::Moment`], chance as an argument.
#![deny(clippy::unwrap_used)]

pub mod alter_partition;
pub mod coordinator;
pub mod fetch;
pub mod fetch_session;
pub mod group;
pub mod leader_hint;
pub mod lifecycle;
pub mod log_ownership;
pub mod log_reports;
pub mod metadata_loader;
pub mod mutants;
pub mod offsets;
pub mod pipeline;
pub mod produce;
pub mod producer_ids;
pub mod quota;
pub mod readiness;
pub mod replica;
pub mod replica_changes;
pub mod replica_fetcher;
pub mod replication_quota;
pub mod sasl;
pub mod shard;
#[cfg(test)]
mod testing;
pub mod transaction;
pub mod witness;

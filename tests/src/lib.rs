//! The test harness: real processes, real clients, network partitions, load, and the oracle that checks the results.
//!
//! Shared by the end-to-end tests and `cargo show`. It starts, breaks, queries and compares; it must never contain
//! logic of the cluster, and nothing that ships may depend on it.
#![deny(clippy::unwrap_used)]

pub mod acceptance;
pub mod binaries;
pub mod certificates;
pub mod chart;
pub mod client_config;
pub mod clients;
pub mod cluster;
pub mod conformance;
pub mod connect;
pub mod console;
pub mod consumers;
pub mod disk;
pub mod diskless;
pub mod dump;
pub mod http_probe;
pub mod kafka;
pub mod librdkafka_metadata;
pub mod load;
pub mod mirror;
pub mod namespace;
pub mod oauth_server;
pub mod process;
pub mod queries;
pub mod quorum;
pub mod raw;
pub mod scenarios;
pub mod share_member;
pub mod streams_member;
pub mod telemetry;
pub mod tiered;
pub mod toolchains;
pub mod verified_load;
pub mod wait;

pub use sim::oracle;

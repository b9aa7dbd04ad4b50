//! The test harness: real processes, a client that sends raw requests, network partitions, and the scenarios built from them.
//!
//! It needs no program but Millrace's own; `interop` adds the outside clients and tools. It starts, breaks, queries and
//! compares. It must never contain logic of the cluster, and nothing that ships may depend on it.
#![deny(clippy::unwrap_used)]

pub mod apache_kafka;
pub mod binaries;
pub mod certificates;
pub mod client_config;
pub mod clients;
pub mod cluster;
pub mod console;
pub mod disk;
pub mod diskless;
pub mod dump;
pub mod fixtures;
pub mod http_probe;
pub mod load;
pub mod mirror;
pub mod oauth_server;
pub mod process;
pub mod queries;
pub mod quorum;
pub mod raw;
pub mod scenarios;
pub mod schemas;
pub mod share_member;
pub mod streams_member;
pub mod telemetry;
pub mod tiered;
pub mod wait;

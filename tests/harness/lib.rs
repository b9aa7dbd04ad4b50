//! The harness of the process tests: clusters of real processes, a client that sends raw requests, faults, and outside tools.
//!
//! It starts, breaks, queries and compares. It must never contain logic of the cluster, and nothing that ships may depend on it.
#![deny(clippy::unwrap_used)]

pub mod apache_kafka;
pub mod binaries;
pub mod certificates;
pub mod cli;
pub mod client_config;
pub mod clients;
pub mod cluster;
pub mod console;
#[cfg(feature = "extended")]
pub mod controllers;
pub mod disk;
pub mod diskless;
pub mod drill_output;
pub mod dump;
pub mod error_codes;
#[cfg(feature = "extended")]
pub mod fake_broker;
#[cfg(feature = "extended")]
pub mod fake_controller;
pub mod findings;
pub mod hooks;
pub mod http_probe;
pub mod load;
pub mod local_cluster;
#[cfg(feature = "extended")]
pub mod namespace;
pub mod oauth_server;
pub mod orders;
pub mod process;
pub mod queries;
pub mod quorum;
pub mod raw;
pub mod session;
#[cfg(feature = "extended")]
pub mod single_broker;
pub mod tiered;
#[cfg(feature = "extended")]
pub mod tools;
pub mod wait;

pub use wait::TIMEOUT;

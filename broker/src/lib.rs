//! The broker: the sockets, lanes and files around `broker-core`, the log and the wire protocol.
//!
//! This crate is a shell that applies the core's decisions.
//!
//! This module must not contain a decision that the simulator should check, controller code, Kafka's wire format beyond
//! the handlers, or protobuf beyond `controller_client`, `replication` and `telemetry`.
#![deny(clippy::unwrap_used)]

mod auto_create;
mod cleaner;
mod connections;
mod controller_client;
mod coordinator;
mod damaged_records;
mod disk_read;
mod errors;
mod full_match;
mod handlers;
mod lanes;
mod leader_offsets;
mod log_mover;
mod metrics;
mod mirror;
mod net;
mod node;
mod peers;
mod quotas;
mod remote;
mod replication;
pub mod run;
mod share;
mod telemetry;
mod tiering;
mod transactions;

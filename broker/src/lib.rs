//! The broker: the sockets, threads and tasks around `broker-core`, `broker-storage` and the wire protocol.
//!
//! This crate is a shell that applies the core's decisions. Each folder imports only from those listed before it, and
//! `cargo tidy` checks that.
//!
//! The simulator runs the public modules under a seed. It replaces the threads, the sockets and the streams to the
//! controllers.
//!
//! This module must not contain controller code.
#![deny(clippy::unwrap_used)]

// The foundations, which know nothing of the node.
mod telemetry;

mod errors;

pub mod metrics;

pub mod quotas;

pub mod net;

pub mod peers;

pub mod controller_client;

pub mod coordinator;

mod lanes;

// The shared state.
pub mod node;

// The tasks that work on it.
mod auto_create;

mod audit_topic;

mod cleaner;

pub mod log_mover;

pub mod balancer;

pub mod tiering;

pub mod transactions;

mod replication;

pub mod share;

mod mirror;

mod schemas;

pub mod lifecycle;

pub mod outages;

pub mod services;

// The interfaces to clients and operators.
mod gauges;

pub mod handlers;

mod connections;

pub mod run;

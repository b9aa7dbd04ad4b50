//! The broker: sockets, lanes and files around the decisions of `broker-core`, the log and the wire.
//!
//! A shell: it carries out. What must never be in it: a decision that the simulator should judge, anything of the
//! controller, Kafka's bytes beyond the handlers, protobuf beyond `controllers` and `replication`.
#![deny(clippy::unwrap_used)]

mod cleaner;
mod clients;
mod controllers;
mod convert;
mod coordinator;
mod errors;
mod essential;
mod few;
mod handlers;
pub mod log_level;
mod metrics;
mod mover;
mod net;
mod node;
mod pause;
mod quotas;
mod replication;
pub mod run;
mod storage;
mod transactions;

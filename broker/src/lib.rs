//! The broker: sockets, lanes and files around the decisions of `broker-core`, the log and the wire.
//!
//! A shell: it carries out. What must never be in it: a decision that the simulator should judge, anything of the
//! controller, Kafka's bytes beyond the handlers, protobuf beyond `controllers` and `replication`.
#![deny(clippy::unwrap_used)]

mod cleaner;
mod connections;
mod controller_client;
mod convert;
mod coordinator;
mod critical_task;
mod errors;
mod handlers;
pub mod log_level;
mod log_mover;
mod metrics;
mod net;
mod node;
mod quotas;
mod replication;
pub mod run;
mod sleep;
mod small_future_set;
mod storage;
mod transactions;

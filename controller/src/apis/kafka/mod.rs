//! Serves Kafka's admin APIs on a controller listener, for tools that use `--bootstrap-controller` (KIP-919, R5.45).
//!
//! The handlers are those of the brokers. This module must not decide on a change.

mod connection;
mod context;
mod describe_cluster;
mod dispatch;

pub use connection::{CONNECTIONS_MAX, Rejection, serve};
pub use context::KafkaSettings;

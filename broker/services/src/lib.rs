//! The broker's background tasks, and the [`services::Services`] through which requests reach them.
//!
//! Each folder imports only from those listed before it, and `cargo tidy` checks that.
#![deny(clippy::unwrap_used)]

#[cfg(test)]
mod testing;

pub mod internal_topics;

pub mod auto_create;

pub mod cleaner;

pub mod log_mover;

pub mod remote_log;

pub mod transactions;

pub mod replication;

pub mod share;

pub mod mirror;

pub mod schema_registry;

pub mod lifecycle;

pub mod outages;

pub mod stalls;

pub mod services;

pub mod record_times;

pub mod gauges;

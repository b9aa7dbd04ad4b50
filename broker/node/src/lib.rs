//! The state that all handlers and tasks of a broker share ([`node::Node`]), and the components that it consists of.
//!
//! Each folder imports only from those listed before it, and `cargo tidy` checks that.
#![deny(clippy::unwrap_used)]

pub mod telemetry;

pub mod errors;

pub mod client_failures;

pub mod metrics;

pub mod quotas;

pub mod sockets;

pub mod peers;

pub mod controller_client;

pub mod coordinator;

pub mod node;

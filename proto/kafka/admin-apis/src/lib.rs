//! The parts of a Kafka protocol server that brokers and controllers share: SASL authentication, authorization, and the
//! handlers of the admin APIs, one file per API.
//!
//! A node implements [`AdminContext`] to run the handlers.
//!
//! This crate must not use sockets, or decide on a metadata change.
#![deny(clippy::unwrap_used)]

mod authorize;
pub mod authorized_operations;
pub mod cluster;
pub mod configs;
mod context;
pub mod errors;
pub mod forwarding;
pub mod full_match;
pub mod node_report;
pub mod response;
pub mod sasl;
pub mod security;
pub mod topic_names;
pub mod topics;

pub use authorize::{Authorize, record_denial};
pub use context::{AdminContext, ErrorResponse, LocalNode, NodeRole, wait_until_applied};

//! The shell of the schema registry, whose rules are in the crate [`schema_registry`].
//!
//! ```text
//!  http ─┐                ┌─ follower ◄─ log: the committed records of _schemas, from its leader
//!        ├─► service ─────┤
//!  CLI ──┘   (any broker) └─ writer (the leader only; the others forward) ─► append, acks=all
//! ```
//! Every broker decides a request on its own copy of the state, after catching up. Only a request that needs records goes to the
//! leader, which decides it again, one at a time.
#![deny(clippy::unwrap_used)]

mod audit_events;
mod authentication;
mod checker;
mod client;
mod follower;
pub mod gauges;
pub mod handlers;
pub mod http;
pub mod log;
mod losses;
mod peers;
pub mod problems;
mod seen_ids;
mod service;
mod topic;
mod writer;

pub use self::client::SchemaClient;
pub use self::service::{SchemaRegistry, to_response};

//! Finds damage in a broker's logs before a reader does, and repairs it from the other replicas.
//!
//! ```text
//! a read or the scrub ─► lane ─► heartbeat ─► the controller moves clients away
//!                         └────► supervisor ─► attempt ─► sources ─► lane swaps the new segments in
//! ```
//! The local log does the work on files, and `broker_core::copy_search` decides whether a copy is complete.
#![deny(clippy::unwrap_used)]

mod attempt;
pub mod handlers;
mod lane;
pub mod report;
pub mod scrub;
mod sources;
mod supervisor;

pub use supervisor::Repairer;

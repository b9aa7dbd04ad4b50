//! The shell of mirrors: the tasks that talk to a source cluster and execute the decisions of the crate [`mirror`].
//!
//! ```text
//!  supervisor ─► for each running mirror:
//!                 router ─► one fetcher for each broker of the source ─► lanes
//!                 sync   ─► topics (the controller), group_offsets ─► local_groups (the coordinators)
//! ```
//!
//! `source` and `queries` send the requests, `state` is what the tasks share, and `report` describes it. `reserved`
//! keeps clients from creating the topics that a mirror needs.
#![deny(clippy::unwrap_used)]

mod fetch_session;
mod fetcher;
pub mod gauges;
mod group_offsets;
pub mod handlers;
mod local_groups;
mod queries;
pub mod report;
pub mod reserved;
mod router;
pub mod source;
pub mod state;
pub mod supervisor;
pub mod sync;
mod topics;

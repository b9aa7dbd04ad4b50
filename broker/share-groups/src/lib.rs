//! The shell of share partitions. [`share_groups_core`] makes the decisions.
//!
//! ```text
//!  handlers ─► registry (sessions) ─► handle (a share partition under a lock) ◄─ driver (one task for each)
//!     └──────► fetch (reads the log, waits) ──┘                                   ├─► state_client ─► share coordinator
//!                                                                                 └─► dead_letters ─► partition leader
//! ```
//! A share partition is in memory only while a session uses it or it has something to write.
#![deny(clippy::unwrap_used)]

mod dead_letter_batch;
pub mod dead_letters;
pub mod driver;
pub mod fetch;
pub mod gauges;
pub mod handle;
pub mod handlers;
pub mod lag;
pub mod mutants;
pub mod registry;
pub mod state_api;
pub mod state_client;

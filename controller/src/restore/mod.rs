//! Restores an empty controller from a metadata backup.
//!
//! ```text
//! CLI ─► service ─► metadata.seed ─► restart ─► startup_recovery ─► Raft snapshot ─► ordinary election
//! ```
//!
//! `seed` is the backup with the Raft state that all controllers start from, and `replaceable` decides whether the
//! current log may be discarded for it. A running Raft node cannot change its cluster, so the seed is installed at the
//! next start.

mod replaceable;
pub mod seed;
mod service;

pub use service::{RestoreTarget, server};

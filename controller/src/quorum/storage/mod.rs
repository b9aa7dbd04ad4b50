//! The Raft log, the vote and the snapshots on disk.
//!
//! `log_store` and `state_machine` implement openraft's storage traits, and `open` loads them at startup. `writer` makes changes
//! durable through a [`log_backend`]. [`sync_checkpoint`] and `corruption` detect a store that has lost data, and
//! [`reserve`] keeps disk space for a full disk.

pub(super) mod corruption;
pub mod crash_test_store;
pub mod log_backend;
pub(super) mod log_store;
pub mod mem_backend;
pub(super) mod open;
pub mod reserve;
pub(super) mod rewrite_files;
pub mod sled_backend;
pub(super) mod sled_dir;
pub(super) mod snapshot_policy;
pub(super) mod snapshots;
pub(super) mod state_machine;
#[cfg(test)]
mod store_tests;
#[cfg(test)]
mod suite_tests;
pub mod sync_checkpoint;
pub(super) mod write_times;
pub(super) mod writer;

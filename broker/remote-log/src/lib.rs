//! Tiered storage and diskless topics: executes the steps of the `remote-log` crate, and reads across both tiers.
//!
//! ```text
//!  supervisor ─► leader (one task for each partition), wal, collector ─► commits, packs
//!  reads, scan, restart ── readers of the remote log
//!    └─► remote_storage (the cache) ─► client ─► identity_guard ─► the object store
//! ```
#![deny(clippy::unwrap_used)]

mod backoffs;
mod client;
mod collector;
mod commits;
pub mod gauges;
mod identity_guard;
mod leader;
mod limits;
mod object_store;
mod packs;
pub mod problems;
pub mod reads;
mod remote_storage;
pub mod restart;
pub mod scan;
mod storage;
pub mod supervisor;
mod wal;

pub use self::object_store::{ObjectStore, OpenStore};
pub use self::remote_storage::RemoteStorage;
pub use self::storage::Storage;

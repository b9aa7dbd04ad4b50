//! Tiered storage without I/O: the formats in the object store, and the decisions about what to copy, read and delete.
//! Kafka's equivalent is `RemoteLogManager`.
//!
//! ```text
//!  metadata image          object store
//!  pointer ──────────────► manifest ─┬─► newest segments
//!                                    └─► pages ─► older segments
//! ```
//!
//! Objects never change. A leader uploads segments and a new manifest, and then commits the pointer.
//!
//! - [`LeaderTask`] copies one partition, applies its retention and deletes its orphans.
//! - [`Collector`] verifies the store, keeps a copy of the metadata in it, and deletes the objects of deleted topics.
//! - [`WalManager`] writes the write-ahead log of a broker's diskless partitions, and takes them over.
//! - [`PackQueue`] combines the small uploads of diskless partitions into shared objects.
//! - [`RebuildPlan`] rebuilds a lost manifest from the segments.
//! - [`RemoteReader`] serves reads from the [`RemoteCache`], which lists the downloads that they need.
//!
//! This crate is pure. The broker and the simulator execute its steps.

#![deny(clippy::unwrap_used)]

mod cache;
mod collector;
mod commit_queue;
pub mod format;
mod health;
pub mod keys;
mod leader;
pub mod mutants;
mod pack_catalog;
mod pack_queue;
mod reader;
mod rebuild;
mod replica;
mod segment_chain;
mod settings;
mod stalled_deletions;
mod step;
mod wal;

pub use cache::{Download, Downloaded, RemoteCache, RemoteError, UnreadableObject};
pub use collector::{ClusterName, Collector, CollectorContext, CollectorStep};
pub use commit_queue::CommitQueue;
pub use health::{RequestKind, StoreHealth};
pub use leader::{CompactionStep, LeaderContext, LeaderStep, LeaderTask};
pub use pack_catalog::PackCatalog;
pub use pack_queue::PackQueue;
pub use reader::{Expiry, RemoteBatches, RemoteRead, RemoteReader};
pub use rebuild::{RebuildClient, RebuildError, RebuildPlan, VerifiedSegments};
pub use replica::{LocalLog, may_lead, remote_tier};
pub use settings::{CompactionPolicy, PackSettings, RemoteSettings, TopicPolicy, WalSettings};
pub use stalled_deletions::{StalledDeletion, StalledDeletions};
pub use step::{Outcome, StoreRequest, UndeletedObject};
pub use wal::{
    Appended, EncodeJob, FULL_BATCH_BYTES_MIN, LeadershipCheck, LocalReplica, LogCommand, REQUESTS_IN_FLIGHT,
    WalContext, WalManager, WalStatus, WalStep, WalTicket,
};

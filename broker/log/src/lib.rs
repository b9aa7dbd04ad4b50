//! Durable ordered batches: the log of one partition in Kafka's own files, over [`host::Disk`].
//!
//! One owner mutates a [`Log`]; any number of readers use its [`ReadView`], which never waits for the owner.
//! A [`LogDir`] is the directory that the partitions' directories lie in, with its lock, identity, checkpoints
//! and clean-shutdown marker. Everything here is synchronous; what must not run on the owner's thread is handed
//! out as a [`SyncJob`] or a [`Cleaning`].
//!
//! From the top down, and imports run down only:
//!
//! - `dir/`: the directory of many logs; `glance` and `dump` look at logs from outside;
//! - `recovery/`: opening a log, whatever the last process left;
//! - `log/`: appending, rolling, cutting, deleting, moving and syncing; reading without the owner;
//! - `cleaner/`: compaction, away from the owner;
//! - `producers/`: who wrote what, and the transactions that are open or were aborted;
//! - `segment/`: the files of one segment;
//! - `epochs`, `checkpoint`, `files`, `config`, `errors`, `types`: what all of them speak of.
//!
//! What must never be in it: replicas, in-sync sets, requests, error codes, async, a clock or a file system of
//! its own.
#![deny(clippy::unwrap_used)]

mod checkpoint;
mod cleaner;
mod config;
mod dir;
pub mod dump;
mod epochs;
mod errors;
mod files;
mod glance;
mod joints;
mod log;
#[cfg(feature = "mutants")]
pub mod mutants;
mod producers;
mod recovery;
mod segment;
mod types;

pub use checkpoint::CleanShutdown;
pub use cleaner::{
    Cleaned, CleanerLimits, Cleaning, KeyRoom, Pacer, Progress, Replacement, Tombstones, Wanted,
};
pub use config::{CleanupPolicy, Compaction, LogConfig, StoredCompression, TimestampKind};
pub use dir::{DirIdentity, DirOwner, LogDir, LogDirError, PartitionDir};
pub use epochs::{EpochEnd, EpochHistory, EpochStart};
pub use errors::{AppendError, AppendRefusal, CleaningStop, LogFault, ReadError, RecordError, RecordFlaw};
pub use files::LogHost;
pub use glance::Glance;
pub use log::{
    AbortedTransaction, ActiveProducer, AppendOutcome, Appended, Bounds, CopyProgress, DeletedSegment, Dirt,
    Due, FileSlice, FirstBatch, FollowerAppended, LeaderAppend, Log, LogCopy, Origin, ProduceVersionLimits,
    ReadView, Replaced, Retention, RetentionRule, SyncJob, SyncNeed, Synced, TimestampedOffset, WholeCopy,
    Writeback, check_payload,
};
pub use producers::{Entrant, Epochs, Guard, Guarded, InTransaction};
pub use recovery::{OpenReport, Opening, TailCut};
pub use types::{CoordinatorEpoch, ProducerEpoch, TopicPartition};

//! Durable ordered batches: the log of one partition in Kafka's own files, over [`host::Disk`].
//!
//! One owner mutates a [`Log`]; any number of readers use its [`ReadView`], which never waits for the owner.
//! A [`LogDir`] is the directory that the partitions' directories lie in, with its lock, identity, checkpoints
//! and clean-shutdown marker. Everything here is synchronous; what must not run on the owner's thread is handed
//! out as a [`SyncJob`] or a [`CleaningPass`].
//!
//! From the top down, and imports run down only:
//!
//! - `dir/`: the directory of many logs; `glance` and `dump` look at logs from outside;
//! - `recovery/`: opening a log, whatever the last process left;
//! - `log/`: appending, rolling, cutting, deleting, moving and syncing; reading without the owner;
//! - `cleaner/`: compaction, away from the owner;
//! - `producer_state/`: who wrote what, and the transactions that are open or were aborted;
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
mod errors;
mod files;
mod leader_epoch_cache;
mod log;
#[cfg(feature = "mutants")]
pub mod mutants;
mod producer_state;
mod recovery;
mod roll_markers;
mod segment;
mod summary;
mod types;

pub use checkpoint::CleanShutdown;
pub use cleaner::{
    CancelToken, CleanerLimits, CleanerStats, CleaningPass, CleaningProgress, OffsetMapSize,
    SegmentReplacement, ThrottleFn, TombstonePolicy,
};
pub use config::{CleanupPolicy, CompactionConfig, LogConfig, StoredCompression, TimestampKind};
pub use dir::{DirIdentity, DirOwner, LogDir, LogDirError, PartitionDir};
pub use errors::{
    AppendError, AppendRefusal, CleaningError, InvalidRecord, LogFault, ReadError, RecordError,
};
pub use files::LogHost;
pub use leader_epoch_cache::{EpochEnd, EpochEntry, LeaderEpochCache};
pub use log::{
    AbortedTransaction, ActiveProducer, AppendInfo, AppendOrigin, AppendOutcome, CleanableRange,
    CleaningReason, CompletedCopy, CopyProgress, DeletedSegment, DeletionReason, FileSlice, FirstBatch,
    FollowerAppendInfo, FutureLog, LeaderAppendParams, Log, LogBounds, ProduceVersionLimits, ReadView,
    ReplacedFiles, RetentionLimits, SyncAction, SyncJob, SyncReceipt, TimestampedOffset, Writeback,
    check_payload,
};
pub use producer_state::{EpochPolicy, TxnAppend, TxnProducer, VerificationGuard, VerificationStatus};
pub use recovery::{OpenOptions, OpenReport, TruncatedTail};
pub use summary::LogSummary;
pub use types::{CoordinatorEpoch, ProducerEpoch, TopicPartition};

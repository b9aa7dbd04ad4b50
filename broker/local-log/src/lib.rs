//! Durable, ordered record batches: the log of one partition in Kafka's file formats, over [`host::Disk`].
//!
//! One owner mutates a [`Log`]. Any number of readers use its [`ReadView`], which never waits for the owner. A
//! [`LogDir`] contains the partition directories, and has a lock, an identity, checkpoints and a clean shutdown marker.
//! Everything is synchronous. Work that must not run on the owner's thread is handed out as a [`SyncJob`] or a
//! [`CleaningPass`].
//!
//! The modules, from the top down; each imports only from those below it:
//!
//! - `dir/`: a log directory; `summary` and `dump` inspect logs from outside;
//! - `recovery/`: opening a log, whatever state the last process left;
//! - `log/`: appending, rolling, truncating, deleting, moving, syncing, reading and repairing;
//! - `journal/`: one sync for the appends of many logs;
//! - `cleaner/`: compaction, off the owner's thread;
//! - `producer_state/`: producer sequences, and open and aborted transactions;
//! - `segment/`: the files of one segment;
//! - `leader_epoch_cache`, `checkpoint`, `segment_checkpoint`, `files`, `config`, `errors`, `types`: shared basics.
//!
//! This crate must never contain replicas, ISRs, requests, error codes, async code, or its own clock or file system.
#![deny(clippy::unwrap_used)]

mod checkpoint;
mod cleaner;
mod config;
mod dir;
pub mod dump;
mod empty_file;
mod errors;
mod files;
mod journal;
mod leader_epoch_cache;
mod log;
#[cfg(feature = "mutants")]
pub mod mutants;
mod producer_state;
mod recovery;
mod roll_markers;
mod segment;
mod segment_checkpoint;
mod summary;
mod truncated;
mod types;

pub use checkpoint::{CleanShutdown, CommittedEpoch};
pub use cleaner::{
    CancelToken, CleanerLimits, CleanerStats, CleaningPass, CleaningProgress, OffsetMapSize,
    SegmentReplacement, ThrottleFn, TombstonePolicy,
};
pub use config::{CleanupPolicy, CompactionConfig, LogConfig, RemoteTier, StoredCompression, TimestampKind};
pub use dir::{DirIdentity, DirOwner, LogDir, LogDirError, PartitionDir, StoredEnd};
pub use errors::{
    AppendError, AppendRefusal, CleaningError, InvalidRecord, LogFault, ReadError, RecordError,
};
pub use files::LogHost;
pub use journal::{Journal, JournalEntry};
pub use leader_epoch_cache::{EpochEnd, EpochEntry, LeaderEpochCache};
pub use log::{
    AbortedTransaction, ActiveProducer, AppendInfo, AppendOrigin, AppendOutcome, BatchBuffer, BatchList,
    CleanableRange, CleaningReason, ClosedSegment, CompletedCopy, CopyProgress, DamagedSegment,
    DeletedSegment, DeletionReason, EmptyTail, FileSlice, FirstBatch, FollowerAppendInfo, FullScan,
    FutureLog, KeptTail, LeaderAppendParams, ListLimits, ListedBatch, Log, LogBounds, LogExcerpt, LogTail,
    MissingRange, ProduceVersionLimits, ReadView, RepairScope, RepairStart, ReplacedFiles, RestartPoint,
    RetentionLimits, RetryRules, ScratchEnvironment, ScratchLog, SegmentRepair, SegmentRewrite, SegmentScan,
    Sidecar, SliceCheck, SyncAction, SyncJob, SyncReceipt, TimestampedOffset, Writeback, check_payload,
    mirrored_header,
};
pub use producer_state::{EpochPolicy, TxnAppend, TxnProducer, VerificationGuard, VerificationStatus};
pub use recovery::{OpenOptions, OpenReport, TruncatedTail};
pub use segment::{AbortedTxn, Cached, Harm};
pub use segment_checkpoint::Gap;
pub use summary::LogSummary;
pub use truncated::{TRUNCATED_SUFFIX, TruncatedFile};
pub use types::{CoordinatorEpoch, ProducerEpoch, TopicPartition};

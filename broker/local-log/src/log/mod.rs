//! The log of one partition as its single owner sees it: segments, offsets, and the snapshot for readers. Kafka's
//! equivalent is `UnifiedLog`.
//!
//! Appending, truncation, retention, compaction, syncing and reading have their own modules. This module must not know
//! the client, or wait for a disk beyond the single write of an append.

mod active;
mod append;
mod batch_buffer;
mod batch_list;
mod checked_read;
mod cleanable;
mod cleaner_state;
mod consumer_read;
mod create;
mod damage;
mod delete_horizon;
mod diskless;
mod duplicates;
mod excerpt;
mod file_slice;
mod full_scan;
mod future_log;
mod gaps;
mod journal_state;
mod journaling;
mod keep_truncated;
mod leader_epoch_checkpoint;
mod mirror;
mod repair;
mod replace;
mod retention;
mod retention_policy;
mod rewrite_unsynced;
mod roll;
mod scratch;
mod shared;
mod sidecar_files;
mod slice_check;
mod sync;
mod sync_state;
mod tiering;
mod transactions;
mod truncate;
mod validate;
mod view;
mod writeback;

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arc_swap::ArcSwap;
use host::WallMs;

use self::cleaner_state::CleanerState;
use self::journal_state::JournalState;
use self::shared::Shared;
use self::sync_state::{SyncState, UnsyncedFiles};
use self::view::LogSnapshot;
use crate::config::LogConfig;
use crate::errors::LogFault;
use crate::files::LogHost;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::producer_state::{ProducerStateTable, VerificationGuards};
use crate::segment::Segment;
use crate::segment::txn_index_checkpoint::TxnIndexChecksums;
use crate::segment_checkpoint::Gap;
use ids::{LeaderEpoch, Offset, TopicId};

pub(crate) use self::active::{ActiveSegment, RollTimestamp};
pub use self::append::{AppendInfo, AppendOutcome, FollowerAppendInfo, LeaderAppendParams, SyncAction};
pub use self::batch_buffer::BatchBuffer;
pub use self::batch_list::{BatchList, ListLimits, ListedBatch};
pub use self::cleanable::{CleanableRange, CleaningReason};
pub use self::consumer_read::EmptyTail;
pub(crate) use self::create::create_log_files;
pub use self::damage::DamagedSegment;
pub use self::duplicates::RetryRules;
pub use self::excerpt::{ClosedSegment, LogExcerpt, LogTail};
pub use self::file_slice::FileSlice;
pub use self::full_scan::FullScan;
pub use self::future_log::{CompletedCopy, CopyProgress, FutureLog};
pub use self::keep_truncated::KeptTail;
pub(crate) use self::leader_epoch_checkpoint::write_epochs;
pub use self::mirror::mirrored_header;
pub use self::repair::{
    MissingRange, RepairScope, RepairStart, SegmentRepair, SegmentRewrite, SegmentScan, Sidecar,
};
pub use self::replace::ReplacedFiles;
pub use self::retention::DeletedSegment;
pub use self::retention_policy::{DeletionReason, RetentionLimits};
pub use self::scratch::{ScratchEnvironment, ScratchLog};
pub(crate) use self::sidecar_files::read_snapshot;
pub use self::slice_check::SliceCheck;
pub use self::sync::{SyncJob, SyncReceipt};
pub(crate) use self::sync_state::DirState;
pub use self::tiering::RestartPoint;
pub use self::transactions::ActiveProducer;
pub(crate) use self::validate::record_timestamp;
pub use self::validate::{AppendOrigin, ProduceVersionLimits, check_payload};
pub use self::view::{AbortedTransaction, FirstBatch, LogBounds, ReadView, TimestampedOffset};
pub use self::writeback::Writeback;

/// The log of one partition.
#[doc(alias = "UnifiedLog")]
#[doc(alias = "LocalLog")]
pub struct Log {
    host: LogHost,
    dir: PathBuf,
    config: LogConfig,
    topic_id: Option<TopicId>,
    /// Oldest first, and never empty. The last one is active.
    segments: Vec<Arc<Segment>>,
    active: ActiveSegment,
    bounds: LogBounds,
    /// Everything below this offset is durable.
    recovery_point: Offset,
    /// The records below this offset are durable, in their segments or in the journal. Their indexes may not be.
    synced_records_end: Offset,
    journal: JournalState,
    /// True if a power loss may bring back a removed journal marker, whether or not the log has a new one.
    has_unsynced_marker_removal: bool,
    /// True if a power loss may bring back records that an earlier process has truncated.
    may_have_unsynced_truncation: bool,
    epochs: Arc<LeaderEpochCache>,
    epoch_checkpoint: EpochCheckpointState,
    producers: ProducerStateTable,
    guards: VerificationGuards,
    /// The contents of `txnindex-checkpoint`.
    txn_checksums: TxnIndexChecksums,
    /// Lowest first. `None` if there is no gap.
    gaps: Option<Arc<[Gap]>>,
    /// The CRC-32C of the segment checkpoint's text, which is empty without a file. `None` if it is unknown.
    segment_checkpoint_crc: Option<u32>,
    /// The offset of the newest producer snapshot.
    snapshot_offset: Option<Offset>,
    unsynced: UnsyncedFiles,
    /// Incremented on truncation, which invalidates syncs that started earlier.
    generation: u64,
    identity_state: IdentityState,
    sidecar_state: SidecarState,
    sync_state: Arc<SyncState>,
    cleaner_state: CleanerState,
    /// False once a listing has found none, so that retention need not list the directory again.
    may_have_truncated_files: bool,
    /// No empty batch is at or above this offset.
    empty_batches_below: Offset,
    /// The remaining renames of a segment replacement, in order. Empty unless a rename failed.
    pending_renames: VecDeque<PendingRename>,
    published: Arc<ArcSwap<LogSnapshot>>,
    shared: Arc<Shared>,
}

/// The durability of the directory's `partition.metadata`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum IdentityState {
    /// The log has no directory yet.
    Absent,
    /// Not synced yet. A power loss may remove it, but the log has no records to lose.
    Written,
    Durable,
}

/// The state of `leader-epoch-checkpoint`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EpochCheckpointState {
    /// The file has at least every epoch that has a record.
    Current,
    /// The file lacks the newest epoch, which has no record yet, or a change that did not fit on a full disk.
    Stale,
}

/// The reliability of syncing the sidecar files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SidecarState {
    /// A sync makes them durable.
    Trusted,
    /// An earlier process wrote them, and its sync may have failed. They must be rewritten before a sync is reliable.
    NeedsRewrite,
}

impl std::fmt::Debug for Log {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Log")
            .field("dir", &self.dir)
            .field("bounds", &self.bounds)
            .finish_non_exhaustive()
    }
}

/// A file rename that has not been done yet.
#[derive(Debug)]
struct PendingRename {
    from: PathBuf,
    to: PathBuf,
}

impl Log {
    pub(crate) fn from_parts(parts: LogParts) -> Log {
        let epochs = Arc::new(parts.epochs);
        // The identity of a log with records was synced before its first append.
        let identity = if parts.segments.iter().all(|segment| segment.size() == 0) {
            IdentityState::Written
        } else {
            IdentityState::Durable
        };
        let end_position = parts.segments[parts.segments.len() - 1].size();
        let snapshot = LogSnapshot {
            segments: parts.segments.clone().into(),
            bounds: parts.bounds,
            end_position,
            epochs: epochs.clone(),
            batch_bytes_max: parts.config.batch_bytes_max(),
            index_interval_bytes: parts.config.index_interval_bytes,
            is_diskless: parts.config.is_diskless(),
            empty_batches_below: Offset::ZERO,
            gaps: None,
        };
        Log {
            host: parts.host,
            dir: parts.dir,
            config: parts.config,
            topic_id: parts.topic_id,
            segments: parts.segments,
            active: parts.active,
            bounds: parts.bounds,
            recovery_point: parts.recovery_point,
            synced_records_end: Offset::ZERO,
            journal: JournalState::Unmarked,
            has_unsynced_marker_removal: false,
            may_have_unsynced_truncation: false,
            epochs,
            epoch_checkpoint: parts.epoch_checkpoint,
            producers: parts.producers,
            guards: VerificationGuards::default(),
            txn_checksums: parts.txn_checksums,
            gaps: (!parts.gaps.is_empty()).then(|| parts.gaps.into()),
            segment_checkpoint_crc: Some(parts.segment_checkpoint_crc),
            unsynced: UnsyncedFiles {
                dir_state: parts.dir_state,
                ..UnsyncedFiles::default()
            },
            snapshot_offset: parts.snapshot_offset,
            generation: 0,
            identity_state: identity,
            sidecar_state: SidecarState::Trusted,
            sync_state: Arc::default(),
            cleaner_state: CleanerState::default(),
            may_have_truncated_files: true,
            empty_batches_below: Offset::ZERO,
            pending_renames: VecDeque::new(),
            published: Arc::new(ArcSwap::from_pointee(snapshot)),
            shared: Arc::default(),
        }
    }

    /// Returns the topic ID, or `None` if `partition.metadata` is missing or unreadable.
    pub fn topic_id(&self) -> Option<TopicId> {
        self.topic_id
    }

    /// Returns the log's directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Returns the log's configuration.
    pub fn config(&self) -> &LogConfig {
        &self.config
    }

    /// Replaces the configuration, effective from the next append. A change of the compaction settings cancels a
    /// running pass (BC-101).
    pub fn update_config(&mut self, config: LogConfig) {
        if (config.cleanup, config.compaction) != (self.config.cleanup, self.config.compaction) {
            self.cleaner_state.abort();
        }
        self.config = config;
        self.publish_snapshot();
    }

    /// Returns a handle for readers.
    pub fn view(&self) -> ReadView {
        ReadView {
            current: self.published.clone(),
            shared: self.shared.clone(),
        }
    }

    /// Returns the log's boundary offsets.
    pub fn bounds(&self) -> LogBounds {
        self.bounds
    }

    /// Returns the log start offset.
    pub fn log_start(&self) -> Offset {
        self.bounds.log_start
    }

    /// Returns the log end offset.
    pub fn log_end(&self) -> Offset {
        self.bounds.log_end
    }

    /// Returns the recovery point, below which everything is durable.
    pub fn recovery_point(&self) -> Offset {
        self.recovery_point
    }

    /// Returns the offset below which the records survive a power loss. It is at least the recovery point.
    pub fn synced_end(&self) -> Offset {
        self.synced_records_end.max(self.recovery_point)
    }

    /// Returns the newest leader epoch.
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.latest()
    }

    /// Returns the leader epoch of the last record.
    pub fn last_written_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs
            .last_written(self.bounds.log_end)
            .map(|entry| entry.epoch)
    }

    fn mark_unsynced(&mut self, path: PathBuf) {
        self.unsynced.dir_state = DirState::Changed;
        if !self.unsynced.paths.contains(&path) {
            self.unsynced.paths.push(path);
        }
    }

    /// Publishes the high watermark and the last stable offset to readers.
    ///
    /// # Panics
    /// Unless `last_stable ≤ high_watermark ≤ log_end`, which indicates a bug in the caller.
    pub fn publish(&mut self, high_watermark: Offset, last_stable: Offset) {
        assert!(
            high_watermark <= self.bounds.log_end,
            "the high watermark must not exceed the log end offset"
        );
        assert!(
            last_stable <= high_watermark,
            "the last stable offset must not exceed the high watermark"
        );
        self.bounds.high_watermark = high_watermark;
        self.bounds.last_stable = last_stable;
        self.producers.on_high_watermark(high_watermark);
        self.publish_snapshot();
    }

    /// Returns the last stable offset for a high watermark: the start of the first transaction that is open, or whose
    /// marker is at or above the high watermark. It is at least the log start offset (F-7).
    pub fn last_stable_offset(&self, high_watermark: Offset) -> Offset {
        let unstable = self
            .producers
            .first_unstable_offset(high_watermark)
            .unwrap_or(high_watermark);
        #[cfg(feature = "mutants")]
        if crate::mutants::stable_past_open_transaction() {
            return high_watermark;
        }
        unstable
            .min(high_watermark)
            .max(self.bounds.log_start.min(high_watermark))
    }

    fn publish_snapshot(&self) {
        let published = self.published.load();
        let same = published.segments.len() == self.segments.len()
            && published
                .segments
                .iter()
                .zip(&self.segments)
                .all(|(a, b)| Arc::ptr_eq(a, b));
        self.publish_segments(if same {
            published.segments.clone()
        } else {
            self.segments.clone().into()
        });
    }

    fn publish_segments(&self, segments: Arc<[Arc<Segment>]>) {
        self.published.store(Arc::new(LogSnapshot {
            segments,
            bounds: self.bounds,
            end_position: self.active_segment().size(),
            epochs: self.epochs.clone(),
            batch_bytes_max: self.config.batch_bytes_max(),
            index_interval_bytes: self.config.index_interval_bytes,
            is_diskless: self.config.is_diskless(),
            empty_batches_below: self.empty_batches_below,
            gaps: self.gaps.clone(),
        }));
    }

    fn active_segment(&self) -> &Arc<Segment> {
        self.segments.last().expect("a log must always have a segment")
    }

    /// Expires idle producers (T-9).
    pub fn expire_producers(&mut self, now: WallMs) {
        self.guards.expire(now, self.config.producer_id_expiration_ms);
        self.producers.expire(now, self.config.producer_id_expiration_ms);
    }

    /// Returns true if any segment file is open.
    pub fn has_open_files(&self) -> bool {
        self.segments.iter().any(|segment| segment.log.is_open())
    }

    /// Like [`Log::release_idle`], for one of thousands of logs that were just opened. The indexes of a single short
    /// segment stay in memory until the log is synced or closed.
    ///
    /// # Errors
    /// As for [`Log::release_idle`].
    pub fn release_after_open(&mut self) -> Result<(), LogFault> {
        match self.segments.as_slice() {
            [only] if only.is_short() => only.release(),
            _ => self.release_idle()?,
        }
        Ok(())
    }

    /// Releases file handles and cached indexes. The next read or append reopens what it needs.
    ///
    /// # Errors
    /// I/O errors from writing index entries first. Entries that do not fit on a full disk stay in memory, and all
    /// handles are released anyway.
    pub fn release_idle(&mut self) -> Result<(), LogFault> {
        self.apply_pending_renames()?;
        let mut released = Ok(());
        for segment in &self.segments {
            let unloaded = if self.has_directory() {
                segment.unload()
            } else {
                Ok(())
            };
            segment.release();
            released = released.and(unloaded);
        }
        released
    }
}

/// The parts from which a [`Log`] is built.
pub(crate) struct LogParts {
    pub host: LogHost,
    pub dir: PathBuf,
    pub config: LogConfig,
    pub topic_id: Option<TopicId>,
    pub segments: Vec<Arc<Segment>>,
    pub active: ActiveSegment,
    pub bounds: LogBounds,
    pub recovery_point: Offset,
    pub epochs: LeaderEpochCache,
    pub epoch_checkpoint: EpochCheckpointState,
    pub producers: ProducerStateTable,
    pub txn_checksums: TxnIndexChecksums,
    pub gaps: Vec<Gap>,
    pub segment_checkpoint_crc: u32,
    pub snapshot_offset: Option<Offset>,
    pub dir_state: DirState,
}

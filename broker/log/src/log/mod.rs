//! The log of one partition, as its one owner sees it: its parts, its bounds, and what readers get to see.
//!
//! Appending, cutting, deleting, cleaning and syncing are in modules of their own, and so is what readers do without the owner. Must
//! not: know who asks, or wait for a disk beyond the one write of an append.

mod active;
mod append;
mod cleanable;
mod cleaner_state;
mod future_log;
mod leader_epoch_checkpoint;
mod replace;
mod retention;
mod retention_policy;
mod rewrite_unsynced;
mod roll;
mod sidecar_files;
mod sync;
mod sync_state;
mod transactions;
mod truncate;
mod validate;
mod view;
mod writeback;

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use arc_swap::ArcSwap;
use host::{OpenMode, WallMs};

use self::cleaner_state::CleanerState;
use self::sync_state::{SyncState, UnsyncedFiles};
use self::view::LogSnapshot;
use crate::checkpoint;
use crate::config::LogConfig;
use crate::errors::LogFault;
use crate::files::{LogHost, PARTITION_METADATA, replace_unsynced};
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::producer_state::{ProducerStateTable, VerificationGuards};
use crate::segment::Segment;
use crate::segment::txn_index_checkpoint::TxnIndexChecksums;
use ids::{LeaderEpoch, Offset, TopicId};

pub(crate) use self::active::{ActiveSegment, RollTimestamp};
pub use self::append::{AppendInfo, AppendOutcome, FollowerAppendInfo, LeaderAppendParams, SyncAction};
pub use self::cleanable::{CleanableRange, CleaningReason};
pub use self::future_log::{CompletedCopy, CopyProgress, FutureLog};
pub(crate) use self::leader_epoch_checkpoint::write_epochs;
pub use self::replace::ReplacedFiles;
pub use self::retention::DeletedSegment;
pub use self::retention_policy::{DeletionReason, RetentionLimits};
pub(crate) use self::sidecar_files::read_snapshot;
pub use self::sync::{SyncJob, SyncReceipt};
pub(crate) use self::sync_state::DirState;
pub use self::transactions::ActiveProducer;
pub(crate) use self::validate::record_timestamp;
pub use self::validate::{AppendOrigin, ProduceVersionLimits, check_payload};
pub use self::view::{AbortedTransaction, FileSlice, FirstBatch, LogBounds, ReadView, TimestampedOffset};
pub use self::writeback::Writeback;

/// The log of one partition.
#[doc(alias = "UnifiedLog")]
#[doc(alias = "LocalLog")]
pub struct Log {
    host: LogHost,
    dir: PathBuf,
    config: LogConfig,
    topic_id: Option<TopicId>,
    /// Oldest first, never empty; the last one is being written.
    segments: Vec<Arc<Segment>>,
    active: ActiveSegment,
    bounds: LogBounds,
    /// Everything before is durable.
    recovery_point: Offset,
    epochs: Arc<LeaderEpochCache>,
    epoch_checkpoint: EpochCheckpointState,
    producers: ProducerStateTable,
    guards: VerificationGuards,
    /// What `txnindex-checkpoint` says.
    txn_checksums: TxnIndexChecksums,
    /// The newest snapshot of the producers stands at this offset.
    snapshot_offset: Option<Offset>,
    unsynced: UnsyncedFiles,
    /// Raised when something is cut off: what was synced before then says nothing about what comes after.
    generation: u64,
    identity_state: IdentityState,
    sidecar_state: SidecarState,
    sync_state: Arc<SyncState>,
    cleaner_state: CleanerState,
    /// What a replacement of segments still has to do, in order; nothing, unless the disk refused.
    pending_renames: VecDeque<PendingRename>,
    published: Arc<ArcSwap<LogSnapshot>>,
    /// Held while the directory has another name than readers know.
    rename_lock: Arc<Mutex<()>>,
}

/// How safe it is whose directory this is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum IdentityState {
    /// A power loss may take it, and with it nothing else.
    Written,
    Durable,
}

/// What `leader-epoch-checkpoint` says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EpochCheckpointState {
    /// Every epoch, or at least every one that has a record.
    Current,
    /// It lacks the newest epoch, which has no record yet, or what a full disk had no room for.
    Stale,
}

/// Whether the disk has the small files once they are synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SidecarState {
    /// It has.
    Trusted,
    /// An earlier process wrote them, and a sync of its may have failed: only what is written again can be synced.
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

/// A file that is still to get its name.
#[derive(Debug)]
struct PendingRename {
    from: PathBuf,
    to: PathBuf,
}

impl Log {
    /// Creates an empty log in a directory that does not exist yet. Its identity becomes durable before the first append
    /// (L-1): a topic may have thousands of partitions, and a sync for each would take minutes.
    ///
    /// # Errors
    /// Faults of the disk.
    pub fn create(
        host: &LogHost,
        dir: &Path,
        config: LogConfig,
        topic: TopicId,
        now: WallMs,
    ) -> Result<Log, LogFault> {
        let disk = &*host.disk;
        disk.create_dir_all(dir).map_err(LogFault::io("create", dir))?;
        let identity = dir.join(PARTITION_METADATA);
        replace_unsynced(
            disk,
            &identity,
            checkpoint::format_partition_metadata(topic).as_bytes(),
        )?;
        let first = Segment::create(&host.disk, dir, Offset::ZERO)?;
        let active = ActiveSegment::new(host, &config, RollTimestamp::Empty, now);
        Ok(Log::from_parts(LogParts {
            host: host.clone(),
            dir: dir.to_owned(),
            config,
            topic_id: Some(topic),
            segments: vec![Arc::new(first)],
            active,
            bounds: LogBounds {
                log_start: Offset::ZERO,
                last_stable: Offset::ZERO,
                high_watermark: Offset::ZERO,
                log_end: Offset::ZERO,
            },
            recovery_point: Offset::ZERO,
            epochs: LeaderEpochCache::default(),
            epoch_checkpoint: EpochCheckpointState::Current,
            producers: ProducerStateTable::default(),
            txn_checksums: TxnIndexChecksums::new(),
            snapshot_offset: None,
            dir_state: DirState::Changed,
        }))
    }

    /// Makes durable whose directory it is, where nothing was written into it yet.
    fn sync_identity(&mut self) -> Result<(), LogFault> {
        if self.identity_state == IdentityState::Durable {
            return Ok(());
        }
        let path = self.dir.join(PARTITION_METADATA);
        // An earlier process may have had a failed sync, and what is read may never have been on the disk.
        if self.sidecar_state == SidecarState::NeedsRewrite {
            self.rewrite_sidecar_file(path.clone())?;
        }
        let disk = &*self.host.disk;
        match disk.open(&path, OpenMode::Write) {
            // Of a directory that an earlier version of this program, or somebody else, made.
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => {}
            opened => opened
                .and_then(|file| file.sync_data())
                .inspect_err(|_| self.sidecar_state = SidecarState::NeedsRewrite)
                .map_err(LogFault::io("sync", &path))?,
        }
        disk.sync_dir(&self.dir)
            .map_err(LogFault::io("sync", &self.dir))?;
        if let Some(parent) = self.dir.parent() {
            disk.sync_dir(parent).map_err(LogFault::io("sync", parent))?;
        }
        self.identity_state = IdentityState::Durable;
        Ok(())
    }

    pub(crate) fn from_parts(parts: LogParts) -> Log {
        let epochs = Arc::new(parts.epochs);
        // Whatever has a record had its identity made durable before.
        let identity = match parts.segments.iter().all(|segment| segment.size() == 0) {
            true => IdentityState::Written,
            false => IdentityState::Durable,
        };
        let end_position = parts.segments[parts.segments.len() - 1].size();
        let snapshot = LogSnapshot {
            segments: parts.segments.clone().into(),
            bounds: parts.bounds,
            end_position,
            epochs: epochs.clone(),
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
            epochs,
            epoch_checkpoint: parts.epoch_checkpoint,
            producers: parts.producers,
            guards: VerificationGuards::default(),
            txn_checksums: parts.txn_checksums,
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
            pending_renames: VecDeque::new(),
            published: Arc::new(ArcSwap::from_pointee(snapshot)),
            rename_lock: Arc::default(),
        }
    }

    /// The topic that the directory belongs to; `None` if its `partition.metadata` is missing or unreadable.
    pub fn topic_id(&self) -> Option<TopicId> {
        self.topic_id
    }

    /// The directory.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The configuration.
    pub fn config(&self) -> &LogConfig {
        &self.config
    }

    /// Replaces the configuration; it counts from the next append. A cleaning by other rules ends (BC-101).
    pub fn update_config(&mut self, config: LogConfig) {
        if (config.cleanup, config.compaction) != (self.config.cleanup, self.config.compaction) {
            self.cleaner_state.abort();
        }
        self.config = config;
    }

    /// The reading side.
    pub fn view(&self) -> ReadView {
        ReadView {
            current: self.published.clone(),
            rename_lock: self.rename_lock.clone(),
        }
    }

    /// All bounds.
    pub fn bounds(&self) -> LogBounds {
        self.bounds
    }

    /// First readable offset.
    pub fn log_start(&self) -> Offset {
        self.bounds.log_start
    }

    /// Behind the last record.
    pub fn log_end(&self) -> Offset {
        self.bounds.log_end
    }

    /// Everything before is durable.
    pub fn recovery_point(&self) -> Offset {
        self.recovery_point
    }

    /// The newest leader epoch.
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.latest()
    }

    fn mark_unsynced(&mut self, path: PathBuf) {
        self.unsynced.dir_state = DirState::Changed;
        if !self.unsynced.paths.contains(&path) {
            self.unsynced.paths.push(path);
        }
    }

    /// Sets the watermark and the last stable offset that readers see.
    ///
    /// # Panics
    /// If not `last_stable ≤ high_watermark ≤ log_end`: the caller's rules are broken.
    pub fn publish(&mut self, high_watermark: Offset, last_stable: Offset) {
        assert!(
            high_watermark <= self.bounds.log_end,
            "the high watermark never exceeds the log end offset"
        );
        assert!(
            last_stable <= high_watermark,
            "the last stable offset never exceeds the high watermark"
        );
        self.bounds.high_watermark = high_watermark;
        self.bounds.last_stable = last_stable;
        self.producers.on_high_watermark(high_watermark);
        self.publish_snapshot();
    }

    /// The last stable offset under a watermark: before the first transaction that is open, or that was decided at or
    /// behind the watermark; at least the log start (F-7).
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
        self.publish_segments(match same {
            true => published.segments.clone(),
            false => self.segments.clone().into(),
        });
    }

    fn publish_segments(&self, segments: Arc<[Arc<Segment>]>) {
        self.published.store(Arc::new(LogSnapshot {
            segments,
            bounds: self.bounds,
            end_position: self.active_segment().size(),
            epochs: self.epochs.clone(),
        }));
    }

    fn active_segment(&self) -> &Arc<Segment> {
        self.segments.last().expect("a log always has a segment")
    }

    /// Forgets producers that have been silent for too long (T-9). Returns how many.
    pub fn expire_producers(&mut self, now: WallMs) -> usize {
        self.guards.expire(now, self.config.producer_id_expiration_ms);
        self.producers.expire(now, self.config.producer_id_expiration_ms)
    }

    /// Whether a file of a segment is open.
    pub fn has_open_files(&self) -> bool {
        self.segments.iter().any(|segment| segment.log.is_open())
    }

    /// As [`Log::release_idle`], for one of thousands that were just opened: the indexes of one short segment stay in memory until
    /// it is synced or closed.
    ///
    /// # Errors
    /// The same.
    pub fn release_after_open(&mut self) -> Result<(), LogFault> {
        match self.segments.as_slice() {
            [only] if only.is_short() => only.release(),
            _ => self.release_idle()?,
        }
        Ok(())
    }

    /// Gives back file handles and cached indexes; the next read or append opens what it needs.
    ///
    /// # Errors
    /// Faults of the disk: index entries are written first. Those that a full disk has no room for stay in memory; every
    /// handle is given back all the same.
    pub fn release_idle(&mut self) -> Result<(), LogFault> {
        self.apply_pending_renames()?;
        let mut released = Ok(());
        for segment in &self.segments {
            let unloaded = segment.unload();
            segment.release();
            released = released.and(unloaded);
        }
        released
    }
}

/// What a log is put together from.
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
    pub snapshot_offset: Option<Offset>,
    pub dir_state: DirState,
}

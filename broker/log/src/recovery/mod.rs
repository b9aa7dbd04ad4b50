//! Opening a log: tidying what a crash left, checking what may be damaged, rebuilding what follows from the batches
//! (L-16 to L-21).
//!
//! What is synced is trusted, what is behind the recovery point is checked batch by batch; at the first bad one the log
//! ends. What is left there is written again and synced, for a sync may have failed before: then what is read never was on the
//! disk. Must not: fail because of damage, or serve any of it.

mod check;
mod listing;
mod rebuild_state;
mod report;
mod segments;
mod swap;

use std::path::Path;
use std::sync::Arc;

use host::WallMs;

use self::listing::list_and_clean_up;
use self::segments::LogLoader;
use crate::checkpoint;
use crate::config::LogConfig;
use crate::errors::LogFault;
use crate::files::{EPOCH_CHECKPOINT, LogHost, PARTITION_METADATA, read_text};
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::log::{ActiveSegment, DirState, Log, LogBounds, LogParts, RollTimestamp};
use crate::segment::Segment;
use ids::Offset;

pub use self::report::{OpenOptions, OpenReport, TruncatedTail};

impl Log {
    /// Opens the log in a directory, recovering it if need be (L-16 to L-21). On a full disk, too: what a start writes down is
    /// made of the batches, and can be made again. Two logs need room: one without any segment, for a segment, and one with a
    /// damaged index of aborted transactions, for a new one.
    ///
    /// # Errors
    /// Faults of the disk. Damage behind the recovery point is no error: it is cut off and reported. `Damaged` means that
    /// what was durable once cannot be walked; then nothing is deleted.
    pub fn open(
        host: &LogHost,
        dir: &Path,
        config: LogConfig,
        options: OpenOptions,
        now: WallMs,
    ) -> Result<(Log, OpenReport), LogFault> {
        let listing = list_and_clean_up(host, dir)?;
        let epochs = read_text(host, &dir.join(EPOCH_CHECKPOINT))?.and_then(|t| checkpoint::parse_epochs(&t));
        let topic = read_text(host, &dir.join(PARTITION_METADATA))?
            .and_then(|t| checkpoint::parse_partition_metadata(&t));
        let checksums = listing.read_txn_checksums(host, dir)?;
        let mut recovery = LogLoader {
            host,
            dir,
            config: &config,
            txn_checksums: &checksums,
            stale_txn_indexes: Vec::new(),
            rebuild_epochs: epochs.is_none(),
            epochs: LeaderEpochCache::from_entries(epochs.unwrap_or_default()),
            segments: Vec::new(),
            log_end: Offset::ZERO,
            report: OpenReport::default(),
        };
        let checked_from = recovery.load_segments(&listing, options)?;
        let log_start = recovery.recover_log_start(options)?;
        let epoch_checkpoint = recovery.recover_epochs(log_start)?;
        let (producers, snapshot_offset) =
            recovery.rebuild_producer_state(&listing.snapshots, log_start, checked_from, now)?;

        let (segments, log_end) = (recovery.segments, recovery.log_end);
        let (epochs, report) = (recovery.epochs, recovery.report);
        let high_watermark = options.high_watermark.clamp(log_start, log_end);
        let recovery_point = options.recover_from.unwrap_or(log_end).min(log_end);
        let active = ActiveSegment::new(host, &config, active_roll_timestamp(&segments), now);
        // A log that was closed cleanly and is only looked at needs no sync.
        let dir_state = match options.recover_from.is_none() && report == OpenReport::default() {
            true => DirState::Unchanged,
            false => DirState::Changed,
        };
        let bounds = LogBounds {
            log_start,
            last_stable: log_start,
            high_watermark,
            log_end,
        };
        let mut log = Log::from_parts(LogParts {
            host: host.clone(),
            dir: dir.to_owned(),
            config,
            topic_id: topic,
            segments,
            active,
            bounds,
            recovery_point,
            epochs,
            epoch_checkpoint,
            producers,
            txn_checksums: checksums,
            snapshot_offset,
            dir_state,
        });
        log.restore_cleaner_state(options.first_dirty_offset, now);
        log.checkpoint_txn_indexes()?;
        log.rewrite_recovered(options.recover_from, report.truncated_tail.is_some())?;
        log.publish(high_watermark, log.last_stable_offset(high_watermark));
        Ok((log, report))
    }
}

fn active_roll_timestamp(segments: &[Arc<Segment>]) -> RollTimestamp {
    match segments[segments.len() - 1].size() {
        0 => RollTimestamp::Empty,
        _ => RollTimestamp::Unknown,
    }
}

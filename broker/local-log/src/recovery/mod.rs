//! Log recovery: cleans up after a crash, checks data that may be damaged, and rebuilds derived state (L-16 to L-21).
//!
//! Synced data is trusted. Data above the recovery point is checked batch by batch, and the log is truncated at the
//! first invalid batch. The remainder is rewritten and synced, because after a failed sync readable data may never have
//! reached the disk. This module must not fail because of damage, or serve damaged data.

mod check;
mod confirm_epochs;
mod gaps;
mod listing;
mod rebuild_state;
mod report;
mod risen_fields;
mod segments;
mod swap;

use std::path::Path;
use std::sync::Arc;

use host::WallMs;

use self::listing::{DirListing, list_and_clean_up};
use self::segments::LogLoader;
use crate::checkpoint;
use crate::config::LogConfig;
use crate::errors::LogFault;
use crate::files::{EPOCH_CHECKPOINT, LogHost, PARTITION_METADATA, read_text, remove_if_exists};
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::log::{ActiveSegment, DirState, Log, LogBounds, LogParts, RollTimestamp};
use crate::segment::{Harm, Segment, SegmentDamage};
use crate::segment_checkpoint::SegmentCheckpoint;
use ids::Offset;

pub use self::report::{OpenOptions, OpenReport, TruncatedTail};

impl Log {
    /// Opens the log in a directory, recovering it if needed (L-16 to L-21). This works on a full disk too, because
    /// everything that recovery writes can be rebuilt from the batches. Only two cases need disk space: a log without
    /// its first segment, and a log with a damaged transaction index.
    ///
    /// # Errors
    /// I/O errors. Damage above the recovery point is not an error: it is truncated and reported. `Corrupt` means that
    /// data that was once durable cannot be scanned; nothing is deleted then.
    pub fn open(
        host: &LogHost,
        dir: &Path,
        config: LogConfig,
        options: OpenOptions,
        now: WallMs,
    ) -> Result<(Log, OpenReport), LogFault> {
        let listing = list_and_clean_up(host, dir)?;
        let epochs = read_text(host, &dir.join(EPOCH_CHECKPOINT))?.and_then(|t| checkpoint::parse_epochs(&t));
        let topic_id = read_topic_id(host, dir)?;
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
            gaps: Vec::new(),
            missing_segments: listing.missing_segments(),
            options,
            report: OpenReport::default(),
            now,
        };
        let stored_epoch = recovery.epochs.latest();
        let listed = listing.parse_segment_checkpoint();
        let checked_from = recovery.load_segments(&listing)?;
        recovery.find_gaps(&listed)?;
        suspect_listed(&recovery.segments, &listed);
        let log_start = recovery.recover_log_start()?;
        let epoch_checkpoint = recovery.recover_epochs(log_start, stored_epoch, &listed)?;
        recovery.find_open_txns_at_gaps(&listing.snapshots)?;
        let (producers, snapshot_offset) =
            recovery.rebuild_producer_state(&listing.snapshots, log_start, checked_from, now)?;

        let segments = recovery.segments;
        let log_end = recovery.log_end;
        let epochs = recovery.epochs;
        let report = recovery.report;
        let gaps = recovery.gaps;
        let first_base = segments[0].base;
        let bounds = initial_bounds(log_start, first_base, log_end, options);
        let recovery_point = options.recover_from.unwrap_or(log_end).min(log_end);
        let active = ActiveSegment::new(host, &config, active_roll_timestamp(&segments), now);
        let dir_state = dir_state_after_open(options, &report);
        let mut log = Log::from_parts(LogParts {
            host: host.clone(),
            dir: dir.to_owned(),
            config,
            topic_id,
            segments,
            active,
            bounds,
            recovery_point,
            epochs,
            epoch_checkpoint,
            producers,
            txn_checksums: checksums,
            gaps,
            segment_checkpoint_crc: crc32c::crc32c(&listing.segment_checkpoint),
            snapshot_offset,
            dir_state,
        });
        log.finish_open(options, &report)?;
        remove_orphaned_indexes(&log, &listing, host, first_base)?;
        Ok((log, report))
    }

    /// Brings the sidecar files up to date, and shows the log to readers.
    fn finish_open(&mut self, options: OpenOptions, report: &OpenReport) -> Result<(), LogFault> {
        self.restore_cleaner_state(options.first_dirty_offset);
        self.trim_gaps();
        self.checkpoint_txn_indexes()?;
        self.checkpoint_segments()?;
        if options.recover_from.is_some() {
            self.sync_segment_checkpoint_again();
        }
        self.rewrite_recovered(options.recover_from, report.truncated_tail.is_some())?;
        let high_watermark = self.bounds().high_watermark;
        self.publish(high_watermark, self.last_stable_offset(high_watermark));
        Ok(())
    }
}

/// Keeps them on a full disk, where they remain the only proof of a gap.
fn remove_orphaned_indexes(
    log: &Log,
    listing: &DirListing,
    host: &LogHost,
    first_base: Offset,
) -> Result<(), LogFault> {
    if !log.has_current_segment_checkpoint() {
        return Ok(());
    }
    // Recovery may have created the first segment, and that has replaced the indexes of its name.
    for index in listing
        .orphaned_indexes
        .iter()
        .filter(|index| index.base != first_base)
    {
        remove_if_exists(&*host.disk, &index.path)?;
    }
    Ok(())
}

/// Resumes the repairs of an earlier process.
fn suspect_listed(segments: &[Arc<Segment>], listed: &SegmentCheckpoint) {
    for segment in segments
        .iter()
        .filter(|segment| listed.damaged.contains(&segment.base))
    {
        let reason = format!(
            "{} was found damaged before this start",
            segment.log.path().display()
        );
        segment.set_damage(Some(SegmentDamage::suspected(Harm::FailedReads, reason)));
    }
}

fn initial_bounds(log_start: Offset, first_base: Offset, log_end: Offset, options: OpenOptions) -> LogBounds {
    LogBounds {
        log_start,
        last_stable: log_start,
        high_watermark: options.high_watermark.clamp(log_start.max(first_base), log_end),
        log_end,
    }
}

fn read_topic_id(host: &LogHost, dir: &Path) -> Result<Option<ids::TopicId>, LogFault> {
    let text = read_text(host, &dir.join(PARTITION_METADATA))?;
    Ok(text.and_then(|text| checkpoint::parse_partition_metadata(&text)))
}

/// A log that was closed cleanly and is not changed needs no sync.
fn dir_state_after_open(options: OpenOptions, report: &OpenReport) -> DirState {
    if options.recover_from.is_none() && *report == OpenReport::default() {
        DirState::Unchanged
    } else {
        DirState::Changed
    }
}

fn active_roll_timestamp(segments: &[Arc<Segment>]) -> RollTimestamp {
    match segments[segments.len() - 1].size() {
        0 => RollTimestamp::Empty,
        _ => RollTimestamp::Unknown,
    }
}

//! The local part of a tiered log: local retention, and restarting the log where its remote part has a snapshot.
//!
//! ```text
//!  log start         local start        remote end              log end
//!      ├───── object store ───────────────────┤
//!                         ├────────────── this disk ───────────────┤
//! ```
//!
//! The two parts never have a gap between them. This module must not use the object store.

use std::sync::Arc;

use bytes::Bytes;
use host::{OpenMode, WallMs};
use ids::Offset;

use super::Log;
use super::append::SyncAction;
use super::leader_epoch_checkpoint::write_epochs;
use super::view::ReadView;
use crate::errors::LogFault;
use crate::files::{file_name, replace_unsynced};
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::producer_state::{ProducerStateTable, snapshot};
use crate::segment::Segment;

/// The state with which a replica continues a remote log without copying its records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestartPoint {
    pub log_start: Offset,
    /// The new local start and log end offset.
    pub offset: Offset,
    /// The leader epochs of the remote log.
    pub epochs: LeaderEpochCache,
    /// The producer snapshot at `offset`. Empty if the remote log is.
    pub producer_snapshot: Bytes,
}

impl RestartPoint {
    /// Returns the snapshot of a log without producers.
    pub fn empty_producer_snapshot() -> Bytes {
        snapshot::encode(&ProducerStateTable::default()).into()
    }
}

impl ReadView {
    /// Returns the offset up to which this log has the same records as a remote log with these epochs and this end.
    pub fn common_end(&self, remote: &LeaderEpochCache, remote_end: Offset) -> Offset {
        let log = self.current.load();
        let end = log.bounds.log_end.min(remote_end);
        let first = remote.entries().first().map_or(end, |entry| entry.start);
        let starts = log.epochs.entries().iter().chain(remote.entries());
        let diverging = starts
            .map(|entry| entry.start.max(first).max(log.local_start()))
            .filter(|start| {
                *start < end && log.epochs.epoch_for_offset(*start) != remote.epoch_for_offset(*start)
            });
        diverging.min().unwrap_or(end)
    }

    /// Returns true if a follower that fetches at `offset` must restart from the remote log. Either the records are
    /// remote, or this log has lost the leader epochs that would show whether the follower's last record diverges.
    pub fn is_moved_for_follower(&self, offset: Offset) -> bool {
        let log = self.current.load();
        let is_unverifiable =
            || log.bounds.log_start < offset && log.epochs.epoch_for_offset(Offset(offset.0 - 1)).is_none();
        offset < log.local_start() || (offset == log.local_start() && is_unverifiable())
    }
}

impl Log {
    /// Raises the log start offset past the records that neither tier has. Call it after a configuration change.
    ///
    /// # Errors
    /// I/O errors. The log start offset may have moved all the same.
    pub fn align_log_start(&mut self) -> Result<(), LogFault> {
        self.raise_log_start(self.config.lowest_log_start(self.segments[0].base))
    }

    /// Returns true if no remote record before the first segment is within `retention.ms`. Deleting that segment moves
    /// the log start offset past all of them, and timestamps need not be in order.
    pub(super) fn has_remote_expired(&self, retention_ms: u64, now: WallMs) -> bool {
        match self.config.remote {
            Some(remote) if self.bounds.log_start < self.segments[0].base => {
                !remote.is_stale && is_older(remote.largest_timestamp, retention_ms, now)
            }
            _ => true,
        }
    }

    /// Returns the number of segments from index `first` that are copied and past the local retention. An active segment
    /// that is next in line is rolled, so that it can be copied.
    pub(super) fn apply_local_retention(&mut self, first: usize, now: WallMs) -> Result<usize, LogFault> {
        let Some(remote) = self.config.remote.filter(|remote| !remote.is_stale) else {
            return Ok(0);
        };
        let copied_end = remote.end.min(self.bounds.high_watermark);
        #[cfg(feature = "mutants")]
        let copied_end = if crate::mutants::deleted_before_copied() {
            self.bounds.high_watermark
        } else {
            copied_end
        };
        let mut remaining: u64 = self.segments[first..]
            .iter()
            .map(|segment| u64::from(segment.size()))
            .sum();
        let mut index = first;
        while remaining > 0 {
            let segment = &self.segments[index];
            remaining -= u64::from(segment.size());
            let is_due = match (remote.local_retention_bytes, remote.local_retention_ms) {
                (Some(bytes), _) if bytes <= remaining => true,
                (_, Some(ms)) => is_older(segment.largest_past_timestamp(now)?, ms, now),
                (_, None) => false,
            };
            if is_due && index + 1 == self.segments.len() {
                match self.roll(self.bounds.log_end, now) {
                    // On a full disk, deleting the other segments frees space for the roll.
                    Err(fault) if fault.is_retriable() => break,
                    rolled => rolled?,
                }
            }
            if !is_due || copied_end < self.segments[index + 1].base {
                break;
            }
            index += 1;
        }
        Ok(index - first)
    }

    /// Returns true if the remote log, as this log knows it, reaches the restart point.
    pub fn can_restart_at(&self, point: &RestartPoint) -> bool {
        self.config.remote.is_some_and(|remote| {
            !remote.is_stale && (remote.start..=remote.end.max(remote.start)).contains(&point.offset)
        })
    }

    /// Removes all local records and continues the remote log at `point`. See [`Log::truncate_to`] for the required sync
    /// and recovery point checkpoint.
    ///
    /// # Errors
    /// I/O errors, or an invalid snapshot. The log may then be empty at its log start offset.
    pub fn restart_from_remote(&mut self, point: &RestartPoint) -> Result<SyncAction, LogFault> {
        // A diskless log may be from an earlier leader epoch, whose log start offset was never committed.
        let own_start = if self.config.is_diskless() {
            Offset::ZERO
        } else {
            self.bounds.log_start
        };
        let log_start = own_start.max(point.log_start).min(point.offset);
        if point.producer_snapshot.is_empty() {
            return self.truncate_fully_and_start_at(log_start);
        }
        let producers = snapshot::decode(&point.producer_snapshot).ok_or_else(|| LogFault::Corrupt {
            path: self.dir.join(file_name(point.offset, ".snapshot")),
            position: 0,
            reason: "the producer snapshot from the object store is invalid".to_owned(),
        })?;
        let mut epochs = point.epochs.clone();
        let _ = (
            epochs.truncate_from_start(log_start),
            epochs.truncate_from_end(point.offset),
        );
        self.reset_to(log_start)?;
        let segment = match self.write_restart_files(point, &epochs) {
            Ok(segment) => segment,
            Err(fault) => {
                self.segments.push(Arc::new(Segment::create_lazily(
                    &self.host.disk,
                    &self.dir,
                    point.offset,
                )));
                return self.reset_to(log_start).and(Err(fault));
            }
        };
        self.segments[0] = Arc::new(segment);
        self.producers = producers;
        self.snapshot_offset = Some(point.offset);
        self.epochs = Arc::new(epochs);
        self.bounds.log_end = point.offset;
        self.recovery_point = point.offset;
        self.publish(point.offset, self.last_stable_offset(point.offset));
        Ok(SyncAction::BeforeResponse)
    }

    /// The snapshot and the epochs are durable before the segment exists, because no local batch can rebuild them. A
    /// diskless log is not used again after a crash.
    fn write_restart_files(
        &mut self,
        point: &RestartPoint,
        epochs: &LeaderEpochCache,
    ) -> Result<Segment, LogFault> {
        let is_durable = !self.config.is_diskless();
        if is_durable {
            self.sync_identity()?;
        }
        self.remove_segment_files(&self.segments.clone())?;
        let disk = &*self.host.disk;
        let sync_dir = || disk.sync_dir(&self.dir).map_err(LogFault::io("sync", &self.dir));
        if is_durable {
            sync_dir()?;
        }
        let snapshot = self.dir.join(file_name(point.offset, ".snapshot"));
        replace_unsynced(disk, &snapshot, &point.producer_snapshot)?;
        let written = [snapshot, write_epochs(disk, &self.dir, epochs)?];
        if is_durable {
            for path in written {
                disk.open(&path, OpenMode::Write)
                    .and_then(|file| file.sync_data())
                    .map_err(LogFault::io("sync", &path))?;
            }
            sync_dir()?;
        }
        Segment::create(&self.host.disk, &self.dir, point.offset)
    }

    /// Adds the leader epochs of the remote records, which are lost if a power loss destroys the epoch checkpoint.
    ///
    /// # Errors
    /// I/O errors.
    pub fn restore_remote_epochs(&mut self, remote: &LeaderEpochCache) -> Result<(), LogFault> {
        let earlier = remote
            .entries()
            .iter()
            .filter(|entry| entry.start < self.segments[0].base);
        let mut epochs = LeaderEpochCache::from_entries(earlier.chain(self.epochs.entries()).copied());
        let _ = epochs.truncate_from_start(self.bounds.log_start);
        self.truncate_epochs(epochs)?;
        self.publish_snapshot();
        Ok(())
    }
}

fn is_older(timestamp: i64, limit_ms: u64, now: WallMs) -> bool {
    timestamp.saturating_add_unsigned(limit_ms) < now.0
}

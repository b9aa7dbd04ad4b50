//! Keeps the WAL and the local logs short. A flush only rolls the logs; each partition's [`crate::LeaderTask`] then uploads
//! the closed segment. Once the image shows that, the open WAL is trimmed and closed WALs are released.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use ids::{MetadataOffset, Moment, Offset};
use local_log::ReadView;
use metadata::wal::{LeaderRequest, WalId, WalRequest};

use super::step::{Leadership, LogCommand, Poll, Purpose, RETRY_PAUSE, Retry};
use super::writer::Writer;

/// A flush of all partitions.
#[derive(Debug)]
struct Flush {
    /// The confirmed offsets at its start, of the partitions that are not flushed up to there yet.
    ends: Vec<(Leadership, Offset)>,
    /// The open WAL at its start, and its first unconfirmed object.
    wal: Option<(WalId, u64)>,
    confirmed_bytes: u64,
    /// The records that it still waits for, and the time at which that number last changed.
    remaining_records: i64,
    advanced_at: Moment,
}

/// A flush of one partition, after which it needs none of the WALs that were closed below `upto`.
#[derive(Debug)]
pub(super) struct Release {
    end: Offset,
    upto: MetadataOffset,
    pub retry: Retry,
}

#[derive(Debug, Default)]
pub(super) struct Flusher {
    /// The oldest and the newest flush that have not finished.
    flushes: Vec<Flush>,
    /// The time of the next flush, once there is something to flush.
    due_at: Option<Moment>,
    /// [`Writer::confirmed_bytes`] at the start of the newest flush.
    started_bytes: u64,
    /// The same for the newest flush that has finished.
    pub flushed_bytes: u64,
    trimmable: Option<(WalId, u64)>,
    pub trim: Retry,
    pub releases: BTreeMap<Leadership, Release>,
    next_eviction_at: Moment,
}

impl Flusher {
    /// `serving` are the partitions whose takeover has ended.
    pub(super) fn poll(&mut self, poll: &mut Poll<'_>, writer: &Writer, serving: &[(Leadership, ReadView)]) {
        self.maybe_start(poll, writer, serving);
        self.trim_wal(poll);
        self.release_wals(poll, serving);
        if self.next_eviction_at <= poll.ctx.now {
            self.next_eviction_at = poll.ctx.now.after(RETRY_PAUSE);
            evict(poll, serving);
        }
    }

    /// Makes the next poll start a flush, if there is anything to flush.
    pub(super) fn start_soon(&mut self, writer: &Writer, now: Moment) {
        if self.started_bytes < writer.confirmed_bytes {
            self.due_at = Some(now);
        }
    }

    /// Returns true if the WAL no longer has the first `confirmed_bytes` that this process has written.
    pub(super) fn has_trimmed(&self, confirmed_bytes: u64) -> bool {
        confirmed_bytes <= self.flushed_bytes && self.trimmable.is_none()
    }

    fn maybe_start(&mut self, poll: &mut Poll<'_>, writer: &Writer, serving: &[(Leadership, ReadView)]) {
        let new_bytes = writer.confirmed_bytes - self.started_bytes;
        let now = poll.ctx.now;
        if new_bytes == 0 {
            return;
        }
        let due_at = *self.due_at.get_or_insert(now.after(poll.settings.flush_interval));
        if now < due_at && new_bytes < poll.settings.flush_bytes {
            return;
        }
        self.due_at = None;
        self.started_bytes = writer.confirmed_bytes;
        for (leadership, log) in serving {
            roll(poll, *leadership, log);
        }
        self.flushes.truncate(1);
        self.flushes.push(Flush {
            // This includes a partition whose log has just failed. Its next leader needs the WAL.
            ends: writer.confirmed_ends().collect(),
            wal: writer
                .uploads
                .as_ref()
                .map(|uploads| (uploads.wal, uploads.first_unconfirmed())),
            confirmed_bytes: writer.confirmed_bytes,
            remaining_records: 0,
            advanced_at: now,
        });
    }

    /// Returns the partitions whose uploads are stuck while those of the others succeed, before the broker has to reject
    /// all appends because of them. A new leader epoch leaves their records in a closed WAL, for which no flush waits.
    pub(super) fn stuck_partitions(
        &self,
        poll: &Poll<'_>,
        writer: &Writer,
        serving: &[(Leadership, ReadView)],
    ) -> Vec<Leadership> {
        let Some(oldest) = self.flushes.first() else {
            return Vec::new();
        };
        let wal_bytes = writer.confirmed_bytes - self.flushed_bytes;
        if wal_bytes < poll.settings.unflushed_bytes_max / 2
            || poll.ctx.now.since(oldest.advanced_at) < 2 * poll.settings.failing_after
        {
            return Vec::new();
        }
        let local_only_bytes: u64 = serving
            .iter()
            .map(|((id, _), log)| log.closed_segments_from(poll.flushed_end(*id)).1)
            .sum();
        if local_only_bytes >= wal_bytes / 2 {
            return Vec::new();
        }
        oldest.ends.iter().map(|(leadership, _)| *leadership).collect()
    }

    fn trim_wal(&mut self, poll: &mut Poll<'_>) {
        for flush in &mut self.flushes {
            flush
                .ends
                .retain(|(leadership, end)| poll.leads(*leadership) && poll.flushed_end(leadership.0) < *end);
            let remaining_records = flush
                .ends
                .iter()
                .map(|((id, _), end)| end.0 - poll.flushed_end(*id).0)
                .sum();
            if flush.remaining_records != remaining_records {
                flush.remaining_records = remaining_records;
                flush.advanced_at = poll.ctx.now;
            }
        }
        while self.flushes.first().is_some_and(|flush| flush.ends.is_empty()) {
            let flush = self.flushes.remove(0);
            self.flushed_bytes = flush.confirmed_bytes;
            self.trimmable = flush.wal;
        }
        if let Some((wal, first_live)) = self.trimmable {
            let state = poll
                .ctx
                .image
                .wal
                .logs
                .get(&wal)
                .filter(|state| state.first_live < first_live);
            if state.is_some() {
                poll.commit(
                    &mut self.trim,
                    Purpose::Trim,
                    WalRequest::Trim { wal, first_live },
                );
            }
            // Only the controller can tell whether the WAL is still open. A request that it must reject is not repeated.
            if state.is_none_or(|state| state.closed_at.is_some()) {
                self.trimmable = None;
            }
        }
    }

    fn release_wals(&mut self, poll: &mut Poll<'_>, serving: &[(Leadership, ReadView)]) {
        let image = poll.ctx.image;
        self.releases.retain(|leadership, release| {
            poll.leads(*leadership) && image.wal.released_below(leadership.0) < release.upto
        });
        for (leadership, log) in serving
            .iter()
            .filter(|(leadership, _)| image.has_pending_wals(leadership.0))
        {
            let release = self.releases.entry(*leadership).or_insert_with(|| Release {
                end: roll(poll, *leadership, log),
                upto: image.next_offset,
                retry: Retry::default(),
            });
            if release.end <= poll.flushed_end(leadership.0) {
                let request =
                    WalRequest::Leader(leadership.0, leadership.1, LeaderRequest::Release(release.upto));
                poll.commit(&mut release.retry, Purpose::Release(*leadership), request);
            }
        }
    }
}

/// Returns the log end offset, up to which the partition is going to be flushed.
fn roll(poll: &mut Poll<'_>, leadership: Leadership, log: &ReadView) -> Offset {
    let end = log.bounds().log_end;
    if log.flushable_end() < end {
        poll.command(leadership, LogCommand::Roll);
    }
    end
}

/// Evicts flushed segments, starting with the partition that has the most.
fn evict(poll: &mut Poll<'_>, serving: &[(Leadership, ReadView)]) {
    let limit = if poll.ctx.is_disk_full {
        0
    } else {
        poll.settings.cache_bytes
    };
    let mut excess = serving
        .iter()
        .map(|(_, log)| log.size_bytes())
        .sum::<u64>()
        .saturating_sub(limit);
    if excess == 0 {
        return;
    }
    let flushed = serving.iter().map(|(leadership, log)| {
        let (_, closed) = log.closed_segments_from(Offset::ZERO);
        let (_, unflushed) = log.closed_segments_from(poll.flushed_end(leadership.0));
        (Reverse(closed.saturating_sub(unflushed)), *leadership)
    });
    let mut flushed: Vec<_> = flushed.collect();
    flushed.sort_unstable();
    for (Reverse(bytes), leadership) in flushed {
        if excess.min(bytes) > 0 {
            poll.command(leadership, LogCommand::Evict);
            excess = excess.saturating_sub(bytes);
        }
    }
}

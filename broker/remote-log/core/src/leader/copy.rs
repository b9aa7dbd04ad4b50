//! Decides which segment a leader copies next, and when the copies are committed.

use std::time::Duration;

use ids::{Moment, Offset};
use local_log::{ClosedSegment, LogTail};

use super::context::LeaderContext;
use crate::cache::RemoteError;
use crate::format::{CopiedSegment, CopyJob};

/// A long backlog is committed at least this often, so that local retention can follow it.
const COMMIT_AFTER: Duration = Duration::from_secs(10);

/// The copies of one leader that are not committed yet.
#[derive(Debug, Default)]
pub(super) struct Copier {
    /// Consecutive segments that are in the store.
    pub staged: Vec<CopiedSegment>,
    first_staged_at: Moment,
    /// The local log after the staged segments, and the offset at which it was inspected.
    pub tail: Option<(Offset, LogTail)>,
}

impl Copier {
    /// Returns the first offset that is not in the store.
    pub(super) fn position(&self, ctx: &LeaderContext<'_>) -> Offset {
        self.staged
            .last()
            .map_or(ctx.log().end.max(ctx.log_start()), |last| last.entry.summary.end)
    }

    /// Returns true if the staged segments can never be committed.
    pub(super) fn is_obsolete(&self, ctx: &LeaderContext<'_>) -> bool {
        let is_stopped = ctx.policy.copy_lag.is_none() || !ctx.image.is_tiered(ctx.partition.topic);
        !self.staged.is_empty() && (self.position(ctx) <= ctx.log_start() || is_stopped)
    }

    pub(super) fn staged_bytes(&self) -> u64 {
        self.staged
            .iter()
            .map(|segment| segment.entry.summary.size_bytes)
            .sum()
    }

    /// A remote log must end with a producer snapshot, so that a replica can restart there.
    pub(super) fn is_within_segment(&self) -> bool {
        self.staged.last().is_some_and(|last| !last.entry.has_snapshot())
    }

    pub(super) fn next_job(&self, ctx: &mut LeaderContext<'_>, segment: ClosedSegment) -> Option<CopyJob> {
        let settings = ctx.settings();
        let lag = ctx.policy.copy_lag?;
        if !ctx.image.is_tiered(ctx.partition.topic) {
            return None;
        }
        let is_due = lag.is_due(
            ctx.wall_ms.saturating_sub(segment.largest_timestamp),
            segment.newer_bytes,
        );
        let must_commit = !self.staged.is_empty()
            && (self.staged.len() >= settings.page_segments
                || ctx.now.since(self.first_staged_at) >= COMMIT_AFTER);
        (self.is_within_segment() || (is_due && !must_commit)).then(|| ctx.copy_job(self.position(ctx)))
    }

    /// Returns true if the rest of the local log is small enough for a pack. A partition whose merges have fallen far behind
    /// stops packing, which limits the size of its manifest.
    pub(super) fn can_pack(&self, ctx: &mut LeaderContext<'_>, tail: LogTail) -> Result<bool, RemoteError> {
        let settings = ctx.settings().packs;
        if !ctx.is_diskless() || u64::from(settings.item_bytes_max) <= tail.size_bytes {
            return Ok(false);
        }
        let manifest = ctx.live_manifest()?;
        let entries = manifest
            .segments
            .iter()
            .chain(self.staged.iter().map(|segment| &segment.entry));
        Ok(entries.filter(|entry| entry.packed.is_some()).count() < 2 * settings.merge_segments)
    }

    pub(super) fn on_copied(&mut self, segment: CopiedSegment, now: Moment) {
        if self.staged.is_empty() {
            self.first_staged_at = now;
        }
        self.staged.push(segment);
    }
}

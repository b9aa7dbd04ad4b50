//! Compacts the remote log of a diskless partition: downloads its cleanable part into a scratch log, runs the cleaner there,
//! and commits the result in place of that part. Flushes continue between the steps.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ids::Offset;

use super::compaction_step::{CompactionStep, RangeEnd};
use super::context::{LeaderContext, LeaderStep};
use super::update::{Update, UpdateKind};
use crate::cache::RemoteError;
use crate::format::{Cleaned, CopiedSegment, Manifest, Summary};
use crate::reader::RemoteRead;
use crate::settings::CompactionPolicy;
use crate::step::{Outcome, StoreRequest};

/// This many dirty segments are worth a compaction however small they are, because a reader needs requests for each.
const DIRTY_SEGMENTS: u32 = 16;

#[derive(Debug)]
enum Phase {
    Begin,
    Download(Offset),
    Clean,
    Rewrite,
    /// The upload of the last staged segment.
    Upload(StoreRequest),
}

/// One compaction in progress.
#[derive(Debug)]
pub(super) struct Compaction {
    /// A broker compacts one partition at a time.
    _permit: Vec<Arc<()>>,
    start: Offset,
    pub end: RangeEnd,
    cleaned: Cleaned,
    phase: Phase,
    pub staged: Vec<CopiedSegment>,
}

/// Returns the end of the cleanable segments if a compaction is due.
fn due_end(ctx: &LeaderContext<'_>, policy: CompactionPolicy, manifest: &Manifest) -> Option<Offset> {
    let age = |summary: &Summary| {
        Duration::from_millis(
            ctx.wall_ms
                .saturating_sub(summary.largest_timestamp)
                .max(0)
                .unsigned_abs(),
        )
    };
    let is_dirty = |summary: &Summary| manifest.cleaned.end < summary.end;
    let cleanable = manifest.summaries().take_while(|summary| {
        !is_dirty(summary) || (summary.end <= ctx.local.last_stable && age(summary) >= policy.lag_min)
    });
    let all = cleanable.clone().reduce(Summary::followed_by)?;
    if manifest
        .cleaned
        .delete_horizon
        .is_some_and(|at| at <= ctx.wall_ms)
    {
        return Some(all.end);
    }
    let oldest = age(&cleanable.clone().find(is_dirty)?);
    let dirty = cleanable.filter(is_dirty).reduce(Summary::followed_by)?;
    // A classic log would have rolled a segment by then.
    let is_substantial = dirty.segments >= DIRTY_SEGMENTS
        || u64::from(policy.segment_bytes) <= dirty.size_bytes
        || policy.segment_age <= oldest;
    let exceeds_ratio = u128::from(all.size_bytes) * u128::from(policy.dirty_ppm_min)
        < u128::from(dirty.size_bytes) * 1_000_000;
    ((is_substantial && exceeds_ratio) || policy.lag_max.is_some_and(|lag| lag <= oldest)).then_some(all.end)
}

impl Compaction {
    /// Starts a compaction if one is due. An earlier one up to `fruitless_end` has found nothing to clean.
    pub(super) fn start(
        ctx: &mut LeaderContext<'_>,
        policy: CompactionPolicy,
        fruitless_end: Offset,
    ) -> Result<Option<Self>, RemoteError> {
        let manifest = ctx.reader().manifest()?;
        let Some(offset) =
            due_end(ctx, policy, &manifest).filter(|end| fruitless_end.max(ctx.log_start()) < *end)
        else {
            return Ok(None);
        };
        let permit = ctx
            .cache
            .compactions
            .try_acquire(1, 1)
            .ok_or(RemoteError::Pending)?;
        let producer_snapshot = if offset == ctx.log().end {
            ctx.reader().restart_point(offset)?.producer_snapshot
        } else {
            Bytes::new()
        };
        Ok(Some(Self {
            _permit: permit,
            start: ctx.log_start(),
            end: RangeEnd {
                offset,
                producer_snapshot,
                last_batch: Bytes::new(),
            },
            cleaned: manifest.cleaned,
            phase: Phase::Begin,
            staged: Vec::new(),
        }))
    }

    /// Returns true if retention has deleted records that the compaction needs, or the topic is no longer compacted.
    pub(super) fn is_obsolete(&self, ctx: &LeaderContext<'_>) -> bool {
        let start = ctx.log_start();
        ctx.policy.compaction.is_none()
            || self.end.offset <= start
            || matches!(self.phase, Phase::Download(from) if from < start)
    }

    /// Returns `None` once all segments are uploaded.
    pub(super) fn next_step(
        &mut self,
        ctx: &mut LeaderContext<'_>,
    ) -> Result<Option<LeaderStep>, RemoteError> {
        let rewritten_to = self
            .staged
            .last()
            .map_or(self.start, |segment| segment.entry.summary.end);
        Ok(Some(LeaderStep::Compact(match &self.phase {
            Phase::Begin => {
                self.phase = Phase::Download(self.start);
                CompactionStep::Begin(self.start)
            }
            Phase::Download(from) => self.download(ctx, *from)?,
            Phase::Clean => CompactionStep::Clean {
                first_dirty: self.cleaned.end,
            },
            Phase::Rewrite if self.end.offset <= rewritten_to => return Ok(None),
            Phase::Rewrite => CompactionStep::Rewrite(ctx.copy_job(rewritten_to), self.end.clone()),
            Phase::Upload(request) => return Ok(Some(LeaderStep::Store(request.clone()))),
        })))
    }

    fn download(&mut self, ctx: &mut LeaderContext<'_>, from: Offset) -> Result<CompactionStep, RemoteError> {
        let (batches, next, ends_segment) = match ctx.reader().read(from, u32::MAX)? {
            RemoteRead::Batches(read) if read.segment_end <= self.end.offset => {
                let last = read.buffer.headers().last().map_or(0, |(position, _)| position);
                self.end.last_batch = Bytes::copy_from_slice(&read.buffer.0[last..]);
                let ends_segment = read.ends_segment();
                (
                    read.buffer.0,
                    if ends_segment { read.segment_end } else { read.end },
                    ends_segment,
                )
            }
            _ => (Bytes::new(), self.end.offset, true),
        };
        self.phase = if next < self.end.offset {
            Phase::Download(next)
        } else {
            Phase::Clean
        };
        Ok(CompactionStep::Append {
            batches,
            segment_end: ends_segment.then_some(next),
        })
    }

    pub(super) fn complete(&mut self, outcome: Outcome) {
        match (outcome, &self.phase) {
            (Outcome::Cleaned(stats), _) => {
                self.cleaned = Cleaned {
                    end: stats.end_offset,
                    delete_horizon: stats.delete_horizon.map(|at| at.0),
                };
                self.phase = Phase::Rewrite;
            }
            (Outcome::Rewritten(request, segment), _) => {
                self.staged.push(segment);
                self.phase = Phase::Upload(request);
            }
            (Outcome::Done, Phase::Upload(_)) => self.phase = Phase::Rewrite,
            _ => {}
        }
    }

    /// Returns true if a transaction that is open at the end of the range has kept the cleaner from doing anything.
    pub(super) fn is_fruitless(&self, outcome: &Outcome) -> bool {
        matches!(outcome, Outcome::Cleaned(stats)
            if stats.end_offset == Offset::ZERO || (stats.end_offset <= self.cleaned.end && self.cleaned.delete_horizon.is_none()))
    }

    /// Builds the manifest that has the compacted segments, and those that were flushed after them.
    pub(super) fn update(&self, ctx: &mut LeaderContext<'_>) -> Result<Update, RemoteError> {
        let epochs = ctx.reader().manifest()?.epochs.clone();
        let later = ctx.reader().segments(|summary| self.end.offset < summary.end)?;
        let entries = self.staged.iter().map(|segment| segment.entry).chain(later);
        let segments: Vec<_> = entries.map(CopiedSegment::from).collect();
        let manifest = Manifest {
            epochs,
            cleaned: self.cleaned,
            ..Manifest::default()
        };
        Ok(Update {
            needs_sweep: true,
            kind: UpdateKind::Compaction,
            ..Update::for_manifest(ctx, manifest, &segments)?
        })
    }
}

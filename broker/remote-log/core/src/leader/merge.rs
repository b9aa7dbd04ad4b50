//! Moves the packed segments of a diskless partition into one object of their own, so that the packs can be deleted and
//! readers need fewer requests. The batches come from the local log if it still has them. Flushes continue between the steps.

use std::collections::VecDeque;
use std::sync::Arc;

use ids::{MetadataOffset, Moment, Offset};
use metadata::tiering::INTERNAL_TOPICS;

use super::context::{LeaderContext, LeaderStep};
use super::update::{Update, UpdateKind};
use crate::cache::{RemoteError, UnreadableObject};
use crate::format::{CopiedSegment, CopyJob, Manifest, SegmentEntry, SegmentParts};
use crate::keys::ObjectKind;
use crate::settings::RemoteSettings;
use crate::step::{Outcome, StoreRequest};

/// A merge needs one permit for each such part of a full remote segment that it holds in memory.
const PERMITS_PER_SEGMENT: u64 = 4;
/// The permits of a broker: enough for two full segments, or for eight small merges.
pub(super) const PERMITS_MAX: usize = 8;
const DOWNLOADS_PER_PERMIT: usize = 2;
/// An internal topic merges after this fraction of the usual number of segments, because a coordinator loads all of them.
const INTERNAL_TOPIC_DIVISOR: usize = 8;

/// The merges of one leader.
#[derive(Debug, Default)]
pub(super) struct Merger {
    merge: Option<Merge>,
    /// The oldest pack of the pointer, and when this leader first saw it there.
    oldest_pack: Option<(MetadataOffset, Moment)>,
    paused_until: Moment,
    /// The next merge does not wait for the merge interval.
    pub is_urgent: bool,
    pub problem: Option<UnreadableObject>,
}

#[derive(Debug)]
struct Merge {
    /// Returned once the upload has freed the memory.
    permits: Vec<Arc<()>>,
    /// The end of the first segment.
    first_end: Offset,
    unread: VecDeque<SegmentEntry>,
    /// Cleared if the local log turns out not to have a segment.
    uses_local_log: bool,
    joined: Option<SegmentParts>,
    /// Set from the start of the upload.
    merged: Option<CopiedSegment>,
}

/// The next thing that a merge needs.
pub(super) enum MergeStep {
    Execute(LeaderStep),
    Commit(Update),
}

impl Merger {
    pub(super) fn is_running(&self) -> bool {
        self.merge.is_some()
    }

    /// Returns the upload that this leader is going to commit.
    pub(super) fn staged(&self) -> &[CopiedSegment] {
        self.merge.as_ref().map_or(&[], |merge| merge.merged.as_slice())
    }

    /// Ends the merge, and returns true if it may have uploaded an object.
    pub(super) fn stop(&mut self) -> bool {
        self.merge.take().is_some_and(|merge| merge.merged.is_some())
    }

    /// Returns true if retention has deleted a segment of the merge.
    pub(super) fn is_obsolete(&self, ctx: &LeaderContext<'_>) -> bool {
        self.merge
            .as_ref()
            .is_some_and(|merge| merge.first_end <= ctx.log_start())
    }

    /// An unreadable segment is reported here and not as an error, which would also pause the flushes.
    pub(super) fn next_step(
        &mut self,
        ctx: &mut LeaderContext<'_>,
    ) -> Result<Option<MergeStep>, RemoteError> {
        if self.merge.is_none() {
            self.merge = self.start(ctx)?;
        }
        let Some(merge) = &mut self.merge else {
            return Ok(None);
        };
        if let Some(merged) = &merge.merged {
            return update(ctx, merged).map(|update| Some(MergeStep::Commit(update)));
        }
        match merge.next_step(ctx) {
            Err(RemoteError::Unreadable(object)) => {
                self.merge = None;
                self.problem = Some(object);
                self.paused_until = ctx.now.after(ctx.settings().task_interval);
                Ok(None)
            }
            step => step.map(|step| Some(MergeStep::Execute(step))),
        }
    }

    /// Returns false if the upload has failed.
    pub(super) fn complete(&mut self, outcome: Outcome, settings: &RemoteSettings, now: Moment) -> bool {
        match (&mut self.merge, outcome) {
            (Some(merge), Outcome::Done) => {
                merge.permits.clear();
                self.problem = None;
                self.is_urgent = false;
            }
            (Some(merge), Outcome::Excerpt(excerpt)) => {
                merge.on_local_read(SegmentParts::from_excerpt(&excerpt, settings.chunk_bytes))
            }
            (Some(merge), Outcome::Rejected) => merge.uses_local_log = false,
            _ => {
                self.merge = None;
                self.paused_until = now.after(settings.failure_pause());
                return false;
            }
        }
        true
    }

    fn start(&mut self, ctx: &mut LeaderContext<'_>) -> Result<Option<Merge>, RemoteError> {
        let Some(packs) = ctx.log().packs else {
            self.oldest_pack = None;
            self.problem = None;
            return Ok(None);
        };
        self.oldest_pack.take_if(|(oldest, _)| *oldest != packs.oldest);
        let (_, since) = *self.oldest_pack.get_or_insert((packs.oldest, ctx.now));
        if ctx.now < self.paused_until {
            return Ok(None);
        }
        let manifest = ctx.reader().manifest()?;
        let run = first_packed_run(ctx, &manifest);
        let (Some(first), Some(last)) = (run.front(), run.back()) else {
            return Ok(None);
        };
        let can_grow = last.summary.end == ctx.log().end && run.len() < segments_max(ctx);
        if can_grow && !self.is_urgent && ctx.now.since(since) < ctx.settings().packs.merge_interval {
            return Ok(None);
        }
        let size_bytes: u64 = run.iter().map(|entry| entry.summary.size_bytes).sum();
        let count = (size_bytes * PERMITS_PER_SEGMENT).div_ceil(ctx.settings().segment_bytes.into());
        let permits = ctx
            .cache
            .merges
            .try_acquire(count.clamp(1, PERMITS_PER_SEGMENT) as usize, PERMITS_MAX);
        Ok(Some(Merge {
            permits: permits.ok_or(RemoteError::Pending)?,
            first_end: first.summary.end,
            unread: run,
            uses_local_log: true,
            joined: None,
            merged: None,
        }))
    }
}

impl Merge {
    fn next_step(&mut self, ctx: &mut LeaderContext<'_>) -> Result<LeaderStep, RemoteError> {
        let local_start = ctx.local.local_start;
        let uses_local_log = self.uses_local_log;
        let is_local = |entry: &SegmentEntry| uses_local_log && local_start <= entry.summary.start;
        while let Some(next) = self.unread.front() {
            if is_local(next) {
                return Ok(LeaderStep::Read(CopyJob {
                    max_bytes: next.summary.size_bytes as u32,
                    ..ctx.copy_job(next.summary.start)
                }));
            }
            for segment in self
                .unread
                .iter()
                .take(DOWNLOADS_PER_PERMIT * self.permits.len())
                .filter(|entry| !is_local(entry))
            {
                // The merge gets any error when it arrives there.
                let _ = ctx.reader().prefetch_segment(segment);
            }
            let parts = ctx.reader().take_segment(next)?;
            self.append(parts);
        }
        let joined = self
            .joined
            .take()
            .expect("a merge must have at least one segment");
        let (parts, entry) = joined.encode(ctx.new_object_id());
        self.merged = Some(entry.into());
        let key = ObjectKind::Segment.named(entry.id).key(ctx.partition);
        Ok(LeaderStep::Store(StoreRequest::Put { key, parts }))
    }

    fn on_local_read(&mut self, parts: SegmentParts) {
        if self
            .unread
            .front()
            .is_some_and(|entry| entry.summary == parts.summary)
        {
            self.append(parts)
        } else {
            self.uses_local_log = false
        }
    }

    fn append(&mut self, next: SegmentParts) {
        self.unread.pop_front();
        self.joined = Some(match self.joined.take() {
            Some(joined) => joined.followed_by(next),
            None => next,
        });
    }
}

fn segments_max(ctx: &LeaderContext<'_>) -> usize {
    let segments = ctx.settings().packs.merge_segments;
    if INTERNAL_TOPICS.contains(&ctx.image.topics[&ctx.partition.topic].name.as_str()) {
        segments.div_ceil(INTERNAL_TOPIC_DIVISOR).max(2)
    } else {
        segments
    }
}

/// Returns the oldest consecutive packed segments that have not expired and that fit into one remote segment.
fn first_packed_run(ctx: &LeaderContext<'_>, manifest: &Manifest) -> VecDeque<SegmentEntry> {
    let log_start = ctx.log_start();
    let limit = u64::from(ctx.settings().segment_bytes);
    let mut size_bytes = 0;
    let from_first = manifest
        .segments
        .iter()
        .skip_while(|entry| entry.packed.is_none() || entry.summary.end <= log_start);
    let run = from_first.enumerate().take_while(|(index, entry)| {
        size_bytes += entry.summary.size_bytes;
        entry.packed.is_some() && (*index == 0 || size_bytes <= limit)
    });
    run.map(|(_, entry)| *entry).collect()
}

/// Builds the manifest that has the merged segment in place of the packed ones.
fn update(ctx: &mut LeaderContext<'_>, merged: &CopiedSegment) -> Result<Update, RemoteError> {
    let mut manifest = Manifest::clone(&*ctx.reader().manifest()?);
    let replaced = merged.entry.summary;
    let first = manifest
        .segments
        .partition_point(|entry| entry.summary.start < replaced.start);
    let later = manifest
        .segments
        .split_off(first)
        .into_iter()
        .filter(|entry| replaced.end < entry.summary.end);
    let segments: Vec<_> = [merged.entry]
        .into_iter()
        .chain(later)
        .map(CopiedSegment::from)
        .collect();
    Ok(Update {
        kind: UpdateKind::Merge,
        ..Update::for_manifest(ctx, manifest, &segments)?
    })
}

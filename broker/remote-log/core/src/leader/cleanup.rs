//! Deletes the objects of a partition that nothing names: those that a commit has dropped, and orphans.
//!
//! An object may be deleted when a pointer does not name it although it was written before that pointer's version. Only
//! its writer could still commit it, and that is either this leader or a fenced one. The deletion then waits for readers,
//! and for a metadata copy that has the pointer. A sweep also reports an object that the pointer names and the store lacks.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use ids::{MetadataOffset, Moment, Offset};

use super::context::LeaderContext;
use crate::cache::{RemoteError, UnreadableObject};
use crate::format::{CopiedSegment, FormatError, PageEntry, SegmentEntry};
use crate::keys::{ObjectKind, ObjectName};
use crate::mutants::{self, Mutant};
use crate::settings::RemoteSettings;
use crate::step::{Outcome, StoreRequest};

/// The queue holds the keys of this many delete requests. A later sweep finds the rest.
const QUEUED_REQUESTS_MAX: usize = 10;

#[derive(Debug)]
struct Garbage {
    name: ObjectName,
    /// The version of a pointer that does not name the object.
    version: MetadataOffset,
    due_at: Moment,
    /// The offset that the remote log must reach first. See [`Sweep::required_end`].
    required_end: Offset,
}

/// A comparison of the partition's objects with one version of its remote log.
#[derive(Debug)]
struct Sweep {
    version: MetadataOffset,
    /// The next offset of the image at the start.
    started_at: MetadataOffset,
    /// When the last reader of an older pointer has finished.
    deletable_at: Moment,
    /// A diskless partition's orphans may belong to a manifest that was never committed and stays in its pack. A recovery
    /// would choose that manifest unless another one reaches as far, so they stay until the remote log has this offset.
    required_end: Offset,
    named: BTreeSet<ObjectName>,
    /// The remote log's own objects that were not listed yet, each with the offset after its records.
    unseen: BTreeMap<ObjectName, Offset>,
    unread_pages: Vec<PageEntry>,
    listed_to: Option<String>,
}

#[derive(Debug)]
pub(super) struct Cleanup {
    settings: RemoteSettings,
    queue: VecDeque<Garbage>,
    /// The number of queued objects that the request in flight deletes.
    deleting: usize,
    sweep: Option<Sweep>,
    sweep_at: Moment,
    paused_until: Moment,
    /// The objects that the last sweep has not found, until the task has looked at them.
    unseen: Option<BTreeMap<ObjectName, Offset>>,
    /// A missing object, and the offset after its records.
    missing: Option<(UnreadableObject, Offset)>,
    /// The next sweep needs a pointer with at least this version, which rules out a commit of what it finds.
    pub required_version: MetadataOffset,
}

impl Cleanup {
    pub(super) fn new(settings: RemoteSettings, now: Moment) -> Self {
        Self {
            settings,
            queue: VecDeque::new(),
            deleting: 0,
            sweep: None,
            // The previous leader's last uploads arrive meanwhile.
            sweep_at: now.after(settings.delete_delay),
            paused_until: now,
            unseen: None,
            missing: None,
            required_version: MetadataOffset(0),
        }
    }

    pub(super) fn request_sweep(&mut self, now: Moment) {
        self.sweep_at = self.sweep_at.min(now.after(self.settings.delete_delay));
    }

    /// Queues the objects that the commit of `version` has dropped.
    pub(super) fn add(&mut self, names: Vec<ObjectName>, version: MetadataOffset, now: Moment) {
        if let Some(sweep) = &mut self.sweep {
            for name in &names {
                sweep.unseen.remove(name);
            }
        }
        if self.free_places() < names.len() {
            return self.request_sweep(now);
        }
        let due_at = now.after(self.settings.delete_delay);
        self.queue.extend(names.into_iter().map(|name| Garbage {
            name,
            version,
            due_at,
            required_end: Offset::ZERO,
        }));
    }

    pub(super) fn missing(&self) -> Option<&UnreadableObject> {
        self.missing.as_ref().map(|(object, _)| object)
    }

    fn update_missing(&mut self, ctx: &LeaderContext<'_>) {
        let log_start = ctx.log_start();
        self.missing.take_if(|(_, end)| *end <= log_start);
        let Some(unseen) = self.unseen.take() else {
            return;
        };
        let live = unseen.into_iter().find(|(_, end)| log_start < *end);
        self.missing = live.map(|(name, end)| {
            let object = UnreadableObject {
                key: name.key(ctx.partition),
                reason: FormatError::Missing,
            };
            (object, end)
        });
        if self.missing.is_some() {
            // The next sweep notices when the object is restored.
            self.request_sweep(ctx.now);
        }
    }

    pub(super) fn queued_segments(&self) -> usize {
        self.queue
            .iter()
            .filter(|queued| queued.name.kind == ObjectKind::Segment)
            .count()
    }

    fn free_places(&self) -> usize {
        (QUEUED_REQUESTS_MAX * self.settings.request_keys).saturating_sub(self.queue.len())
    }

    /// Returns the times at which there may be work.
    pub(super) fn timers(&self) -> impl Iterator<Item = Moment> {
        [self.sweep_at, self.paused_until]
            .into_iter()
            .chain(self.queue.front().map(|queued| queued.due_at))
    }

    pub(super) fn is_sweep_due(&self, now: Moment) -> bool {
        self.sweep.is_none() && self.sweep_at <= now && !mutants::is_selected(Mutant::OrphansNotSwept)
    }

    /// `staged` are the uploads that this leader is going to commit.
    pub(super) fn next_request(
        &mut self,
        ctx: &mut LeaderContext<'_>,
        staged: [&[CopiedSegment]; 3],
    ) -> Option<StoreRequest> {
        self.update_missing(ctx);
        if ctx.now < self.paused_until {
            return None;
        }
        let is_copied = |version| {
            ctx.image.remote.is_copied(version) || mutants::is_selected(Mutant::DeletedBeforeMetadataCopy)
        };
        let remote_end = ctx.log().end;
        let due = self.queue.iter().take_while(|garbage| {
            garbage.due_at <= ctx.now && is_copied(garbage.version) && garbage.required_end <= remote_end
        });
        let keys: Vec<_> = due
            .take(self.settings.request_keys)
            .map(|queued| queued.name.key(ctx.partition))
            .collect();
        self.deleting = keys.len();
        if !keys.is_empty() {
            return Some(StoreRequest::Delete { keys });
        }
        self.continue_sweep(ctx, staged).unwrap_or_else(|error| {
            // An unreadable manifest or page deletes nothing.
            if error != RemoteError::Pending {
                self.sweep = None;
                self.sweep_at = ctx.now.after(self.settings.task_interval);
            }
            None
        })
    }

    fn continue_sweep(
        &mut self,
        ctx: &mut LeaderContext<'_>,
        staged: [&[CopiedSegment]; 3],
    ) -> Result<Option<StoreRequest>, RemoteError> {
        if self.is_sweep_due(ctx.now) {
            self.sweep = Some(Sweep::start(ctx, staged)?);
            self.sweep_at = ctx.now.after(self.settings.sweep_interval);
        }
        let has_room = self.free_places() >= self.settings.request_keys;
        let Some(sweep) = &mut self.sweep else {
            return Ok(None);
        };
        while let Some(entry) = sweep.unread_pages.last() {
            let entry = *entry;
            sweep.add_segments(ctx.reader().page(&entry)?.live_segments(&entry));
            sweep.unread_pages.pop();
        }
        Ok(has_room.then(|| ctx.list_request(sweep.listed_to.clone())))
    }

    pub(super) fn complete(&mut self, outcome: Outcome, now: Moment) {
        match outcome {
            Outcome::Done => {
                self.queue.drain(..self.deleting);
            }
            // The objects would fill the queue if they stayed in it. A sweep finds them again.
            Outcome::Undeleted(objects) => {
                self.queue.drain(..self.deleting);
                self.paused_until = now.after(self.settings.pause_after_undeleted(objects.len()));
                self.sweep_at = self.sweep_at.min(now.after(self.settings.deletion_retry_delay()));
            }
            Outcome::Listed(keys) => self.on_listed(keys, now),
            _ => self.paused_until = now.after(self.settings.failure_pause()),
        }
    }

    fn on_listed(&mut self, mut keys: Vec<String>, now: Moment) {
        let Some(mut sweep) = self.sweep.take() else {
            return;
        };
        let queued: BTreeSet<_> = self.queue.iter().map(|queued| queued.name).collect();
        for name in keys.iter().filter_map(|key| ObjectName::parse(key)) {
            sweep.unseen.remove(&name);
            if sweep.named.contains(&name) || queued.contains(&name) {
                continue;
            }
            if name.id.written_at <= sweep.version || mutants::is_selected(Mutant::SweepDeletesNewerObjects) {
                self.queue.push_back(Garbage {
                    name,
                    version: sweep.version,
                    due_at: sweep.deletable_at,
                    required_end: sweep.required_end,
                });
            } else if name.id.written_at <= sweep.started_at {
                self.required_version = self.required_version.max(name.id.written_at);
                self.request_sweep(now);
            }
        }
        if keys.len() >= self.settings.request_keys {
            sweep.listed_to = keys.pop();
            self.sweep = Some(sweep);
        } else {
            self.unseen = Some(sweep.unseen);
        }
    }
}

impl Sweep {
    fn start(ctx: &mut LeaderContext<'_>, staged: [&[CopiedSegment]; 3]) -> Result<Self, RemoteError> {
        let manifest = ctx.reader().manifest()?;
        let staged = staged
            .into_iter()
            .flatten()
            .map(|copied| segment_name(&copied.entry));
        let mut sweep = Self {
            version: ctx.log().version,
            started_at: ctx.image.next_offset,
            deletable_at: ctx.now.after(ctx.settings().delete_delay),
            required_end: required_end(ctx),
            named: staged.collect(),
            unseen: BTreeMap::new(),
            // The oldest page is read first, before retention can drop it.
            unread_pages: manifest.pages.iter().rev().copied().collect(),
            listed_to: None,
        };
        sweep.add_segments(&manifest.segments);
        for page in &manifest.pages {
            sweep.add(ObjectKind::Page.named(page.object.id), page.summary.end);
        }
        if let (Some(object), None) = (ctx.log().manifest, ctx.log().packs) {
            sweep.add(ObjectKind::Manifest.named(object.id), ctx.log().end);
        }
        Ok(sweep)
    }

    fn add_segments(&mut self, segments: &[SegmentEntry]) {
        for segment in segments.iter().filter(|segment| segment.packed.is_none()) {
            self.add(segment_name(segment), segment.summary.end);
        }
    }

    fn add(&mut self, name: ObjectName, end: Offset) {
        self.named.insert(name);
        self.unseen.insert(name, end);
    }
}

/// Returns the highest offset that a packed manifest can reach: an earlier leader's ends where this leader's epoch starts, and
/// this leader's within the closed segments.
fn required_end(ctx: &LeaderContext<'_>) -> Offset {
    if !ctx.is_diskless() {
        return Offset::ZERO;
    }
    let leader_epoch = ctx.image.partition(ctx.partition).map(|state| state.leader_epoch);
    let entries = ctx.local.epochs.entries();
    let own = entries.iter().find(|entry| leader_epoch <= Some(entry.epoch));
    let epoch_start = own.map_or(ctx.local.log_end, |entry| entry.start);
    epoch_start.max(ctx.local.flushable_end)
}

fn segment_name(segment: &SegmentEntry) -> ObjectName {
    ObjectKind::Segment.named(segment.id)
}

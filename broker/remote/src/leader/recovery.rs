//! Finds a remote log again after a metadata rollback has lost its newer pointers.
//!
//! A manifest is uploaded after its segments and has only committed records, so the newest one is usable even if its own
//! commit never happened. The leader keeps as much of it as its local log agrees with.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ids::Offset;

use super::context::LeaderContext;
use super::update::Update;
use crate::cache::{RemoteError, UnreadableObject};
use crate::format::{FormatError, Manifest, PackedManifest, SegmentEntry};
use crate::keys::{ObjectKind, ObjectName, partition_prefix};
use crate::mutants::{self, Mutant};
use crate::pack_catalog::PackCatalog;
use crate::step::{Outcome, StoreRequest};

/// Enough for a hundred million segments.
const MANIFEST_BYTES_MAX: u64 = 64 * 1024 * 1024;

#[derive(Debug, Default)]
pub(super) struct Recovery {
    /// The partition's own objects, and its manifests in packs.
    stored: BTreeSet<ObjectName>,
    packed_manifests: BTreeMap<ObjectName, PackedManifest>,
    /// Set for a diskless partition.
    catalog: Option<Arc<PackCatalog>>,
    listed_to: Option<String>,
    is_listed: bool,
    /// The manifest that is being examined, once it has been read.
    candidate: Option<Result<Manifest, FormatError>>,
    /// The newest manifest that could not be used.
    skipped: Option<UnreadableObject>,
}

pub(super) enum RecoveryStep {
    Request(StoreRequest),
    Finished(Box<Update>),
}

impl Recovery {
    /// # Errors
    /// `Unreadable` if the replica depends on remote records that no usable manifest has. Nothing is deleted then.
    pub(super) fn next_step(&mut self, ctx: &mut LeaderContext<'_>) -> Result<RecoveryStep, RemoteError> {
        if !self.is_listed {
            return Ok(RecoveryStep::Request(ctx.list_request(self.listed_to.clone())));
        }
        if ctx.is_diskless() && self.catalog.is_none() {
            self.add_packs(ctx)?;
        }
        while let Some(name) = self.newest_manifest(ctx) {
            let packed = self.packed_manifests.get(&name);
            let size_bytes = packed.map_or(MANIFEST_BYTES_MAX, |it| it.object.size_bytes.into());
            let (key, range) = name.locate(ctx.partition, packed.map(|it| it.position), 0..size_bytes);
            let reason = match self.candidate.clone() {
                None => return Ok(RecoveryStep::Request(StoreRequest::Get { key, range })),
                Some(Ok(manifest)) if self.is_complete(ctx, &manifest) => return self.finish(ctx, manifest),
                // The sweep that deleted its objects could not delete a manifest in a pack.
                Some(Ok(manifest))
                    if packed.is_some() && !own_objects(&manifest).any(|it| self.stored.contains(&it)) =>
                {
                    None
                }
                Some(Ok(_)) => Some(FormatError::Damaged),
                // No local log shows what an older manifest would lose.
                Some(Err(reason)) if ctx.is_diskless() => {
                    return Err(RemoteError::Unreadable(UnreadableObject { key, reason }));
                }
                Some(Err(reason)) => Some(reason),
            };
            self.skipped = self
                .skipped
                .take()
                .or(reason.map(|reason| UnreadableObject { key, reason }));
            self.stored.remove(&name);
            self.candidate = None;
        }
        let log = ctx.log();
        if ctx.is_diskless() {
            return match self.skipped.clone() {
                Some(object) => Err(RemoteError::Unreadable(object)),
                None => Ok(RecoveryStep::Finished(
                    Update::for_log_start(log, log.start.max(log.end)).into(),
                )),
            };
        }
        // An empty pointer has dropped every older segment.
        let may_be_live = |name: &ObjectName| log.manifest.is_some() || log.version < name.id.written_at;
        if self
            .stored
            .iter()
            .any(|name| name.kind == ObjectKind::Segment && may_be_live(name))
        {
            let key = format!("{}*.manifest", partition_prefix(ctx.partition));
            self.skipped.get_or_insert(UnreadableObject {
                key,
                reason: FormatError::Missing,
            });
        }
        self.finish(ctx, Manifest::default())
    }

    pub(super) fn complete(&mut self, outcome: Outcome) {
        match outcome {
            Outcome::Listed(mut keys) => {
                self.stored
                    .extend(keys.iter().filter_map(|key| ObjectName::parse(key)));
                self.is_listed = keys.is_empty();
                self.listed_to = keys.pop();
            }
            Outcome::Read(bytes) => {
                self.candidate = Some(
                    bytes
                        .ok_or(FormatError::Missing)
                        .and_then(|it| Manifest::decode(&it)),
                )
            }
            _ => {}
        }
    }

    fn add_packs(&mut self, ctx: &LeaderContext<'_>) -> Result<(), RemoteError> {
        let catalog = ctx
            .packs
            .clone()
            .ok_or(RemoteError::Pending)?
            .map_err(RemoteError::Unreadable)?;
        if ctx.image.rollback.last.map(|it| it.floor.next_offset) != Some(catalog.written_below) {
            return Err(RemoteError::Pending);
        }
        let manifests = catalog.manifests_of(ctx.partition).filter(|it| {
            !mutants::is_selected(Mutant::PackedManifestsIgnored) || ctx.log().manifest == Some(it.object)
        });
        self.packed_manifests = manifests
            .map(|it| (ObjectKind::Manifest.named(it.object.id), *it))
            .collect();
        self.stored.extend(self.packed_manifests.keys());
        self.catalog = Some(catalog);
        Ok(())
    }

    fn has_segment(&self, segment: &SegmentEntry) -> bool {
        match segment.packed {
            Some(it) => self
                .catalog
                .as_ref()
                .is_some_and(|catalog| catalog.packs.contains(&it.pack)),
            None => self.stored.contains(&ObjectKind::Segment.named(segment.id)),
        }
    }

    /// Manifests that the old pointer had already replaced do not count.
    fn newest_manifest(&self, ctx: &LeaderContext<'_>) -> Option<ObjectName> {
        let log = ctx.log();
        let is_current = |name: &ObjectName| {
            log.version < name.id.written_at || log.manifest.is_some_and(|it| it.id == name.id)
        };
        self.stored
            .iter()
            .copied()
            .rfind(|name| name.kind == ObjectKind::Manifest && is_current(name))
    }

    /// An uncommitted compaction can lose its oldest segments to a sweep, so a diskless manifest is never used in part.
    fn is_complete(&self, ctx: &LeaderContext<'_>, manifest: &Manifest) -> bool {
        (!ctx.is_diskless() || manifest.segments.iter().all(|it| self.has_segment(it)))
            && manifest
                .pages
                .iter()
                .all(|page| self.stored.contains(&ObjectKind::Page.named(page.object.id)))
    }

    fn finish(
        &self,
        ctx: &mut LeaderContext<'_>,
        mut manifest: Manifest,
    ) -> Result<RecoveryStep, RemoteError> {
        self.truncate(ctx, &mut manifest)?;
        let end = manifest.summary().map_or(Offset::ZERO, |it| it.end);
        if let Some(skipped) = &self.skipped
            && ctx.local.has_remote_records()
            && end < ctx.local.local_start
        {
            return Err(RemoteError::Unreadable(skipped.clone()));
        }
        Ok(RecoveryStep::Finished(Box::new(Update {
            needs_sweep: true,
            ..Update::for_manifest(ctx, manifest, &[])?
        })))
    }

    /// Removes the segments at the end that a sweep has deleted as orphans, or from which the serving log has diverged.
    fn truncate(&self, ctx: &mut LeaderContext<'_>, manifest: &mut Manifest) -> Result<(), RemoteError> {
        let is_swept = |it: &SegmentEntry| ctx.local.local_start <= it.summary.start && !self.has_segment(it);
        if let Some(index) = manifest.segments.iter().position(is_swept) {
            manifest.segments.truncate(index);
        }
        loop {
            let can_end_log = |it: &SegmentEntry| {
                let last_epoch = manifest.epochs.epoch_for_offset(Offset(it.summary.end.0 - 1));
                it.has_snapshot() && (!ctx.is_serving || ctx.local.continues(it.summary.end, last_epoch))
            };
            let kept = manifest
                .segments
                .iter()
                .rposition(can_end_log)
                .map_or(0, |last| last + 1);
            manifest.segments.truncate(kept);
            let Some(entry) = manifest.pages.pop_if(|_| kept == 0) else {
                return Ok(());
            };
            manifest.segments = ctx.reader().page(&entry)?.live_segments(&entry).to_vec();
        }
    }
}

/// Returns the pages and segments that a manifest lists and that are not in packs.
fn own_objects(manifest: &Manifest) -> impl Iterator<Item = ObjectName> {
    let pages = manifest
        .pages
        .iter()
        .map(|it| ObjectKind::Page.named(it.object.id));
    let segments = manifest.segments.iter().filter(|it| it.packed.is_none());
    pages.chain(segments.map(|it| ObjectKind::Segment.named(it.id)))
}

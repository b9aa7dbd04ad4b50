//! Finds a remote log again after a metadata rollback has lost its newer pointers.
//!
//! A manifest is uploaded after its segments and has only committed records, so the newest one is usable even if its own
//! commit never happened. The sweep that follows deletes every segment that the recovered manifest does not list. A segment
//! is therefore left out only if it has expired, or if a listed segment or the serving local log has its records. Where
//! nothing proves that, the recovery waits for an operator.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use ids::{LeaderEpoch, MetadataOffset, Offset};
use metadata::remote_log::ObjectId;

use super::context::LeaderContext;
use super::unlisted::UnlistedSegments;
use super::update::Update;
use super::wal_scan::WalScan;
use crate::cache::{RemoteError, UnreadableObject};
use crate::format::{FormatError, FoundSegment, Manifest, PackedManifest, SegmentEntry};
use crate::keys::{ObjectKind, ObjectName, partition_prefix};
use crate::mutants::{self, Mutant};
use crate::pack_catalog::PackCatalog;
use crate::segment_chain::{Link, chain};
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
    /// The best manifest so far.
    chosen: Option<(ObjectId, Manifest)>,
    is_choice_final: bool,
    /// The newest manifest that has all of its objects, if it ends before the chosen one.
    shorter: Option<(ObjectId, Manifest)>,
    wal_scan: Option<WalScan>,
    /// The newest manifest that could not be read.
    unreadable: Option<UnreadableObject>,
    unlisted: UnlistedSegments,
}

pub(super) enum RecoveryStep {
    Request(StoreRequest),
    Finished(Box<Update>),
}

impl Recovery {
    /// # Errors
    /// `Unreadable` if the store may have records that would be lost. Nothing is deleted then.
    pub(super) fn next_step(&mut self, ctx: &mut LeaderContext<'_>) -> Result<RecoveryStep, RemoteError> {
        if !self.is_listed {
            return Ok(RecoveryStep::Request(ctx.list_request(self.listed_to.clone())));
        }
        if ctx.is_diskless() && self.catalog.is_none() {
            self.add_packs(ctx)?;
        }
        if let Some(request) = self.choose_manifest(ctx) {
            return Ok(RecoveryStep::Request(request));
        }
        if let Some(request) = self.replace_swept_manifest(ctx) {
            return Ok(RecoveryStep::Request(request));
        }
        let manifest = self
            .chosen
            .clone()
            .map(|(_, manifest)| manifest)
            .unwrap_or_default();
        if mutants::is_selected(Mutant::RecoveryIgnoresSegments) {
            let update = recovered_update(ctx, Manifest::default())?;
            return Ok(RecoveryStep::Finished(Box::new(update)));
        }
        // Only a serving log can show that a lost manifest is not needed.
        if self.unreadable.is_some() && (!ctx.is_serving || leaves_gap(ctx, &manifest)) {
            return Err(self.lost_manifest(ctx));
        }
        let unlisted = self.unlisted_segments(ctx, &manifest);
        match unlisted.iter().find(|id| self.unlisted.described(**id).is_none()) {
            Some(unread) => self.unlisted.request(ctx, *unread).map(RecoveryStep::Request),
            None => self.extend(ctx, manifest, &unlisted),
        }
    }

    pub(super) fn complete(&mut self, outcome: Outcome) {
        if let Some(scan) = &mut self.wal_scan
            && !scan.is_finished()
        {
            return scan.complete(outcome);
        }
        match (self.unlisted.take_request(), outcome) {
            (_, Outcome::Listed(mut keys)) => {
                self.stored
                    .extend(keys.iter().filter_map(|key| ObjectName::parse(key)));
                self.is_listed = keys.is_empty();
                self.listed_to = keys.pop();
            }
            (Some(segment), Outcome::Read(bytes)) => self.unlisted.on_read(segment, bytes),
            (None, Outcome::Read(Some(bytes))) => self.candidate = Some(Manifest::decode(&bytes)),
            (None, Outcome::Read(None)) => self.candidate = Some(Err(FormatError::Missing)),
            _ => {}
        }
    }

    /// Looks at the store again, because an operator may have repaired it.
    pub(super) fn start_again(&mut self) {
        let mut unlisted = std::mem::take(&mut self.unlisted);
        unlisted.start_again();
        *self = Self {
            unlisted,
            ..Self::default()
        };
    }

    /// Returns true if the recovered manifest lists a segment in a pack that the store lacks.
    pub(super) fn lacks_pack(&self) -> bool {
        let mut segments = self.chosen.iter().flat_map(|(_, manifest)| &manifest.segments);
        segments.any(|segment| segment.packed.is_some() && !self.has_segment(segment))
    }

    /// Reads the manifests from the newest, and returns the next request until one is chosen.
    ///
    /// A manifest that lacks objects was either never committed and is partly swept, or the store has lost them. An older
    /// one replaces it only if that reaches as far.
    fn choose_manifest(&mut self, ctx: &LeaderContext<'_>) -> Option<StoreRequest> {
        while !self.is_choice_final {
            let Some(name) = self.newest_manifest(ctx) else {
                self.unreadable = self.unreadable.take().or_else(|| self.missing_own_manifest(ctx));
                break;
            };
            let packed = self.packed_manifests.get(&name);
            let size_bytes = packed.map_or(MANIFEST_BYTES_MAX, |packed| packed.object.size_bytes.into());
            let position = packed.map(|packed| packed.position);
            let (key, range) = name.locate(ctx.partition, position, 0..size_bytes);
            match self.candidate.take() {
                None => return Some(StoreRequest::Get { key, range }),
                Some(Ok(manifest)) if was_never_committed(ctx, name.id, &manifest) => {}
                Some(Ok(manifest)) => {
                    self.is_choice_final = self.is_complete(&manifest);
                    let reaches_as_far = |(_, newer): &(_, Manifest)| end_of(newer) <= end_of(&manifest);
                    if self.chosen.is_none()
                        || (self.is_choice_final && self.chosen.iter().all(reaches_as_far))
                    {
                        self.chosen = Some((name.id, manifest));
                    } else if self.is_choice_final {
                        self.shorter = Some((name.id, manifest));
                    }
                }
                Some(Err(reason)) if self.chosen.is_none() => {
                    self.unreadable.get_or_insert(UnreadableObject { key, reason });
                }
                Some(Err(_)) => {}
            }
            self.stored.remove(&name);
        }
        self.is_choice_final = true;
        None
    }

    /// Gives up a manifest that lacks a pack, if the write-ahead logs have every record that it adds. The rollback may have
    /// lost the pack cutoff, which would show that it was never committed. Returns the next request until that is known.
    fn replace_swept_manifest(&mut self, ctx: &LeaderContext<'_>) -> Option<StoreRequest> {
        if !self.lacks_pack() {
            return None;
        }
        let (end, last_epoch) = match &self.shorter {
            Some((_, manifest)) => (end_of(manifest), manifest.epochs.latest()),
            None if ctx.log().manifest.is_none() => (ctx.log().end, None),
            None => return None,
        };
        let scan = self.wal_scan.get_or_insert_with(|| WalScan::new(ctx));
        if let Some(request) = scan.next_request(ctx) {
            return Some(request);
        }
        let (_, chosen) = self.chosen.as_ref()?;
        if end_of(chosen) <= scan.records.continue_from(end, last_epoch) {
            self.chosen = self.shorter.take();
        }
        None
    }

    fn missing_own_manifest(&self, ctx: &LeaderContext<'_>) -> Option<UnreadableObject> {
        if self.chosen.is_some() {
            return None;
        }
        let log = ctx.log();
        let name = ObjectKind::Manifest.named(log.manifest?.id);
        let (key, _) = name.locate(ctx.partition, log.packs.map(|packs| packs.manifest), 0..0);
        let reason = FormatError::Missing;
        Some(UnreadableObject { key, reason })
    }

    fn lost_manifest(&self, ctx: &LeaderContext<'_>) -> RemoteError {
        RemoteError::Unreadable(self.unreadable.clone().unwrap_or_else(|| UnreadableObject {
            key: format!("{}*.manifest", partition_prefix(ctx.partition)),
            reason: FormatError::Missing,
        }))
    }

    fn add_packs(&mut self, ctx: &LeaderContext<'_>) -> Result<(), RemoteError> {
        let catalog = ctx
            .packs
            .clone()
            .ok_or(RemoteError::Pending)?
            .map_err(RemoteError::Unreadable)?;
        if ctx.image.rollback.last.map(|last| last.raised_to.next_offset) != Some(catalog.written_below) {
            return Err(RemoteError::Pending);
        }
        let manifests = catalog.manifests_of(ctx.partition).filter(|packed| {
            !mutants::is_selected(Mutant::PackedManifestsIgnored) || ctx.log().manifest == Some(packed.object)
        });
        self.packed_manifests = manifests
            .map(|packed| (ObjectKind::Manifest.named(packed.object.id), *packed))
            .collect();
        self.stored.extend(self.packed_manifests.keys());
        self.catalog = Some(catalog);
        Ok(())
    }

    fn has_segment(&self, segment: &SegmentEntry) -> bool {
        match segment.packed {
            Some(packed) => self
                .catalog
                .as_ref()
                .is_some_and(|catalog| catalog.packs.contains(&packed.pack)),
            None => self.stored.contains(&ObjectKind::Segment.named(segment.id)),
        }
    }

    /// Manifests that the old pointer had already replaced do not count.
    fn newest_manifest(&self, ctx: &LeaderContext<'_>) -> Option<ObjectName> {
        let log = ctx.log();
        let is_current = |name: &ObjectName| {
            log.version < name.id.written_at || log.manifest.is_some_and(|manifest| manifest.id == name.id)
        };
        self.stored
            .iter()
            .copied()
            .rfind(|name| name.kind == ObjectKind::Manifest && is_current(name))
    }

    fn is_complete(&self, manifest: &Manifest) -> bool {
        let has_page = |id| self.stored.contains(&ObjectKind::Page.named(id));
        manifest.segments.iter().all(|segment| self.has_segment(segment))
            && manifest.pages.iter().all(|page| has_page(page.object.id))
    }

    /// Returns the stored segments that may continue the manifest.
    fn unlisted_segments(&self, ctx: &LeaderContext<'_>, manifest: &Manifest) -> Vec<ObjectId> {
        let written_from = match &self.chosen {
            Some((id, _)) => id.written_at,
            // An empty pointer has dropped every older segment.
            None if ctx.log().manifest.is_none() => ctx.log().version.next(),
            None => MetadataOffset(0),
        };
        let listed: BTreeSet<ObjectId> = manifest.segments.iter().map(|segment| segment.id).collect();
        let segments = self.stored.iter().filter(|name| name.kind == ObjectKind::Segment);
        segments
            .map(|name| name.id)
            .filter(|id| written_from <= id.written_at && !listed.contains(id))
            .collect()
    }

    /// Adds the unlisted segments that have records which would otherwise be lost.
    fn extend(
        &mut self,
        ctx: &mut LeaderContext<'_>,
        mut manifest: Manifest,
        unlisted: &[ObjectId],
    ) -> Result<RecoveryStep, RemoteError> {
        let mut links = self.needed_links(ctx, &manifest, unlisted)?;
        let mut upload = None;
        let expired_end = has_only_producers(&manifest).then(|| end_of(&manifest));
        if ctx.is_diskless() {
            // The flush of these had not ended, so the write-ahead log still has their records.
            while links.pop_if(|link| !link.segment.has_snapshot()).is_some() {}
        } else if let Some(last) = links.last_mut()
            && !last.segment.has_snapshot()
            && !ctx.is_serving
        {
            let Some(object) = self.unlisted.object(last.segment.id) else {
                return self
                    .unlisted
                    .request(ctx, last.segment.id)
                    .map(RecoveryStep::Request);
            };
            let id = ctx.new_object_id();
            upload = Some((id, last.segment.copy_with_snapshot(id, object)));
        }
        if expired_end.is_some() && !(links.is_empty() && ctx.keeps_producers()) {
            manifest = Manifest::default();
        }
        for link in links {
            let copied = link.segment.to_entry(link.start, ctx.wall_ms);
            manifest.push(copied.entry, &copied.epochs);
        }
        if ctx.is_serving {
            self.truncate(ctx, &mut manifest)?;
            if leaves_gap(ctx, &manifest) {
                return Err(self.lost_manifest(ctx));
            }
        }
        let mut update = recovered_update(ctx, manifest)?;
        if let Some(expired_end) = expired_end {
            update.log.start = update.log.start.max(expired_end);
            update.log.end = update.log.end.max(expired_end);
        }
        if let Some((id, parts)) = upload {
            update = update.preceded_by_segment(ctx, id, parts);
        }
        Ok(RecoveryStep::Finished(Box::new(update)))
    }

    fn needed_links(
        &self,
        ctx: &LeaderContext<'_>,
        manifest: &Manifest,
        unlisted: &[ObjectId],
    ) -> Result<Vec<Link>, RemoteError> {
        let start = end_of(manifest).max(ctx.log_start());
        let mut found: Vec<FoundSegment> = Vec::new();
        for id in unlisted {
            match self.unlisted.described(*id) {
                Some(Ok(segment)) if ctx.is_diskless() => found.push(segment.clone()),
                Some(Ok(segment)) => found.push(segment.clone().into_tiered()),
                Some(Err(reason)) if *reason != FormatError::Missing && !ctx.is_serving => {
                    return Err(unreadable_segment(ctx, *id, reason.clone()));
                }
                _ => {}
            }
        }
        found.retain(|segment| !is_superseded(ctx, segment.offsets.end, segment.epochs.latest()));
        let mut links = chain(start, found);
        let is_local = |link: &Link| {
            let offsets = link.start.max(link.segment.offsets.start)..link.segment.offsets.end;
            is_in_local_log(ctx, offsets, link.segment.epochs.latest())
        };
        let local_count = links.iter().rev().take_while(|link| is_local(link)).count();
        let local = links.split_off(links.len() - local_count);
        // Only a rebuild can cut off the batches that two live segments share.
        let needs_rebuild =
            |link: &Link| link.gap().is_some() || (link.overlaps() && ctx.log_start() < link.start);
        if links.iter().any(needs_rebuild) || (self.unreadable.is_some() && !links.is_empty()) {
            return Err(self.lost_manifest(ctx));
        }
        if self.unreadable.is_some() && !ctx.is_diskless() {
            // The unreadable manifest may have listed these, and then other replicas may have deleted their copies.
            links.extend(local.into_iter().take_while(|link| !needs_rebuild(link)));
        }
        Ok(links)
    }

    /// Removes the segments at the end that the serving log replaces: those that it copies again because one is missing,
    /// and those from which it has diverged.
    fn truncate(&self, ctx: &mut LeaderContext<'_>, manifest: &mut Manifest) -> Result<(), RemoteError> {
        let last_epoch = |end: Offset| manifest.epochs.epoch_for_offset(Offset(end.0 - 1));
        let end = end_of(manifest);
        let can_copy_again = |segment: &SegmentEntry| {
            !self.has_segment(segment) && is_in_local_log(ctx, segment.summary.start..end, last_epoch(end))
        };
        if let Some(index) = manifest.segments.iter().position(can_copy_again) {
            manifest.segments.truncate(index);
        }
        loop {
            let Some(last) = manifest.segments.last() else {
                let Some(entry) = manifest.pages.pop() else {
                    return Ok(());
                };
                manifest.segments = ctx.reader().page(&entry)?.live_segments(&entry).to_vec();
                continue;
            };
            let offsets = last.summary.start..last.summary.end;
            let epoch = last_epoch(offsets.end);
            if last.has_snapshot() && ctx.local.continues(offsets.end, epoch) {
                return Ok(());
            }
            if !is_superseded(ctx, offsets.end, epoch) && !is_in_local_log(ctx, offsets, epoch) {
                return Err(unreadable_segment(ctx, last.id, FormatError::NotInLocalLog));
            }
            manifest.segments.pop();
        }
    }
}

fn recovered_update(ctx: &mut LeaderContext<'_>, manifest: Manifest) -> Result<Update, RemoteError> {
    let log = ctx.log();
    let update = if ctx.is_diskless() && manifest.summary().is_none() {
        Update::for_log_start(log, log.start.max(log.end))
    } else {
        Update::for_manifest(ctx, manifest, &[])?
    };
    Ok(Update {
        needs_sweep: true,
        ..update
    })
}

/// Returns true if a manifest that is newer than the pointer uses a pack below the pack cutoff. The controller rejects that.
fn was_never_committed(ctx: &LeaderContext<'_>, id: ObjectId, manifest: &Manifest) -> bool {
    let is_newer = ctx.log().manifest.is_none_or(|own| own.id != id);
    let live = manifest
        .segments
        .iter()
        .filter(|segment| ctx.log_start() < segment.summary.end);
    let mut packs = live.filter_map(|segment| segment.packed);
    is_newer && packs.any(|packed| packed.pack.written_at < ctx.image.wal.pack_cutoff)
}

/// Returns true if the manifest was written when all records were deleted. Its end was then the log start offset.
fn has_only_producers(manifest: &Manifest) -> bool {
    manifest.summary().is_some_and(|summary| summary.size_bytes == 0)
}

fn end_of(manifest: &Manifest) -> Offset {
    manifest.summary().map_or(Offset::ZERO, |summary| summary.end)
}

/// Returns true if live records between the manifest and the local log are in neither.
fn leaves_gap(ctx: &LeaderContext<'_>, manifest: &Manifest) -> bool {
    end_of(manifest).max(ctx.log_start()) < ctx.local.local_start
}

/// Returns true if the serving log has all live records of these offsets, or they have expired.
fn is_in_local_log(ctx: &LeaderContext<'_>, offsets: Range<Offset>, last_epoch: Option<LeaderEpoch>) -> bool {
    let has_start = ctx.local.local_start <= offsets.start.max(ctx.log_start());
    offsets.end <= ctx.log_start()
        || (ctx.is_serving && has_start && ctx.local.continues(offsets.end, last_epoch))
}

/// Returns true if the serving log shows that an unclean election before the rollback replaced the record before `end`.
fn is_superseded(ctx: &LeaderContext<'_>, end: Offset, epoch: Option<LeaderEpoch>) -> bool {
    let rollback_epoch = ctx.image.rollback.last.map(|last| last.raised_to.leader_epoch);
    let mut entries = ctx.local.epochs.entries().iter();
    ctx.is_serving
        && !ctx.local.continues(end, epoch)
        && entries.any(|entry| epoch < Some(entry.epoch) && Some(entry.epoch) < rollback_epoch)
}

fn unreadable_segment(ctx: &LeaderContext<'_>, id: ObjectId, reason: FormatError) -> RemoteError {
    let key = ObjectKind::Segment.named(id).key(ctx.partition);
    RemoteError::Unreadable(UnreadableObject { key, reason })
}

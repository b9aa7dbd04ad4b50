//! Builds the next version of a remote log: the objects to upload, the pointer to commit, and the objects that it drops.

use bytes::Bytes;
use ids::{MetadataOffset, Offset};
use metadata::remote_log::{ObjectId, ObjectRef, PackPosition, PackUsage, RemoteLog};

use super::context::LeaderContext;
use crate::cache::RemoteError;
use crate::format::{
    CopiedSegment, Manifest, PackItem, Page, PageEntry, SegmentEntry, SegmentParts, Summary,
};
use crate::keys::{ObjectKind, ObjectName};
use crate::step::StoreRequest;

/// The work that an update completes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum UpdateKind {
    Ordinary,
    Compaction,
    Merge,
}

/// A change to a remote log that is not committed yet.
#[derive(Debug)]
pub(super) struct Update {
    /// The remaining uploads. The last one is sent first, so that the manifest is stored after its pages.
    pub uploads: Vec<StoreRequest>,
    /// A manifest that follows the uploads into a pack, and the oldest pack of its segments.
    pub unpacked_manifest: Option<(PackItem, MetadataOffset)>,
    /// The new pointer, with the version that it replaces.
    pub log: RemoteLog,
    pub dropped: Vec<ObjectName>,
    /// The update drops more than `dropped` lists.
    pub needs_sweep: bool,
    pub kind: UpdateKind,
    /// The controller has committed it, and the image will show that.
    pub is_accepted: bool,
}

impl Update {
    /// Commits a pointer that needs no upload.
    pub fn for_pointer(log: RemoteLog) -> Self {
        Self {
            uploads: Vec::new(),
            unpacked_manifest: None,
            log,
            dropped: Vec::new(),
            needs_sweep: false,
            kind: UpdateKind::Ordinary,
            is_accepted: false,
        }
    }

    /// Raises the log start offset. The manifest keeps its entries, unless none remains.
    pub fn for_log_start(log: RemoteLog, start: Offset) -> Self {
        if start < log.end {
            return Self::for_pointer(RemoteLog { start, ..log });
        }
        let empty = RemoteLog {
            version: log.version,
            start,
            end: log.end,
            last_epoch: log.last_epoch,
            ..RemoteLog::default()
        };
        Self {
            needs_sweep: true,
            ..Self::for_pointer(empty)
        }
    }

    /// Raises the log start offset to at most the remote end. A diskless partition keeps its last producer snapshot, and
    /// replaces the segment that has it afterwards.
    pub fn for_expiry(ctx: &LeaderContext<'_>, start: Offset) -> Self {
        if ctx.keeps_producers() && start == ctx.log().end {
            return Self::for_pointer(RemoteLog { start, ..ctx.log() });
        }
        Self::for_log_start(ctx.log(), start)
    }

    /// Replaces a remote log whose records are all deleted by a segment that has only the producer snapshot.
    pub fn for_producers(ctx: &mut LeaderContext<'_>, snapshot: Bytes) -> Result<Self, RemoteError> {
        let end = ctx.log_start();
        let (parts, entry) =
            SegmentParts::without_records(Offset(end.0 - 1)..end, snapshot).encode(ctx.new_object_id());
        let update = Self::for_manifest(ctx, Manifest::default(), &[entry.into()])?;
        Ok(Self {
            needs_sweep: true,
            ..update.preceded_by_segment(ctx, entry.id, parts)
        })
    }

    /// Adds the upload of a segment that the manifest lists.
    #[must_use]
    pub fn preceded_by_segment(mut self, ctx: &LeaderContext<'_>, id: ObjectId, parts: Vec<Bytes>) -> Self {
        let key = ObjectKind::Segment.named(id).key(ctx.partition);
        self.uploads.push(StoreRequest::Put { key, parts });
        self
    }

    /// Replaces the manifest by `manifest`, with `copied` added and without the segments below the log start offset.
    pub fn for_manifest(
        ctx: &mut LeaderContext<'_>,
        mut manifest: Manifest,
        copied: &[CopiedSegment],
    ) -> Result<Self, RemoteError> {
        let mut update = Self::for_pointer(ctx.log());
        if let Some(own_manifest) = ctx.log().manifest
            && ctx.log().packs.is_none()
        {
            update.dropped.push(ObjectKind::Manifest.named(own_manifest.id));
        }
        update.trim_pages(ctx, &mut manifest.pages)?;
        let last = copied
            .last()
            .map(|segment| &segment.entry)
            .or(manifest.segments.last());
        let expired_end = expired_end(ctx, last);
        // The new segments stay in the manifest itself, where a recovery checks that they exist.
        update.drop_expired(expired_end, &mut manifest.segments);
        update.write_pages(ctx, &mut manifest);
        for segment in copied {
            manifest.push(segment.entry, &segment.epochs);
        }
        update.drop_expired(expired_end, &mut manifest.segments);
        let Some(log) = manifest.finish(ctx.log_start()) else {
            let end = ctx.log().end.min(ctx.log_start());
            return Ok(Self::for_log_start(
                RemoteLog { end, ..ctx.log() },
                ctx.log_start(),
            ));
        };
        let object = update.add_manifest(ctx, &manifest);
        update.log = RemoteLog {
            version: ctx.log().version,
            last_epoch: log.last_epoch.or(ctx.log().last_epoch),
            manifest: Some(object),
            ..log
        };
        ctx.reader().cache_manifest(object, manifest);
        Ok(update)
    }

    /// Completes the pointer once a pack has its manifest.
    pub fn on_manifest_packed(&mut self, manifest: PackPosition) {
        self.log.packs = self.unpacked_manifest.take().map(|(_, oldest)| PackUsage {
            manifest,
            oldest: oldest.min(manifest.pack.written_at),
        });
    }

    /// A manifest without packed segments gets its own object, so that an idle partition keeps no pack from its deletion.
    fn add_manifest(&mut self, ctx: &mut LeaderContext<'_>, manifest: &Manifest) -> ObjectRef {
        let bytes = manifest.encode();
        let Some(oldest_pack) = manifest.oldest_pack() else {
            return self.add_upload(ctx, ObjectKind::Manifest, bytes);
        };
        let id = ctx.new_object_id();
        let size_bytes = bytes.len() as u32;
        let item = PackItem {
            partition: ctx.partition,
            name: ObjectKind::Manifest.named(id),
            parts: vec![bytes],
        };
        self.unpacked_manifest = Some((item, oldest_pack));
        ObjectRef { id, size_bytes }
    }

    /// Reads at most the first and the last affected page. A sweep finds the segments of those in between.
    fn trim_pages(
        &mut self,
        ctx: &mut LeaderContext<'_>,
        pages: &mut Vec<PageEntry>,
    ) -> Result<(), RemoteError> {
        let start = ctx.log_start();
        let expired = pages.partition_point(|page| page.summary.end <= start);
        for (index, entry) in pages.drain(..expired).enumerate() {
            self.dropped.push(ObjectKind::Page.named(entry.object.id));
            if index == 0
                && let Ok(page) = ctx.reader().page(&entry)
            {
                self.drop_expired(start, &mut page.live_segments(&entry).to_vec());
            } else {
                self.needs_sweep = true;
            }
        }
        if let Some(entry) = pages.first_mut().filter(|entry| entry.summary.start < start) {
            let mut segments = ctx.reader().page(entry)?.live_segments(entry).to_vec();
            self.drop_expired(start, &mut segments);
            entry.summary = Summary::from_segments(&segments).unwrap_or(entry.summary);
        }
        Ok(())
    }

    fn drop_expired(&mut self, start: Offset, segments: &mut Vec<SegmentEntry>) {
        let expired = segments.partition_point(|segment| segment.summary.end <= start);
        self.dropped.extend(
            segments
                .drain(..expired)
                .filter(|segment| segment.packed.is_none())
                .map(|segment| ObjectKind::Segment.named(segment.id)),
        );
    }

    fn write_pages(&mut self, ctx: &mut LeaderContext<'_>, manifest: &mut Manifest) {
        let count = ctx.settings().page_segments;
        while count < manifest.segments.len()
            && manifest.segments[..count]
                .iter()
                .all(|segment| segment.packed.is_none())
        {
            let page = Page(manifest.segments.drain(..count).collect());
            let summary = Summary::from_segments(&page.0).expect("a page must have at least one segment");
            let object = self.add_upload(ctx, ObjectKind::Page, page.encode());
            manifest.pages.push(PageEntry { object, summary });
        }
    }

    fn add_upload(&mut self, ctx: &mut LeaderContext<'_>, kind: ObjectKind, bytes: Bytes) -> ObjectRef {
        let object = ObjectRef {
            id: ctx.new_object_id(),
            size_bytes: bytes.len() as u32,
        };
        self.uploads.insert(
            0,
            StoreRequest::Put {
                key: kind.named(object.id).key(ctx.partition),
                parts: vec![bytes],
            },
        );
        object
    }
}

/// Returns the offset up to which segments are dropped. They are below the log start offset, which only retention and
/// DeleteRecords raise. The last segment stays if it has the only producer snapshot of a diskless partition.
fn expired_end(ctx: &LeaderContext<'_>, last: Option<&SegmentEntry>) -> Offset {
    match last {
        Some(last) if ctx.keeps_producers() && last.summary.end == ctx.log_start() => last.summary.start,
        _ => ctx.log_start(),
    }
}

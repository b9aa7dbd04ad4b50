//! Lookups in one remote log. Each returns [`RemoteError::Pending`] until the cache has what it needs.

mod batches;
mod records;
mod retention;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use ids::{Moment, Offset, PartitionId};
use local_log::RestartPoint;
use metadata::image::Image;
use metadata::remote_log::{ObjectRef, PackPosition, RemoteLog};

pub use self::batches::RemoteBatches;
pub use self::records::RemoteRead;
pub use self::retention::Expiry;
use crate::cache::{Download, Part, PartKey, PartKind, RemoteCache, RemoteError, UnreadableObject};
use crate::format::{
    FormatError, Manifest, Page, PageEntry, SegmentEntry, SegmentIndex, SegmentParts, Summary,
};
use crate::keys::{ObjectKind, ObjectName};

/// A remote log as one metadata image shows it.
#[derive(Debug)]
#[doc(alias = "RemoteLogReader")]
pub struct RemoteReader<'a> {
    cache: &'a mut RemoteCache,
    partition: PartitionId,
    log: RemoteLog,
    is_stale: bool,
    is_diskless: bool,
    /// The manifests, pages and indexes that this reader has used. A lookup that is repeated needs them again.
    used_indexes: BTreeSet<PartKey>,
    now: Moment,
}

impl<'a> RemoteReader<'a> {
    /// Creates a reader. Use the newest image for every attempt, because the objects of older pointers get deleted.
    pub fn new(cache: &'a mut RemoteCache, image: &Image, partition: PartitionId, now: Moment) -> Self {
        Self {
            cache,
            partition,
            log: image.remote.log(partition),
            is_stale: image.is_remote_log_stale(partition),
            is_diskless: image.is_diskless(partition.topic),
            used_indexes: BTreeSet::new(),
            now,
        }
    }

    /// Returns the offset after the last remote record.
    pub fn end(&self) -> Offset {
        self.log.end
    }

    /// Returns the first point at or after `lowest` at which a replica can restart.
    ///
    /// # Errors
    /// A [`RemoteError`].
    pub fn restart_point(&mut self, lowest: Offset) -> Result<RestartPoint, RemoteError> {
        let log_start = self.log.start;
        let epochs = self.manifest()?.epochs.clone();
        if self.log.manifest.is_none() && lowest <= log_start {
            return Ok(RestartPoint {
                log_start,
                offset: log_start,
                epochs,
                producer_snapshot: Bytes::new(),
            });
        }
        let keeps_only_producers = self.log.keeps_only_producers();
        let found = self.find_segment(
            |summary| lowest <= summary.end && (log_start < summary.end || keeps_only_producers),
            SegmentEntry::has_snapshot,
        )?;
        let segment = found.ok_or(RemoteError::Pending)?;
        match self.get_of_segment(&segment, segment.snapshot_range(), PartKind::Snapshot)? {
            Part::Snapshot(producer_snapshot) => Ok(RestartPoint {
                log_start,
                offset: segment.summary.end,
                epochs,
                producer_snapshot,
            }),
            _ => Err(self.damaged(&segment)),
        }
    }

    /// Returns the first segment that has the highest timestamp of the remote log, unless that is below `at_least`.
    ///
    /// # Errors
    /// A [`RemoteError`].
    pub fn max_timestamp(&mut self, at_least: i64) -> Result<Option<Summary>, RemoteError> {
        if !self.may_have_timestamp(at_least) {
            return Ok(None);
        }
        let max = self
            .manifest()?
            .summary()
            .map_or(at_least, |summary| summary.max_timestamp.max(at_least));
        Ok(self
            .find_segment(|summary| summary.max_timestamp == max, |_| true)?
            .map(|segment| segment.summary))
    }

    /// A lookup of a recent timestamp does not need the store.
    fn may_have_timestamp(&self, timestamp: i64) -> bool {
        self.is_stale || timestamp <= self.log.largest_timestamp
    }

    /// Returns the first segment that both conditions accept. `in_range` must accept the summary of its page too.
    pub(crate) fn find_segment(
        &mut self,
        in_range: impl Fn(&Summary) -> bool,
        is_wanted: impl Fn(&SegmentEntry) -> bool,
    ) -> Result<Option<SegmentEntry>, RemoteError> {
        let manifest = self.manifest()?;
        let find = |segments: &[SegmentEntry]| {
            segments
                .iter()
                .find(|segment| in_range(&segment.summary) && is_wanted(segment))
                .copied()
        };
        for entry in manifest.pages.iter().filter(|entry| in_range(&entry.summary)) {
            if let Some(found) = find(self.page(entry)?.live_segments(entry)) {
                return Ok(Some(found));
            }
        }
        Ok(find(&manifest.segments))
    }

    /// Returns all segments that the condition accepts. It must accept the summaries of their pages too.
    pub(crate) fn segments(
        &mut self,
        is_wanted: impl Fn(&Summary) -> bool,
    ) -> Result<Vec<SegmentEntry>, RemoteError> {
        let manifest = self.manifest()?;
        let mut found = Vec::new();
        for entry in manifest.pages.iter().filter(|entry| is_wanted(&entry.summary)) {
            found.extend(
                self.page(entry)?
                    .live_segments(entry)
                    .iter()
                    .filter(|segment| is_wanted(&segment.summary)),
            );
        }
        found.extend(
            manifest
                .segments
                .iter()
                .filter(|segment| is_wanted(&segment.summary)),
        );
        Ok(found)
    }

    pub(crate) fn manifest(&mut self) -> Result<Arc<Manifest>, RemoteError> {
        if self.is_stale {
            return Err(RemoteError::Pending);
        }
        let Some(object) = self.log.manifest else {
            return Ok(Arc::default());
        };
        match self.get(
            ObjectKind::Manifest.named(object.id),
            self.log.packs.map(|packs| packs.manifest),
            0..object.size_bytes.into(),
            PartKind::Manifest,
        )? {
            Part::Manifest(manifest) => Ok(manifest),
            _ => unreachable!("a manifest object has no other part"),
        }
    }

    pub(crate) fn cache_manifest(&mut self, object: ObjectRef, manifest: Manifest) {
        let key = self.key(ObjectKind::Manifest.named(object.id), 0);
        self.cache.insert(
            key,
            object.size_bytes.into(),
            Part::Manifest(manifest.into()),
            self.now,
        );
    }

    pub(crate) fn page(&mut self, entry: &PageEntry) -> Result<Arc<Page>, RemoteError> {
        match self.get(
            ObjectKind::Page.named(entry.object.id),
            None,
            0..entry.object.size_bytes.into(),
            PartKind::Page,
        )? {
            Part::Page(page) => Ok(page),
            _ => unreachable!("a page object has no other part"),
        }
    }

    /// Starts the download of a whole segment for a merge.
    pub(crate) fn prefetch_segment(&mut self, segment: &SegmentEntry) -> Result<Part, RemoteError> {
        self.get_of_segment(
            segment,
            0..segment.snapshot_range().end,
            PartKind::Segment(*segment),
        )
    }

    /// Returns a whole segment, which then leaves the cache.
    pub(crate) fn take_segment(&mut self, segment: &SegmentEntry) -> Result<SegmentParts, RemoteError> {
        let Part::Segment(parts) = self.prefetch_segment(segment)? else {
            unreachable!("the inputs of merges have their own pool")
        };
        self.cache
            .release_merge_input(self.key(ObjectKind::Segment.named(segment.id), 0));
        Ok(*parts)
    }

    fn index(&mut self, segment: &SegmentEntry) -> Result<Arc<SegmentIndex>, RemoteError> {
        match self.get_of_segment(segment, segment.index_range(), PartKind::Index)? {
            Part::Index(index) if index.matches(&segment.summary) => Ok(index),
            // The object was replaced by another segment.
            _ => Err(self.damaged(segment)),
        }
    }

    fn damaged(&self, segment: &SegmentEntry) -> RemoteError {
        let (key, _) = ObjectKind::Segment
            .named(segment.id)
            .locate(self.partition, segment.packed, 0..0);
        let reason = FormatError::Damaged;
        RemoteError::Unreadable(UnreadableObject { key, reason })
    }

    fn get_of_segment(
        &mut self,
        segment: &SegmentEntry,
        range: Range<u64>,
        kind: PartKind,
    ) -> Result<Part, RemoteError> {
        self.get(ObjectKind::Segment.named(segment.id), segment.packed, range, kind)
    }

    fn get(
        &mut self,
        object: ObjectName,
        packed: Option<PackPosition>,
        range: Range<u64>,
        kind: PartKind,
    ) -> Result<Part, RemoteError> {
        let key = self.key(object, range.start);
        let wanted = Download {
            key,
            packed,
            size_bytes: range.end - range.start,
            kind,
        };
        let part = self.cache.get(wanted, &self.used_indexes, self.now)?;
        if matches!(part, Part::Manifest(_) | Part::Page(_) | Part::Index(_)) {
            self.used_indexes.insert(key);
        }
        Ok(part)
    }

    fn key(&self, object: ObjectName, position: u64) -> PartKey {
        PartKey {
            partition: self.partition,
            object,
            position,
        }
    }
}

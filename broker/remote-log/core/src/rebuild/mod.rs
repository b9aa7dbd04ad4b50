//! Rebuilds a lost manifest from the segments, for `millrace store rebuild-manifest`.
//!
//! This module must not delete anything. The leader's sweep does that once the new pointer is committed.

mod client;
mod scan;

use std::ops::Range;

use ids::{MetadataOffset, Offset, PartitionId};
use metadata::image::Image;
use metadata::remote_log::{ObjectId, ObjectRef, RemoteLog};

use self::client::read_object_start;
pub use self::client::{RebuildClient, RebuildError};
use self::scan::SegmentScan;
pub use self::scan::VerifiedSegments;
use crate::cache::UnreadableObject;
use crate::format::{FormatError, FoundSegment, Manifest, SegmentParts, directory_bytes};
use crate::keys::{ObjectKind, WAL};
use crate::segment_chain::{Link, chain};
use crate::wal::WalRecords;

/// The remote log that the intact segments of a partition make up.
#[derive(Debug)]
pub struct RebuildPlan {
    /// The offsets of the new remote log.
    pub offsets: Range<Offset>,
    /// The live offsets that no intact segment has.
    pub gaps: Vec<Range<Offset>>,
    /// The present manifest can be read and needs no change.
    pub is_intact: bool,
    partition: PartitionId,
    replaced: RemoteLog,
    written_at: MetadataOffset,
    scan: SegmentScan,
    links: Vec<Link>,
}

impl RebuildPlan {
    /// Reads and verifies the partition's segments. The new log reaches at least `local_start`, where the leader's local
    /// log begins.
    ///
    /// # Errors
    /// A [`RebuildError`].
    pub fn new(
        client: &mut dyn RebuildClient,
        image: &Image,
        partition: PartitionId,
        local_start: Offset,
        verified: &mut VerifiedSegments,
    ) -> Result<Self, RebuildError> {
        let replaced = image.remote.log(partition);
        let mut scan = SegmentScan::run(client, image, partition, verified)?;
        let mut found = std::mem::take(&mut scan.intact);
        if !image.is_diskless(partition.topic) {
            found = found.into_iter().map(FoundSegment::into_tiered).collect();
        }
        let mut links = chain(replaced.start, found);
        if image.is_diskless(partition.topic) {
            drop_links_that_wals_replace(client, image, partition, &mut links)?;
        }
        let found_end = links
            .last()
            .map_or(replaced.start, |link| link.segment.offsets.end);
        let end = found_end.max(replaced.end).max(local_start);
        let start = links
            .first()
            .map_or(end, |link| link.start.max(link.segment.offsets.start));
        let mut gaps: Vec<Range<Offset>> = links.iter().filter_map(Link::gap).collect();
        gaps.extend((found_end < end).then_some(found_end..end));
        let is_stale = image.is_remote_log_stale(partition);
        let mut plan = Self {
            offsets: start..end,
            is_intact: scan.has_manifest && scan.unreadable.is_empty() && gaps.is_empty() && !is_stale,
            gaps,
            partition,
            replaced,
            written_at: image.next_offset,
            scan,
            links,
        };
        // Compaction leaves offsets without a batch too. The pointer's size proves that no batch is missing.
        if end == replaced.end && plan.size_bytes() == replaced.size_bytes && plan.size_bytes() > 0 {
            plan.gaps.clear();
        }
        Ok(plan)
    }

    /// Returns the number of intact segments in the new remote log.
    pub fn segments(&self) -> usize {
        self.links.len()
    }

    /// Returns the size of their batches.
    pub fn size_bytes(&self) -> u64 {
        self.links.iter().map(|link| link.segment.size_bytes).sum()
    }

    /// Returns the objects that are missing or damaged.
    pub fn unreadable(&self) -> &[UnreadableObject] {
        &self.scan.unreadable
    }

    /// Returns true if the segment with the last producer snapshot is lost.
    pub fn forgets_producers(&self) -> bool {
        let has_snapshot =
            |link: &Link| link.segment.has_snapshot() && link.segment.offsets.end == self.offsets.end;
        !self.links.last().is_some_and(has_snapshot)
    }

    /// Uploads the manifest, and returns the pointer to commit. `random` makes the keys unique.
    ///
    /// # Errors
    /// A [`RebuildError`].
    pub fn write(
        &self,
        client: &mut dyn RebuildClient,
        random: u32,
        wall_ms: i64,
    ) -> Result<RemoteLog, RebuildError> {
        // These IDs sort after those of a leader with the same image, so a later recovery prefers them.
        let mut ids = (u64::MAX << 56 | u64::from(random) << 24..).map(|random| ObjectId {
            written_at: self.written_at,
            random,
        });
        let mut next_id = || ids.next().expect("the range must have room for every segment");
        let mut manifest = Manifest::default();
        let mut end = self.offsets.start;
        for link in &self.links {
            let segment = self.store_segment(client, link, next_id())?;
            let copied = segment.to_entry(end, wall_ms);
            manifest.push(copied.entry, &copied.epochs);
            end = segment.offsets.end;
        }
        if end < self.offsets.end {
            let (parts, entry) = SegmentParts::for_gap(end..self.offsets.end).encode(next_id());
            client.put(&ObjectKind::Segment.named(entry.id).key(self.partition), parts)?;
            manifest.segments.push(entry);
        }
        let version = self.replaced.version;
        let Some(log) = manifest.finish(self.offsets.start) else {
            return Ok(RemoteLog {
                version,
                start: self.offsets.end,
                end: self.offsets.end,
                last_epoch: self.replaced.last_epoch,
                ..RemoteLog::default()
            });
        };
        let bytes = manifest.encode();
        let object = ObjectRef {
            id: next_id(),
            size_bytes: bytes.len() as u32,
        };
        client.put(
            &ObjectKind::Manifest.named(object.id).key(self.partition),
            vec![bytes],
        )?;
        Ok(RemoteLog {
            version,
            last_epoch: log.last_epoch.max(self.replaced.last_epoch),
            manifest: Some(object),
            ..log
        })
    }

    /// Returns the segment as the manifest lists it. It is copied to `new_id` if it is in a pack, overlaps the previous one,
    /// or is the last one and has no producer snapshot.
    fn store_segment(
        &self,
        client: &mut dyn RebuildClient,
        link: &Link,
        new_id: ObjectId,
    ) -> Result<FoundSegment, RebuildError> {
        let mut segment = link.segment.clone();
        let location = self.scan.locations[&segment.id];
        let needs_snapshot = segment.offsets.end == self.offsets.end && !segment.has_snapshot();
        if location.packed.is_none() && !link.overlaps() && !needs_snapshot {
            return Ok(segment);
        }
        let (key, range) = location.locate(self.partition, segment.id);
        let object = client.get(&key, range)?;
        let copy = object
            .ok_or(FormatError::Missing)
            .and_then(|object| segment.copy_from(link.start, new_id, &object))
            .map_err(|reason| RebuildError(format!("{key} {reason}, although it was intact a moment ago")))?;
        let parts = if needs_snapshot {
            segment.copy_with_snapshot(new_id, copy)
        } else {
            vec![copy]
        };
        client.put(&ObjectKind::Segment.named(new_id).key(self.partition), parts)?;
        Ok(segment)
    }
}

/// Ends the log before a gap that lies beyond the pointer, if the write-ahead logs have all records from there on. The
/// segments after such a gap are the remains of a flush that was never committed.
fn drop_links_that_wals_replace(
    client: &mut dyn RebuildClient,
    image: &Image,
    partition: PartitionId,
    links: &mut Vec<Link>,
) -> Result<(), RebuildError> {
    let committed_end = image.remote.log(partition).end;
    let follows_gap = |link: &Link| link.gap().is_some() && committed_end <= link.start;
    let Some(last) = links.last() else {
        return Ok(());
    };
    if !links.iter().any(follows_gap) {
        return Ok(());
    }
    let found_end = last.segment.offsets.end;
    let wals = find_wal_records(client, image, partition)?;
    let mut last_epoch = None;
    for (index, link) in links.iter().enumerate() {
        if follows_gap(link) && found_end <= wals.continue_from(link.start, last_epoch) {
            links.truncate(index);
            break;
        }
        last_epoch = link.segment.epochs.latest();
    }
    Ok(())
}

fn find_wal_records(
    client: &mut dyn RebuildClient,
    image: &Image,
    partition: PartitionId,
) -> Result<WalRecords, RebuildError> {
    let mut records = WalRecords::new(image, partition);
    for (key, size_bytes) in client.list(WAL)? {
        if let Some(object) = records.needed_object(image, &key, size_bytes)
            && let Some(start) = read_object_start(client, &key, directory_bytes)?
        {
            records.add(object, &start);
        }
    }
    Ok(records)
}

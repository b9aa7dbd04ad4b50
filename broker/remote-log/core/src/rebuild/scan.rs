//! Finds and verifies the segments of one partition in the store. This module only reads.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use ids::{MetadataOffset, PartitionId};
use metadata::image::Image;
use metadata::remote_log::{ObjectId, PackPosition, RemoteLog};

use super::client::{RebuildClient, RebuildError, read_object_start};
use crate::cache::UnreadableObject;
use crate::format::{FormatError, FoundSegment, Manifest, PackDirectory, Page, SegmentEntry};
use crate::keys::{self, ObjectKind, ObjectName, PACKS, partition_prefix};

/// The place of a segment in the store.
#[derive(Clone, Copy, Debug)]
pub(super) struct Location {
    pub packed: Option<PackPosition>,
    pub size_bytes: u64,
}

/// The segments that earlier plans have verified. A new plan for a changed pointer downloads only the others.
#[derive(Debug, Default)]
pub struct VerifiedSegments(BTreeMap<ObjectId, FoundSegment>);

/// What the store has of a partition.
#[derive(Debug, Default)]
pub(super) struct SegmentScan {
    pub intact: Vec<FoundSegment>,
    pub locations: BTreeMap<ObjectId, Location>,
    pub unreadable: Vec<UnreadableObject>,
    /// The pointer's manifest and its pages can be read.
    pub has_manifest: bool,
}

impl SegmentScan {
    pub(super) fn run(
        client: &mut dyn RebuildClient,
        image: &Image,
        partition: PartitionId,
        verified: &mut VerifiedSegments,
    ) -> Result<Self, RebuildError> {
        let log = image.remote.log(partition);
        let mut scan = Self::default();
        let listed = scan.listed_segments(client, partition, &log)?;
        scan.has_manifest = listed.is_some();
        let is_stale = image.is_remote_log_stale(partition);
        if is_stale || listed.is_none() {
            scan.find_own_segments(client, partition)?;
            if image.is_diskless(partition.topic) {
                scan.find_packed_segments(client, image.wal.pack_cutoff, partition)?;
            }
        }
        let mut bounds = BTreeMap::new();
        if let Some(listed) = listed {
            // The pointer has dropped the other segments from before it, and the leader may be deleting them.
            scan.locations.retain(|id, _| log.version < id.written_at);
            for entry in listed.iter().filter(|entry| log.start < entry.summary.end) {
                bounds.insert(entry.id, entry.summary.start..entry.summary.end);
                let location = Location {
                    packed: entry.packed,
                    size_bytes: entry.snapshot_range().end,
                };
                scan.locations.insert(entry.id, location);
            }
        }
        scan.verify(client, partition, verified)?;
        for id in scan.locations.keys() {
            if let Some(mut segment) = verified.0.get(id).cloned() {
                segment.offsets = bounds.remove(id).unwrap_or(segment.offsets);
                scan.intact.push(segment);
            }
        }
        if !is_stale {
            // Later segments are uploads that the leader has yet to commit.
            scan.intact.retain(|segment| segment.offsets.end <= log.end);
        }
        Ok(scan)
    }

    /// Returns the segments of the pointer's manifest, or `None` if it or one of its pages cannot be read.
    fn listed_segments(
        &mut self,
        client: &mut dyn RebuildClient,
        partition: PartitionId,
        log: &RemoteLog,
    ) -> Result<Option<Vec<SegmentEntry>>, RebuildError> {
        let Some(object) = log.manifest else {
            return Ok(Some(Vec::new()));
        };
        let packed = log.packs.map(|packs| packs.manifest);
        let place =
            ObjectKind::Manifest
                .named(object.id)
                .locate(partition, packed, 0..object.size_bytes.into());
        let Some(manifest) = self.read(client, place, |bytes| Manifest::decode(bytes))? else {
            return Ok(None);
        };
        let mut segments = Vec::new();
        for entry in &manifest.pages {
            let place = ObjectKind::Page.named(entry.object.id).locate(
                partition,
                None,
                0..entry.object.size_bytes.into(),
            );
            let Some(page) = self.read(client, place, |bytes| Page::decode(bytes))? else {
                return Ok(None);
            };
            segments.extend(page.live_segments(entry));
        }
        segments.extend(manifest.segments);
        Ok(Some(segments))
    }

    fn find_own_segments(
        &mut self,
        client: &mut dyn RebuildClient,
        partition: PartitionId,
    ) -> Result<(), RebuildError> {
        for (key, size_bytes) in client.list(&partition_prefix(partition))? {
            if let Some(name) = ObjectName::parse(&key).filter(|name| name.kind == ObjectKind::Segment) {
                let packed = None;
                self.locations.insert(name.id, Location { packed, size_bytes });
            }
        }
        Ok(())
    }

    fn find_packed_segments(
        &mut self,
        client: &mut dyn RebuildClient,
        pack_cutoff: MetadataOffset,
        partition: PartitionId,
    ) -> Result<(), RebuildError> {
        for (key, _) in client.list(PACKS)? {
            let Some(pack) = keys::parse_pack(&key).filter(|pack| pack_cutoff <= pack.written_at) else {
                continue;
            };
            let Some(start) = read_object_start(client, &key, PackDirectory::lists_bytes)? else {
                continue;
            };
            let segments = PackDirectory::decode_segments(pack, &start).unwrap_or_else(|reason| {
                self.unreadable.push(UnreadableObject { key, reason });
                Vec::new()
            });
            for segment in segments.iter().filter(|segment| segment.partition == partition) {
                let location = Location {
                    packed: Some(segment.position),
                    size_bytes: segment.object.size_bytes.into(),
                };
                self.locations.insert(segment.object.id, location);
            }
        }
        Ok(())
    }

    fn verify(
        &mut self,
        client: &mut dyn RebuildClient,
        partition: PartitionId,
        verified: &mut VerifiedSegments,
    ) -> Result<(), RebuildError> {
        let mut unverified = self.locations.clone();
        unverified.retain(|id, _| !verified.0.contains_key(id));
        for (done, (id, location)) in unverified.iter().enumerate() {
            client.report_progress(done, unverified.len());
            let place = location.locate(partition, *id);
            let segment = self.read(client, place, |bytes| FoundSegment::decode(*id, bytes))?;
            verified.0.extend(segment.map(|segment| (*id, segment)));
        }
        Ok(())
    }

    /// Returns `None` for an object that is missing or damaged, and notes it.
    fn read<T>(
        &mut self,
        client: &mut dyn RebuildClient,
        (key, range): (String, Range<u64>),
        decode: impl FnOnce(&Bytes) -> Result<T, FormatError>,
    ) -> Result<Option<T>, RebuildError> {
        let bytes = client.get(&key, range)?.ok_or(FormatError::Missing);
        match bytes.and_then(|bytes| decode(&bytes)) {
            Ok(decoded) => Ok(Some(decoded)),
            Err(reason @ FormatError::UnknownVersion(_)) => {
                Err(RebuildError(UnreadableObject { key, reason }.to_string()))
            }
            Err(reason) => {
                self.unreadable.push(UnreadableObject { key, reason });
                Ok(None)
            }
        }
    }
}

impl Location {
    pub(super) fn locate(self, partition: PartitionId, id: ObjectId) -> (String, Range<u64>) {
        let size_bytes = self.size_bytes.clamp(1, u32::MAX.into());
        ObjectKind::Segment
            .named(id)
            .locate(partition, self.packed, 0..size_bytes)
    }
}

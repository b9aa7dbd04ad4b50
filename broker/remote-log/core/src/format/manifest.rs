//! The manifest of a remote log, and its pages.
//!
//! ```text
//! "MRMF": list of (leader epoch i32, start offset i64) | list of page entries | list of segment entries
//! "MRPG": list of segment entries
//! page entry:    object ID | summary | size of the page u32
//! segment entry: object ID | summary | size of the index u32 | size of the producer snapshot u32
//! object ID:     metadata offset i64 | random u64
//! summary:       start i64 | end i64 | bytes u64 | segments u32 | max timestamp i64 | timestamp for retention i64
//! ```
//! Only diskless topics need version 2. It appends one i64 for each entry, [`Summary::aborted_from`], and to a manifest
//! also the cleaned offset i64 and the delete horizon i64. For each of these, −1 means none. A manifest then ends with a
//! list of its packed segments: index of the segment entry u32 | object ID of the pack | position in the pack u32.

use std::ops::Range;

use bytes::{Buf, BufMut, Bytes};
use ids::{LeaderEpoch, MetadataOffset, Offset};
use local_log::{EpochEntry, LeaderEpochCache};
use metadata::remote_log::{ObjectId, ObjectRef, PackPosition, RemoteLog};

use super::frame::{
    self, Decoded, FormatError, get_id, get_list, get_offset, get_optional, put_id, put_list, require,
};

const MANIFEST_MAGIC: &[u8; 4] = b"MRMF";
const PAGE_MAGIC: &[u8; 4] = b"MRPG";

/// The segments of a remote log, oldest first. Each starts where the previous one ends.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Manifest {
    pub epochs: LeaderEpochCache,
    /// The older segments.
    pub pages: Vec<PageEntry>,
    /// The newest segments. The last one has a producer snapshot.
    pub segments: Vec<SegmentEntry>,
    pub cleaned: Cleaned,
}

/// The result of the last compaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cleaned {
    /// Below this offset, no key has two records.
    pub end: Offset,
    /// The time from which the remaining tombstones and markers may be removed.
    pub delete_horizon: Option<i64>,
}

/// Older segments that a manifest does not list itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page(pub Vec<SegmentEntry>);

/// A page in a manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PageEntry {
    pub object: ObjectRef,
    /// Covers only the segments that retention has left, so that a page never needs a rewrite.
    pub summary: Summary,
}

/// A segment in a manifest or a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "RemoteLogSegmentMetadata")]
pub struct SegmentEntry {
    pub id: ObjectId,
    pub summary: Summary,
    pub index_bytes: u32,
    /// Zero unless the segment ends where a local segment did.
    pub snapshot_bytes: u32,
    /// Set if the segment has no object of its own. A page never lists such a segment.
    pub packed: Option<PackPosition>,
}

/// The totals of one segment or of consecutive ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Summary {
    pub start: Offset,
    pub end: Offset,
    /// The size of the record batches.
    pub size_bytes: u64,
    pub segments: u32,
    /// −1 if no record has a timestamp.
    pub max_timestamp: i64,
    /// The timestamp for retention: `max_timestamp`, or else the time at which the records were written.
    pub largest_timestamp: i64,
    /// The lowest first offset of the transactions that are aborted here, and that earlier segments may not list.
    pub aborted_from: Option<Offset>,
}

impl Manifest {
    /// Returns the totals of the whole remote log, or `None` if it is empty.
    pub fn summary(&self) -> Option<Summary> {
        self.summaries().reduce(Summary::followed_by)
    }

    /// Adds a segment that starts where the remote log ends.
    pub(crate) fn push(&mut self, entry: SegmentEntry, epochs: &LeaderEpochCache) {
        self.segments.push(entry);
        for epoch in epochs.entries() {
            if self.epochs.latest() < Some(epoch.epoch) {
                let _ = self.epochs.assign(epoch.epoch, epoch.start);
            }
        }
    }

    /// Removes the leader epochs outside the segments, and returns the pointer to this manifest, without its version and
    /// its object. Returns `None` if there is no segment.
    pub(crate) fn finish(&mut self, log_start: Offset) -> Option<RemoteLog> {
        let summary = self.summary()?;
        let _ = self.epochs.truncate_from_start(summary.start);
        let _ = self.epochs.truncate_from_end(summary.end);
        Some(RemoteLog {
            start: log_start.max(summary.start),
            end: summary.end,
            last_epoch: self.epochs.latest(),
            size_bytes: summary.size_bytes,
            segments: summary.segments,
            largest_timestamp: summary.largest_timestamp,
            ..RemoteLog::default()
        })
    }

    pub(crate) fn summaries(&self) -> impl Iterator<Item = Summary> + Clone {
        self.pages
            .iter()
            .map(|page| page.summary)
            .chain(self.segments.iter().map(|segment| segment.summary))
    }

    /// Returns the offset at which the oldest pack with one of its segments was written.
    pub(crate) fn oldest_pack(&self) -> Option<MetadataOffset> {
        self.segments
            .iter()
            .filter_map(|segment| Some(segment.packed?.pack.written_at))
            .min()
    }

    /// Encodes the manifest.
    ///
    /// # Panics
    /// If its segments overlap or have a gap, which indicates a bug in the caller.
    pub fn encode(&self) -> Bytes {
        assert!(
            is_contiguous(self.summaries()),
            "a remote segment must start where the previous one ends"
        );
        let is_extended = self.cleaned != Cleaned::default()
            || self.oldest_pack().is_some()
            || self.summaries().any(|summary| summary.aborted_from.is_some());
        frame::encode_version(MANIFEST_MAGIC, if is_extended { 2 } else { 1 }, |out| {
            put_list(out, self.epochs.entries(), |entry, out| {
                out.put_i32(entry.epoch.0);
                out.put_i64(entry.start.0);
            });
            put_list(out, &self.pages, PageEntry::put);
            put_list(out, &self.segments, SegmentEntry::put);
            if is_extended {
                self.put_extension(out);
            }
        })
    }

    /// Decodes a manifest.
    ///
    /// # Errors
    /// It is damaged or has an unknown version.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        frame::decode_versions(MANIFEST_MAGIC, 2, bytes, |version, body| {
            let epochs = get_list(body, |body| {
                Ok(EpochEntry {
                    epoch: LeaderEpoch(body.try_get_i32()?),
                    start: get_offset(body)?,
                })
            })?;
            let mut manifest = Self {
                epochs: LeaderEpochCache::from_entries(epochs),
                pages: get_list(body, PageEntry::get)?,
                segments: get_list(body, SegmentEntry::get)?,
                cleaned: Cleaned::default(),
            };
            if version == 2 {
                manifest.get_extension(body)?;
            }
            require(is_contiguous(manifest.summaries())).map(|()| manifest)
        })
    }

    fn put_extension(&self, out: &mut Vec<u8>) {
        self.summaries().for_each(|summary| summary.put_extension(out));
        out.put_i64(self.cleaned.end.0);
        out.put_i64(self.cleaned.delete_horizon.unwrap_or(-1));
        let numbered = self.segments.iter().zip(0..);
        let packed: Vec<_> = numbered
            .filter_map(|(segment, index)| Some((index, segment.packed?)))
            .collect();
        put_list(out, &packed, |(index, packed), out| {
            out.put_u32(*index);
            put_id(packed.pack, out);
            out.put_u32(packed.position);
        });
    }

    fn get_extension(&mut self, body: &mut &[u8]) -> Decoded<()> {
        let pages = self.pages.iter_mut().map(|page| &mut page.summary);
        for summary in pages.chain(self.segments.iter_mut().map(|segment| &mut segment.summary)) {
            summary.get_extension(body)?;
        }
        self.cleaned = Cleaned {
            end: get_offset(body)?,
            delete_horizon: get_optional(body)?,
        };
        for _ in 0..body.try_get_u32()? {
            let entry = self.segments.get_mut(body.try_get_u32()? as usize);
            entry.ok_or(FormatError::Damaged)?.packed = Some(PackPosition {
                pack: get_id(body)?,
                position: body.try_get_u32()?,
            });
        }
        Ok(())
    }
}

impl Page {
    /// Returns the segments that still belong to the remote log.
    pub fn live_segments(&self, entry: &PageEntry) -> &[SegmentEntry] {
        &self.0[self
            .0
            .partition_point(|segment| segment.summary.start < entry.summary.start)..]
    }

    /// Encodes the page.
    pub fn encode(&self) -> Bytes {
        let is_extended = self
            .0
            .iter()
            .any(|segment| segment.summary.aborted_from.is_some());
        frame::encode_version(PAGE_MAGIC, if is_extended { 2 } else { 1 }, |out| {
            put_list(out, &self.0, SegmentEntry::put);
            if is_extended {
                self.0
                    .iter()
                    .for_each(|segment| segment.summary.put_extension(out));
            }
        })
    }

    /// Decodes a page.
    ///
    /// # Errors
    /// It is damaged or has an unknown version.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        let segments = frame::decode_versions(PAGE_MAGIC, 2, bytes, |version, body| {
            let mut segments = get_list(body, SegmentEntry::get)?;
            if version == 2 {
                segments
                    .iter_mut()
                    .try_for_each(|segment| segment.summary.get_extension(body))?;
            }
            Ok(segments)
        })?;
        require(is_contiguous(segments.iter().map(|segment| segment.summary))).map(|()| Self(segments))
    }
}

impl PageEntry {
    fn put(&self, out: &mut Vec<u8>) {
        put_id(self.object.id, out);
        self.summary.put(out);
        out.put_u32(self.object.size_bytes);
    }

    fn get(body: &mut &[u8]) -> Decoded<Self> {
        let id = get_id(body)?;
        let summary = Summary::get(body)?;
        let size_bytes = body.try_get_u32()?;
        Ok(Self {
            object: ObjectRef { id, size_bytes },
            summary,
        })
    }
}

impl SegmentEntry {
    /// Returns the position of the index in the object.
    pub fn index_range(&self) -> Range<u64> {
        let start = self.summary.size_bytes;
        start..start.saturating_add(self.index_bytes.into())
    }

    /// Returns the position of the producer snapshot in the object.
    pub fn snapshot_range(&self) -> Range<u64> {
        let start = self.index_range().end;
        start..start.saturating_add(self.snapshot_bytes.into())
    }

    /// Returns true if a replica can restart at the end of this segment.
    pub fn has_snapshot(&self) -> bool {
        self.snapshot_bytes > 0
    }

    fn put(&self, out: &mut Vec<u8>) {
        put_id(self.id, out);
        self.summary.put(out);
        out.put_u32(self.index_bytes);
        out.put_u32(self.snapshot_bytes);
    }

    fn get(body: &mut &[u8]) -> Decoded<Self> {
        let entry = Self {
            id: get_id(body)?,
            summary: Summary::get(body)?,
            index_bytes: body.try_get_u32()?,
            snapshot_bytes: body.try_get_u32()?,
            packed: None,
        };
        require(u32::try_from(entry.summary.size_bytes).is_ok()).map(|()| entry)
    }
}

impl Summary {
    /// Returns the totals of consecutive segments, or `None` if there are none.
    pub fn from_segments(segments: &[SegmentEntry]) -> Option<Self> {
        segments
            .iter()
            .map(|segment| segment.summary)
            .reduce(Self::followed_by)
    }

    pub(crate) fn followed_by(self, next: Self) -> Self {
        Self {
            start: self.start,
            end: next.end,
            size_bytes: self.size_bytes.saturating_add(next.size_bytes),
            segments: self.segments.saturating_add(next.segments),
            max_timestamp: self.max_timestamp.max(next.max_timestamp),
            largest_timestamp: self.largest_timestamp.max(next.largest_timestamp),
            aborted_from: self.aborted_from.into_iter().chain(next.aborted_from).min(),
        }
    }

    fn put_extension(&self, out: &mut Vec<u8>) {
        out.put_i64(self.aborted_from.map_or(-1, |offset| offset.0));
    }

    fn get_extension(&mut self, body: &mut &[u8]) -> Decoded<()> {
        self.aborted_from = get_optional(body)?.map(Offset);
        Ok(())
    }

    fn put(&self, out: &mut Vec<u8>) {
        out.put_i64(self.start.0);
        out.put_i64(self.end.0);
        out.put_u64(self.size_bytes);
        out.put_u32(self.segments);
        out.put_i64(self.max_timestamp);
        out.put_i64(self.largest_timestamp);
    }

    fn get(body: &mut &[u8]) -> Decoded<Self> {
        let summary = Self {
            start: get_offset(body)?,
            end: get_offset(body)?,
            size_bytes: body.try_get_u64()?,
            segments: body.try_get_u32()?,
            max_timestamp: body.try_get_i64()?,
            largest_timestamp: body.try_get_i64()?,
            aborted_from: None,
        };
        require(summary.start < summary.end).map(|()| summary)
    }
}

fn is_contiguous(summaries: impl Iterator<Item = Summary> + Clone) -> bool {
    summaries
        .clone()
        .zip(summaries.skip(1))
        .all(|(one, next)| one.end == next.start)
}

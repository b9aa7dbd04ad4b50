//! Turns batches of a local log into a remote segment.

use bytes::Bytes;
use ids::{Offset, PartitionId};
use local_log::{LeaderEpochCache, LogExcerpt};
use metadata::remote_log::{ObjectId, PackPosition};

use super::manifest::SegmentEntry;
use super::pack::PackItem;
use super::segment_parts::SegmentParts;
use crate::keys::ObjectKind;

/// The upload of one segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopyJob {
    pub partition: PartitionId,
    pub id: ObjectId,
    /// The first argument of [`local_log::ReadView::excerpt`].
    pub from: Offset,
    /// The second argument of [`local_log::ReadView::excerpt`].
    pub max_bytes: u32,
    pub chunk_bytes: u32,
    /// Earlier segments may have been written while a transaction was open.
    pub is_diskless: bool,
    /// The segment goes into a pack instead of an object of its own.
    pub is_packed: bool,
}

/// A segment that is ready to be added to a manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopiedSegment {
    pub entry: SegmentEntry,
    pub epochs: LeaderEpochCache,
}

impl CopyJob {
    /// Returns the key of the object.
    pub fn key(&self) -> String {
        ObjectKind::Segment.named(self.id).key(self.partition)
    }

    /// Returns the item for the pack queue.
    pub fn pack_item(&self, parts: Vec<Bytes>) -> PackItem {
        PackItem {
            partition: self.partition,
            name: ObjectKind::Segment.named(self.id),
            parts,
        }
    }

    /// Returns the parts of the object, and its description. The batches are not copied.
    pub fn encode(&self, excerpt: LogExcerpt) -> (Vec<Bytes>, CopiedSegment) {
        let mut segment = SegmentParts::from_excerpt(&excerpt, self.chunk_bytes);
        if !self.is_diskless {
            segment.summary.aborted_from = None;
        }
        let (parts, entry) = segment.encode(self.id);
        let epochs = excerpt.epochs;
        (parts, CopiedSegment { entry, epochs })
    }
}

impl CopiedSegment {
    /// Records where a pack has the segment.
    #[must_use]
    pub fn packed_at(mut self, position: PackPosition) -> Self {
        self.entry.packed = Some(position);
        self
    }
}

/// The manifest already has the leader epochs of a segment that is rewritten or kept.
impl From<SegmentEntry> for CopiedSegment {
    fn from(entry: SegmentEntry) -> Self {
        let epochs = LeaderEpochCache::default();
        Self { entry, epochs }
    }
}

//! The download of one part of an object, and its verification.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use ids::PartitionId;
use metadata::remote_log::PackPosition;

use crate::format::{
    Chunk, FormatError, Manifest, Page, SegmentEntry, SegmentIndex, SegmentParts, decode_snapshot,
};
use crate::keys::ObjectName;
use crate::step::{Outcome, StoreRequest};

/// The place in the store at which a part starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PartKey {
    pub partition: PartitionId,
    pub object: ObjectName,
    pub position: u64,
}

/// The expected contents of a part.
#[derive(Clone, Debug)]
pub(crate) enum PartKind {
    Manifest,
    Page,
    Index,
    Snapshot,
    /// A whole packed segment, for a merge.
    Segment(SegmentEntry),
    /// `window_bytes` is how far the reader that asked for the chunks reads ahead.
    Batches {
        chunks: Vec<Chunk>,
        window_bytes: u32,
    },
}

/// A verified part.
#[derive(Clone, Debug)]
pub(crate) enum Part {
    Manifest(Arc<Manifest>),
    Page(Arc<Page>),
    Index(Arc<SegmentIndex>),
    Snapshot(Bytes),
    Segment(Box<SegmentParts>),
    Batches(Block),
}

/// Consecutive chunks of a segment. A response holds a clone until it is sent, which keeps the bytes in the cache's count.
#[derive(Clone, Debug)]
pub(crate) struct Block {
    pub position: u64,
    pub bytes: Arc<Bytes>,
    pub window_bytes: u32,
}

impl AsRef<[u8]> for Block {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// An object that the remote log needs and that cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{key} in the object store {reason}")]
pub struct UnreadableObject {
    pub key: String,
    pub reason: FormatError,
}

/// A download for which the cache has reserved memory. It must end with [`super::RemoteCache::complete`].
#[derive(Clone, Debug)]
pub struct Download {
    pub(crate) key: PartKey,
    pub(crate) packed: Option<PackPosition>,
    pub(crate) size_bytes: u64,
    pub(crate) kind: PartKind,
}

/// A download that has ended.
#[derive(Debug)]
pub struct Downloaded {
    pub(super) download: Download,
    /// `None` if the request failed.
    pub(super) result: Option<Result<Part, FormatError>>,
}

impl Download {
    pub(crate) fn unreadable(&self, reason: FormatError) -> UnreadableObject {
        let (key, _) = self.location();
        UnreadableObject { key, reason }
    }

    fn location(&self) -> (String, Range<u64>) {
        let PartKey {
            partition,
            object,
            position,
        } = self.key;
        object.locate(partition, self.packed, position..position + self.size_bytes)
    }

    /// Returns the partition whose readers wait for the download.
    pub fn partition(&self) -> PartitionId {
        self.key.partition
    }

    /// Returns true if a replica may be unable to serve until it has this part.
    pub fn is_urgent(&self) -> bool {
        matches!(
            self.kind,
            PartKind::Manifest | PartKind::Page | PartKind::Snapshot
        )
    }

    /// Returns the request to send.
    pub fn request(&self) -> StoreRequest {
        let (key, range) = self.location();
        StoreRequest::Get { key, range }
    }

    /// Verifies and decodes the response. This reads every byte, so do not hold a lock on the cache meanwhile.
    pub fn verify(self, outcome: Outcome) -> Downloaded {
        let result = match outcome {
            Outcome::Read(bytes) => Some(
                bytes
                    .ok_or(FormatError::Missing)
                    .and_then(|bytes| self.decode(bytes)),
            ),
            Outcome::Refused(reason) => Some(Err(FormatError::Refused(reason))),
            _ => None,
        };
        Downloaded {
            download: self,
            result,
        }
    }

    fn decode(&self, bytes: Bytes) -> Result<Part, FormatError> {
        Ok(match &self.kind {
            PartKind::Manifest => Part::Manifest(Manifest::decode(&bytes)?.into()),
            PartKind::Page => Part::Page(Page::decode(&bytes)?.into()),
            PartKind::Index => Part::Index(SegmentIndex::decode(&bytes)?.into()),
            PartKind::Snapshot => Part::Snapshot(decode_snapshot(&bytes)?),
            PartKind::Segment(entry) => Part::Segment(SegmentParts::decode(entry, &bytes)?.into()),
            PartKind::Batches { chunks, window_bytes } => {
                let position = self.key.position;
                // A reader gets the chunks before a damaged one, and an error when it reaches that one.
                let last = chunks
                    .iter()
                    .take_while(|chunk| chunk.is_intact(&bytes, position))
                    .last()
                    .ok_or(FormatError::Damaged)?;
                Part::Batches(Block {
                    position,
                    bytes: bytes.slice(..(last.positions.end - position) as usize).into(),
                    window_bytes: *window_bytes,
                })
            }
        })
    }
}

impl Downloaded {
    /// Returns the object if it turned out to be missing, damaged or refused.
    pub fn unreadable(&self) -> Option<UnreadableObject> {
        let reason = self.result.as_ref()?.as_ref().err()?;
        Some(self.download.unreadable(reason.clone()))
    }
}

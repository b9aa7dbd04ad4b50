//! The download of one part of an object, and its verification.

use std::sync::Arc;

use bytes::Bytes;
use ids::PartitionId;

use crate::format::{Chunk, FormatError, Manifest, Page, SegmentIndex, decode_snapshot};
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

impl PartKey {
    pub(crate) fn unreadable(&self, reason: FormatError) -> UnreadableObject {
        UnreadableObject {
            key: self.object.key(self.partition),
            reason,
        }
    }
}

impl Download {
    /// Returns the partition whose readers wait for the download.
    pub fn partition(&self) -> PartitionId {
        self.key.partition
    }

    /// Returns the request to send.
    pub fn request(&self) -> StoreRequest {
        StoreRequest::Get {
            key: self.key.object.key(self.key.partition),
            range: self.key.position..self.key.position + self.size_bytes,
        }
    }

    /// Verifies and decodes the response. This reads every byte, so do not hold a lock on the cache meanwhile.
    pub fn verify(self, outcome: Outcome) -> Downloaded {
        let result = match outcome {
            Outcome::Read(bytes) => Some(
                bytes
                    .ok_or(FormatError::Missing)
                    .and_then(|bytes| self.decode(bytes)),
            ),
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
            PartKind::Batches { chunks, window_bytes } => {
                let position = self.key.position;
                let range = |chunk: &Chunk| {
                    (chunk.positions.start - position) as usize..(chunk.positions.end - position) as usize
                };
                let is_intact =
                    |chunk: &&Chunk| bytes.get(range(chunk)).map(crc32c::crc32c) == Some(chunk.crc);
                // A reader gets the chunks before a damaged one, and an error when it reaches that one.
                let last = chunks
                    .iter()
                    .take_while(is_intact)
                    .last()
                    .ok_or(FormatError::Damaged)?;
                Part::Batches(Block {
                    position,
                    bytes: bytes.slice(..range(last).end).into(),
                    window_bytes: *window_bytes,
                })
            }
        })
    }
}

impl Downloaded {
    /// Returns the object if it turned out to be missing or damaged.
    pub fn unreadable(&self) -> Option<UnreadableObject> {
        Some(
            self.download
                .key
                .unreadable(*self.result.as_ref()?.as_ref().err()?),
        )
    }
}

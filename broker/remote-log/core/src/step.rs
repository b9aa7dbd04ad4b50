//! The requests that the state machines send to the object store, and the outcomes of their steps.

use std::ops::Range;

use bytes::Bytes;
use local_log::{CleanerStats, LogExcerpt, LogTail};
use metadata::remote_log::PackPosition;

use crate::format::{CopiedSegment, WalObject};

/// A request to the object store. Repeating it is harmless.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreRequest {
    /// Writes the concatenated parts. The outcome is [`Outcome::Done`].
    Put { key: String, parts: Vec<Bytes> },
    /// Writes the object unless it exists. The outcome is [`Outcome::Done`] or [`Outcome::Exists`].
    Create { key: String, bytes: Bytes },
    /// Reads as much of the range as the object has. The outcome is [`Outcome::Read`].
    Get { key: String, range: Range<u64> },
    /// Lists the first keys under a prefix, in order. The outcome is [`Outcome::Listed`].
    List {
        prefix: String,
        after: Option<String>,
        limit: usize,
    },
    /// Like `List`. The outcome is [`Outcome::ListedSizes`].
    ListSizes {
        prefix: String,
        after: Option<String>,
        limit: usize,
    },
    /// Lists the names of the folders directly under a prefix. The outcome is [`Outcome::Listed`].
    ListFolders { prefix: String },
    /// The outcome is [`Outcome::Done`], even if an object is missing, or [`Outcome::Undeleted`].
    Delete { keys: Vec<String> },
}

impl StoreRequest {
    /// Returns the most bytes of objects that this request transfers.
    pub fn size_bytes(&self) -> u64 {
        match self {
            Self::Put { parts, .. } => parts.iter().map(|part| part.len() as u64).sum(),
            Self::Create { bytes, .. } => bytes.len() as u64,
            Self::Get { range, .. } => range.end.saturating_sub(range.start),
            Self::List { .. } | Self::ListSizes { .. } | Self::ListFolders { .. } | Self::Delete { .. } => 0,
        }
    }
}

/// An object whose deletion has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndeletedObject {
    pub key: String,
    /// The failure, a semicolon, and the next step.
    pub reason: String,
    /// A retry may succeed although nobody has changed anything.
    pub is_transient: bool,
}

/// The outcome of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Done,
    /// `None` if the object does not exist.
    Read(Option<Bytes>),
    Listed(Vec<String>),
    ListedSizes(Vec<(String, u64)>),
    /// The object exists, or another write of it is in progress. An earlier attempt of the same request may be the cause.
    Exists,
    /// The store works, and has deleted all objects but these. They are in the order of the request.
    Undeleted(Vec<UndeletedObject>),
    /// A WAL object is ready for its upload.
    Encoded(WalObject),
    /// The cleaner has finished.
    Cleaned(CleanerStats),
    /// A compacted segment is ready for its upload.
    Rewritten(StoreRequest, CopiedSegment),
    Inspected(LogTail),
    Copied(CopiedSegment),
    /// The item is in a pack that the store has.
    Packed(PackPosition),
    /// The local log has these batches.
    Excerpt(LogExcerpt),
    /// The copy quota does not allow the upload yet. The caller has waited a little.
    Throttled,
    /// The controller rejected the commit, or the local log did not allow the step.
    Rejected,
    /// The store rejects this object, for the given reason, although it serves others. Only the steps that read for a
    /// client, those of the write-ahead log, and listings and deletions of the collector get this instead of `Failed`.
    Refused(String),
    /// The request failed or timed out. It may have taken effect, or may still do so.
    Failed,
}

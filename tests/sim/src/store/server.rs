//! Executes requests with the guarantees of S3. The world decides when a request takes effect, and how often.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use metadata::image::Image;
use remote_log::{Outcome, RequestKind, StoreRequest};

use super::bucket::Bucket;
use super::event::TieringEvent;
use crate::rng::Rng;

/// A broker's request to the store.
#[derive(Clone, Debug)]
pub enum StoreCall {
    Request(StoreRequest),
    CopyMetadata { key: String, image: Arc<Image> },
}

/// An error response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreError {
    /// Status 503.
    Throttled,
    /// Any other status, or a timeout. The request may have taken effect.
    Failed,
}

/// The state of a damaged object, until an operator restores it.
#[derive(Clone, Copy, Debug)]
pub enum Damage {
    /// The byte at this position has changed.
    Changed(usize),
    /// The object ends at this position.
    Truncated(usize),
    /// Reads do not find the object.
    Missing,
}

/// The object store.
#[derive(Default)]
pub struct ObjectStore {
    pub bucket: Bucket,
    pub damaged: BTreeMap<String, Damage>,
    first_written_at: BTreeMap<String, Duration>,
}

impl StoreCall {
    /// Returns the kind of this request.
    #[must_use]
    pub fn kind(&self) -> RequestKind {
        match self {
            Self::Request(request) => request.kind(),
            Self::CopyMetadata { .. } => RequestKind::Write,
        }
    }
}

impl ObjectStore {
    /// Executes a request that has been in flight for the time `in_flight`. Returns its outcome and the change that it made.
    pub fn execute(
        &mut self,
        call: StoreCall,
        in_flight: Range<Duration>,
        rng: &mut Rng,
    ) -> (Outcome, Option<TieringEvent>) {
        // A listing may miss any object that was written after the request was sent.
        let is_listed = |key: &&String| self.first_written_at[*key] < in_flight.start || rng.per_mille(500);
        let change = match call {
            StoreCall::CopyMetadata { key, image } => TieringEvent::MetadataCopied { key, image },
            StoreCall::Request(request) => match request {
                StoreRequest::Put { key, parts } => TieringEvent::Written {
                    key,
                    bytes: parts.concat().into(),
                },
                StoreRequest::Create { key, .. } if self.bucket.objects.contains_key(&key) => {
                    return (Outcome::Exists, None);
                }
                StoreRequest::Create { key, bytes } => TieringEvent::Written { key, bytes },
                StoreRequest::Delete { keys } => TieringEvent::Deleted(keys),
                StoreRequest::Get { key, range } => return (Outcome::Read(self.read(&key, range)), None),
                StoreRequest::List { prefix, after, limit } => {
                    let keys = self
                        .bucket
                        .keys_under(&prefix)
                        .filter(|key| after.as_ref() < Some(*key));
                    return (
                        Outcome::Listed(keys.filter(is_listed).take(limit).cloned().collect()),
                        None,
                    );
                }
                StoreRequest::ListSizes { prefix, after, limit } => {
                    let keys = self
                        .bucket
                        .keys_under(&prefix)
                        .filter(|key| after.as_ref() < Some(*key));
                    let with_size = |key: &String| (key.clone(), self.bucket.objects[key].len() as u64);
                    let listed = keys.filter(is_listed).take(limit).map(with_size);
                    return (Outcome::ListedSizes(listed.collect()), None);
                }
                StoreRequest::ListFolders { prefix } => {
                    let keys = self.bucket.keys_under(&prefix).filter(is_listed);
                    let folders: BTreeSet<_> = keys
                        .filter_map(|key| Some(key[prefix.len()..].split_once('/')?.0))
                        .collect();
                    return (
                        Outcome::Listed(folders.into_iter().map(str::to_owned).collect()),
                        None,
                    );
                }
            },
        };
        if let TieringEvent::Written { key, .. } | TieringEvent::MetadataCopied { key, .. } = &change {
            self.first_written_at.entry(key.clone()).or_insert(in_flight.end);
        }
        self.bucket.apply(&change);
        (Outcome::Done, Some(change))
    }

    fn read(&self, key: &str, range: Range<u64>) -> Option<Bytes> {
        let mut bytes = self.bucket.objects.get(key)?.to_vec();
        match self.damaged.get(key) {
            Some(Damage::Changed(position)) => bytes[*position] ^= 1,
            Some(Damage::Truncated(position)) => bytes.truncate(*position),
            Some(Damage::Missing) => return None,
            None => {}
        }
        let [start, end] = [range.start, range.end].map(|position| bytes.len().min(position as usize));
        Some(Bytes::from(bytes).slice(start..end))
    }
}

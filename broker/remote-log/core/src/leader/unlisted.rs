//! Reads the segments that no manifest lists, for the recovery from a metadata rollback. They were uploaded just before the
//! leader failed, or their manifest is lost, and they may be the only copy of their records.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use metadata::remote_log::ObjectId;

use super::context::LeaderContext;
use super::merge::PERMITS_MAX;
use crate::cache::RemoteError;
use crate::format::{FormatError, FoundSegment};
use crate::keys::ObjectKind;
use crate::step::StoreRequest;

/// The downloads of one partition.
#[derive(Debug, Default)]
pub(super) struct UnlistedSegments {
    /// Objects never change, so an intact one is described only once.
    described: BTreeMap<ObjectId, Result<FoundSegment, FormatError>>,
    requested: Option<ObjectId>,
    /// The last download.
    object: Option<(ObjectId, Bytes)>,
    /// Limits the memory for whole segments, together with the merges.
    permit: Option<Vec<Arc<()>>>,
}

impl UnlistedSegments {
    /// Frees the memory, and forgets the failures, because an operator may restore those objects.
    pub(super) fn start_again(&mut self) {
        self.described.retain(|_, described| described.is_ok());
        self.object = None;
        self.permit = None;
    }

    pub(super) fn described(&self, id: ObjectId) -> Option<&Result<FoundSegment, FormatError>> {
        self.described.get(&id)
    }

    /// Returns the bytes of a segment, if it was the last download.
    pub(super) fn object(&self, id: ObjectId) -> Option<Bytes> {
        let (downloaded, bytes) = self.object.as_ref()?;
        (*downloaded == id).then(|| bytes.clone())
    }

    pub(super) fn request(
        &mut self,
        ctx: &LeaderContext<'_>,
        id: ObjectId,
    ) -> Result<StoreRequest, RemoteError> {
        if self.permit.is_none() {
            let permit = ctx.cache.merges.try_acquire(1, PERMITS_MAX);
            self.permit = Some(permit.ok_or(RemoteError::Pending)?);
        }
        self.object = None;
        self.requested = Some(id);
        Ok(StoreRequest::Get {
            key: ObjectKind::Segment.named(id).key(ctx.partition),
            range: 0..u32::MAX.into(),
        })
    }

    /// Returns the segment whose download is in flight, and forgets that request.
    pub(super) fn take_request(&mut self) -> Option<ObjectId> {
        self.requested.take()
    }

    pub(super) fn on_read(&mut self, id: ObjectId, bytes: Option<Bytes>) {
        let described = match &bytes {
            Some(bytes) => FoundSegment::decode(id, bytes),
            None => Err(FormatError::Missing),
        };
        self.described.insert(id, described);
        self.object = bytes.map(|bytes| (id, bytes));
    }
}

//! Verifies that a broker's store is the one that its cluster uses, and attaches the store to a cluster that has none.

use ids::{MetadataOffset, Uuid};
use metadata::image::Image;
use metadata::remote_log::{AttachedStore, RemoteChange};

use super::context::{CollectorContext, CollectorStep};
use crate::format::{FormatError, StoreIdentity};
use crate::keys::IDENTITY;
use crate::step::{Outcome, StoreRequest};

#[derive(Debug, Default)]
pub(super) struct IdentityCheck {
    /// The result of the last read.
    found: Option<Result<StoreIdentity, FormatError>>,
    /// The image had a store when that read began, so the identity had to exist.
    was_attached: bool,
}

impl IdentityCheck {
    pub(super) fn is_verified(&self, image: &Image) -> bool {
        matches!((&self.found, image.remote.store), (Some(Ok(found)), Some(store)) if found.store_id == store.id)
    }

    /// Returns the next step towards a verified store. The identity is read again after every other step.
    ///
    /// # Errors
    /// The reason why this broker must not use the store.
    pub(super) fn next_step(&mut self, ctx: &CollectorContext<'_>) -> Result<CollectorStep, String> {
        let key = IDENTITY.to_owned();
        let is_attached = ctx.image.remote.store.is_some();
        if self.was_attached != is_attached {
            self.found = None;
        }
        match self.found.take() {
            None => {
                self.was_attached = is_attached;
                Ok(CollectorStep::Store(StoreRequest::Get {
                    key,
                    range: 0..StoreIdentity::BYTES_MAX,
                }))
            }
            Some(Err(FormatError::Missing)) if !is_attached => {
                let identity = StoreIdentity {
                    store_id: Uuid::from_random_bits(ctx.random),
                    cluster_id: ctx.cluster.cluster_id.clone(),
                    founding_id: ctx.cluster.founding_id.clone(),
                };
                Ok(CollectorStep::Store(StoreRequest::Create {
                    key,
                    bytes: identity.encode(),
                }))
            }
            Some(Ok(found)) if !is_attached && is_own(&found, ctx) => {
                let store = AttachedStore {
                    id: found.store_id,
                    copied_offset: MetadataOffset(0),
                };
                self.found = Some(Ok(found));
                Ok(CollectorStep::Commit(RemoteChange::Store(store)))
            }
            Some(Ok(found)) if is_own(&found, ctx) => {
                Err("it is not the store that the other brokers use".to_owned())
            }
            Some(Ok(found)) => Err(format!(
                "it belongs to another cluster, which has the ID {:?}",
                found.cluster_id
            )),
            Some(Err(reason)) => Err(format!("its object `{IDENTITY}` {reason}")),
        }
    }

    pub(super) fn complete(&mut self, outcome: &Outcome) {
        if let Outcome::Read(bytes) = outcome {
            self.found = Some(
                bytes
                    .as_deref()
                    .ok_or(FormatError::Missing)
                    .and_then(StoreIdentity::decode),
            );
        }
    }
}

/// A restored quorum has a new founding ID, and its backup may be older than the first tiered topic.
fn is_own(found: &StoreIdentity, ctx: &CollectorContext<'_>) -> bool {
    found.cluster_id == ctx.cluster.cluster_id
        && (found.founding_id == ctx.cluster.founding_id || ctx.image.rollback.last.is_some())
}

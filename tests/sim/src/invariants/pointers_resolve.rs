//! Every pointer leads to objects that exist, both in the committed image and in the store's newest metadata copy.
//!
//! A pointer that a metadata rollback has brought back is exempt, because no broker follows it.

use ids::PartitionId;
use remote_log::keys::{METADATA, PACKS, partition_prefix};

use super::Invariant;
use super::newest_image::NewestImage;
use crate::observation::Observation;
use crate::store::{Bucket, TieringEvent};

/// Tracks the store and the committed image.
#[derive(Default)]
pub struct PointersResolve {
    bucket: Bucket,
    newest: NewestImage,
}

impl PointersResolve {
    fn check_image(&self, is_affected: impl Fn(PartitionId) -> bool) -> Result<(), String> {
        let image = &self.newest.image;
        for (id, log) in &image.remote.logs {
            if is_affected(*id) && !self.newest.is_rolled_back(image, *id) {
                self.bucket
                    .resolve(*id, log)
                    .map_err(|error| format!("in the image, {error}"))?;
            }
        }
        let copied = self
            .bucket
            .newest_copy()
            .map(|copy| copy.next_offset)
            .unwrap_or_default();
        match image.remote.store.filter(|store| copied < store.copied_offset) {
            Some(store) => Err(format!(
                "the store has no metadata copy up to {}",
                store.copied_offset
            )),
            None => Ok(()),
        }
    }

    fn check_copy(&self, is_affected: impl Fn(PartitionId) -> bool) -> Result<(), String> {
        let Some(copy) = self.bucket.newest_copy() else {
            return Ok(());
        };
        for (id, log) in &copy.remote.logs {
            if is_affected(*id) && !copy.is_remote_log_stale(*id) {
                self.bucket
                    .resolve(*id, log)
                    .map_err(|error| format!("in the metadata copy {}, {error}", copy.next_offset))?;
            }
        }
        Ok(())
    }
}

impl Invariant for PointersResolve {
    fn name(&self) -> &'static str {
        "every pointer leads to objects that exist"
    }

    fn source(&self) -> &'static str {
        "tiered-storage.md"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        if let Some(before) = self.newest.advance(observation) {
            return self.check_image(|id| before.remote.log(id) != self.newest.image.remote.log(id));
        }
        let Observation::Tiering(event) = observation else {
            return Ok(());
        };
        self.bucket.apply(event);
        match event {
            TieringEvent::MetadataCopied { .. } => self.check_copy(|_| true),
            TieringEvent::Deleted(keys) => {
                let is_affected = |id| {
                    keys.iter().any(|key| {
                        key.starts_with(METADATA)
                            || key.starts_with(PACKS)
                            || key.starts_with(&partition_prefix(id))
                    })
                };
                self.check_image(is_affected)
                    .and_then(|()| self.check_copy(is_affected))
            }
            _ => Ok(()),
        }
    }
}

//! The packs that were in the store at a metadata rollback, in which leaders look for their newest manifests.

use std::collections::{BTreeMap, BTreeSet};

use ids::{MetadataOffset, PartitionId};
use metadata::remote_log::ObjectId;

use crate::format::PackedManifest;

/// The contents of all packs from before one rollback that are not below the pack cutoff.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PackCatalog {
    /// The offset to which that rollback has raised the metadata log.
    pub(crate) written_below: MetadataOffset,
    pub(crate) packs: BTreeSet<ObjectId>,
    pub(crate) manifests: BTreeMap<(PartitionId, ObjectId), PackedManifest>,
}

impl PackCatalog {
    pub(crate) fn manifests_of(&self, partition: PartitionId) -> impl Iterator<Item = &PackedManifest> {
        let first = ObjectId {
            written_at: MetadataOffset(0),
            random: 0,
        };
        let later = self
            .manifests
            .range((partition, first)..)
            .map(|(_, manifest)| manifest);
        later.take_while(move |manifest| manifest.partition == partition)
    }
}

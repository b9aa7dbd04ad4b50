//! Describes, for the timeline, what the recovery of a remote log finds in the object store.

use ids::PartitionId;
use remote_log::keys::{self, ObjectKind, ObjectName};

use super::World;
use super::conditions::those_that_hold;
use crate::timeline::Condition::{self, *};

impl World {
    pub(super) fn store_conditions(&self, partition: PartitionId) -> Vec<Condition> {
        let store = &self.tiering.store;
        let pointer = self.latest_image.remote.log(partition);
        let prefix = keys::partition_prefix(partition);
        let names = store
            .bucket
            .keys_under(&prefix)
            .filter_map(|key| ObjectName::parse(key));
        let segments: Vec<_> = names.filter(|name| name.kind == ObjectKind::Segment).collect();
        let manifests = store.bucket.manifests(partition);
        let has_older_segment = segments.iter().any(|name| name.id.written_at <= pointer.version);
        let mut checked = vec![
            (
                SegmentsWithoutManifest,
                manifests.is_empty() && !segments.is_empty(),
            ),
            (DroppedSegments, pointer.manifest.is_none() && has_older_segment),
        ];
        if let Some((key, newest)) = manifests.values().next_back() {
            let has_only_producers = newest
                .summary()
                .is_some_and(|summary| summary.size_bytes == 0 && summary.end > pointer.start);
            checked.push((OnlyProducersInManifest, has_only_producers));
            checked.push((DamagedManifest, store.damaged.contains_key(key)));
        }
        let has_uncommitted = manifests.iter().any(|(id, (key, _))| {
            key.starts_with(keys::PACKS)
                && id.written_at > pointer.version
                && !self.timeline.committed_manifests.contains(id)
        });
        checked.push((UncommittedPackedManifest, has_uncommitted));
        those_that_hold(checked)
    }
}

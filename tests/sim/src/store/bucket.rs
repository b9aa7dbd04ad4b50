//! The contents of the object store. The checkers follow pointers here, without the product's reader and cache.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use ids::{Offset, PartitionId};
use metadata::image::Image;
use metadata::record::ConfigResource;
use metadata::remote_log::{ObjectId, ObjectRef, PackPosition, PackUsage, REMOTE_STORAGE_ENABLE, RemoteLog};
use remote_log::format::{Cleaned, Manifest, PackDirectory, PackedManifest, Page, SegmentEntry};
use remote_log::keys::{self, ObjectKind, ObjectName};

use super::event::TieringEvent;

/// Every object as it was written.
#[derive(Default)]
pub struct Bucket {
    pub objects: BTreeMap<String, Bytes>,
    /// The contents of the metadata copies, whose encoding is not simulated.
    copies: BTreeMap<String, Arc<Image>>,
    /// The directory of each pack.
    packed_manifests: BTreeMap<String, Vec<PackedManifest>>,
}

/// The objects to which a pointer leads.
#[derive(Default)]
pub struct ResolvedLog {
    pub keys: Vec<String>,
    /// The sizes of the manifest and its pages.
    pub manifest_sizes: Vec<u32>,
    /// Each segment with its whole object, oldest first.
    pub segments: Vec<(SegmentEntry, Bytes)>,
    /// The cleaner has rewritten segments.
    pub is_compacted: bool,
}

impl Bucket {
    /// Applies a write or a deletion, and ignores other events.
    pub fn apply(&mut self, event: &TieringEvent) {
        match event {
            TieringEvent::Written { key, bytes } => {
                self.objects.insert(key.clone(), bytes.clone());
                let directory =
                    keys::parse_pack(key).and_then(|pack| PackDirectory::decode(pack, bytes).ok());
                self.packed_manifests
                    .extend(directory.map(|decoded| (key.clone(), decoded.0)));
            }
            TieringEvent::MetadataCopied { key, image } => {
                self.objects.insert(key.clone(), Bytes::new());
                self.copies.insert(key.clone(), Arc::clone(image));
            }
            TieringEvent::Deleted(keys) => {
                for key in keys {
                    self.objects.remove(key);
                    self.copies.remove(key);
                    self.packed_manifests.remove(key);
                }
            }
            _ => {}
        }
    }

    /// Returns the image from which a restore would start.
    #[must_use]
    pub fn newest_copy(&self) -> Option<&Arc<Image>> {
        self.copies.values().next_back()
    }

    /// Returns the keys that start with `prefix`, in order.
    pub fn keys_under<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a String> {
        let keys = self.objects.range(prefix.to_owned()..).map(|(key, _)| key);
        keys.take_while(move |key| key.starts_with(prefix))
    }

    /// Follows a pointer.
    ///
    /// # Errors
    /// An object is missing or cannot be decoded.
    pub fn resolve(&self, partition: PartitionId, log: &RemoteLog) -> Result<ResolvedLog, String> {
        let mut resolved = ResolvedLog::default();
        let Some(object) = log.manifest else {
            return Ok(resolved);
        };
        let mut get = |name: ObjectName, packed: Option<PackPosition>, size_bytes: u64| {
            let (key, range) = name.locate(partition, packed, 0..size_bytes);
            let object = self
                .objects
                .get(&key)
                .ok_or_else(|| format!("{key} is missing"))?;
            resolved.keys.push(key);
            Ok::<_, String>(packed.map_or(object.clone(), |_| {
                object.slice(range.start as usize..range.end as usize)
            }))
        };
        let invalid = |error| format!("the manifest of {partition} or one of its pages {error}");
        let bytes = get(
            ObjectKind::Manifest.named(object.id),
            log.packs.map(|packs| packs.manifest),
            object.size_bytes.into(),
        )?;
        let manifest = Manifest::decode(&bytes).map_err(invalid)?;
        resolved.is_compacted = manifest.cleaned != Cleaned::default();
        resolved.manifest_sizes.push(object.size_bytes);
        let mut entries = Vec::new();
        for entry in &manifest.pages {
            resolved.manifest_sizes.push(entry.object.size_bytes);
            let page =
                Page::decode(&get(ObjectKind::Page.named(entry.object.id), None, 0)?).map_err(invalid)?;
            entries.extend_from_slice(page.live_segments(entry));
        }
        for entry in entries.into_iter().chain(manifest.segments) {
            let bytes = get(
                ObjectKind::Segment.named(entry.id),
                entry.packed,
                entry.snapshot_range().end,
            )?;
            resolved.segments.push((entry, bytes));
        }
        Ok(resolved)
    }

    /// Returns every stored manifest of a partition, with the key of the object or the pack that has it.
    #[must_use]
    pub fn manifests(&self, partition: PartitionId) -> BTreeMap<ObjectId, (String, Manifest)> {
        let mut manifests = BTreeMap::new();
        for key in self.keys_under(&keys::partition_prefix(partition)) {
            if let Some(name) = ObjectName::parse(key)
                && name.kind == ObjectKind::Manifest
                && let Ok(manifest) = Manifest::decode(&self.objects[key])
            {
                manifests.insert(name.id, (key.clone(), manifest));
            }
        }
        let all_packed = self.packed_manifests.values().flatten();
        for packed in all_packed.filter(|packed| packed.partition == partition) {
            let name = ObjectKind::Manifest.named(packed.object.id);
            let (key, range) = name.locate(
                partition,
                Some(packed.position),
                0..packed.object.size_bytes.into(),
            );
            let bytes = &self.objects[&key][range.start as usize..range.end as usize];
            if let Ok(manifest) = Manifest::decode(bytes) {
                manifests.insert(name.id, (key, manifest));
            }
        }
        manifests
    }

    /// Returns the highest end offset of a partition's manifests whose objects all exist.
    #[must_use]
    pub fn recoverable_end(&self, partition: PartitionId) -> Offset {
        let prefix = keys::partition_prefix(partition);
        let names = self.keys_under(&prefix).filter_map(|key| ObjectName::parse(key));
        let own = names
            .filter(|name| name.kind == ObjectKind::Manifest)
            .map(|name| {
                (
                    ObjectRef {
                        id: name.id,
                        size_bytes: 0,
                    },
                    None,
                )
            });
        let packed = self
            .packed_manifests
            .values()
            .flatten()
            .filter(|packed| packed.partition == partition);
        let manifests = own.chain(packed.map(|packed| (packed.object, Some(packed.position))));
        let ends = manifests.filter_map(|(object, position)| {
            let log = RemoteLog {
                manifest: Some(object),
                packs: position.map(|manifest| PackUsage {
                    manifest,
                    oldest: manifest.pack.written_at,
                }),
                ..RemoteLog::default()
            };
            Some(self.resolve(partition, &log).ok()?.segments.last()?.0.summary.end)
        });
        ends.max().unwrap_or_default()
    }

    /// Returns the key of an object that the image does not name, and that the brokers must therefore delete.
    #[must_use]
    pub fn find_orphan(&self, image: &Image) -> Option<&String> {
        let logs = image
            .remote
            .logs
            .iter()
            .filter_map(|(id, log)| self.resolve(*id, log).ok());
        let mut named: BTreeSet<String> = logs.flat_map(|log| log.keys).collect();
        // Packs are deleted in the order in which they were written.
        let oldest_in_use = named
            .iter()
            .filter_map(|key| keys::parse_pack(key))
            .map(|object| object.written_at)
            .min();
        let is_kept = |key: &&String| {
            keys::parse_pack(key)
                .zip(oldest_in_use)
                .is_some_and(|(object, oldest)| oldest <= object.written_at)
        };
        named.extend(self.keys_under(keys::PACKS).filter(is_kept).cloned());
        named.extend([keys::IDENTITY, keys::PROBE].map(str::to_owned));
        let is_live = |(id, number)| {
            image
                .wal
                .logs
                .get(&id)
                .is_some_and(|wal| wal.first_live <= number)
        };
        let is_needed =
            |key: &&String| self.objects[*key].is_empty() || keys::parse_wal_object(key).is_some_and(is_live);
        named.extend(self.keys_under(keys::WAL).filter(is_needed).cloned());
        named.extend(
            image
                .remote
                .store
                .map(|store| keys::metadata_copy(store.copied_offset)),
        );
        self.objects
            .keys()
            .find(|key| !named.contains(*key) && !is_kept_after_rollback(key, image))
    }
}

/// After a rollback, the older objects of a lost partition, or of a topic whose configuration is lost, stay for the
/// operator. A cluster that has lost its attachment and has no tiered topic does not use the store at all.
fn is_kept_after_rollback(key: &str, image: &Image) -> bool {
    image.rollback.last.is_some_and(|rollback| {
        let is_older =
            ObjectName::parse(key).is_some_and(|name| name.id.written_at < rollback.raised_to.next_offset);
        let topic = image.topics.values().find(|topic| {
            let prefix = |index| {
                keys::partition_prefix(PartitionId {
                    topic: topic.id,
                    index,
                })
            };
            topic
                .partitions
                .keys()
                .any(|index| key.starts_with(&prefix(*index)))
        });
        let is_known = topic.is_some_and(|topic| {
            image
                .config(&ConfigResource::Topic(topic.name.clone()), REMOTE_STORAGE_ENABLE)
                .is_some()
                || image.is_diskless(topic.id)
        });
        (is_older && !is_known) || (image.remote.store.is_none() && image.tiered_topics().next().is_none())
    })
}

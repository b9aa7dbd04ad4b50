//! The contents of the object store. The checkers follow pointers here, without the product's reader and cache.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use ids::{Offset, PartitionId};
use metadata::image::Image;
use metadata::record::ConfigResource;
use metadata::remote::{ObjectRef, REMOTE_STORAGE_ENABLE, RemoteLog};
use remote_log::format::{Cleaned, Manifest, Page, SegmentEntry};
use remote_log::keys::{self, ObjectKind, ObjectName};

use super::event::TieringEvent;

/// Every object as it was written.
#[derive(Default)]
pub struct Bucket {
    pub objects: BTreeMap<String, Bytes>,
    /// The contents of the metadata copies, whose encoding is not simulated.
    copies: BTreeMap<String, Arc<Image>>,
}

/// The objects to which a pointer leads.
#[derive(Default)]
pub struct ResolvedLog {
    pub keys: Vec<String>,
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
            }
            TieringEvent::MetadataCopied { key, image } => {
                self.objects.insert(key.clone(), Bytes::new());
                self.copies.insert(key.clone(), Arc::clone(image));
            }
            TieringEvent::Deleted(keys) => {
                for key in keys {
                    self.objects.remove(key);
                    self.copies.remove(key);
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
        let mut get = |name: ObjectName| {
            let key = name.key(partition);
            let bytes = self
                .objects
                .get(&key)
                .cloned()
                .ok_or_else(|| format!("{key} is missing"));
            resolved.keys.push(key);
            bytes
        };
        let invalid = |error| format!("the manifest of {partition} or one of its pages {error}");
        let manifest = Manifest::decode(&get(ObjectKind::Manifest.named(object.id))?).map_err(invalid)?;
        resolved.is_compacted = manifest.cleaned != Cleaned::default();
        let mut entries = Vec::new();
        for entry in &manifest.pages {
            let page = Page::decode(&get(ObjectKind::Page.named(entry.object.id))?).map_err(invalid)?;
            entries.extend_from_slice(page.live_segments(entry));
        }
        for entry in entries.into_iter().chain(manifest.segments) {
            resolved
                .segments
                .push((entry, get(ObjectKind::Segment.named(entry.id))?));
        }
        Ok(resolved)
    }

    /// Returns the highest end offset of a partition's manifests whose objects all exist.
    #[must_use]
    pub fn recoverable_end(&self, partition: PartitionId) -> Offset {
        let prefix = keys::partition_prefix(partition);
        let names = self.keys_under(&prefix).filter_map(|key| ObjectName::parse(key));
        let ends = names
            .filter(|name| name.kind == ObjectKind::Manifest)
            .filter_map(|name| {
                let log = RemoteLog {
                    manifest: Some(ObjectRef {
                        id: name.id,
                        size_bytes: 0,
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

/// After a rollback, the older objects of a topic whose configuration is lost stay for the operator. A cluster that has
/// lost its attachment and has no tiered topic does not use the store at all.
fn is_kept_after_rollback(key: &str, image: &Image) -> bool {
    image.rollback.last.is_some_and(|rollback| {
        let is_older =
            ObjectName::parse(key).is_some_and(|name| name.id.written_at < rollback.floor.next_offset);
        let topic = image
            .topics
            .values()
            .find(|topic| key.starts_with(&keys::topic_prefix(topic.id)));
        let is_known = topic.is_some_and(|it| {
            image
                .config(&ConfigResource::Topic(it.name.clone()), REMOTE_STORAGE_ENABLE)
                .is_some()
                || image.is_diskless(it.id)
        });
        (is_older && !is_known) || (image.remote.store.is_none() && image.tiered_topics().next().is_none())
    })
}

//! The difference between two images, with old and new values where a reader needs both.
//!
//! A broker acts on a delta instead of comparing whole images.
//!
//! This module must not interpret the changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ids::{BrokerId, PartitionId, ProducerId, TopicId};
use imbl::OrdMap;
use imbl::ordmap::DiffItem;

use crate::balancer::BalancerMove;
use crate::image::{Broker, Image, Partition, Topic};
use crate::loss::{Loss, LossScope};
use crate::mirror::MirrorImage;
use crate::record::ConfigResource;
use crate::remote_log::{AttachedStore, RemoteLog};
pub use crate::replay::ChangedKeys;
use crate::restart::RestartImage;
use crate::rollback::{RollbackImage, TermHistory};
use crate::security::SecurityImage;
use crate::snapshot::SnapshotHeader;
use crate::wal::WalImage;

/// The changes that turn one image into another.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "MetadataDelta")]
pub struct Delta {
    /// The offset and term of the resulting image.
    pub to: SnapshotHeader,
    /// The term history of the resulting image.
    pub terms: TermHistory,
    /// The new rollback state, if it changed.
    pub rollback: Option<RollbackImage>,
    /// The new restart leases and maintenance modes, if any changed.
    pub restarts: Option<RestartImage>,
    /// The new unacknowledged losses, if any changed.
    pub losses: Option<OrdMap<LossScope, Loss>>,
    /// The balancer's moves that began, changed or ended (`None`).
    pub balancer_moves: BTreeMap<PartitionId, Option<BalancerMove>>,
    /// The new state of the write-ahead logs, if it changed.
    pub wal: Option<WalImage>,
    /// The new state of the mirrors, if it changed.
    pub mirrors: Option<MirrorImage>,
    /// The new state of the object store, if it changed.
    pub object_store: Option<Option<AttachedStore>>,
    /// Pointers to remote logs that were set or removed (`None`).
    pub remote_logs: BTreeMap<PartitionId, Option<RemoteLog>>,
    /// Registrations that were added, changed or removed (`None`).
    pub brokers: BTreeMap<BrokerId, Option<Arc<Broker>>>,
    /// New topics, with all their partitions.
    pub topics_created: BTreeMap<TopicId, Arc<Topic>>,
    /// Deleted topics, in their last state.
    pub topics_deleted: BTreeMap<TopicId, Arc<Topic>>,
    /// New and changed partitions, including those of new topics.
    pub partitions: BTreeMap<PartitionId, PartitionDelta>,
    /// The complete configuration of each changed resource, or `None` if it was removed.
    pub configs: BTreeMap<ConfigResource, Option<Arc<BTreeMap<String, String>>>>,
    /// Changed feature levels. 0 means that the feature is now disabled.
    pub features: BTreeMap<String, i16>,
    /// The new ACLs, quotas and credentials, if any of them changed.
    pub security: Option<SecurityImage>,
    /// Set if producer IDs were allocated.
    pub next_producer_id: Option<ProducerId>,
}

/// The old and the new state of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionDelta {
    /// `None` for a new partition.
    pub before: Option<Arc<Partition>>,
    pub after: Arc<Partition>,
}

impl Delta {
    /// Computes the delta from `before` to `after` by comparing them.
    #[must_use]
    pub fn between(before: &Image, after: &Image) -> Self {
        let mut touched = ChangedKeys {
            producer_ids: true,
            security: true,
            ..ChangedKeys::default()
        };
        touched.brokers = changed_keys(before.brokers.diff(&after.brokers));
        touched.configs = changed_keys(before.configs.diff(&after.configs));
        touched.features = changed_keys(before.features.diff(&after.features));
        for item in before.topics.diff(&after.topics) {
            match item {
                DiffItem::Add(id, _) | DiffItem::Remove(id, _) => {
                    touched.topics.insert(*id);
                }
                DiffItem::Update { old, new } => {
                    let indexes = changed_keys(old.1.partitions.diff(&new.1.partitions));
                    let topic = *old.0;
                    let ids = indexes.into_iter().map(|index| PartitionId { topic, index });
                    touched.partitions.extend(ids);
                }
            }
        }
        Self::from_changed_keys(&touched, before, after)
    }

    /// Computes the delta from `before` to `after`, comparing only the keys that replay recorded in `touched`.
    #[must_use]
    pub fn from_changed_keys(touched: &ChangedKeys, before: &Image, after: &Image) -> Self {
        let mut delta = Self {
            to: after.snapshot_header(),
            terms: after.terms.clone(),
            object_store: (before.remote.store != after.remote.store).then_some(after.remote.store),
            remote_logs: after
                .remote
                .changed_since(&before.remote)
                .map(|id| (id, after.remote.logs.get(&id).copied()))
                .collect(),
            wal: (before.wal != after.wal).then(|| after.wal.clone()),
            mirrors: (before.mirrors != after.mirrors).then(|| after.mirrors.clone()),
            restarts: (before.restarts != after.restarts).then(|| after.restarts.clone()),
            losses: (before.losses != after.losses).then(|| after.losses.clone()),
            balancer_moves: changed_values(
                &changed_keys(before.balancer_moves.diff(&after.balancer_moves)),
                &before.balancer_moves,
                &after.balancer_moves,
            ),
            rollback: (before.rollback != after.rollback).then(|| after.rollback.clone()),
            brokers: changed_values(&touched.brokers, &before.brokers, &after.brokers),
            topics_created: BTreeMap::new(),
            topics_deleted: BTreeMap::new(),
            partitions: BTreeMap::new(),
            configs: changed_values(&touched.configs, &before.configs, &after.configs),
            features: changed_values(&touched.features, &before.features, &after.features)
                .into_iter()
                .map(|(name, level)| (name, level.unwrap_or(0)))
                .collect(),
            security: (touched.security && before.security != after.security).then(|| after.security.clone()),
            next_producer_id: (touched.producer_ids && before.next_producer_id != after.next_producer_id)
                .then_some(after.next_producer_id),
        };
        for id in &touched.topics {
            match (before.topics.get(id), after.topics.get(id)) {
                (None, Some(topic)) => {
                    delta.topics_created.insert(*id, Arc::clone(topic));
                    let all = topic.partitions.keys().map(|index| PartitionId {
                        topic: *id,
                        index: *index,
                    });
                    all.for_each(|partition| delta.record_partition(partition, before, after));
                }
                (Some(topic), None) => {
                    delta.topics_deleted.insert(*id, Arc::clone(topic));
                }
                _ => {}
            }
        }
        for id in &touched.partitions {
            delta.record_partition(*id, before, after);
        }
        delta
    }

    fn record_partition(&mut self, id: PartitionId, before: &Image, after: &Image) {
        let Some(current) = after.partition(id) else {
            return;
        };
        let old = before.partition(id);
        if old != Some(current) {
            let change = PartitionDelta {
                before: old.map(Arc::clone),
                after: Arc::clone(current),
            };
            self.partitions.insert(id, change);
        }
    }

    /// Returns true if the images differ only in offset and term.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.brokers.is_empty()
            && self.topics_created.is_empty()
            && self.topics_deleted.is_empty()
            && self.partitions.is_empty()
            && self.configs.is_empty()
            && self.features.is_empty()
            && self.security.is_none()
            && self.rollback.is_none()
            && self.restarts.is_none()
            && self.wal.is_none()
            && self.mirrors.is_none()
            && self.object_store.is_none()
            && self.remote_logs.is_empty()
            && self.balancer_moves.is_empty()
            && self.next_producer_id.is_none()
    }

    /// Applies the delta to the image from which it was computed.
    pub fn apply(&self, image: &mut Image) {
        apply_changes(&mut image.brokers, &self.brokers);
        apply_changes(&mut image.balancer_moves, &self.balancer_moves);
        apply_changes(&mut image.configs, &self.configs);
        apply_changes(&mut image.remote.logs, &self.remote_logs);
        image.remote.store = self.object_store.unwrap_or(image.remote.store);
        if let Some(wal) = &self.wal {
            image.wal = wal.clone();
        }
        if let Some(mirrors) = &self.mirrors {
            image.mirrors = mirrors.clone();
        }
        if let Some(access) = &self.security {
            image.security = access.clone();
        }
        for (name, level) in &self.features {
            match level {
                0 => image.features.remove(name),
                _ => image.features.insert(name.clone(), *level),
            };
        }
        for (id, topic) in &self.topics_deleted {
            image.topics.remove(id);
            image.topic_names.remove(&topic.name);
            for (index, partition) in &topic.partitions {
                let partition_id = PartitionId {
                    topic: *id,
                    index: *index,
                };
                image.lookup.replace(partition_id, Some(partition.as_ref()), None);
            }
        }
        for (id, topic) in &self.topics_created {
            image.topics.insert(*id, Arc::clone(topic));
            image.topic_names.insert(topic.name.clone(), *id);
        }
        for (id, PartitionDelta { before, after }) in &self.partitions {
            if let Some(topic) = image.topics.get_mut(&id.topic) {
                Arc::make_mut(topic)
                    .partitions
                    .insert(id.index, Arc::clone(after));
            }
            image.lookup.replace(*id, before.as_deref(), Some(after.as_ref()));
        }
        image.next_producer_id = self.next_producer_id.unwrap_or(image.next_producer_id);
        image.next_offset = self.to.next_offset;
        image.last_term = self.to.last_term;
        image.terms = self.terms.clone();
        if let Some(restarts) = &self.restarts {
            image.restarts = restarts.clone();
        }
        if let Some(losses) = &self.losses {
            image.losses = losses.clone();
        }
        if let Some(rollback) = &self.rollback {
            image.rollback = rollback.clone();
        }
    }
}

fn changed_keys<'a, K: Ord + Clone + 'a, V: 'a>(
    items: impl Iterator<Item = DiffItem<'a, 'a, K, V>>,
) -> BTreeSet<K> {
    items
        .map(|item| match item {
            DiffItem::Add(key, _) | DiffItem::Remove(key, _) => key.clone(),
            DiffItem::Update { new, .. } => new.0.clone(),
        })
        .collect()
}

fn changed_values<K: Ord + Clone, V: Clone + PartialEq>(
    keys: &BTreeSet<K>,
    before: &imbl::OrdMap<K, V>,
    after: &imbl::OrdMap<K, V>,
) -> BTreeMap<K, Option<V>> {
    keys.iter()
        .filter(|key| before.get(*key) != after.get(*key))
        .map(|key| (key.clone(), after.get(key).cloned()))
        .collect()
}

fn apply_changes<K: Ord + Clone, V: Clone>(map: &mut imbl::OrdMap<K, V>, changes: &BTreeMap<K, Option<V>>) {
    for (key, value) in changes {
        match value {
            Some(value) => map.insert(key.clone(), value.clone()),
            None => map.remove(key),
        };
    }
}

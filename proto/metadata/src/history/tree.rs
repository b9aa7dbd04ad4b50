//! Every value of an image under its path, and which of them differ between two images.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use bytes::Bytes;

use super::path::Path;
use crate::access::{Access, EntityKind, EntityName, QuotaEntity};
use crate::config::is_secret;
use crate::delta::Delta;
use crate::feature::shown;
use crate::image::{Image, Partition};
use crate::record::{ConfigResource, LeaderRecovery};
use ids::{BrokerId, PartitionId};

/// A value that came, went or became another one. Of a secret both may read the same.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// Where.
    pub path: Path,
    /// What it was.
    pub before: Option<String>,
    /// What it is.
    pub after: Option<String>,
}

impl Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.before, &self.after) {
            (Some(before), Some(after)) => write!(f, "~ {} = {after} (was {before})", self.path),
            (None, Some(after)) => write!(f, "+ {} = {after}", self.path),
            (before, None) => write!(
                f,
                "- {} (was {})",
                self.path,
                before.as_deref().unwrap_or_default()
            ),
        }
    }
}

/// What `delta` changes at a path and below, in the order of paths.
#[must_use]
pub fn changes(before: &Image, after: &Image, delta: &Delta, under: &Path) -> Vec<Change> {
    let [mut old, new] = [before, after].map(|image| Leaves::of(image, delta, under));
    let mut changes = Vec::new();
    for (path, is) in new {
        let was = old.remove(&path);
        if was.as_ref() != Some(&is) {
            let (before, after) = (was.map(|was| was.shown), Some(is.shown));
            changes.push(Change { path, before, after });
        }
    }
    changes.extend(old.into_iter().map(|(path, was)| Change {
        path,
        before: Some(was.shown),
        after: None,
    }));
    changes.sort_by(|one, other| one.path.cmp(&other.path));
    changes
}

/// The values at a path and below.
#[must_use]
pub fn values(image: &Image, under: &Path) -> Vec<(Path, String)> {
    let leaves = Leaves::of(image, &Delta::between(&Image::default(), image), under);
    leaves
        .into_iter()
        .map(|(path, leaf)| (path, leaf.shown))
        .collect()
}

#[derive(PartialEq, Eq)]
struct Leaf {
    shown: String,
    /// Only compared.
    secret: Bytes,
}

struct Leaves<'a> {
    image: &'a Image,
    under: &'a Path,
    found: BTreeMap<Path, Leaf>,
}

impl<'a> Leaves<'a> {
    /// Those of an image that a delta is about.
    fn of(image: &'a Image, delta: &Delta, under: &'a Path) -> BTreeMap<Path, Leaf> {
        let found = BTreeMap::new();
        let mut leaves = Self { image, under, found };
        for name in delta
            .features
            .keys()
            .filter(|name| image.features.contains_key(*name))
        {
            leaves.put(top("features").join(name), shown(name, image.feature_level(name)));
        }
        delta.brokers.keys().for_each(|id| leaves.broker(*id));
        for id in delta.topics_created.keys().chain(delta.topics_deleted.keys()) {
            if let Some(topic) = image.topics.get(id) {
                leaves.put(top("topics").join(&topic.name).join("id"), id);
            }
        }
        let deleted = delta.topics_deleted.values().flat_map(|topic| {
            let indexes = topic.partitions.keys();
            indexes.map(|index| PartitionId {
                topic: topic.id,
                index: *index,
            })
        });
        delta
            .partitions
            .keys()
            .copied()
            .chain(deleted)
            .for_each(|id| leaves.partition(id));
        delta.configs.keys().for_each(|resource| leaves.configs(resource));
        if delta.access.is_some() {
            leaves.access(&image.access);
        }
        if delta.next_producer_id.is_some() {
            leaves.put(top("producer-ids").join("next"), image.next_producer_id);
        }
        leaves.found
    }

    fn put(&mut self, path: Path, value: impl Display) {
        self.put_secret(path, value, Bytes::new());
    }

    fn put_secret(&mut self, path: Path, value: impl Display, secret: Bytes) {
        if path.is_within(self.under) {
            let shown = value.to_string();
            self.found.insert(path, Leaf { shown, secret });
        }
    }

    /// An empty list is no value.
    fn put_list(&mut self, path: Path, items: impl IntoIterator<Item = impl Display>) {
        let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
        if !items.is_empty() {
            self.put(path, items.join(","));
        }
    }

    fn broker(&mut self, id: BrokerId) {
        let (at, image) = (top("brokers").join(id), self.image);
        let Some(broker) = image.brokers.get(&id) else {
            return;
        };
        let state = match (broker.fenced, broker.in_controlled_shutdown) {
            (true, _) => "fenced",
            (false, true) => "in controlled shutdown",
            (false, false) => "unfenced",
        };
        self.put(at.join("state"), state);
        self.put(at.join("epoch"), broker.epoch);
        let endpoints = broker.endpoints.iter();
        self.put_list(
            at.join("endpoints"),
            endpoints.map(|it| format!("{}://{}:{}", it.listener, it.host, it.port)),
        );
        self.put_list(at.join("rack"), &broker.rack);
        self.put_list(at.join("directories"), &broker.directories);
        self.put_list(at.join("cordoned"), &broker.cordoned);
        let features = broker.features.iter();
        self.put_list(
            at.join("supports"),
            features.map(|(name, it)| format!("{name}:{}-{}", it.min, it.max)),
        );
    }

    fn partition(&mut self, id: PartitionId) {
        let image = self.image;
        let (Some(topic), Some(partition)) = (image.topics.get(&id.topic), image.partition(id)) else {
            return;
        };
        let at = top("topics").join(&topic.name).join("partitions").join(id.index);
        if !at.meets(self.under) {
            return;
        }
        let Partition { leader, recovery, .. } = partition.as_ref();
        self.put(
            at.join("leader"),
            leader.map_or("none".to_owned(), |id| id.to_string()),
        );
        self.put(at.join("leader-epoch"), partition.leader_epoch);
        self.put_list(at.join("replicas"), &partition.replicas);
        self.put_list(at.join("directories"), &partition.directories);
        self.put_list(at.join("isr"), &partition.in_sync);
        self.put_list(at.join("elr"), &partition.eligible);
        self.put_list(at.join("last-known-leader"), partition.last_known_leader);
        self.put_list(at.join("adding"), &partition.adding);
        self.put_list(at.join("removing"), &partition.removing);
        self.put_list(
            at.join("recovering"),
            (*recovery == LeaderRecovery::Recovering).then_some(true),
        );
    }

    fn configs(&mut self, resource: &ConfigResource) {
        let at = match resource {
            ConfigResource::Topic(name) => top("topics").join(name),
            ConfigResource::Broker(id) => top("brokers").join(id),
            ConfigResource::ClusterDefault => top("brokers").join("default"),
            ConfigResource::Group(name) => top("groups").join(name),
            ConfigResource::ClientMetrics(name) => top("client-metrics").join(name),
        };
        let image = self.image;
        for (key, value) in image.configs.get(resource).into_iter().flat_map(|it| it.iter()) {
            let path = at.join("config").join(key);
            match is_secret(resource, key) {
                true => self.put_secret(path, "(secret)", value.clone().into()),
                false => self.put(path, value),
            }
        }
    }

    fn access(&mut self, access: &Access) {
        for acl in access.acls.iter().take_while(|_| top("acls").meets(self.under)) {
            let resource = top("acls")
                .join(acl.resource_type)
                .join(acl.pattern_type)
                .join(&acl.name);
            let rule = resource.join(&acl.principal).join(&acl.host).join(acl.operation);
            self.put(rule.join(acl.permission), true);
        }
        for (entity, limits) in access.quotas.iter() {
            for (key, rate) in limits {
                self.put(whose(entity).join(key.name()), rate.get());
            }
        }
        for (user, credentials) in access.scram.iter() {
            for (mechanism, it) in credentials {
                let shown = format!("(secret, {} iterations)", it.iterations);
                self.put_secret(
                    top("users").join(user).join(mechanism.name()),
                    shown,
                    it.stored_key.clone(),
                );
            }
        }
    }
}

fn top(name: &str) -> Path {
    Path::default().join(name)
}

fn whose(entity: &QuotaEntity) -> Path {
    let down = |at: Path, kind: EntityKind| match entity.part(kind) {
        None => at,
        Some(EntityName::Default) => at.join(format!("default-{}", kind.name())),
        Some(EntityName::Named(name)) => at.join(kind.name()).join(name),
    };
    EntityKind::ALL.into_iter().fold(top("quotas"), down)
}

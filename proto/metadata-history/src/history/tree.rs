//! The values of an image by path, and the differences between two images.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use bytes::Bytes;
use config::is_secret;
use ids::{BrokerId, PartitionId, TopicId};
use metadata::delta::Delta;
use metadata::feature::format_level;
use metadata::image::{Image, Partition};
use metadata::mirror::MirrorSettings;
use metadata::record::{ConfigResource, LeaderRecovery};
use metadata::security::{EntityKind, EntityName, QuotaEntity, SecurityImage};

use super::path::Path;

/// A value that was added, removed or changed. For a secret, `before` and `after` may look the same.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub path: Path,
    pub before: Option<String>,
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

/// Returns the changes that `delta` makes under a path, sorted by path.
#[must_use]
pub fn changes(before: &Image, after: &Image, delta: &Delta, prefix: &Path) -> Vec<Change> {
    let [mut old, new] = [before, after].map(|image| LeafCollector::collect(image, delta, prefix));
    let mut changes = Vec::new();
    for (path, current) in new {
        let previous = old.remove(&path);
        if previous.as_ref() != Some(&current) {
            let before = previous.map(|previous| previous.display);
            let after = Some(current.display);
            changes.push(Change { path, before, after });
        }
    }
    changes.extend(old.into_iter().map(|(path, previous)| Change {
        path,
        before: Some(previous.display),
        after: None,
    }));
    changes.sort_by(|one, other| one.path.cmp(&other.path));
    changes
}

/// Returns the values under a path.
#[must_use]
pub fn values(image: &Image, prefix: &Path) -> Vec<(Path, String)> {
    let leaves = LeafCollector::collect(image, &Delta::between(&Image::default(), image), prefix);
    leaves
        .into_iter()
        .map(|(path, leaf)| (path, leaf.display))
        .collect()
}

#[derive(PartialEq, Eq)]
struct Leaf {
    display: String,
    /// Used only for comparison, and never displayed.
    secret: Bytes,
}

struct LeafCollector<'a> {
    image: &'a Image,
    prefix: &'a Path,
    found: BTreeMap<Path, Leaf>,
}

impl<'a> LeafCollector<'a> {
    /// Collects the values of an image that a delta affects.
    fn collect(image: &'a Image, delta: &Delta, prefix: &'a Path) -> BTreeMap<Path, Leaf> {
        let found = BTreeMap::new();
        let mut leaves = Self { image, prefix, found };
        for name in delta
            .features
            .keys()
            .filter(|name| image.features.contains_key(*name))
        {
            leaves.put(
                root_path("features").join(name),
                format_level(name, image.feature_level(name)),
            );
        }
        delta.brokers.keys().for_each(|id| leaves.broker(*id));
        for id in delta.topics_created.keys().chain(delta.topics_deleted.keys()) {
            if let Some(topic) = image.topics.get(id) {
                leaves.put(root_path("topics").join(&topic.name).join("id"), id);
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
        delta.remote_logs.keys().for_each(|id| leaves.remote_log(*id));
        delta
            .balancer_moves
            .keys()
            .for_each(|id| leaves.balancer_move(*id));
        if delta.security.is_some() {
            leaves.security(&image.security);
        }
        if delta.restarts.is_some() {
            leaves.restarts();
        }
        if delta.losses.is_some() {
            for (scope, loss) in &image.losses {
                leaves.put(root_path("losses").join(image.loss_name(*scope)), &loss.cause);
            }
        }
        if delta.mirrors.is_some() {
            leaves.mirrors();
        }
        if delta.next_producer_id.is_some() {
            leaves.put(root_path("producer-ids").join("next"), image.next_producer_id);
        }
        leaves.found
    }

    fn put(&mut self, path: Path, value: impl Display) {
        self.put_secret(path, value, Bytes::new());
    }

    fn put_secret(&mut self, path: Path, value: impl Display, secret: Bytes) {
        if path.starts_with(self.prefix) {
            let display = value.to_string();
            self.found.insert(path, Leaf { display, secret });
        }
    }

    /// An empty list is omitted.
    fn put_list(&mut self, path: Path, items: impl IntoIterator<Item = impl Display>) {
        let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
        if !items.is_empty() {
            self.put(path, items.join(","));
        }
    }

    fn restarts(&mut self) {
        for (node, lease) in &self.image.restarts.leases {
            let (role, id) = node.role_and_id();
            self.put(
                root_path("restarts").join(format!("{role}-{id}")).join("lease"),
                lease.purpose(),
            );
        }
        for id in &self.image.restarts.maintenance {
            self.put(
                root_path("restarts")
                    .join(format!("broker-{id}"))
                    .join("maintenance"),
                true,
            );
        }
    }

    fn balancer_move(&mut self, id: PartitionId) {
        if let (Some(topic), Some(running)) = (
            self.image.topics.get(&id.topic),
            self.image.balancer_moves.get(&id),
        ) {
            let path = root_path("topics")
                .join(&topic.name)
                .join("partitions")
                .join(id.index);
            let text = format!(
                "{} from broker {} to {}, at {} bytes/s",
                running.goal.name(),
                running.from,
                running.target(),
                running.throttle
            );
            self.put(path.join("balancer"), text);
        }
    }

    fn broker(&mut self, id: BrokerId) {
        let at = root_path("brokers").join(id);
        let image = self.image;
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
            endpoints.map(|endpoint| format!("{}://{}:{}", endpoint.listener, endpoint.host, endpoint.port)),
        );
        self.put_list(at.join("rack"), &broker.rack);
        self.put_list(at.join("object-store"), broker.has_object_store.then_some(true));
        self.put_list(at.join("ephemeral"), broker.is_ephemeral.then_some(true));
        self.put_list(at.join("directories"), &broker.directories);
        self.put_list(at.join("cordoned"), &broker.cordoned);
        let features = broker.features.iter();
        self.put_list(
            at.join("supports"),
            features.map(|(name, range)| format!("{name}:{}-{}", range.min, range.max)),
        );
    }

    fn partition(&mut self, id: PartitionId) {
        let image = self.image;
        let (Some(topic), Some(partition)) = (image.topics.get(&id.topic), image.partition(id)) else {
            return;
        };
        let at = root_path("topics")
            .join(&topic.name)
            .join("partitions")
            .join(id.index);
        if !at.overlaps(self.prefix) {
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
        self.put_list(at.join("isr"), &partition.isr);
        self.put_list(at.join("elr"), &partition.elr);
        self.put_list(at.join("last-known-elr"), &partition.last_known_elr);
        self.put_list(at.join("last-known-leader"), partition.last_known_leader);
        if let Some(retained) = partition.retained_min_isr {
            self.put(at.join("retained-min-isr"), retained);
        }
        self.put_list(at.join("adding"), &partition.adding_replicas);
        self.put_list(at.join("removing"), &partition.removing_replicas);
        self.put_list(
            at.join("recovering"),
            (*recovery == LeaderRecovery::Recovering).then_some(true),
        );
    }

    fn remote_log(&mut self, id: PartitionId) {
        let image = self.image;
        if let (Some(topic), Some(log)) = (image.topics.get(&id.topic), image.remote.logs.get(&id)) {
            let at = root_path("topics")
                .join(&topic.name)
                .join("partitions")
                .join(id.index);
            self.put(at.join("remote-start"), log.start);
            self.put(at.join("remote-end"), log.end);
            self.put(at.join("remote-bytes"), log.size_bytes);
        }
    }

    fn configs(&mut self, resource: &ConfigResource) {
        let at = match resource {
            ConfigResource::Topic(name) => root_path("topics").join(name),
            ConfigResource::Broker(id) => root_path("brokers").join(id),
            ConfigResource::ClusterDefault => root_path("brokers").join("default"),
            ConfigResource::Group(name) => root_path("groups").join(name),
            ConfigResource::ClientMetrics(name) => root_path("client-metrics").join(name),
        };
        let image = self.image;
        for (key, value) in image
            .configs
            .get(resource)
            .into_iter()
            .flat_map(|values| values.iter())
        {
            let path = at.join("config").join(key);
            if is_secret(resource, key) {
                self.put_secret(path, "(secret)", value.clone().into())
            } else {
                self.put(path, value)
            }
        }
    }

    fn mirrors(&mut self) {
        let image = self.image;
        let root = root_path("mirrors");
        for (name, mirror) in &image.mirrors.by_name {
            let at = root.join(name);
            let settings = &mirror.settings;
            self.put(at.join("state"), mirror.state.name());
            self.put(at.join("source-cluster-id"), &mirror.source_cluster_id);
            self.put_list(at.join("topic-names"), &settings.topics);
            self.put_list(at.join("include"), &settings.include);
            self.put_list(at.join("exclude"), &settings.exclude);
            self.put_list(at.join("groups"), &settings.groups);
            self.put_list(at.join("copies-acls"), settings.copies_acls.then_some(true));
            self.put_list(at.join("throttle"), settings.throttle);
            self.put_list(at.join("replication-factor"), settings.replication_factor);
            for (key, value) in &settings.topic_configs {
                self.put(at.join("topic-config").join(key), value);
            }
            for (key, value) in &settings.client {
                let path = at.join("client").join(key);
                let value = value.reveal().to_owned();
                if MirrorSettings::is_public_client_key(key) {
                    self.put(path, value)
                } else {
                    self.put_secret(path, "(secret)", value.into())
                }
            }
        }
        let topic_path = |id: &TopicId| root_path("topics").join(&image.topics[id].name);
        for (id, origin) in &image.mirrors.topics {
            self.put(topic_path(id).join("mirror"), &origin.mirror);
        }
        let partition_path = |id: &PartitionId| topic_path(&id.topic).join("partitions").join(id.index);
        for (id, cause) in &image.mirrors.stopped {
            self.put(partition_path(id).join("mirror-stopped"), cause);
        }
        for (id, from) in &image.mirrors.stale {
            self.put(partition_path(id).join("mirror-stale-from"), from);
        }
        for (id, recopy) in &image.mirrors.recopies {
            self.put(
                partition_path(id).join("mirror-recopied-in-epoch"),
                recopy.leader_epoch,
            );
        }
    }

    fn security(&mut self, security: &SecurityImage) {
        for acl in security
            .acls
            .iter()
            .take_while(|_| root_path("acls").overlaps(self.prefix))
        {
            let resource = root_path("acls")
                .join(acl.resource_type)
                .join(acl.pattern_type)
                .join(&acl.name);
            let acl_path = resource.join(&acl.principal).join(&acl.host).join(acl.operation);
            self.put(acl_path.join(acl.permission), true);
        }
        for (entity, limits) in security.quotas.iter() {
            for (key, rate) in limits {
                self.put(quota_path(entity).join(key.name()), rate.get());
            }
        }
        for (name, policy) in &security.policies {
            for (key, value) in policy.settings() {
                self.put(root_path("policies").join(name).join(key), value);
            }
        }
        for (id, token) in &security.tokens {
            let display = format!("of {}, expires at {}", token.owner, token.expiry_ms);
            self.put(root_path("delegation-tokens").join(id), display);
        }
        for (user, credentials) in security.scram.iter() {
            for (mechanism, it) in credentials {
                let display = format!("(secret, {} iterations)", it.iterations);
                self.put_secret(
                    root_path("users").join(user).join(mechanism.name()),
                    display,
                    it.stored_key.clone(),
                );
            }
        }
    }
}

fn root_path(name: &str) -> Path {
    Path::default().join(name)
}

fn quota_path(entity: &QuotaEntity) -> Path {
    let descend = |at: Path, kind: EntityKind| match entity.component(kind) {
        None => at,
        Some(EntityName::Default) => at.join(format!("default-{}", kind.name())),
        Some(EntityName::Named(name)) => at.join(kind.name()).join(name),
    };
    EntityKind::ALL.into_iter().fold(root_path("quotas"), descend)
}

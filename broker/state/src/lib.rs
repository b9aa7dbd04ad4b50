//! What every part of a broker needs: its identity and configuration, its metadata image, its partitions, and its clients for
//! other nodes. The state of one feature belongs to that feature.
//!
//! This crate must not decide. It only holds the components and connects them.
#![deny(clippy::unwrap_used)]

mod cordon;
mod lineage;
mod producer_ids;
pub mod stop;
pub mod stuck_producers;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use audit::AuditLog;
use broker_controller_client::ControllerClient;
use broker_coordinator::Coordinators;
use broker_core::log_reports;
use broker_core::outage::Activity;
use broker_core::replica_changes::{self, StrayReason};
use broker_core::replication_quota::ReplicationQuota;
use broker_metrics::{BrokerMetrics, Health};
use broker_network::peers::broker_client::Network;
use broker_network::peers::{Connector, Departures, identity};
use broker_network::sockets::memory_pool::MemoryPool;
use broker_partitions::cleaning::UncleanableLogs;
use broker_partitions::dirs::{LogDirs, LogLoading};
use broker_partitions::moves::LogMoves;
use broker_partitions::outages::Outages;
use broker_partitions::outbox::{Outbox, OutboxReceivers};
use broker_partitions::partition_handle::PartitionRegistry;
use broker_partitions::settings::TopicConfigs;
use broker_partitions::shared::LaneContext;
use broker_partitions::sync::SyncQueues;
use broker_partitions::wal_inbox::WalInbox;
use config::{BrokerSettings, FromValue, NodeConfig, NodeKey, broker_value, keys};
use host::{Clock, Entropy};
use ids::{BrokerEpoch, BrokerId, IncarnationId, MetadataOffset, Moment, PartitionId, PartitionIndex};
use local_log::TopicPartition;
use metadata::image::{Image, LogReport};
use metadata::reassignment_keys;
use metadata::record::{ConfigResource, Endpoint};
use metadata::schema_registry::SchemaRulesIndex;
use net::{NodeSecurity, SuperUsers};
use parking_lot::Mutex;
use tokio::sync::watch;
use tracing::{error, warn};
use wire::BrokerSecret;

use self::producer_ids::ProducerIdPool;
use self::stop::StopSignal;
use self::stuck_producers::StuckProducers;

/// The broker epoch before registration.
const NO_EPOCH: i64 = -1;
/// The number of concurrent syncs of a lane that closes. The file system batches them.
const CLOSE_PARALLELISM: usize = 32;

/// A consistent snapshot of the metadata that responses use.
#[derive(Debug)]
pub struct PublishedMetadata {
    pub image: Arc<Image>,
    pub cluster_id: Arc<str>,
    /// The offset after the last batch that changed the ACLs. Authorization results are valid while it is unchanged.
    pub acls_offset: MetadataOffset,
    pub schema_rules: SchemaRulesIndex,
}

/// The shared state of this broker.
pub struct Node {
    pub id: BrokerId,
    pub incarnation: IncarnationId,
    pub config: Arc<NodeConfig>,
    /// `config`, parsed into types.
    pub settings: BrokerSettings,
    pub topics: Arc<TopicConfigs>,
    /// The advertised listeners.
    pub endpoints: Vec<Endpoint>,
    /// The inter-broker security settings; `None` for plaintext.
    pub node_security: Option<NodeSecurity>,
    /// Newer than those of `config` and `settings` after a reload.
    pub super_users: SuperUsers,
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
    pub controllers: Arc<ControllerClient>,
    pub dirs: Arc<LogDirs>,
    /// The partitions with a local replica.
    pub partitions: Arc<PartitionRegistry>,
    pub wal: Arc<WalInbox>,
    /// The logs that cannot be compacted.
    pub uncleanable: UncleanableLogs,
    /// Logs being moved to another log directory.
    pub moves: LogMoves,
    pub producer_ids: Arc<ProducerIdPool>,
    /// The group, transaction and share coordinators.
    pub coordinators: Coordinators,
    pub connector: Arc<Connector>,
    pub stuck_producers: StuckProducers,
    /// The latest metadata for responses.
    pub published: ArcSwap<PublishedMetadata>,
    /// Requests a shutdown of the node.
    pub stop: StopSignal,
    pub audit: AuditLog,
    pub metrics: Arc<BrokerMetrics>,
    pub health: Arc<Health>,
    /// The memory for client requests.
    pub memory_pool: Arc<MemoryPool>,
    /// The replication throttle for data sent to followers.
    pub leader_throttle: Mutex<ReplicationQuota>,
    /// The replication throttle for data fetched from leaders.
    pub follower_throttle: Mutex<ReplicationQuota>,
    /// Next offset of the published image.
    published_offset: watch::Sender<MetadataOffset>,
    /// Every lane has applied the metadata below this offset.
    applied_offset: watch::Sender<MetadataOffset>,
    cluster_id: OnceLock<Arc<str>>,
    epoch: AtomicI64,
}

/// The components that are created before the node.
pub struct NodeParts {
    /// Random, and different in each process.
    pub secret: BrokerSecret,
    pub config: Arc<NodeConfig>,
    /// `config`, parsed into types.
    pub settings: BrokerSettings,
    pub topics: Arc<TopicConfigs>,
    /// The advertised listeners.
    pub endpoints: Vec<Endpoint>,
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
    pub controllers: Arc<ControllerClient>,
    pub dirs: Arc<LogDirs>,
    pub coordinators: Coordinators,
    /// The cluster ID of the log directories.
    pub cluster_id: String,
    /// The inter-broker security settings; `None` for plaintext.
    pub node_security: Option<NodeSecurity>,
    pub super_users: SuperUsers,
    /// Replaces TCP between brokers in the simulator.
    pub network: Option<Arc<dyn Network>>,
    pub metrics: Arc<BrokerMetrics>,
    pub health: Arc<Health>,
}

impl Node {
    /// Returns the value of a broker key that can change at run time.
    pub fn dynamic_config<T: FromValue>(&self, image: &Image, key: NodeKey<T>) -> T {
        let broker = image.configs.get(&ConfigResource::Broker(self.id));
        let cluster = image.configs.get(&ConfigResource::ClusterDefault);
        broker_value(key, &self.config, &broker, &cluster)
    }

    /// Creates a node with an empty metadata image.
    pub fn new(parts: NodeParts) -> Arc<Node> {
        parts
            .dirs
            .set_reserve(parts.config.get(keys::LOG_DIR_RESERVED_BYTES));
        let cluster_id: Arc<str> = parts.cluster_id.into();
        let published = PublishedMetadata {
            image: Arc::default(),
            cluster_id: Arc::clone(&cluster_id),
            acls_offset: MetadataOffset(0),
            schema_rules: SchemaRulesIndex::default(),
        };
        let producer_ids = ProducerIdPool::new(Arc::clone(&parts.controllers), Arc::clone(&parts.clock));
        let pool = MemoryPool::new(parts.settings.limits.queued_bytes_max, host::memory_limit());
        let connector = Arc::new(Connector {
            secret: parts.secret,
            node_security: parts.node_security.clone(),
            clock: Arc::clone(&parts.clock),
            network: parts.network,
            departures: Departures::default(),
        });
        Arc::new(Node {
            wal: Arc::default(),
            memory_pool: Arc::new(pool),
            connector,
            id: BrokerId(parts.settings.node_id.0),
            incarnation: identity::incarnation_of(parts.secret),
            config: parts.config,
            audit: AuditLog::default(),
            metrics: parts.metrics,
            health: parts.health,
            settings: parts.settings,
            topics: parts.topics,
            endpoints: parts.endpoints,
            node_security: parts.node_security,
            super_users: parts.super_users,
            clock: parts.clock,
            entropy: parts.entropy,
            controllers: parts.controllers,
            dirs: parts.dirs,
            partitions: Arc::default(),
            uncleanable: UncleanableLogs::default(),
            moves: LogMoves::default(),
            producer_ids,
            coordinators: parts.coordinators,
            stuck_producers: StuckProducers::default(),
            published: ArcSwap::from_pointee(published),
            leader_throttle: Mutex::default(),
            follower_throttle: Mutex::default(),
            stop: StopSignal::default(),
            published_offset: watch::Sender::new(MetadataOffset(0)),
            applied_offset: watch::Sender::new(MetadataOffset(0)),
            cluster_id: OnceLock::from(cluster_id),
            epoch: AtomicI64::new(NO_EPOCH),
        })
    }

    /// Prepares the log directories for the lanes, and returns the state that the lanes share. Blocks on the disks.
    pub fn prepare_lanes(&self, syncs: SyncQueues) -> (LaneContext, OutboxReceivers) {
        if let Err(fault) = self.dirs.finish_deletions() {
            warn!(%fault, "cannot finish deleting the logs that the previous run left behind");
        }
        self.dirs.rewrite_checkpoints();
        let (outbox, receivers) = Outbox::new(syncs, Arc::clone(&self.wal));
        let shared = LaneContext {
            broker_id: self.id,
            topics: Arc::clone(&self.topics),
            clock: Arc::clone(&self.clock),
            dirs: Arc::clone(&self.dirs),
            partitions: Arc::clone(&self.partitions),
            metrics: Arc::clone(&self.metrics.storage),
            lag_max: self.settings.replica_lag_max,
            close_parallelism: CLOSE_PARALLELISM,
            outbox,
            next_waiter: AtomicU64::new(0),
            observer: None,
        };
        (shared, receivers)
    }

    /// Returns true if brokers authenticate each other, and `peer` has the principal of a node.
    pub fn is_node_principal(&self, peer: &tls::Peer) -> bool {
        let security = self.node_security.as_ref();
        security.is_some_and(|security| security.authorize_peer(peer).is_ok())
    }

    /// Returns this broker's static defaults for topic configs.
    pub fn topic_defaults(&self) -> grpc::v1::TopicDefaults {
        let entries = self
            .config
            .topic_defaults()
            .map(|(key, value)| format!("{key}={value}"));
        grpc::v1::TopicDefaults {
            entries: entries.collect(),
            is_unknown: false,
        }
    }

    /// Returns the place to report failed work.
    pub fn outages(&self) -> &Outages {
        &self.metrics.storage.outages
    }

    /// Returns the reports on this broker's logs for a heartbeat.
    pub fn log_reports(&self) -> Vec<(PartitionId, LogReport)> {
        let image = &self.published.load().image;
        let to_id = |name: TopicPartition| {
            Some(PartitionId {
                topic: *image.topic_names.get(&name.topic)?,
                index: PartitionIndex(name.partition),
            })
        };
        let incomplete: BTreeSet<PartitionId> = self
            .dirs
            .incomplete_logs()
            .into_iter()
            .filter_map(to_id)
            .collect();
        let requested = log_reports::partitions_to_report(image, self.id, incomplete.iter().copied());
        let mut reports = Vec::new();
        for id in requested {
            let is_incomplete = incomplete.contains(&id);
            if let Some(handle) = self.partitions.get(id) {
                reports.push((id, handle.log_report(is_incomplete)));
            } else if is_incomplete {
                reports.push((id, LogReport::UNREADABLE));
            }
        }
        reports
    }

    /// Returns the replicas for which a restart of this broker makes nothing worse.
    pub fn unusable_replicas(&self) -> BTreeSet<PartitionId> {
        let failures = self.outages().lasting().into_iter().map(|outage| outage.failure);
        failures
            .filter(|failure| matches!(failure.activity, Activity::Start | Activity::CatchUp(_)))
            .map(|failure| failure.partition)
            .collect()
    }

    /// Returns the monotonic time.
    pub fn now(&self) -> Moment {
        self.clock.now()
    }

    /// Returns the cluster ID, or an empty string if it is unknown.
    pub fn known_cluster_id(&self) -> String {
        self.cluster_id.get().map(ToString::to_string).unwrap_or_default()
    }

    /// Sets the cluster ID if it is not set. The metadata loader detects a mismatch.
    pub fn set_cluster_id(&self, id: &str) {
        self.cluster_id.get_or_init(|| id.into());
    }

    /// Returns the broker epoch, once registered.
    pub fn epoch(&self) -> Option<BrokerEpoch> {
        let epoch = self.epoch.load(Ordering::Acquire);
        (epoch != NO_EPOCH).then_some(BrokerEpoch(epoch))
    }

    /// Sets the broker epoch after registration.
    pub fn set_epoch(&self, epoch: BrokerEpoch) {
        if self.epoch.swap(epoch.0, Ordering::AcqRel) != epoch.0 {
            self.producer_ids.on_registered(self.id, epoch);
        }
    }

    /// Publishes the image that new responses use.
    pub fn publish(&self, image: Arc<Image>) {
        self.health.set_image(self.id, Arc::clone(&image));
        let next_offset = image.next_offset;
        let cluster_id = Arc::clone(self.cluster_id.get_or_init(|| "".into()));
        let before = self.published.load();
        let acls_offset = if before.image.security.acls == image.security.acls {
            before.acls_offset
        } else {
            next_offset
        };
        self.published.store(Arc::new(PublishedMetadata {
            schema_rules: before.schema_rules.updated(&before.image, &image),
            image: Arc::clone(&image),
            cluster_id,
            acls_offset,
        }));
        self.connector
            .departures
            .disconnect(|address| address.is_gone_in(&image));
        self.stuck_producers.on_image(&before.image, &image, self.now());
        self.published_offset.send_replace(next_offset);
    }

    /// Applies the replication throttles of an image.
    pub fn update_throttles(&self, image: &Image) {
        let rate = self.config.get(keys::LEADER_REPLICATION_THROTTLED_RATE);
        self.leader_throttle
            .lock()
            .configure(image, self.id, reassignment_keys::LEADER, rate);
        let rate = self.config.get(keys::FOLLOWER_REPLICATION_THROTTLED_RATE);
        self.follower_throttle
            .lock()
            .configure(image, self.id, reassignment_keys::FOLLOWER, rate);
    }

    /// Records that every lane has applied the metadata below `offset`.
    pub fn set_applied_offset(&self, offset: MetadataOffset) {
        self.applied_offset.send_replace(offset);
    }

    /// Subscribes to the metadata offset that every lane has applied.
    pub fn applied_offset(&self) -> watch::Receiver<MetadataOffset> {
        self.applied_offset.subscribe()
    }

    /// Returns whether the lanes have opened the logs of the first image.
    pub fn log_loading(&self) -> LogLoading {
        match self.applied_offset.borrow().0 {
            0 => LogLoading::Unfinished,
            _ => LogLoading::Finished,
        }
    }

    /// Waits for an image whose next offset is greater than `after`.
    pub async fn wait_for_next_image(&self, after: MetadataOffset) {
        let mut newest = self.published_offset.subscribe();
        // The sender lives in this node.
        let _ = newest.wait_for(|offset| after < *offset).await;
    }

    /// Waits until the published metadata image satisfies `condition`.
    pub async fn wait_for_image(&self, condition: impl Fn(&Image) -> bool) {
        let mut applied = self.applied_offset();
        while !condition(&self.published.load().image) {
            // The sender lives in the node.
            let _ = applied.changed().await;
        }
    }

    /// Renames and keeps the logs that are not assigned to this broker (L-22). Deletes those of diskless partitions,
    /// which only the process that wrote them may use. Those are a cache: a record is acknowledged only once it is stored.
    pub fn rename_stray_logs(&self, image: &Image) {
        self.dirs.retain_earlier_ends(|partition| {
            let index = ids::PartitionIndex(partition.partition);
            replica_changes::stray_reason(image, &partition.topic, index, self.id).is_none()
        });
        for partition in self.dirs.partitions_on_disk() {
            let index = ids::PartitionIndex(partition.partition);
            if let Some(topic) = replica_changes::diskless_topic(image, &partition.topic, index) {
                match self.dirs.discard(&partition, topic) {
                    Ok(true) => continue,
                    Ok(false) => {}
                    Err(fault) => {
                        warn!(%partition, %fault, "cannot delete the old log of a diskless partition")
                    }
                }
            }
            let Some(stray) = replica_changes::stray_reason(image, &partition.topic, index, self.id) else {
                continue;
            };
            match (self.dirs.rename_as_stray(&partition), stray) {
                (Ok(()), StrayReason::UnknownPartition) => {
                    warn!(%partition, "the cluster has no such partition; its log was renamed and kept as a stray log")
                }
                (Ok(()), StrayReason::NotAssigned) => {
                    warn!(%partition, "the partition is not assigned to this broker; its log was renamed and kept as a \
                     stray log")
                }
                (Err(fault), _) => error!(%partition, %fault, "cannot rename a stray log"),
            }
        }
    }
}

//! The node: what every handler and task of this broker can reach.
//!
//! Must not: decide. It holds the parts together and knows their way to each other.

mod auto_create;
mod connection_quotas;
mod cordon;
mod fetch_sessions;
pub mod identity;
mod producer_ids;
pub mod stop;

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::ArcSwap;
use broker_core::quota::QuotaWindows;
use broker_core::replica_changes::{self, StrayReason};
use broker_core::replication_quota::ReplicationQuota;
use host::{Clock, Entropy};
use ids::{BrokerEpoch, BrokerId, MetadataOffset, Moment};
use metadata::config::{BrokerSettings, NodeConfig};
use metadata::image::Image;
use metadata::reassignment_keys;
use metadata::record::Endpoint;
use net::NodeSecurity;
use parking_lot::Mutex;
use tokio::sync::watch;
use tracing::{debug, error, warn};

use self::auto_create::AutoTopicCreations;
use self::fetch_sessions::FetchSessions;
use self::producer_ids::ProducerIdPool;
use self::stop::StopSignal;
use crate::controller_client::ControllerClient;
use crate::controller_client::forwarding::{self, ControllerRequest, ForwardError};
use crate::coordinator::Coordinators;
use crate::metrics::{BrokerMetrics, Health};
use crate::net::connection_limits::ConnectionCounts;
use crate::net::memory_pool::MemoryPool;
use crate::quotas::QuotaManager;
use crate::storage::cleaning::UncleanableLogs;
use crate::storage::dirs::{LogDirs, LogLoading};
use crate::storage::moves::LogMoves;
use crate::storage::partition_handle::PartitionRegistry;
use crate::transactions::peers::PeerClients;

/// Before the registration is answered.
const NO_EPOCH: i64 = -1;

/// What the answers of one moment are made from.
#[derive(Debug)]
pub struct PublishedMetadata {
    /// The image.
    pub image: Arc<Image>,
    /// The cluster's id.
    pub cluster_id: Arc<str>,
    /// Behind the batch that changed the rules last: while it is the same, so is what clients may do.
    pub acls_offset: MetadataOffset,
}

/// How long a controller is looked for on behalf of a request that names no time of its own (R5.42).
const FORWARD_TIMEOUT: Duration = Duration::from_secs(60);

/// Everything of this broker that others need.
pub struct Node {
    /// This broker.
    pub id: BrokerId,
    /// What it was told.
    pub config: Arc<NodeConfig>,
    /// The same, as types.
    pub settings: BrokerSettings,
    /// What it tells others to dial.
    pub endpoints: Vec<Endpoint>,
    /// How brokers speak to each other, where that is protected.
    pub node_security: Option<NodeSecurity>,
    /// Its clocks.
    pub clock: Arc<dyn Clock>,
    /// Its randomness.
    pub entropy: Arc<dyn Entropy>,
    /// The controllers.
    pub controllers: Arc<ControllerClient>,
    /// The log directories.
    pub dirs: Arc<LogDirs>,
    /// The partitions with a replica here.
    pub partitions: Arc<PartitionRegistry>,
    /// The logs that cannot be compacted.
    pub uncleanable: UncleanableLogs,
    /// The logs that are on their way to another directory.
    pub moves: LogMoves,
    /// Fetch sessions.
    pub fetch_sessions: FetchSessions,
    /// Producer ids to hand out.
    pub producer_ids: Arc<ProducerIdPool>,
    /// The groups and transactions that are coordinated here.
    pub coordinators: Coordinators,
    /// The other brokers, for transactions.
    pub peers: PeerClients,
    /// Topics that are made because clients named them.
    pub auto_creations: AutoTopicCreations,
    /// What answers are made from.
    pub published: ArcSwap<PublishedMetadata>,
    /// The way to ask the node to stop.
    pub stop: StopSignal,
    /// What it counts.
    pub metrics: Arc<BrokerMetrics>,
    /// What probes are told.
    pub health: Arc<Health>,
    /// The connections of clients.
    pub connections: Arc<ConnectionCounts>,
    /// What their requests may hold.
    pub memory_pool: Arc<MemoryPool>,
    /// What they took under their quotas.
    pub quotas: Arc<QuotaManager>,
    /// How fast replicas are copied from here.
    pub leader_throttle: Mutex<ReplicationQuota>,
    /// How fast they are copied to here.
    pub follower_throttle: Mutex<ReplicationQuota>,
    /// Next offset of the published image.
    published_offset: watch::Sender<MetadataOffset>,
    /// Below this, every lane has done what the image asks for.
    applied_offset: watch::Sender<MetadataOffset>,
    cluster_id: OnceLock<Arc<str>>,
    epoch: AtomicI64,
}

/// The parts of a node that are made before it.
pub struct NodeParts {
    /// What it was told.
    pub config: Arc<NodeConfig>,
    /// The same, as types.
    pub settings: BrokerSettings,
    /// What it tells others to dial.
    pub endpoints: Vec<Endpoint>,
    /// Its clocks.
    pub clock: Arc<dyn Clock>,
    /// Its randomness.
    pub entropy: Arc<dyn Entropy>,
    /// The controllers.
    pub controllers: Arc<ControllerClient>,
    /// The log directories.
    pub dirs: Arc<LogDirs>,
    /// The coordinators' lanes.
    pub coordinators: Coordinators,
    /// The cluster, as the directories say.
    pub cluster_id: String,
    /// How brokers speak to each other, where that is protected.
    pub node_security: Option<NodeSecurity>,
    /// What it counts.
    pub metrics: Arc<BrokerMetrics>,
    /// What probes are told.
    pub health: Arc<Health>,
}

impl Node {
    /// A node that has published nothing yet.
    pub fn new(parts: NodeParts) -> Arc<Node> {
        let cluster_id: Arc<str> = parts.cluster_id.into();
        let published = PublishedMetadata {
            image: Arc::default(),
            cluster_id: Arc::clone(&cluster_id),
            acls_offset: MetadataOffset(0),
        };
        let producer_ids = ProducerIdPool::new(Arc::clone(&parts.controllers), Arc::clone(&parts.clock));
        let sessions_max = usize::try_from(parts.settings.limits.fetch_sessions_max).unwrap_or(usize::MAX);
        let pool = MemoryPool::new(parts.settings.limits.queued_bytes_max, host::memory_limit());
        let windows = QuotaWindows {
            count: parts.settings.limits.quota_windows,
            size: parts.settings.limits.quota_window,
        };
        Arc::new(Node {
            memory_pool: Arc::new(pool),
            peers: PeerClients::new(parts.node_security.clone(), Arc::clone(&parts.clock)),
            quotas: QuotaManager::new(windows, Arc::clone(&parts.clock)),
            id: BrokerId(parts.settings.node_id.0),
            config: parts.config,
            fetch_sessions: FetchSessions::new(sessions_max),
            connections: Arc::default(),
            metrics: parts.metrics,
            health: parts.health,
            settings: parts.settings,
            endpoints: parts.endpoints,
            node_security: parts.node_security,
            clock: parts.clock,
            entropy: parts.entropy,
            controllers: parts.controllers,
            dirs: parts.dirs,
            partitions: Arc::default(),
            uncleanable: UncleanableLogs::default(),
            moves: LogMoves::default(),
            producer_ids,
            coordinators: parts.coordinators,
            auto_creations: AutoTopicCreations::default(),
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

    /// The time on the core's clock.
    pub fn now(&self) -> Moment {
        self.clock.now()
    }

    /// The cluster's id, empty while it is not known.
    pub fn known_cluster_id(&self) -> String {
        self.cluster_id.get().map(ToString::to_string).unwrap_or_default()
    }

    /// A controller said which cluster this is. The first word counts; another cluster is found out by the follower.
    pub fn set_cluster_id(&self, id: &str) {
        self.cluster_id.get_or_init(|| id.into());
    }

    /// This incarnation, once registered.
    pub fn epoch(&self) -> Option<BrokerEpoch> {
        let epoch = self.epoch.load(Ordering::Acquire);
        (epoch != NO_EPOCH).then_some(BrokerEpoch(epoch))
    }

    /// The registration was answered.
    pub fn set_epoch(&self, epoch: BrokerEpoch) {
        if self.epoch.swap(epoch.0, Ordering::AcqRel) != epoch.0 {
            self.producer_ids.on_registered(self.id, epoch);
        }
    }

    /// Makes an image the one that answers are made from.
    pub fn publish(&self, image: Arc<Image>) {
        self.health.set_image(self.id, Arc::clone(&image));
        let next_offset = image.next_offset;
        let cluster_id = Arc::clone(self.cluster_id.get_or_init(|| "".into()));
        let before = self.published.load();
        let acls_offset = match before.image.security.acls == image.security.acls {
            true => before.acls_offset,
            false => next_offset,
        };
        self.published.store(Arc::new(PublishedMetadata {
            image,
            cluster_id,
            acls_offset,
        }));
        self.published_offset.send_replace(next_offset);
    }

    /// Takes over the throttles of an image.
    pub fn update_throttles(&self, image: &Image) {
        for (throttle, keys) in [
            (&self.leader_throttle, reassignment_keys::LEADER),
            (&self.follower_throttle, reassignment_keys::FOLLOWER),
        ] {
            throttle
                .lock()
                .configure(image, self.id, keys, self.config.integer(keys.rate));
        }
    }

    /// Every lane has carried out the images below this offset.
    pub fn set_applied_offset(&self, offset: MetadataOffset) {
        self.applied_offset.send_replace(offset);
    }

    /// Tells whenever every lane has carried out more of the metadata.
    pub fn applied_offset(&self) -> watch::Receiver<MetadataOffset> {
        self.applied_offset.subscribe()
    }

    /// Whether every log that the first image asks for was opened.
    pub fn log_loading(&self) -> LogLoading {
        match self.applied_offset.borrow().0 {
            0 => LogLoading::Unfinished,
            _ => LogLoading::Finished,
        }
    }

    /// Waits for an image after the one with this next offset.
    pub async fn wait_for_next_image(&self, after: MetadataOffset) {
        let mut newest = self.published_offset.subscribe();
        // The sender lives in this node.
        let _ = newest.wait_for(|offset| after < *offset).await;
    }

    /// Waits until this broker's own image shows a result, or the client's time is over; it is a success either way.
    pub async fn wait_until_visible(&self, visible_at: i64, timeout_ms: i32) {
        let mut visible = self.applied_offset.subscribe();
        let shown = visible.wait_for(|offset| visible_at <= offset.0);
        if tokio::time::timeout(millis(timeout_ms), shown).await.is_err() {
            debug!(
                visible_at,
                "timed out waiting for this broker's metadata to show the change; responding anyway"
            );
        }
    }

    /// Sends a command to the active controller, until the client's time is over.
    ///
    /// # Errors
    /// [`ForwardError`].
    pub async fn forward<C: ControllerRequest>(
        &self,
        command: C,
        timeout_ms: i32,
    ) -> Result<C::Reply, ForwardError> {
        forwarding::forward(&self.controllers, command, millis(timeout_ms)).await
    }

    /// As [`Self::forward`], for requests that name no time of their own (R5.42).
    ///
    /// # Errors
    /// [`ForwardError`].
    pub async fn forward_with_default_timeout<C: ControllerRequest>(
        &self,
        command: C,
    ) -> Result<C::Reply, ForwardError> {
        forwarding::forward(&self.controllers, command, FORWARD_TIMEOUT).await
    }

    /// A name for one request that no other has.
    pub fn request_id(&self) -> String {
        format!(
            "{}-{:016x}{:016x}",
            self.id,
            self.entropy.next_u64(),
            self.entropy.next_u64()
        )
    }

    /// Logs that the cluster does not give to this broker are renamed and kept (L-22).
    pub fn rename_stray_logs(&self, image: &Image) {
        for partition in self.dirs.partitions_on_disk() {
            let index = ids::PartitionIndex(partition.partition);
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

fn millis(timeout_ms: i32) -> Duration {
    // A time that is over already is the controller's to refuse (R0.4): it must still be asked.
    let min = Duration::from_secs(1);
    u64::try_from(timeout_ms)
        .map_or(min, Duration::from_millis)
        .max(min)
}

//! What all lanes share: the machine, the directories, the readers' side, and the ways out.
//!
//! Must not: hold anything that a lane would have to wait for.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use broker_core::produce::WaiterId;
use broker_core::replica::{IsrProposal, MinIsr};
use host::{Clock, WallMs};
use ids::{BrokerId, Moment, PartitionId, TopicId};
use metadata::config::{ConfigLayer, ConfigLayers, NodeConfig, TopicSettings, broker_value};
use metadata::image::Image;
use metadata::record::ConfigResource;
use partition_log::LogConfig;
use tokio::sync::mpsc::UnboundedSender;

use super::dirs::{DirIndex, LogDirs};
use super::partition_handle::PartitionRegistry;
use super::settings;
use super::stall_watchdog::StallWatchdog;
use super::sync::SyncThreads;
use crate::metrics::BrokerMetrics;
use crate::replication::FetcherCommand;

/// Files that are to be removed after a while.
#[derive(Debug)]
pub enum PendingDeletion {
    /// A partition's renamed directory.
    Partition(DirIndex, PathBuf),
    /// Renamed files of a segment.
    Files(Vec<PathBuf>),
}

/// What all lanes share.
pub struct LaneContext {
    /// This broker.
    pub broker_id: BrokerId,
    /// Its file.
    pub config: Arc<NodeConfig>,
    /// Its clocks.
    pub clock: Arc<dyn Clock>,
    /// Its directories.
    pub dirs: Arc<LogDirs>,
    /// What readers see.
    pub partitions: Arc<PartitionRegistry>,
    /// What is counted.
    pub metrics: Arc<BrokerMetrics>,
    /// `replica.lag.time.max.ms`.
    pub lag_max: Duration,
    /// Threads that sync.
    pub syncs: SyncThreads,
    /// Watches what threads of the network write.
    pub watchdog: Arc<StallWatchdog>,
    /// Where proposals for in-sync sets go.
    pub proposals: UnboundedSender<IsrProposal>,
    /// Where the wish to fetch goes.
    pub fetcher_commands: UnboundedSender<FetcherCommand>,
    /// Where files go that are to be removed, with the time until then.
    pub pending_deletions: UnboundedSender<(Duration, PendingDeletion)>,
    /// Names waits.
    pub next_waiter: AtomicU64,
}

impl LaneContext {
    /// The time on the core's clock.
    pub fn now(&self) -> Moment {
        self.clock.now()
    }

    /// The time that is written down.
    pub fn wall(&self) -> WallMs {
        self.clock.wall()
    }

    /// A name for a wait that no other has.
    pub fn new_waiter_id(&self) -> WaiterId {
        WaiterId(self.next_waiter.fetch_add(1, Ordering::Relaxed))
    }

    /// Has files removed after `delay` (`file.delete.delay.ms`).
    pub fn remove_later(&self, delay: Duration, deletion: PendingDeletion) {
        // Whoever removes them lives as long as the node.
        let _ = self.pending_deletions.send((delay, deletion));
    }

    /// What holds for a topic on this broker.
    pub fn topic_settings(&self, image: &Image, partition: PartitionId) -> TopicSettings {
        let overrides = |resource: ConfigResource| image.configs.get(&resource).map(|values| &**values);
        let name = image.topics.get(&partition.topic).map(|topic| topic.name.clone());
        let topic = name.and_then(|name| overrides(ConfigResource::Topic(name)));
        let (broker_config, cluster) = (
            overrides(ConfigResource::Broker(self.broker_id)),
            overrides(ConfigResource::ClusterDefault),
        );
        let layers = ConfigLayers {
            topic: &topic as &dyn ConfigLayer,
            node_dynamic: &broker_config,
            cluster: &cluster,
            node: &self.config,
        };
        TopicSettings::effective(&layers)
    }

    /// What holds for a topic's log on this broker.
    fn log_config(&self, image: &Image, partition: PartitionId) -> LogConfig {
        let overrides = |resource: ConfigResource| image.configs.get(&resource).map(|values| &**values);
        let (broker_config, cluster) = (
            overrides(ConfigResource::Broker(self.broker_id)),
            overrides(ConfigResource::ClusterDefault),
        );
        let expiration = broker_value(
            "producer.id.expiration.ms",
            &self.config,
            &broker_config,
            &cluster,
        )
        .integer();
        let expiration = expiration.and_then(|millis| u64::try_from(millis).ok());
        let expiration = Duration::from_millis(
            expiration.expect("config validation keeps producer.id.expiration.ms positive"),
        );
        settings::log_config(&self.topic_settings(image, partition), expiration)
    }
}

/// What holds for logs under one image, found out once for each topic: a change may concern thousands of its partitions.
pub struct LogConfigs<'a> {
    /// The image.
    pub image: &'a Arc<Image>,
    cache: HashMap<TopicId, LogConfig>,
}

impl<'a> LogConfigs<'a> {
    /// None is known yet.
    pub fn new(image: &'a Arc<Image>) -> LogConfigs<'a> {
        let cache = HashMap::new();
        LogConfigs { image, cache }
    }

    /// That of this partition's log.
    pub fn get(&mut self, shared: &LaneContext, partition: PartitionId) -> LogConfig {
        let cache = self.cache.entry(partition.topic);
        cache
            .or_insert_with(|| shared.log_config(self.image, partition))
            .clone()
    }
}

/// This broker's own `min.insync.replicas`, where no other says anything.
pub fn configured_min_isr(config: &NodeConfig) -> MinIsr {
    MinIsr(usize::try_from(config.integer("min.insync.replicas")).unwrap_or(1))
}

//! The state that all lanes share: clocks, log directories, the partition registry and output channels.
//!
//! This module must not hold anything that a lane would have to wait for.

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
use super::wal_inbox::WalInbox;
use crate::metrics::BrokerMetrics;
use crate::replication::FetcherCommand;

/// Files to delete after a delay.
#[derive(Debug)]
pub enum PendingDeletion {
    /// A partition's renamed directory.
    Partition(DirIndex, PathBuf),
    /// Renamed files of a segment.
    Files(Vec<PathBuf>),
}

/// The state shared by all lanes.
pub struct LaneContext {
    pub broker_id: BrokerId,
    /// The static config from the broker's file.
    pub config: Arc<NodeConfig>,
    pub clock: Arc<dyn Clock>,
    pub dirs: Arc<LogDirs>,
    /// The partitions as readers see them.
    pub partitions: Arc<PartitionRegistry>,
    pub metrics: Arc<BrokerMetrics>,
    /// `replica.lag.time.max.ms`.
    pub lag_max: Duration,
    pub syncs: SyncThreads,
    /// Watches inline writes on network threads.
    pub watchdog: Arc<StallWatchdog>,
    /// The channel for ISR proposals.
    pub proposals: UnboundedSender<IsrProposal>,
    pub fetcher_commands: UnboundedSender<FetcherCommand>,
    /// The channel for files to delete, each with its delay.
    pub pending_deletions: UnboundedSender<(Duration, PendingDeletion)>,
    /// The next waiter ID.
    pub next_waiter: AtomicU64,
    pub wal: Arc<WalInbox>,
}

impl LaneContext {
    /// Returns the monotonic time.
    pub fn now(&self) -> Moment {
        self.clock.now()
    }

    /// Returns the wall-clock time.
    pub fn wall(&self) -> WallMs {
        self.clock.wall()
    }

    /// Returns a unique waiter ID.
    pub fn new_waiter_id(&self) -> WaiterId {
        WaiterId(self.next_waiter.fetch_add(1, Ordering::Relaxed))
    }

    /// Schedules files for deletion after `delay` (`file.delete.delay.ms`).
    pub fn remove_later(&self, delay: Duration, deletion: PendingDeletion) {
        // The receiver lives as long as the node.
        let _ = self.pending_deletions.send((delay, deletion));
    }

    /// Returns a topic's effective log config on this broker.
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
        settings::log_config(&topic_settings(&self.config, image, partition.topic), expiration)
    }
}

/// Returns a topic's effective settings on the broker with this static config.
pub fn topic_settings(config: &NodeConfig, image: &Image, topic: TopicId) -> TopicSettings {
    let overrides = |resource: ConfigResource| image.configs.get(&resource).map(|values| &**values);
    let name = image.topics.get(&topic).map(|topic| topic.name.clone());
    let topic_overrides = name.and_then(|name| overrides(ConfigResource::Topic(name)));
    let settings = TopicSettings::effective(&ConfigLayers {
        topic: &topic_overrides as &dyn ConfigLayer,
        node_dynamic: &overrides(ConfigResource::Broker(BrokerId(config.node_id().0))),
        cluster: &overrides(ConfigResource::ClusterDefault),
        node: config,
    });
    if image.is_retention_paused(topic) {
        settings.with_retention_paused()
    } else {
        settings
    }
}

/// The log configs for one image, cached per topic because a change may affect thousands of its partitions.
pub struct LogConfigs<'a> {
    pub image: &'a Arc<Image>,
    cache: HashMap<TopicId, LogConfig>,
}

impl<'a> LogConfigs<'a> {
    /// Creates an empty cache.
    pub fn new(image: &'a Arc<Image>) -> LogConfigs<'a> {
        let cache = HashMap::new();
        LogConfigs { image, cache }
    }

    /// Returns the config of a partition's log.
    pub fn get(&mut self, shared: &LaneContext, partition: PartitionId) -> LogConfig {
        let cache = self.cache.entry(partition.topic);
        let of_topic = cache.or_insert_with(|| shared.log_config(self.image, partition));
        settings::with_remote_log(of_topic.clone(), self.image, partition)
    }
}

/// Returns this broker's static `min.insync.replicas`, which applies if there is no override.
pub fn configured_min_isr(config: &NodeConfig) -> MinIsr {
    MinIsr(usize::try_from(config.integer("min.insync.replicas")).unwrap_or(1))
}

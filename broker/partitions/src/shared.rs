//! The state that all lanes share: clocks, log directories, the partition registry and the outbox.
//!
//! This module must not hold anything that a lane would have to wait for.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use broker_core::produce::WaiterId;
use broker_core::replica::MinIsr;
use config::{NodeConfig, keys};
use host::{Clock, WallMs};
use ids::{BrokerId, Moment, PartitionId, TopicId};
use local_log::LogConfig;
use metadata::image::Image;

use crate::dirs::LogDirs;
use crate::metrics::StorageMetrics;
use crate::observer::PartitionObserver;
use crate::outbox::Outbox;
use crate::partition_handle::PartitionRegistry;
use crate::settings::{self, TopicConfigs};

/// The state shared by all lanes.
pub struct LaneContext {
    pub broker_id: BrokerId,
    pub topics: Arc<TopicConfigs>,
    pub clock: Arc<dyn Clock>,
    pub dirs: Arc<LogDirs>,
    /// The partitions as readers see them.
    pub partitions: Arc<PartitionRegistry>,
    pub metrics: Arc<StorageMetrics>,
    /// `replica.lag.time.max.ms`.
    pub lag_max: Duration,
    /// The number of logs that a lane syncs at once when it closes.
    pub close_parallelism: usize,
    pub outbox: Outbox,
    /// The next waiter ID.
    pub next_waiter: AtomicU64,
    /// `None` outside the simulator.
    pub observer: Option<Box<dyn PartitionObserver>>,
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

    /// Returns the static config from the broker's file.
    pub fn config(&self) -> &NodeConfig {
        &self.topics.node
    }
}

/// The log configs for one image, cached per topic because a change may affect thousands of its partitions.
pub struct LogConfigs<'a> {
    pub image: &'a Arc<Image>,
    cache: BTreeMap<TopicId, LogConfig>,
}

impl<'a> LogConfigs<'a> {
    /// Creates an empty cache.
    pub fn new(image: &'a Arc<Image>) -> LogConfigs<'a> {
        let cache = BTreeMap::new();
        LogConfigs { image, cache }
    }

    /// Returns the config of a partition's log.
    pub fn get(&mut self, shared: &LaneContext, partition: PartitionId) -> LogConfig {
        let cache = self.cache.entry(partition.topic);
        let of_topic = cache.or_insert_with(|| shared.topics.log_config(self.image, partition.topic));
        settings::with_remote_log(of_topic.clone(), self.image, partition, shared.broker_id)
    }
}

/// Returns this broker's static `min.insync.replicas`, which applies if there is no override.
pub fn configured_min_isr(config: &NodeConfig) -> MinIsr {
    MinIsr(config.size(keys::MIN_INSYNC_REPLICAS))
}

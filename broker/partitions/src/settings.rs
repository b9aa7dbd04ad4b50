//! Resolves the settings of a topic on this broker, and converts them to a log config.
//!
//! This module must not know a key, except those that no topic can set.

use std::sync::Arc;
use std::time::Duration;

use config::{
    CleanupPolicy, Compression, ConfigLayer, ConfigLayers, NodeConfig, TimestampType, TopicSettings,
    broker_value, keys,
};
use ids::{BrokerId, PartitionId, StorageMode, TopicId};
use local_log::{
    CleanupPolicy as LogCleanup, CompactionConfig, LogConfig, RemoteTier, StoredCompression, TimestampKind,
};
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::record::ConfigResource;

/// Changes the settings of the topic with this name.
pub type AdjustSettings = Box<dyn Fn(&str, &mut TopicSettings) + Send + Sync>;

/// The source of the topics' settings.
pub struct TopicConfigs {
    /// The static config from the broker's file.
    pub node: Arc<NodeConfig>,
    /// The simulator uses segments of a few hundred bytes, which no valid config has.
    pub adjust: Option<AdjustSettings>,
}

impl TopicConfigs {
    /// Returns a topic's effective settings on this broker.
    pub fn settings(&self, image: &Image, topic: TopicId) -> TopicSettings {
        let name = image.topics.get(&topic).map(|topic| topic.name.as_str());
        let topic_overrides =
            name.and_then(|name| image.configs.get(&ConfigResource::Topic(name.to_owned())));
        let mut settings = TopicSettings::effective(&ConfigLayers {
            topic: &topic_overrides as &dyn ConfigLayer,
            node_dynamic: &image.configs.get(&self.broker_resource()),
            cluster: &image.configs.get(&ConfigResource::ClusterDefault),
            node: &self.node,
        })
        .without_harmful_cleanup(name.unwrap_or_default());
        if let Some((adjust, name)) = self.adjust.as_ref().zip(name) {
            adjust(name, &mut settings);
        }
        if image.is_retention_paused(topic) {
            settings.with_retention_paused()
        } else {
            settings
        }
    }

    /// Returns the config of a topic's logs, without the state of their remote logs.
    pub fn log_config(&self, image: &Image, topic: TopicId) -> LogConfig {
        let broker = image.configs.get(&self.broker_resource());
        let cluster = image.configs.get(&ConfigResource::ClusterDefault);
        let expiration_ms =
            broker_value(keys::PRODUCER_ID_EXPIRATION_MS, &self.node, &broker, &cluster).unsigned_abs();
        let mut config = log_config(&self.settings(image, topic), Duration::from_millis(expiration_ms));
        config.uses_journal = RequiredLevel::FOR_JOURNALS.is_met(image);
        config.is_mirrored = image.mirrors.is_read_only(topic) || image.mirrors.promotion_of(topic).is_some();
        if RequiredLevel::FOR_LAZY_LOGS.is_met(image) {
            config.lazy_creation_threshold = self.node.get(keys::LOG_LAZY_CREATION_THRESHOLD).try_into().ok();
        }
        config
    }

    fn broker_resource(&self) -> ConfigResource {
        ConfigResource::Broker(BrokerId(self.node.node_id().0))
    }
}

fn log_config(topic: &TopicSettings, producer_expiration: Duration) -> LogConfig {
    // A segment must roll before it reaches the limit, or its log could take no more records.
    let file_bytes_max = host::file_size_limit().and_then(|limit| u32::try_from(limit).ok());
    LogConfig {
        segment_bytes: file_bytes_max.map_or(topic.segment_bytes, |max| topic.segment_bytes.min(max)),
        segment_ms: millis(topic.segment_age),
        segment_jitter_ms: millis(topic.segment_jitter),
        index_interval_bytes: topic.index_interval_bytes,
        segment_index_bytes: topic.index_bytes_max,
        max_message_bytes: topic.batch_bytes_max,
        timestamp_type: match topic.timestamp_type {
            TimestampType::CreateTime => TimestampKind::CreateTime,
            TimestampType::LogAppendTime => TimestampKind::LogAppendTime,
        },
        timestamp_before_max_ms: millis(topic.timestamp_before_max),
        timestamp_after_max_ms: millis(topic.timestamp_after_max),
        compression: compression(topic.compression),
        cleanup: cleanup(topic.cleanup),
        compaction: CompactionConfig {
            min_dirty_ppm: topic.dirty_ppm_min,
            min_lag_ms: millis(topic.compaction_lag_min),
            max_lag_ms: topic.compaction_lag_max.map(millis),
            delete_retention_ms: millis(topic.tombstone_retention),
        },
        file_delete_delay: topic.file_delete_delay,
        flush_messages: topic.flush_records.unwrap_or(u64::MAX),
        flush_interval: topic.flush_interval,
        uses_journal: false,
        lazy_creation_threshold: None,
        retention_ms: topic.retention.map(millis),
        retention_bytes: topic.retention_bytes,
        is_mirrored: false,
        remote: topic.tiering.map(|tiering| {
            if tiering.is_copy_disabled {
                RemoteTier::default()
            } else {
                RemoteTier {
                    local_retention_ms: tiering.local_retention.map(millis),
                    local_retention_bytes: tiering.local_retention_bytes,
                    ..RemoteTier::default()
                }
            }
        }),
        producer_id_expiration_ms: millis(producer_expiration),
        max_decompressed_bytes: topic.decompressed_bytes_max,
    }
}

/// Adds the state of a partition's remote log to the config of its topic.
pub fn with_remote_log(
    mut config: LogConfig,
    image: &Image,
    partition: PartitionId,
    broker: BrokerId,
) -> LogConfig {
    config.remote = config
        .remote
        .and_then(|retention| remote_log::remote_tier(image, partition, broker, retention));
    match config.storage_mode() {
        StorageMode::Local => {}
        StorageMode::Diskless => {
            // The disk is only a cache, whose limit would not hold if deleted files stayed.
            config.flush_messages = u64::MAX;
            config.flush_interval = None;
            config.lazy_creation_threshold = None;
            config.file_delete_delay = config.file_delete_delay.min(Duration::from_secs(1));
        }
        StorageMode::Tiered => {
            // A broker's default policy may compact, which the controller cannot reject for the topic.
            config.cleanup = cleanup(CleanupPolicy {
                delete: config.cleanup.deletes(),
                compact: false,
            });
        }
    }
    config
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn compression(compression: Compression) -> StoredCompression {
    match compression {
        Compression::Producer => StoredCompression::Producer,
        Compression::Uncompressed => StoredCompression::Uncompressed,
        Compression::Gzip { level } => {
            StoredCompression::Gzip(level.and_then(|level| i32::try_from(level).ok()).unwrap_or(-1))
        }
        Compression::Snappy => StoredCompression::Snappy,
        Compression::Lz4 { level } => StoredCompression::Lz4(i32::try_from(level).unwrap_or(i32::MAX)),
        Compression::Zstd { level } => StoredCompression::Zstd(level),
    }
}

fn cleanup(policy: CleanupPolicy) -> LogCleanup {
    match (policy.delete, policy.compact) {
        (true, false) => LogCleanup::Delete,
        (false, true) => LogCleanup::Compact,
        (true, true) => LogCleanup::CompactAndDelete,
        (false, false) => LogCleanup::None,
    }
}

//! Converts topic settings from the config catalogue to a log config.
//!
//! This module must not know a key, except those that no topic can set.

use std::time::Duration;

use ids::PartitionId;
use metadata::config::{CleanupPolicy, Compression, TimestampType, TopicSettings};
use metadata::image::Image;
use partition_log::{
    CleanupPolicy as LogCleanup, CompactionConfig, LogConfig, RemoteTier, StoredCompression, TimestampKind,
};

/// Returns the config of a topic's logs. Idle producers expire after `producer_expiration`.
pub fn log_config(topic: &TopicSettings, producer_expiration: Duration) -> LogConfig {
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
        retention_ms: topic.retention.map(millis),
        retention_bytes: topic.retention_bytes,
        remote: topic.tiering.map(|tiering| match tiering.is_copy_disabled {
            true => RemoteTier::default(),
            false => RemoteTier {
                local_retention_ms: tiering.local_retention.map(millis),
                local_retention_bytes: tiering.local_retention_bytes,
                ..RemoteTier::default()
            },
        }),
        producer_id_expiration_ms: millis(producer_expiration),
        max_decompressed_bytes: topic.decompressed_bytes_max,
    }
}

/// Adds the state of a partition's remote log to the config of its topic.
pub fn with_remote_log(mut config: LogConfig, image: &Image, partition: PartitionId) -> LogConfig {
    config.remote = config
        .remote
        .and_then(|retention| remote_log::remote_tier(image, partition, retention));
    if config.is_diskless() {
        // The disk is only a cache, whose limit would not hold if deleted files stayed.
        (config.flush_messages, config.flush_interval) = (u64::MAX, None);
        config.file_delete_delay = config.file_delete_delay.min(Duration::from_secs(1));
    } else if config.remote.is_some() {
        // A broker's default policy may compact, which the controller cannot reject for the topic.
        config.cleanup = cleanup(CleanupPolicy {
            delete: config.cleanup.deletes(),
            compact: false,
        });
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

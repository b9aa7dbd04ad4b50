//! The settings that the decisions of this crate depend on.

use std::time::Duration;

use metadata::config::{CopyLag, TopicSettings};

const MIB: u32 = 1024 * 1024;

/// The sizes and intervals of one broker. The simulator makes them tiny.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoteSettings {
    /// `remote.log.manager.task.interval.ms`.
    pub task_interval: Duration,
    /// `object.store.delete.delay.ms`.
    pub delete_delay: Duration,
    /// `object.store.sweep.interval.ms`.
    pub sweep_interval: Duration,
    /// How much longer each broker waits than the one before it, before it does the collector's work.
    pub takeover_delay: Duration,
    /// The size of a remote segment's batches, unless it has a single larger one.
    pub segment_bytes: u32,
    /// The bytes of a segment for which its index has one entry.
    pub chunk_bytes: u32,
    /// The number of segments in a page of the manifest.
    pub page_segments: usize,
    /// The number of keys in one list or delete request.
    pub request_keys: usize,
    /// The size of a reader's first download. It doubles while the reader is sequential.
    pub download_bytes_min: u32,
    pub download_bytes_max: u32,
    /// `object.store.cache.bytes`.
    pub record_cache_bytes: u64,
    /// The memory for manifests, pages and segment indexes.
    pub index_cache_bytes: u64,
}

impl Default for RemoteSettings {
    fn default() -> Self {
        Self {
            task_interval: Duration::from_secs(30),
            delete_delay: Duration::from_secs(60),
            sweep_interval: Duration::from_secs(24 * 60 * 60),
            takeover_delay: Duration::from_secs(5),
            segment_bytes: 16 * MIB,
            chunk_bytes: MIB / 4,
            page_segments: 128,
            // S3's limit for both kinds of request.
            request_keys: 1000,
            download_bytes_min: MIB,
            download_bytes_max: 8 * MIB,
            record_cache_bytes: (64 * MIB).into(),
            index_cache_bytes: (32 * MIB).into(),
        }
    }
}

impl RemoteSettings {
    /// Returns the pause of an activity whose step has failed, in which the other activities get their turn.
    pub(crate) fn failure_pause(&self) -> Duration {
        self.task_interval.min(Duration::from_secs(5))
    }
}

/// The configuration of a tiered topic that its leaders apply.
#[derive(Clone, Copy, Debug, Default)]
pub struct TopicPolicy {
    /// `retention.ms`; `None` is unlimited.
    pub retention: Option<Duration>,
    /// `retention.bytes` of both tiers together; `None` is unlimited.
    pub retention_bytes: Option<u64>,
    /// `None` if nothing is copied.
    pub copy_lag: Option<CopyLag>,
}

impl From<&TopicSettings> for TopicPolicy {
    fn from(topic: &TopicSettings) -> Self {
        // As in Kafka, remote segments also expire with an empty `cleanup.policy`.
        let expires = topic.cleanup.delete || !topic.cleanup.compact;
        Self {
            retention: topic.retention.filter(|_| expires),
            retention_bytes: topic.retention_bytes.filter(|_| expires),
            copy_lag: topic
                .tiering
                .filter(|it| !it.is_copy_disabled)
                .map(|it| it.copy_lag),
        }
    }
}

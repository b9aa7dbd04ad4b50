//! The settings that the decisions of this crate depend on.

use std::time::Duration;

use config::{CopyLag, TopicSettings};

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
    pub packs: PackSettings,
}

/// Decides when small segments of diskless partitions go into packs, and when they leave them again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PackSettings {
    /// A segment of at least this size gets its own object.
    pub item_bytes_max: u32,
    /// The time for which the first item of a pack waits for others.
    pub linger: Duration,
    /// `diskless.merge.interval.ms`.
    pub merge_interval: Duration,
    /// The number of packed segments at which a partition merges them.
    pub merge_segments: usize,
    /// The pack cutoff stays this far behind, so that a flush in progress is not rejected.
    pub cutoff_delay: Duration,
}

impl PackSettings {
    /// Returns the settings for a value of `diskless.merge.interval.ms`.
    pub fn new(merge_interval: Duration) -> Self {
        Self {
            item_bytes_max: 4 * MIB,
            linger: Duration::from_millis(250),
            merge_interval,
            merge_segments: 128,
            cutoff_delay: merge_interval.clamp(Duration::from_secs(5), Duration::from_secs(60)),
        }
    }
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
            packs: PackSettings::new(Duration::from_secs(10 * 60)),
        }
    }
}

impl RemoteSettings {
    /// Returns the pause of an activity whose step has failed, in which the other activities get their turn.
    pub(crate) fn failure_pause(&self) -> Duration {
        self.task_interval.min(Duration::from_secs(5))
    }

    /// Returns the time after which the deletion of an object that the store has kept is tried again.
    pub(crate) fn deletion_retry_delay(&self) -> Duration {
        self.delete_delay.max(self.failure_pause())
    }

    /// Returns the pause after a deletion that left this many objects. It limits the requests to a store that keeps them
    /// all, and costs nothing if it keeps a few.
    pub(crate) fn pause_after_undeleted(&self, objects: usize) -> Duration {
        self.failure_pause() * objects as u32 / self.request_keys as u32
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
    /// Set for a diskless topic that is compacted.
    pub compaction: Option<CompactionPolicy>,
}

/// The topic keys that decide when a remote log is compacted.
#[derive(Clone, Copy, Debug)]
pub struct CompactionPolicy {
    pub dirty_ppm_min: u32,
    pub lag_min: Duration,
    pub lag_max: Option<Duration>,
    pub segment_bytes: u32,
    pub segment_age: Duration,
}

impl From<&TopicSettings> for TopicPolicy {
    fn from(topic: &TopicSettings) -> Self {
        // As in Kafka, the remote segments of a tiered topic also expire with an empty `cleanup.policy`.
        let expires = topic.cleanup.delete || !(topic.cleanup.compact || topic.is_diskless);
        Self {
            retention: if expires { topic.retention } else { None },
            retention_bytes: if expires { topic.retention_bytes } else { None },
            copy_lag: topic
                .tiering
                .filter(|tiering| !tiering.is_copy_disabled)
                .map(|tiering| tiering.copy_lag),
            compaction: (topic.is_diskless && topic.cleanup.compact).then_some(CompactionPolicy {
                dirty_ppm_min: topic.dirty_ppm_min,
                lag_min: topic.compaction_lag_min,
                lag_max: topic.compaction_lag_max,
                segment_bytes: topic.segment_bytes,
                segment_age: topic.segment_age,
            }),
        }
    }
}

/// The sizes and intervals of one broker's write-ahead log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WalSettings {
    /// `diskless.wal.interval.ms`.
    pub interval: Duration,
    /// The interval while a transaction waits or a partition is handed over, because both need several writes in a row.
    pub urgent_interval: Duration,
    /// An object is written early when this many bytes wait. Its last batch may exceed the size.
    pub object_bytes: u32,
    /// `diskless.flush.interval.ms`.
    pub flush_interval: Duration,
    /// A flush starts early after this many bytes, which limits what a takeover has to read.
    pub flush_bytes: u64,
    /// Appends are rejected while more bytes than this wait for the WAL.
    pub unconfirmed_bytes_max: u64,
    /// Appends are rejected while more bytes than this wait for a flush.
    pub unflushed_bytes_max: u64,
    /// `diskless.cache.bytes`.
    pub cache_bytes: u64,
    /// The store is reported as failing once no write has succeeded for this long.
    pub failing_after: Duration,
    /// The number of keys in one list request.
    pub request_keys: usize,
    /// The size of a takeover's first read of each object, which should contain its directory.
    pub directory_bytes: u64,
}

impl Default for WalSettings {
    fn default() -> Self {
        let mib = u64::from(MIB);
        Self {
            interval: Duration::from_millis(250),
            urgent_interval: Duration::from_millis(50),
            object_bytes: 8 * MIB,
            flush_interval: Duration::from_secs(30),
            flush_bytes: 128 * mib,
            unconfirmed_bytes_max: 64 * mib,
            unflushed_bytes_max: 1024 * mib,
            cache_bytes: 2048 * mib,
            failing_after: Duration::from_secs(10),
            request_keys: RemoteSettings::default().request_keys,
            directory_bytes: mib / 16,
        }
    }
}

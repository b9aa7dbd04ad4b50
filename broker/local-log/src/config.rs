//! The topic configuration that applies to a log.
//!
//! This module must not know key names or synonyms. The configuration catalogue knows the names and synonyms.

use std::time::Duration;

use host::WallMs;
use ids::{Offset, StorageMode};
use wire::codec::Codec;

/// The timestamp type of a topic's records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "TimestampType")]
pub enum TimestampKind {
    /// The producer's timestamp (`message.timestamp.type=CreateTime`).
    CreateTime,
    /// The time of the leader's append (`LogAppendTime`).
    LogAppendTime,
}

/// The compression of stored batches (`compression.type` and the levels).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "BrokerCompressionType")]
pub enum StoredCompression {
    /// As the producer sent them.
    Producer,
    /// Never compressed.
    Uncompressed,
    /// gzip at a level 1..=9, or −1 for the library's default.
    Gzip(i32),
    /// snappy in the framing of Kafka's Java client.
    Snappy,
    /// LZ4 frames at a level 1..=17.
    Lz4(i32),
    /// zstd at a level −131072..=22.
    Zstd(i32),
}

impl StoredCompression {
    /// Returns the topic's codec, or `None` if it keeps the producer's.
    pub(crate) fn codec(self) -> Option<Codec> {
        match self {
            StoredCompression::Producer => None,
            StoredCompression::Uncompressed => Some(Codec::None),
            StoredCompression::Gzip(_) => Some(Codec::Gzip),
            StoredCompression::Snappy => Some(Codec::Snappy),
            StoredCompression::Lz4(_) => Some(Codec::Lz4),
            StoredCompression::Zstd(_) => Some(Codec::Zstd),
        }
    }

    pub(crate) fn level(self) -> Option<i32> {
        match self {
            StoredCompression::Gzip(level)
            | StoredCompression::Lz4(level)
            | StoredCompression::Zstd(level) => Some(level),
            StoredCompression::Producer | StoredCompression::Uncompressed | StoredCompression::Snappy => None,
        }
    }
}

/// A topic's `cleanup.policy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CleanupPolicy {
    /// Delete segments by age and size.
    Delete,
    /// Delete records that have a newer record with the same key.
    Compact,
    CompactAndDelete,
    /// Delete only records below the log start offset.
    None,
}

impl CleanupPolicy {
    /// Returns true if the log is compacted, so that records must have keys.
    pub fn compacts(self) -> bool {
        matches!(self, CleanupPolicy::Compact | CleanupPolicy::CompactAndDelete)
    }

    /// Returns true if segments are deleted by age and size (L-32).
    pub fn deletes(self) -> bool {
        matches!(self, CleanupPolicy::Delete | CleanupPolicy::CompactAndDelete)
    }
}

/// The compaction settings of a log. `Default` gives Kafka's defaults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompactionConfig {
    /// `min.cleanable.dirty.ratio`, in millionths.
    pub min_dirty_ppm: u32,
    /// `min.compaction.lag.ms`.
    pub min_lag_ms: u64,
    /// `max.compaction.lag.ms`; `None` is unlimited.
    pub max_lag_ms: Option<u64>,
    /// `delete.retention.ms`.
    pub delete_retention_ms: u64,
}

impl CompactionConfig {
    /// Returns when a tombstone that is first cleaned at `time` may be removed (L-38).
    pub(crate) fn delete_horizon(&self, time: WallMs) -> WallMs {
        WallMs(time.0.saturating_add_unsigned(self.delete_retention_ms))
    }
}

impl Default for CompactionConfig {
    fn default() -> CompactionConfig {
        CompactionConfig {
            min_dirty_ppm: 500_000,
            min_lag_ms: 0,
            max_lag_ms: None,
            delete_retention_ms: 86_400_000,
        }
    }
}

/// The facts about a partition's remote log that decide what its local log may delete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoteTier {
    /// The log start offset is at least this.
    pub start: Offset,
    /// The records from `start` to this offset are committed to the object store.
    pub end: Offset,
    /// No remote segment is newer than this timestamp.
    pub largest_timestamp: i64,
    /// The fields above may be out of date after a metadata rollback, so nothing is deleted because of them.
    pub is_stale: bool,
    /// The leader is another broker, and may be copying records again that a metadata rollback took from the remote log.
    /// A gap between the two tiers then does not show that its records are gone.
    pub leader_may_fill_gap: bool,
    /// `local.retention.ms`; `None` is unlimited.
    pub local_retention_ms: Option<u64>,
    /// `local.retention.bytes`; `None` is unlimited.
    pub local_retention_bytes: Option<u64>,
    /// Never `Local`, because such a log has no remote tier. A diskless log is flushed up to the high watermark, and
    /// only its remote log is compacted.
    pub storage_mode: StorageMode,
}

impl Default for RemoteTier {
    fn default() -> Self {
        Self {
            start: Offset::ZERO,
            end: Offset::ZERO,
            largest_timestamp: 0,
            is_stale: false,
            leader_may_fill_gap: false,
            local_retention_ms: None,
            local_retention_bytes: None,
            storage_mode: StorageMode::Tiered,
        }
    }
}

/// Configuration of one log. `Default` gives Kafka's defaults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogConfig {
    /// A segment is rolled before it would exceed this (`segment.bytes`).
    pub segment_bytes: u32,
    /// A segment is rolled when its records span more than this (`segment.ms`).
    pub segment_ms: u64,
    /// A random amount up to this is subtracted from `segment_ms` for each segment (`segment.jitter.ms`).
    pub segment_jitter_ms: u64,
    /// Bytes between two index entries (`index.interval.bytes`).
    pub index_interval_bytes: u32,
    /// Size at which an index is full (`segment.index.bytes`).
    pub segment_index_bytes: u32,
    /// Largest batch that a client may append (`max.message.bytes`).
    pub max_message_bytes: u32,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampKind,
    /// The maximum age of a record's timestamp by the broker's clock (`message.timestamp.before.max.ms`).
    pub timestamp_before_max_ms: u64,
    /// The maximum lead of a record's timestamp over the broker's clock (`message.timestamp.after.max.ms`).
    pub timestamp_after_max_ms: u64,
    /// `compression.type`.
    pub compression: StoredCompression,
    /// `cleanup.policy`.
    pub cleanup: CleanupPolicy,
    /// Applies only if `cleanup` compacts.
    pub compaction: CompactionConfig,
    /// Records after which an append waits for a sync (`flush.messages`); `u64::MAX` is never.
    pub flush_messages: u64,
    /// The maximum time that data may stay unsynced (`flush.ms`); `None` leaves it to the operating system.
    pub flush_interval: Option<Duration>,
    /// True if the syncs for `flush_messages` may use the journal of the log directory.
    pub uses_journal: bool,
    /// The number of logs on the broker from which a new log has no directory until its first record
    /// (`log.lazy.creation.threshold`); `None` is never.
    pub lazy_creation_threshold: Option<usize>,
    /// `retention.ms`; `None` is unlimited.
    pub retention_ms: Option<u64>,
    /// `retention.bytes`; `None` is no limit.
    pub retention_bytes: Option<u64>,
    /// True if a mirror writes to the log, or did until its promotion.
    pub is_mirrored: bool,
    /// Set if the topic uses tiered storage.
    pub remote: Option<RemoteTier>,
    /// The delay before the files of a deleted segment are removed (`file.delete.delay.ms`).
    pub file_delete_delay: Duration,
    /// The time after which an idle producer expires (`producer.id.expiration.ms`).
    pub producer_id_expiration_ms: u64,
    /// The maximum decompressed size of one batch (`max.decompressed.message.bytes`). Without it, a few bytes could
    /// fill memory.
    pub max_decompressed_bytes: u32,
}

impl LogConfig {
    /// Returns true if a gap before the first batch of a leader epoch is part of that epoch. A mirror's leader starts its epoch at the
    /// log end offset, and then leaves the gaps of its source. A gap that compaction has left may be part of the earlier epoch.
    pub(crate) fn epochs_start_before_gaps(&self) -> bool {
        self.is_mirrored && !self.cleanup.compacts()
    }

    /// Returns where the log's records are stored.
    pub fn storage_mode(&self) -> StorageMode {
        self.remote
            .map_or(StorageMode::Local, |remote| remote.storage_mode)
    }

    /// Returns true if the log belongs to a diskless partition.
    pub fn is_diskless(&self) -> bool {
        self.storage_mode() == StorageMode::Diskless
    }

    /// Returns the lowest log start offset from which the two tiers have every record.
    pub(crate) fn lowest_log_start(&self, first_segment: Offset) -> Offset {
        match self.remote {
            None => first_segment,
            Some(remote) if remote.is_stale => Offset::ZERO,
            Some(remote) if remote.end < first_segment && !remote.leader_may_fill_gap => {
                first_segment.max(remote.start)
            }
            Some(remote) => remote.start,
        }
    }

    /// Returns the size of the largest batch that a log accepts.
    pub(crate) fn batch_bytes_max(&self) -> u32 {
        self.max_message_bytes.min(self.segment_bytes)
    }
}

impl Default for LogConfig {
    fn default() -> LogConfig {
        LogConfig {
            segment_bytes: 1024 * 1024 * 1024,
            segment_ms: 604_800_000,
            segment_jitter_ms: 0,
            index_interval_bytes: 4096,
            segment_index_bytes: 10 * 1024 * 1024,
            max_message_bytes: 1_048_588,
            timestamp_type: TimestampKind::CreateTime,
            timestamp_before_max_ms: i64::MAX as u64,
            timestamp_after_max_ms: 3_600_000,
            compression: StoredCompression::Producer,
            cleanup: CleanupPolicy::Delete,
            compaction: CompactionConfig::default(),
            flush_messages: u64::MAX,
            flush_interval: None,
            uses_journal: false,
            lazy_creation_threshold: None,
            retention_ms: Some(604_800_000),
            retention_bytes: None,
            is_mirrored: false,
            remote: None,
            file_delete_delay: Duration::from_secs(60),
            producer_id_expiration_ms: 86_400_000,
            max_decompressed_bytes: 256 * 1024 * 1024,
        }
    }
}

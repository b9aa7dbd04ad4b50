//! The typed settings of a topic.

use std::time::Duration;

use metadata::internal_topics::InternalTopic;

use crate::describe::ConfigLayers;
use crate::tiering::TieringSettings;
use crate::typed_key::{TopicKey, topic_keys};

/// The effective settings of a topic.
#[derive(Debug, Clone, PartialEq)]
#[doc(alias = "LogConfig")]
pub struct TopicSettings {
    /// `min.insync.replicas`, 1 or more.
    pub min_isr: u32,
    /// `unclean.leader.election.enable`.
    pub unclean_election: bool,
    /// `max.message.bytes`: the largest batch as it is stored.
    pub batch_bytes_max: u32,
    /// `max.decompressed.message.bytes`.
    pub decompressed_bytes_max: u32,
    /// `compression.type` and the level of its codec.
    pub compression: Compression,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`.
    pub timestamp_before_max: Duration,
    /// `message.timestamp.after.max.ms`.
    pub timestamp_after_max: Duration,
    /// `internal.segment.bytes`, else `segment.bytes`.
    pub segment_bytes: u32,
    /// `segment.ms`.
    pub segment_age: Duration,
    /// `segment.jitter.ms`.
    pub segment_jitter: Duration,
    /// `segment.index.bytes`.
    pub index_bytes_max: u32,
    /// `index.interval.bytes`.
    pub index_interval_bytes: u32,
    /// `preallocate`.
    pub preallocate: bool,
    /// `flush.messages`; `None` leaves it to the operating system.
    pub flush_records: Option<u64>,
    /// `flush.ms`; `None` leaves it to the operating system.
    pub flush_interval: Option<Duration>,
    /// `cleanup.policy`.
    pub cleanup: CleanupPolicy,
    /// `retention.ms`. `None` means forever.
    pub retention: Option<Duration>,
    /// `retention.bytes`. `None` means no limit.
    pub retention_bytes: Option<u64>,
    /// `file.delete.delay.ms`.
    pub file_delete_delay: Duration,
    /// `delete.retention.ms`: how long a compacted log keeps tombstones.
    pub tombstone_retention: Duration,
    /// `min.compaction.lag.ms`.
    pub compaction_lag_min: Duration,
    /// `max.compaction.lag.ms`. `None` means no limit.
    pub compaction_lag_max: Option<Duration>,
    /// `min.cleanable.dirty.ratio`, in millionths.
    pub dirty_ppm_min: u32,
    /// `None` unless `remote.storage.enable` or `diskless.enable` is true.
    pub tiering: Option<TieringSettings>,
    /// `diskless.enable`.
    pub is_diskless: bool,
}

/// The compression of stored batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Compression {
    /// Keeps the producer's compression.
    Producer,
    Uncompressed,
    /// A level of `None` means the codec's default.
    Gzip {
        /// `compression.gzip.level`.
        level: Option<u32>,
    },
    Snappy,
    Lz4 {
        /// `compression.lz4.level`.
        level: u32,
    },
    Zstd {
        /// `compression.zstd.level`.
        level: i32,
    },
}

/// The source of record timestamps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimestampType {
    /// The producer's time.
    CreateTime,
    /// The broker's time of the append.
    LogAppendTime,
}

/// The cleanup policy of a topic. If both flags are false, all records are kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CleanupPolicy {
    /// Deletes records that are past the retention limits.
    pub delete: bool,
    /// Keeps the last record of each key.
    pub compact: bool,
}

impl TopicSettings {
    /// Returns the effective settings of a topic from its configuration layers.
    pub fn effective(layers: &ConfigLayers<'_>) -> Self {
        Self {
            min_isr: layers.non_negative(topic_keys::MIN_INSYNC_REPLICAS),
            unclean_election: layers.get(topic_keys::UNCLEAN_LEADER_ELECTION_ENABLE),
            batch_bytes_max: layers.non_negative(topic_keys::MAX_MESSAGE_BYTES),
            decompressed_bytes_max: layers.non_negative(topic_keys::MAX_DECOMPRESSED_MESSAGE_BYTES),
            compression: layers.compression(),
            timestamp_type: match layers.get(topic_keys::MESSAGE_TIMESTAMP_TYPE).as_deref() {
                Some("LogAppendTime") => TimestampType::LogAppendTime,
                _ => TimestampType::CreateTime,
            },
            timestamp_before_max: layers.millis(topic_keys::MESSAGE_TIMESTAMP_BEFORE_MAX_MS),
            timestamp_after_max: layers.millis(topic_keys::MESSAGE_TIMESTAMP_AFTER_MAX_MS),
            segment_bytes: layers.segment_bytes(),
            segment_age: layers.millis(topic_keys::SEGMENT_MS),
            segment_jitter: layers.millis(topic_keys::SEGMENT_JITTER_MS),
            index_bytes_max: layers.non_negative(topic_keys::SEGMENT_INDEX_BYTES),
            index_interval_bytes: layers.non_negative(topic_keys::INDEX_INTERVAL_BYTES),
            preallocate: layers.get(topic_keys::PREALLOCATE),
            flush_records: layers.limit(topic_keys::FLUSH_MESSAGES),
            flush_interval: layers.limit(topic_keys::FLUSH_MS).map(Duration::from_millis),
            cleanup: layers.cleanup(),
            retention: layers.limit(topic_keys::RETENTION_MS).map(Duration::from_millis),
            retention_bytes: layers.limit(topic_keys::RETENTION_BYTES),
            file_delete_delay: layers.millis(topic_keys::FILE_DELETE_DELAY_MS),
            tombstone_retention: layers.millis(topic_keys::DELETE_RETENTION_MS),
            compaction_lag_min: layers.millis(topic_keys::MIN_COMPACTION_LAG_MS),
            compaction_lag_max: layers
                .limit(topic_keys::MAX_COMPACTION_LAG_MS)
                .map(Duration::from_millis),
            dirty_ppm_min: u32::try_from(layers.get(topic_keys::MIN_CLEANABLE_DIRTY_RATIO).scaled(6))
                .unwrap_or(u32::MAX),
            tiering: TieringSettings::effective(layers),
            is_diskless: layers.get(topic_keys::DISKLESS_ENABLE),
        }
    }

    /// Returns the settings without a cleanup that would destroy the contents of this topic, if it is internal. Brokers repair
    /// such configs, but retention or compaction could run first.
    #[must_use]
    pub fn without_harmful_cleanup(mut self, topic: &str) -> Self {
        match InternalTopic::named(topic) {
            Some(InternalTopic::Offsets | InternalTopic::Transactions) => self.cleanup.delete = false,
            Some(InternalTopic::ShareState) => {
                self.cleanup.compact = false;
                self.retention = None;
                self.retention_bytes = None;
            }
            Some(InternalTopic::Audit) => self.cleanup.compact = false,
            // The controller rejects such configs once the registry has taken the topic over.
            Some(InternalTopic::Schemas) | None => {}
        }
        self
    }

    /// Returns the settings under which neither retention nor compaction deletes a record.
    #[must_use]
    pub fn with_retention_paused(self) -> Self {
        Self {
            retention: None,
            retention_bytes: None,
            compaction_lag_min: Duration::from_millis(i64::MAX.unsigned_abs()),
            compaction_lag_max: None,
            ..self
        }
    }
}

/// Returns true if a topic key or a broker key takes part in deciding which records are deleted.
pub fn decides_deletion(key: &str) -> bool {
    let suffixes = [
        "retention.ms",
        "retention.minutes",
        "retention.hours",
        "retention.bytes",
        "cleanup.policy",
        "compaction.lag.ms",
        "remote.storage.enable",
    ];
    suffixes.iter().any(|suffix| key.ends_with(suffix))
}

impl ConfigLayers<'_> {
    fn non_negative(&self, key: TopicKey<i64>) -> u32 {
        u32::try_from(self.get(key)).expect("the catalogue limits the key to a non-negative 32-bit integer")
    }

    fn millis(&self, key: TopicKey<i64>) -> Duration {
        Duration::from_millis(u64::try_from(self.get(key)).unwrap_or(0))
    }

    /// Reads a limit, where a negative value or `i64::MAX` means unlimited.
    fn limit(&self, key: TopicKey<i64>) -> Option<u64> {
        match self.get(key) {
            i64::MAX => None,
            number => u64::try_from(number).ok(),
        }
    }

    fn segment_bytes(&self) -> u32 {
        let internal = self.get(topic_keys::INTERNAL_SEGMENT_BYTES);
        let provided = internal
            .and_then(|bytes| u32::try_from(bytes).ok())
            .filter(|bytes| *bytes > 0);
        provided.unwrap_or_else(|| self.non_negative(topic_keys::SEGMENT_BYTES))
    }

    pub(crate) fn cleanup(&self) -> CleanupPolicy {
        let items = self.get(topic_keys::CLEANUP_POLICY);
        let has = |word: &str| items.iter().any(|item| item == word);
        CleanupPolicy {
            delete: has("delete"),
            compact: has("compact"),
        }
    }

    fn compression(&self) -> Compression {
        let level = |key: TopicKey<i64>| {
            i32::try_from(self.get(key)).expect("the key's value must be a 32-bit integer")
        };
        match self.get(topic_keys::COMPRESSION_TYPE).as_deref() {
            Some("uncompressed") => Compression::Uncompressed,
            Some("gzip") => Compression::Gzip {
                level: u32::try_from(level(topic_keys::COMPRESSION_GZIP_LEVEL)).ok(),
            },
            Some("snappy") => Compression::Snappy,
            Some("lz4") => Compression::Lz4 {
                level: self.non_negative(topic_keys::COMPRESSION_LZ4_LEVEL),
            },
            Some("zstd") => Compression::Zstd {
                level: level(topic_keys::COMPRESSION_ZSTD_LEVEL),
            },
            _ => Compression::Producer,
        }
    }
}

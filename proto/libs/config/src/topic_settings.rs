//! The typed settings of a topic.

use std::time::Duration;

use crate::describe::ConfigLayers;
use crate::tiering::TieringSettings;
use crate::topic_reader::TopicConfigReader;
use crate::value::Value;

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
        let reader = TopicConfigReader { layers };
        Self {
            min_isr: reader.non_negative("min.insync.replicas"),
            unclean_election: reader.boolean("unclean.leader.election.enable"),
            batch_bytes_max: reader.non_negative("max.message.bytes"),
            decompressed_bytes_max: reader.non_negative("max.decompressed.message.bytes"),
            compression: reader.compression(),
            timestamp_type: match reader.text("message.timestamp.type").as_str() {
                "LogAppendTime" => TimestampType::LogAppendTime,
                _ => TimestampType::CreateTime,
            },
            timestamp_before_max: reader.millis("message.timestamp.before.max.ms"),
            timestamp_after_max: reader.millis("message.timestamp.after.max.ms"),
            segment_bytes: reader.segment_bytes(),
            segment_age: reader.millis("segment.ms"),
            segment_jitter: reader.millis("segment.jitter.ms"),
            index_bytes_max: reader.non_negative("segment.index.bytes"),
            index_interval_bytes: reader.non_negative("index.interval.bytes"),
            preallocate: reader.boolean("preallocate"),
            flush_records: reader.limit("flush.messages"),
            flush_interval: reader.limit("flush.ms").map(Duration::from_millis),
            cleanup: reader.cleanup(),
            retention: reader.limit("retention.ms").map(Duration::from_millis),
            retention_bytes: reader.limit("retention.bytes"),
            file_delete_delay: reader.millis("file.delete.delay.ms"),
            tombstone_retention: reader.millis("delete.retention.ms"),
            compaction_lag_min: reader.millis("min.compaction.lag.ms"),
            compaction_lag_max: reader.limit("max.compaction.lag.ms").map(Duration::from_millis),
            dirty_ppm_min: reader.ppm("min.cleanable.dirty.ratio"),
            tiering: TieringSettings::effective(&reader),
            is_diskless: reader.boolean("diskless.enable"),
        }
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

impl TopicConfigReader<'_> {
    fn segment_bytes(&self) -> u32 {
        let internal = self.value("internal.segment.bytes").integer();
        let provided = internal
            .and_then(|bytes| u32::try_from(bytes).ok())
            .filter(|bytes| *bytes > 0);
        provided.unwrap_or_else(|| self.non_negative("segment.bytes"))
    }

    pub(crate) fn cleanup(&self) -> CleanupPolicy {
        let Value::List(items) = self.value("cleanup.policy") else {
            panic!("cleanup.policy is not a list")
        };
        let has = |word: &str| items.iter().any(|item| item == word);
        CleanupPolicy {
            delete: has("delete"),
            compact: has("compact"),
        }
    }

    fn compression(&self) -> Compression {
        let level =
            |name| i32::try_from(self.integer(name)).expect("the key's value must be a 32-bit integer");
        match self.text("compression.type").as_str() {
            "uncompressed" => Compression::Uncompressed,
            "gzip" => Compression::Gzip {
                level: u32::try_from(level("compression.gzip.level")).ok(),
            },
            "snappy" => Compression::Snappy,
            "lz4" => Compression::Lz4 {
                level: self.non_negative("compression.lz4.level"),
            },
            "zstd" => Compression::Zstd {
                level: level("compression.zstd.level"),
            },
            _ => Compression::Producer,
        }
    }
}

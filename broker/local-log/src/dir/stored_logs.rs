//! Lists the logs of a directory for the recovery from a metadata rollback, and puts strays back in place.

use host::WallMs;
use ids::{LeaderEpoch, Offset, TopicId};

use super::{LogDir, PartitionDir, STRAY_SUFFIX, strip_unique_suffix};
use crate::checkpoint;
use crate::config::{LogConfig, RemoteTier};
use crate::errors::LogFault;
use crate::files::{EPOCH_CHECKPOINT, PARTITION_METADATA, parse_file_name, read_text};
use crate::leader_epoch_cache::{EpochEntry, LeaderEpochCache};
use crate::log::Log;
use crate::summary::LogSummary;
use crate::types::TopicPartition;

/// The end of a log that is not open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoredEnd {
    /// The leader epoch of the last record. `None` if the log has never had a record.
    pub last_epoch: Option<LeaderEpoch>,
    pub last_epoch_start: Offset,
    pub log_end: Offset,
    pub high_watermark: Offset,
    /// The log has a gap, or ends below an offset that it had reached.
    pub lacks_records: bool,
}

impl StoredEnd {
    fn new(epochs: &LeaderEpochCache, log_end: Offset, high_watermark: Offset) -> StoredEnd {
        let last = epochs.last_written(log_end);
        StoredEnd {
            last_epoch: last.map(|entry| entry.epoch),
            last_epoch_start: last.map(|entry| entry.start).unwrap_or_default(),
            log_end,
            high_watermark,
            lacks_records: false,
        }
    }
}

impl LogDir {
    /// Lists the logs that were renamed as strays.
    ///
    /// # Errors
    /// I/O errors.
    pub fn strays(&self) -> Result<Vec<PartitionDir>, LogFault> {
        self.partition_dirs(|name| TopicPartition::parse(strip_unique_suffix(name, STRAY_SUFFIX)?))
    }

    /// Returns the topic ID of a log, or `None` if it cannot be read.
    pub fn topic_id_of(&self, log: &PartitionDir) -> Option<TopicId> {
        self.read_topic_id(log).ok()?
    }

    /// Returns the topic ID of a log, or `None` if its file is missing or damaged.
    ///
    /// # Errors
    /// I/O errors.
    pub fn read_topic_id(&self, log: &PartitionDir) -> Result<Option<TopicId>, LogFault> {
        let text = read_text(&self.host, &log.path.join(PARTITION_METADATA))?;
        Ok(text.and_then(|text| checkpoint::parse_partition_metadata(&text)))
    }

    /// Returns true if the log with this name belongs to the topic.
    pub fn has_log_of(&self, partition: &TopicPartition, topic: TopicId) -> bool {
        let text = read_text(
            &self.host,
            &self.partition_path(partition).join(PARTITION_METADATA),
        );
        matches!(text, Ok(Some(text)) if checkpoint::parse_partition_metadata(&text) == Some(topic))
    }

    /// Recovers a partition's log, which must not be open, and returns its end.
    ///
    /// # Errors
    /// As [`Log::open`].
    pub fn recover_end(&mut self, partition: &TopicPartition, now: WallMs) -> Result<StoredEnd, LogFault> {
        let config = LogConfig {
            // The log may be tiered, and must then keep the leader epochs of its remote records.
            remote: Some(RemoteTier {
                is_stale: true,
                ..RemoteTier::default()
            }),
            // The topic's configuration is not known yet, so no producer may expire.
            producer_id_expiration_ms: i64::MAX.unsigned_abs() / 2,
            ..LogConfig::default()
        };
        let path = self.partition_path(partition);
        let options = self.open_options(partition);
        let (log, _) = Log::open(&self.host, &path, config, options, now)?;
        let bounds = log.bounds();
        let earlier_end = options.high_watermark.max(options.closed_end.unwrap_or_default());
        Ok(StoredEnd {
            lacks_records: bounds.log_end < earlier_end || log.gaps().iter().any(|gap| gap.is_certain),
            ..StoredEnd::new(&log.view().epochs(), bounds.log_end, bounds.high_watermark)
        })
    }

    /// Returns the end of a stray log, without changing the log.
    pub fn stray_end(&self, stray: &PartitionDir) -> StoredEnd {
        let log_end = LogSummary::read(&self.host, &stray.path).log_end;
        StoredEnd::new(
            &LeaderEpochCache::from_entries(self.stored_epochs(stray)),
            log_end.unwrap_or_default(),
            Offset::ZERO,
        )
    }

    /// Returns true if a log has leader epochs from before its first segment, as one does whose older records are remote.
    pub fn has_remote_records(&self, log: &PartitionDir) -> bool {
        // Retention trims the epochs before it deletes segments, so the segments are listed first.
        let files = self.host.disk.list(&log.path).unwrap_or_default();
        let first_segment = files
            .iter()
            .filter_map(|file| parse_file_name(&file.name, ".log"))
            .min();
        self.stored_epochs(log)
            .first()
            .is_some_and(|first| Some(first.start) < first_segment)
    }

    /// Returns the size of a log's segments, or 0 if they cannot be listed.
    pub fn segment_bytes(&self, log: &PartitionDir) -> u64 {
        let files = self.host.disk.list(&log.path).unwrap_or_default();
        let segments = files
            .iter()
            .filter(|file| parse_file_name(&file.name, ".log").is_some());
        segments.map(|file| file.size_bytes).sum()
    }

    fn stored_epochs(&self, log: &PartitionDir) -> Vec<EpochEntry> {
        let text = read_text(&self.host, &log.path.join(EPOCH_CHECKPOINT))
            .ok()
            .flatten();
        text.and_then(|text| checkpoint::parse_epochs(&text))
            .unwrap_or_default()
    }

    /// Gives a stray log its partition's name again. The log is recovered when it is opened, because the clean shutdown
    /// marker of this directory does not cover it.
    ///
    /// # Errors
    /// I/O errors.
    pub fn restore_stray(&mut self, stray: &PartitionDir) -> Result<(), LogFault> {
        // Checkpoint entries under this name belong to another log.
        self.remove_from_checkpoints(&stray.partition)?;
        self.promote_future_dir(stray)
    }
}

//! Conversions for a broker's reports on its logs.

use ids::{LeaderEpoch, PartitionEpoch, PartitionId};
use metadata::image::{LogEndPosition, LogReport};

use super::{MalformedField, parse_partition};
use crate::v1;

impl From<(PartitionId, LogReport)> for v1::LogReport {
    fn from((id, report): (PartitionId, LogReport)) -> Self {
        Self {
            topic_id: id.topic.to_string(),
            partition: id.index.0,
            leader_epoch: report.leader_epoch.0,
            last_epoch: report.log_end.last_epoch.map(|epoch| epoch.0),
            log_end: report.log_end.end_offset,
            committed_end: report.committed_end,
            missing_epoch: report.missing_epoch.map(|epoch| epoch.0),
            is_incomplete: report.is_incomplete,
            gap_end: report.gap_end,
            last_epoch_start: report.before_last_epoch.map(|position| position.end_offset),
            previous_epoch: report
                .before_last_epoch
                .and_then(|position| position.last_epoch)
                .map(|epoch| epoch.0),
        }
    }
}

impl TryFrom<v1::LogReport> for (PartitionId, LogReport) {
    type Error = MalformedField;

    fn try_from(message: v1::LogReport) -> Result<Self, MalformedField> {
        let report = LogReport {
            leader_epoch: LeaderEpoch(message.leader_epoch),
            log_end: LogEndPosition {
                last_epoch: message.last_epoch.map(LeaderEpoch),
                end_offset: message.log_end,
            },
            before_last_epoch: message.last_epoch_start.map(|end_offset| LogEndPosition {
                last_epoch: message.previous_epoch.map(LeaderEpoch),
                end_offset,
            }),
            committed_end: message.committed_end,
            missing_epoch: message.missing_epoch.map(LeaderEpoch),
            is_incomplete: message.is_incomplete,
            gap_end: message.gap_end,
        };
        Ok((parse_partition(&message.topic_id, message.partition)?, report))
    }
}

impl From<(PartitionId, PartitionEpoch)> for v1::SyncedReplica {
    fn from((id, epoch): (PartitionId, PartitionEpoch)) -> Self {
        Self {
            topic_id: id.topic.to_string(),
            partition: id.index.0,
            partition_epoch: epoch.0,
        }
    }
}

impl TryFrom<v1::SyncedReplica> for (PartitionId, PartitionEpoch) {
    type Error = MalformedField;

    fn try_from(message: v1::SyncedReplica) -> Result<Self, MalformedField> {
        let id = parse_partition(&message.topic_id, message.partition)?;
        Ok((id, PartitionEpoch(message.partition_epoch)))
    }
}

impl From<(PartitionId, LeaderEpoch)> for v1::DamagedReplica {
    fn from((id, leader_epoch): (PartitionId, LeaderEpoch)) -> Self {
        Self {
            topic_id: id.topic.to_string(),
            partition: id.index.0,
            leader_epoch: leader_epoch.0,
        }
    }
}

impl TryFrom<v1::DamagedReplica> for (PartitionId, LeaderEpoch) {
    type Error = MalformedField;

    fn try_from(message: v1::DamagedReplica) -> Result<Self, MalformedField> {
        let id = parse_partition(&message.topic_id, message.partition)?;
        Ok((id, LeaderEpoch(message.leader_epoch)))
    }
}

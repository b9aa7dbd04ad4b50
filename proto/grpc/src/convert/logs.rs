//! Conversions for a broker's report on its log.

use ids::{LeaderEpoch, PartitionId};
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
        };
        Ok((parse_partition(&message.topic_id, message.partition)?, report))
    }
}

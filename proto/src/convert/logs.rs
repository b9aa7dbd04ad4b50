//! What a broker says of a log.

use ids::{LeaderEpoch, PartitionId};
use metadata::image::{LogReach, LogReport};

use super::{Malformed, partition};
use crate::v1;

impl From<(PartitionId, LogReport)> for v1::LogReport {
    fn from((id, report): (PartitionId, LogReport)) -> Self {
        Self {
            topic_id: id.topic.to_string(),
            partition: id.index.0,
            leader_epoch: report.leader_epoch.0,
            last_epoch: report.reach.last_epoch.map(|epoch| epoch.0),
            log_end: report.reach.end,
            committed_end: report.committed_end,
        }
    }
}

impl TryFrom<v1::LogReport> for (PartitionId, LogReport) {
    type Error = Malformed;

    fn try_from(message: v1::LogReport) -> Result<Self, Malformed> {
        let report = LogReport {
            leader_epoch: LeaderEpoch(message.leader_epoch),
            reach: LogReach {
                last_epoch: message.last_epoch.map(LeaderEpoch),
                end: message.log_end,
            },
            committed_end: message.committed_end,
        };
        Ok((partition(&message.topic_id, message.partition)?, report))
    }
}

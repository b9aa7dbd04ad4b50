//! Conversions for the brokers' load reports.

use std::collections::BTreeMap;

use ids::{BrokerEpoch, BrokerId, DirectoryId, Offset};
use metadata::balancer::{BalancerSettings, Goal};
use metadata::load_report::{ByteRates, CopyFailure, DiskLoad, LoadReport, LogLoad};

use super::topic::parse_partition;
use super::{MalformedField, parse_id};
use crate::v1;

impl TryFrom<&v1::ReportLoadRequest> for LoadReport {
    type Error = MalformedField;

    fn try_from(message: &v1::ReportLoadRequest) -> Result<Self, MalformedField> {
        let mut disks = Vec::new();
        let mut logs = BTreeMap::new();
        for disk in &message.disks {
            let directory = DirectoryId(parse_id("directory", &disk.directory)?);
            disks.push(DiskLoad {
                directory,
                capacity_bytes: disk.capacity_bytes,
                used_bytes: disk.used_bytes,
            });
            for log in &disk.logs {
                let load = LogLoad {
                    directory,
                    size_bytes: log.size_bytes,
                    log_end: Offset(log.log_end),
                    rates: log.rates.map(|rates| ByteRates {
                        produced: rates.produced,
                        consumed: rates.consumed,
                    }),
                    is_moving: log.is_moving,
                    is_move_abandoned: log.is_move_abandoned,
                    moved_bytes: log.moved_bytes,
                    copy_failure: match log.copy_failure() {
                        v1::CopyFailure::None => None,
                        v1::CopyFailure::LeaderLog => Some(CopyFailure::LeaderLog),
                        v1::CopyFailure::OwnLog => Some(CopyFailure::OwnLog),
                        v1::CopyFailure::ObjectStore => Some(CopyFailure::ObjectStore),
                    },
                };
                logs.insert(parse_partition(&log.topic_id, log.partition)?, load);
            }
        }
        Ok(Self {
            broker: BrokerId(message.broker),
            epoch: BrokerEpoch(message.broker_epoch),
            disks,
            logs,
        })
    }
}

impl From<CopyFailure> for v1::CopyFailure {
    fn from(failure: CopyFailure) -> Self {
        match failure {
            CopyFailure::LeaderLog => Self::LeaderLog,
            CopyFailure::OwnLog => Self::OwnLog,
            CopyFailure::ObjectStore => Self::ObjectStore,
        }
    }
}

impl From<BalancerSettings> for v1::ReportLoadReply {
    fn from(settings: BalancerSettings) -> Self {
        let limits_disks = settings.mode.acts_on(Goal::DiskUsage);
        Self {
            refusal: None,
            interval_ms: settings.interval.as_millis() as u64,
            disk_limit_percent: limits_disks.then_some(settings.disk_limit_percent),
        }
    }
}

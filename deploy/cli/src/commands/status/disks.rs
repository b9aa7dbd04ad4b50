//! The brokers' log directories, by DescribeLogDirs: which have no room left or do not work, and which logs are not cleaned.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Serialize;
use tokio::time::timeout;
use wire::messages::DescribeLogDirsRequest;
use wire::messages::describe_log_dirs::DescribeLogDirsResult;

use crate::address::Address;
use crate::cluster::client::Client;
use crate::cluster::connection_config::ConnectionConfig;
use crate::cluster::describe::BrokerView;
use crate::cluster::errors::check_error;
use crate::error::{CliError, ClientError};
use crate::terminal::table::format_bytes;

/// How long a broker may take, connecting included. All are asked at once, beside everything else.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(2);

/// A disk with less room than this, and less than a hundredth of its size, is full: some files still fit, a segment or a
/// burst does not.
const FULL_BELOW_BYTES: u64 = 64 << 20;
const FULL_BELOW_DIVISOR: u64 = 100;

/// A log directory of a broker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LogDirView {
    /// Whose it is.
    pub broker: i32,
    /// Where it is.
    pub path: String,
    /// Why it cannot be used, where it cannot.
    pub offline: Option<String>,
    /// What may still be written to its disk, in bytes, where that is told.
    pub usable_bytes: Option<u64>,
    /// The size of its disk, in bytes, where that is told.
    pub total_bytes: Option<u64>,
    /// The logs there that cannot be compacted.
    pub uncleanable: Vec<UncleanableLog>,
    /// Whose logs lie there and can be used.
    #[serde(skip)]
    pub logs: BTreeSet<(String, i32)>,
}

/// A log whose last cleaning failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UncleanableLog {
    /// Its topic.
    pub topic: String,
    /// Its number.
    pub partition: i32,
    /// What went wrong, and what helps.
    pub why: String,
}

impl LogDirView {
    /// The room on the disk in words, or what is in its place.
    pub fn space_text(&self) -> String {
        match (&self.offline, self.usable_bytes, self.total_bytes) {
            (Some(_), ..) => "offline".to_owned(),
            (None, Some(usable), Some(total)) => {
                format!("{} of {}", format_bytes(usable), format_bytes(total))
            }
            _ => "-".to_owned(),
        }
    }

    /// What is wrong with its logs, one line each.
    pub fn log_problems(&self) -> impl Iterator<Item = String> {
        self.uncleanable.iter().map(
            |UncleanableLog {
                 topic,
                 partition,
                 why: reason,
             }| {
                format!(
                    "broker {}: {topic}-{partition} is uncleanable: {reason}",
                    self.broker
                )
            },
        )
    }

    /// What is wrong with it.
    pub fn problem(&self) -> Option<String> {
        let (broker, path) = (self.broker, &self.path);
        if let Some(reason) = &self.offline {
            return Some(format!("broker {broker}: {path} is offline: {reason}"));
        }
        let is_full = is_full(self.usable_bytes?, self.total_bytes?);
        is_full.then(|| {
            let space = self.space_text();
            format!("broker {broker}: the disk of {path} is full: {space} free")
        })
    }
}

const fn is_full(usable_bytes: u64, total_bytes: u64) -> bool {
    usable_bytes < FULL_BELOW_BYTES && usable_bytes < total_bytes / FULL_BELOW_DIVISOR
}

/// What came of asking the brokers.
#[derive(Debug, Default)]
pub struct LogDirResults {
    /// Their log directories.
    pub log_dirs: Vec<LogDirView>,
    /// Who could not be asked, in sentences.
    pub unknown: Vec<String>,
    /// Who was asked, and whether it answered at all.
    pub responded: BTreeMap<i32, bool>,
}

/// Asks every one of these brokers. A fenced one is not: it is named for that already, and often gone.
pub async fn describe_all(brokers: &[BrokerView], conn_config: &ConnectionConfig) -> LogDirResults {
    let tasks: Vec<_> = brokers
        .iter()
        .filter(|broker| !broker.fenced)
        .cloned()
        .map(|broker| {
            let (number, conn_config) = (broker.id, conn_config.clone());
            let response = tokio::spawn(async move {
                timeout(DESCRIBE_TIMEOUT, describe_broker(&broker, &conn_config)).await
            });
            (number, response)
        })
        .collect();
    let mut all = LogDirResults::default();
    for (broker, response) in tasks {
        let (responded, reason) = match response.await {
            Ok(Ok(Ok(dirs))) => {
                all.log_dirs.extend(dirs);
                (true, None)
            }
            Ok(Ok(Err(err))) => (broker_responded(&err), Some(err.to_string())),
            Ok(Err(_)) => (
                false,
                Some(format!("no response within {} s", DESCRIBE_TIMEOUT.as_secs())),
            ),
            Err(error) => std::panic::resume_unwind(error.into_panic()),
        };
        all.responded.insert(broker, responded);
        let reason = reason.map(|reason| format!("the log directories of broker {broker}: {reason}"));
        all.unknown.extend(reason);
    }
    all
}

/// Whether a failure is an answer, and not that there is none.
const fn broker_responded(error: &CliError) -> bool {
    !matches!(
        error,
        CliError::Client(ClientError::Unreachable(_) | ClientError::NoResponse { .. })
    )
}

async fn describe_broker(
    broker: &BrokerView,
    conn_config: &ConnectionConfig,
) -> Result<Vec<LogDirView>, CliError> {
    let address: Address = broker.endpoint.parse().map_err(CliError::Failed)?;
    let mut client = Client::connect(&conn_config.with_brokers(vec![address])).await?;
    // All partitions.
    let request = DescribeLogDirsRequest {
        topics: None,
        ..Default::default()
    };
    let (_, response) = client.call(4, &request).await?;
    check_error(response.error_code, None, "DescribeLogDirs failed")?;
    Ok(response.results.iter().map(|dir| view(broker.id, dir)).collect())
}

fn view(broker: i32, dir: &DescribeLogDirsResult) -> LogDirView {
    let logs = dir.topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter().filter(|item| !item.is_future_key);
        partitions.map(|item| (topic.name.clone(), item.partition_index))
    });
    let uncleanable = dir.topics.iter().flat_map(|topic| {
        topic.partitions.iter().filter_map(|item| {
            Some(UncleanableLog {
                topic: topic.name.clone(),
                partition: item.partition_index,
                why: item.uncleanable.clone()?,
            })
        })
    });
    LogDirView {
        broker,
        uncleanable: uncleanable.collect(),
        path: dir.log_dir.clone(),
        offline: dir.error_code.is_error().then(|| dir.error_code.to_string()),
        // Versions before 4 do not tell, and say -1.
        usable_bytes: u64::try_from(dir.usable_bytes).ok(),
        total_bytes: u64::try_from(dir.total_bytes).ok(),
        logs: logs.collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dir(usable_bytes: u64, total_bytes: u64) -> LogDirView {
        LogDirView {
            broker: 2,
            path: "/data".to_owned(),
            offline: None,
            usable_bytes: Some(usable_bytes),
            total_bytes: Some(total_bytes),
            uncleanable: Vec::new(),
            logs: BTreeSet::new(),
        }
    }

    #[test]
    fn disk_is_full_below_both_the_absolute_and_relative_threshold() {
        let gib = 1 << 30;
        assert!(is_full(0, 20 << 20));
        assert!(is_full((64 << 20) - 1, 500 * gib));
        assert!(!is_full(64 << 20, 500 * gib));
        assert!(!is_full(10 << 20, 20 << 20), "half of a small one is left");
    }

    #[test]
    fn problems_name_the_broker_and_directory() {
        let full = "broker 2: the disk of /data is full: 0 B of 20.0 MiB free";
        assert_eq!(dir(0, 20 << 20).problem().as_deref(), Some(full));
        assert_eq!(dir(10 << 20, 20 << 20).problem(), None);
        let offline = LogDirView {
            offline: Some("KAFKA_STORAGE_ERROR".to_owned()),
            usable_bytes: None,
            ..dir(0, 1)
        };
        let dead = "broker 2: /data is offline: KAFKA_STORAGE_ERROR";
        assert_eq!(offline.problem().as_deref(), Some(dead));
        assert_eq!(
            (
                offline.space_text().as_str(),
                dir(1023, 3 << 30).space_text().as_str()
            ),
            ("offline", "1023 B of 3.0 GiB")
        );
    }

    #[test]
    fn unreported_disk_space_is_not_a_problem() {
        let old = DescribeLogDirsResult {
            log_dir: "/data".to_owned(),
            usable_bytes: -1,
            total_bytes: -1,
            ..Default::default()
        };
        let seen = view(2, &old);
        assert_eq!((seen.problem(), seen.space_text().as_str()), (None, "-"));
    }
}

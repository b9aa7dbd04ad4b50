//! Checks the brokers' log directories with DescribeLogDirs: full or offline directories, and logs that cannot be
//! compacted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::BrokerView;
use cli_client::errors::check_error;
use cli_client::timeout::timeout;
use cli_io::address::Address;
use cli_io::error::{CliError, ClientError};
use cli_io::terminal::table::format_bytes;
use serde::Serialize;
use wire::messages::DescribeLogDirsRequest;
use wire::messages::describe_log_dirs::DescribeLogDirsResult;

/// Timeout per broker, including the connect. All brokers are queried concurrently with the other checks.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(2);

/// A disk is full if its free space is below both this size and 1% of its capacity. Small files may still fit, but not
/// a segment or a burst.
const FULL_BELOW_BYTES: u64 = 64 << 20;
const FULL_BELOW_DIVISOR: u64 = 100;

/// A log directory of a broker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LogDirView {
    pub broker: i32,
    pub path: String,
    /// The error, if the directory is offline.
    pub offline: Option<String>,
    /// Free disk space in bytes, if reported.
    pub usable_bytes: Option<u64>,
    /// Disk capacity in bytes, if reported.
    pub total_bytes: Option<u64>,
    /// True if the directory gets no new replicas.
    pub cordoned: bool,
    /// The logs in this directory that cannot be compacted.
    pub uncleanable: Vec<UncleanableLog>,
    /// The partitions with a usable log in this directory.
    #[serde(skip)]
    pub logs: BTreeSet<(String, i32)>,
}

/// A log whose last compaction pass failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UncleanableLog {
    pub topic: String,
    pub partition: i32,
    /// The error and its remedy.
    pub why: String,
}

impl LogDirView {
    /// Formats the free space, or `offline`.
    pub fn space_text(&self) -> String {
        match (&self.offline, self.usable_bytes, self.total_bytes) {
            (Some(_), ..) => "offline".to_owned(),
            (None, Some(usable), Some(total)) => {
                format!("{} of {}", format_bytes(usable), format_bytes(total))
            }
            _ => "-".to_owned(),
        }
    }

    /// Returns one line per uncleanable log.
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

    /// Returns a message if the directory is offline or full.
    pub fn problem(&self) -> Option<String> {
        let broker = self.broker;
        let path = &self.path;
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

/// The results of querying all brokers.
#[derive(Debug, Default)]
pub struct LogDirResults {
    pub log_dirs: Vec<LogDirView>,
    /// One message per broker that could not be queried.
    pub unknown: Vec<String>,
    /// The queried brokers, and whether each responded.
    pub responded: BTreeMap<i32, bool>,
}

/// Queries the given brokers. Skips fenced brokers, which are already reported and often down.
pub async fn describe_all(brokers: &[BrokerView], conn_config: &ConnectionConfig) -> LogDirResults {
    let tasks: Vec<_> = brokers
        .iter()
        .filter(|broker| !broker.fenced)
        .cloned()
        .map(|broker| {
            let number = broker.id;
            let conn_config = conn_config.clone();
            let response = task::spawn(async move {
                timeout(DESCRIBE_TIMEOUT, describe_broker(&broker, &conn_config)).await
            });
            (number, response)
        })
        .collect();
    let mut all = LogDirResults::default();
    for (broker, response) in tasks {
        let (responded, reason) = match task::join(response).await {
            Ok(Ok(dirs)) => {
                all.log_dirs.extend(dirs);
                (true, None)
            }
            Ok(Err(err)) => (broker_responded(&err), Some(err.to_string())),
            Err(_) => (
                false,
                Some(format!("no response within {} s", DESCRIBE_TIMEOUT.as_secs())),
            ),
        };
        all.responded.insert(broker, responded);
        let reason = reason.map(|reason| format!("the log directories of broker {broker}: {reason}"));
        all.unknown.extend(reason);
    }
    all
}

/// Returns true if the error came from a response, not from a connection failure or timeout.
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
    // `topics: None` requests all partitions.
    let request = DescribeLogDirsRequest {
        topics: None,
        ..Default::default()
    };
    let (_, response) = client.call(5, &request).await?;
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
        cordoned: dir.is_cordoned,
        offline: dir.error_code.is_error().then(|| dir.error_code.to_string()),
        // Versions before 4 lack these fields, which then read as -1.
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
            cordoned: false,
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

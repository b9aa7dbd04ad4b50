//! Describes the brokers' log directories.

use std::collections::BTreeMap;
use std::time::Duration;

use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::errors::check_error;
use cli_client::timeout::timeout;
use cli_io::address::Address;
use cli_io::error::{CliError, ClientError};
use findings::snapshot::{BrokerView, LogDirView, UncleanableLog};
use wire::messages::DescribeLogDirsRequest;
use wire::messages::describe_log_dirs::DescribeLogDirsResult;

/// Timeout per broker, including the connect. All brokers are queried concurrently with the other checks.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(2);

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

    #[test]
    fn unreported_disk_space_is_unknown() {
        let old = DescribeLogDirsResult {
            log_dir: "/data".to_owned(),
            usable_bytes: -1,
            total_bytes: -1,
            ..Default::default()
        };
        let seen = view(2, &old);
        assert_eq!((seen.usable_bytes, seen.space_text().as_str()), (None, "-"));
    }
}

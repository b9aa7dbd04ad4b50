//! Queries how much disk space topics use on all brokers, and how much of it retention would delete.

use std::collections::BTreeMap;
use std::time::Duration;

use cli_io::error::CliError;
use cli_io::terminal::table::format_bytes;
use futures::future::join_all;
use serde::Serialize;
use wire::messages::DescribeLogDirsRequest;
use wire::messages::describe_log_dirs::{DescribableLogDirTopic, DescribeLogDirsPartition};

use super::client::Client;
use super::connections::Cluster;
use super::describe::TopicView;
use super::errors::check_error;
use super::timeout::timeout;

const MEASURE_TIMEOUT: Duration = Duration::from_secs(10);

/// Bytes per topic, summed over all replicas.
#[derive(Debug, Default)]
pub struct TopicSizes {
    /// Covers only the replicas that brokers reported.
    pub by_topic: BTreeMap<String, u64>,
    /// The largest replica of each partition.
    by_partition: BTreeMap<String, BTreeMap<i32, u64>>,
    /// Brokers with replicas that are not counted.
    pub unreported_brokers: Vec<i32>,
    /// The partitions of tiered topics, as their leaders report them, or else another replica.
    pub tiers: BTreeMap<String, BTreeMap<i32, TierSizes>>,
}

/// The two tiers of one partition.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct TierSizes {
    pub partition: i32,
    pub local_bytes: u64,
    pub remote_bytes: u64,
    /// The local bytes that the object store does not have.
    pub uncopied_bytes: u64,
    pub local_start_offset: i64,
    pub remote_end_offset: i64,
}

impl TierSizes {
    fn from_log(log: &DescribeLogDirsPartition) -> Option<Self> {
        Some(Self {
            partition: log.partition_index,
            local_bytes: log.partition_size.try_into().ok()?,
            remote_bytes: log.remote_size.try_into().ok()?,
            uncopied_bytes: log.uncopied_size.try_into().ok()?,
            local_start_offset: log.local_start_offset,
            remote_end_offset: log.remote_end_offset,
        })
    }
}

impl TopicSizes {
    /// Returns the local size of a partition's largest replica.
    pub fn partition_bytes(&self, topic: &str, partition: i32) -> Option<u64> {
        self.by_partition.get(topic)?.get(&partition).copied()
    }

    fn add_replica(&mut self, topic: String, partition: i32, bytes: u64) {
        let largest = self
            .by_partition
            .entry(topic.clone())
            .or_default()
            .entry(partition)
            .or_default();
        *largest = bytes.max(*largest);
        *self.by_topic.entry(topic).or_default() += bytes;
    }

    /// Returns the size of a topic's records in the object store.
    pub fn remote_bytes(&self, topic: &str) -> u64 {
        self.tiers
            .get(topic)
            .into_iter()
            .flat_map(BTreeMap::values)
            .map(|sizes| sizes.remote_bytes)
            .sum()
    }

    /// Describes the size of a topic's records.
    pub fn describe(&self, topic: &str) -> String {
        let bytes = self.by_topic.get(topic).copied().unwrap_or(0);
        let mut text = format!("{} across all replicas", format_bytes(bytes));
        if let remote_bytes @ 1.. = self.remote_bytes(topic) {
            text += &format!(" and {} in the object store", format_bytes(remote_bytes));
        }
        text
    }
}

/// Returns the log sizes or, given `retention` (`retention.ms`, `retention.bytes`), the bytes that these limits would
/// delete now. `only_broker` restricts the query to one broker.
pub async fn query(
    cluster: &mut Cluster,
    topics: &[&TopicView],
    retention: Option<(i64, i64)>,
    only_broker: Option<i32>,
) -> TopicSizes {
    let named = topics.iter().map(|topic| DescribableLogDirTopic {
        topic: topic.name.clone(),
        partitions: topic
            .partitions
            .iter()
            .map(|partition| partition.partition)
            .collect(),
    });
    let mut request = DescribeLogDirsRequest {
        topics: Some(named.collect()),
        ..Default::default()
    };
    if let Some(limits) = retention {
        (request.retention_ms, request.retention_bytes) = limits;
    }
    let replicas = topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .flat_map(|partition| &partition.replicas);
    let brokers: std::collections::BTreeSet<i32> = replicas
        .copied()
        .filter(|id| only_broker.is_none_or(|only_broker| only_broker == *id))
        .collect();
    let mut sizes = TopicSizes::default();
    let leaders: BTreeMap<_, _> = topics
        .iter()
        .flat_map(|topic| {
            topic
                .partitions
                .iter()
                .map(|partition| ((topic.name.as_str(), partition.partition), partition.leader))
        })
        .collect();
    let queries = brokers
        .iter()
        .map(|broker| describe_log_dirs(cluster.checkout(*broker), &request));
    let responses = join_all(queries).await;
    for (broker, logs) in brokers.into_iter().zip(responses) {
        let mut is_complete = logs.is_ok();
        for (topic, log) in logs.unwrap_or_default() {
            if let Some(tiers) = TierSizes::from_log(&log) {
                let known = sizes
                    .tiers
                    .entry(topic.clone())
                    .or_default()
                    .entry(tiers.partition)
                    .or_insert(tiers);
                if leaders.get(&(topic.as_str(), tiers.partition)) == Some(&Some(broker)) {
                    *known = tiers;
                }
            }
            match u64::try_from(if retention.is_some() {
                log.expiring_bytes
            } else {
                log.partition_size
            }) {
                Ok(bytes) => sizes.add_replica(topic, log.partition_index, bytes),
                Err(_) => is_complete = false,
            }
        }
        sizes.unreported_brokers.extend((!is_complete).then_some(broker));
    }
    sizes
}

/// Limits the time for measuring what a command is about to delete, so that an unresponsive broker does not hold it up.
///
/// # Errors
/// The error of `measure`, or the timeout.
pub async fn within_timeout<T>(measure: impl Future<Output = Result<T, CliError>>) -> Result<T, CliError> {
    let result = timeout(MEASURE_TIMEOUT, measure).await;
    result.unwrap_or_else(|_| Err(CliError::Failed("a broker does not respond".to_owned())))
}

async fn describe_log_dirs(
    client: impl Future<Output = Result<Client, CliError>>,
    request: &DescribeLogDirsRequest,
) -> Result<Vec<(String, DescribeLogDirsPartition)>, CliError> {
    let (_, response) = client.await?.call(5, request).await?;
    check_error(response.error_code, None, "cannot describe the log directories")?;
    let topics = response.results.into_iter().flat_map(|dir| dir.topics);
    let logs = topics.flat_map(|topic| {
        topic
            .partitions
            .into_iter()
            .map(move |log| (topic.name.clone(), log))
    });
    Ok(logs.filter(|(_, log)| !log.is_future_key).collect())
}

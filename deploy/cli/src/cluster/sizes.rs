//! Queries how much disk space topics use on all brokers, and how much of it retention would delete.

use std::collections::BTreeMap;

use futures::future::join_all;
use wire::messages::DescribeLogDirsRequest;
use wire::messages::describe_log_dirs::{DescribableLogDirTopic, DescribeLogDirsPartition};

use super::client::Client;
use super::connections::Cluster;
use super::describe::TopicView;
use super::errors::check_error;
use crate::error::CliError;

/// Bytes per topic, summed over all replicas.
#[derive(Debug, Default)]
pub struct TopicSizes {
    /// Covers only the replicas that brokers reported.
    pub by_topic: BTreeMap<String, u64>,
    /// Brokers with replicas that are not counted.
    pub unreported_brokers: Vec<i32>,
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
        partitions: topic.partitions.iter().map(|it| it.partition).collect(),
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
        .flat_map(|it| &it.replicas);
    let brokers: std::collections::BTreeSet<i32> = replicas
        .copied()
        .filter(|id| only_broker.is_none_or(|only_broker| only_broker == *id))
        .collect();
    let mut sizes = TopicSizes::default();
    let queries = brokers
        .iter()
        .map(|broker| describe_log_dirs(cluster.checkout(*broker), &request));
    let responses = join_all(queries).await;
    for (broker, logs) in brokers.into_iter().zip(responses) {
        let mut is_complete = logs.is_ok();
        for (topic, log) in logs.unwrap_or_default() {
            match u64::try_from(if retention.is_some() {
                log.expiring_bytes
            } else {
                log.partition_size
            }) {
                Ok(bytes) => *sizes.by_topic.entry(topic).or_default() += bytes,
                Err(_) => is_complete = false,
            }
        }
        sizes.unreported_brokers.extend((!is_complete).then_some(broker));
    }
    sizes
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

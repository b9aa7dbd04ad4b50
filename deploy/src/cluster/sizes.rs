//! How much lies on the disks of all brokers, and how much of it retention would delete.

use std::collections::BTreeMap;

use wire::messages::DescribeLogDirsRequest;
use wire::messages::describe_log_dirs::{DescribableLogDirTopic, DescribeLogDirsPartition};

use super::ask::TopicView;
use super::connections::Cluster;
use super::refusal::refuse;
use crate::outcome::Failure;

/// Bytes by topic, all replicas together.
#[derive(Debug, Default)]
pub struct Sizes {
    /// Of those that were told of.
    pub by_topic: BTreeMap<String, u64>,
    /// Brokers with replicas that are not counted.
    pub untold: Vec<i32>,
}

/// What the logs hold; with `retention.ms` and `retention.bytes`, what these would delete now. `only` leaves out the other brokers.
pub async fn of(
    cluster: &mut Cluster,
    topics: &[&TopicView],
    retention: Option<(i64, i64)>,
    only: Option<i32>,
) -> Sizes {
    let named = topics.iter().map(|topic| DescribableLogDirTopic {
        topic: topic.name.clone(),
        partitions: topic.partitions.iter().map(|it| it.partition).collect(),
    });
    let mut question = DescribeLogDirsRequest {
        topics: Some(named.collect()),
        ..Default::default()
    };
    if let Some(limits) = retention {
        (question.retention_ms, question.retention_bytes) = limits;
    }
    let replicas = topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .flat_map(|it| &it.replicas);
    let brokers: std::collections::BTreeSet<i32> = replicas
        .copied()
        .filter(|id| only.is_none_or(|only| only == *id))
        .collect();
    let mut sizes = Sizes::default();
    for broker in brokers {
        let logs = logs(cluster, broker, &question).await;
        let mut is_whole = logs.is_ok();
        for (topic, log) in logs.unwrap_or_default() {
            match u64::try_from(if retention.is_some() {
                log.expiring_bytes
            } else {
                log.partition_size
            }) {
                Ok(bytes) => *sizes.by_topic.entry(topic).or_default() += bytes,
                Err(_) => is_whole = false,
            }
        }
        sizes.untold.extend((!is_whole).then_some(broker));
    }
    sizes
}

async fn logs(
    cluster: &mut Cluster,
    broker: i32,
    question: &DescribeLogDirsRequest,
) -> Result<Vec<(String, DescribeLogDirsPartition)>, Failure> {
    let mut client = cluster.take(broker).await?;
    let (_, answer) = client.ask(5, question).await?;
    cluster.give_back(broker, client);
    refuse(answer.error_code, None, "log directories")?;
    let topics = answer.results.into_iter().flat_map(|dir| dir.topics);
    let logs = topics.flat_map(|topic| {
        topic
            .partitions
            .into_iter()
            .map(move |log| (topic.name.clone(), log))
    });
    Ok(logs.filter(|(_, log)| !log.is_future_key).collect())
}

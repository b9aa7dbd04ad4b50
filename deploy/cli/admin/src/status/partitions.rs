//! Finds partitions that are leaderless, have too few in-sync replicas, or are being reassigned.

use std::collections::BTreeMap;

use cli_client::client::Client;
use cli_client::describe::{ConfigView, PartitionView, TopicView, min_isr};
use serde::Serialize;
use wire::messages::ListPartitionReassignmentsRequest;

/// The time for the broker to catch up with the active controller before it lists the reassignments.
const CATCH_UP_TIMEOUT_MS: i32 = 2_000;

/// A summary of the cluster's partitions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PartitionsView {
    pub count: usize,
    pub leaderless: Vec<UnhealthyPartition>,
    /// Partitions below `min.insync.replicas`. `None` if that setting could not be read.
    pub under_min_in_sync: Option<Vec<UnhealthyPartition>>,
    /// The number of partitions without a full ISR. Replicas that a reassignment is adding do not count.
    pub under_replicated: usize,
    /// Those partitions.
    pub under_replicated_partitions: Vec<UnhealthyPartition>,
    /// The reassignments in progress. `None` if they could not be queried.
    pub reassigning: Option<Vec<ReassignmentView>>,
}

/// A reassignment in progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ReassignmentView {
    pub topic: String,
    pub partition: i32,
    /// The old and the new replicas.
    pub replicas: Vec<i32>,
    pub adding: Vec<i32>,
    pub removing: Vec<i32>,
}

/// A partition that is leaderless or has too few in-sync replicas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UnhealthyPartition {
    pub topic: String,
    pub partition: i32,
    pub replicas: Vec<i32>,
    pub in_sync: Vec<i32>,
    /// The required ISR size, if known.
    pub min_in_sync: Option<usize>,
    /// The replicas that are offline.
    pub offline: Vec<i32>,
    /// The ELR, if known. Only queried for leaderless partitions.
    pub eligible: Option<Vec<i32>>,
    /// The last known leaders, if known. Only queried for leaderless partitions.
    pub last_leaders: Option<Vec<i32>>,
}

/// Lists the reassignments. Returns `None` if the broker cannot, for which it needs an active controller.
pub async fn list_reassignments(client: &mut Client) -> Option<Vec<ReassignmentView>> {
    let request = ListPartitionReassignmentsRequest {
        timeout_ms: CATCH_UP_TIMEOUT_MS,
        topics: None,
    };
    let (_, response) = client.call(0, &request).await.ok()?;
    let mut found = Vec::new();
    for topic in response.topics {
        found.extend(topic.partitions.into_iter().map(|item| ReassignmentView {
            topic: topic.name.clone(),
            partition: item.partition_index,
            replicas: item.replicas,
            adding: item.adding_replicas,
            removing: item.removing_replicas,
        }));
    }
    found.sort_by(|one, other| (&one.topic, one.partition).cmp(&(&other.topic, other.partition)));
    (!response.error_code.is_error()).then_some(found)
}

/// Extracts `min.insync.replicas` for each topic that reports it.
pub fn min_isr_by_topic(configs: &BTreeMap<String, BTreeMap<String, ConfigView>>) -> BTreeMap<String, usize> {
    configs
        .iter()
        .filter_map(|(topic, keys)| Some((topic.clone(), min_isr(keys)?)))
        .collect()
}

/// Finds unhealthy partitions. Without `min_isrs`, the ISR size is not checked.
pub fn check_partitions(
    topics: &[TopicView],
    min_isrs: Option<&BTreeMap<String, usize>>,
    reassigning: Option<Vec<ReassignmentView>>,
) -> PartitionsView {
    let adding: BTreeMap<(&str, i32), &[i32]> = (reassigning.iter().flatten())
        .map(|item| ((item.topic.as_str(), item.partition), item.adding.as_slice()))
        .collect();
    let replication_factor = |(topic, item): &(&TopicView, &PartitionView)| {
        let adding = adding
            .get(&(topic.name.as_str(), item.partition))
            .copied()
            .unwrap_or_default();
        item.replicas.iter().filter(|id| !adding.contains(id)).count()
    };
    let partitions = || {
        topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(move |item| (topic, item)))
    };
    // As in Kafka, a full ISR is enough if the topic has fewer replicas than `min.insync.replicas`.
    let needed = |found: &(&TopicView, &PartitionView)| {
        let min_isr = min_isrs?.get(&found.0.name).copied()?;
        Some(min_isr.min(replication_factor(found)))
    };
    let problem = |found: (&TopicView, &PartitionView)| UnhealthyPartition {
        topic: found.0.name.clone(),
        partition: found.1.partition,
        replicas: found.1.replicas.clone(),
        in_sync: found.1.in_sync.clone(),
        min_in_sync: needed(&found),
        offline: found.1.offline.clone(),
        eligible: found.1.eligible_leaders.clone(),
        last_leaders: found.1.last_known_leaders.clone(),
    };
    let is_under_min_isr = |found: &(&TopicView, &PartitionView)| {
        needed(found).is_some_and(|needed| found.1.in_sync.len() < needed)
    };
    let under_replicated: Vec<UnhealthyPartition> = partitions()
        .filter(|found| found.1.in_sync.len() < replication_factor(found))
        .map(problem)
        .collect();
    PartitionsView {
        count: partitions().count(),
        leaderless: partitions()
            .filter(|(_, item)| item.leader.is_none())
            .map(problem)
            .collect(),
        under_min_in_sync: min_isrs.map(|_| partitions().filter(is_under_min_isr).map(problem).collect()),
        under_replicated: under_replicated.len(),
        under_replicated_partitions: under_replicated,
        reassigning,
    }
}

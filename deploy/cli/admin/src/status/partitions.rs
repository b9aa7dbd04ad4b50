//! Finds partitions that are leaderless, have too few in-sync replicas, or are being reassigned.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::client::Client;
use cli_client::describe::{self, ConfigView, PartitionView, TopicView, min_isr};
use findings::snapshot::{PartitionsView, ReassignmentView, UnhealthyPartition};
use wire::messages::ListPartitionReassignmentsRequest;

/// The time for the broker to catch up with the active controller before it lists the reassignments.
const CATCH_UP_TIMEOUT_MS: i32 = 2_000;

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

/// Fetches the ELR of each partition. Drops partitions that have a leader by now. Leaves those that cannot be queried,
/// such as deleted topics, as unknown.
pub async fn fetch_elr(client: &mut Client, leaderless: &mut Vec<UnhealthyPartition>) {
    let names: BTreeSet<String> = leaderless.iter().map(|item| item.topic.clone()).collect();
    let names: Vec<String> = names.into_iter().collect();
    if names.is_empty() {
        return;
    }
    let Ok(topics) = describe::describe_topics(client, &names).await else {
        return;
    };
    let known: BTreeMap<(&str, i32), &PartitionView> = topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(move |item| (topic, item)))
        .map(|(topic, item)| ((topic.name.as_str(), item.partition), item))
        .collect();
    leaderless.retain_mut(|item| match known.get(&(item.topic.as_str(), item.partition)) {
        Some(known) => still_leaderless(item, known),
        None => true,
    });
}

/// Takes all fields from the later response, because a mix of two responses may describe a state that never existed.
fn still_leaderless(item: &mut UnhealthyPartition, known: &PartitionView) -> bool {
    item.in_sync.clone_from(&known.in_sync);
    item.offline.clone_from(&known.offline);
    item.eligible.clone_from(&known.eligible_leaders);
    item.last_leaders.clone_from(&known.last_known_leaders);
    known.leader.is_none()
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
        min_isrs: min_isrs.cloned().unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partition_that_regained_a_leader_is_dropped() {
        let view = |leader: Option<i32>| PartitionView {
            partition: 0,
            leader,
            leader_epoch: Some(3),
            replicas: vec![1, 2, 3],
            in_sync: vec![2],
            offline: vec![3],
            eligible_leaders: Some(vec![]),
            last_known_leaders: Some(vec![]),
        };
        let mut item = UnhealthyPartition {
            offline: vec![1],
            ..UnhealthyPartition::default()
        };
        assert!(!still_leaderless(&mut item, &view(Some(2))));
        assert!(still_leaderless(&mut item, &view(None)));
        assert_eq!((item.in_sync, item.offline), (vec![2], vec![3]), "of one answer");
    }
}

//! Partitions that nobody leads, or that too few hold.

use std::collections::BTreeMap;

use metadata::feature::MIN_ISR_CONFIG;
use serde::Serialize;

use crate::cluster::describe::{ConfigView, PartitionView, TopicView};

/// The partitions of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PartitionsView {
    /// How many there are.
    pub count: usize,
    /// Those that nobody leads.
    pub leaderless: Vec<UnhealthyPartition>,
    /// Those that fewer hold than must acknowledge a write; absent where the limit cannot be asked.
    pub under_min_in_sync: Option<Vec<UnhealthyPartition>>,
    /// How many are not held by all of their replicas.
    pub under_replicated: usize,
}

/// A partition in trouble.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UnhealthyPartition {
    /// Its topic.
    pub topic: String,
    /// Its number.
    pub partition: i32,
    /// Who holds it.
    pub replicas: Vec<i32>,
    /// Whose copy is complete.
    pub in_sync: Vec<i32>,
    /// How many must be in sync, where that is known.
    pub min_in_sync: Option<usize>,
    /// Who of the replicas is not there.
    pub offline: Vec<i32>,
    /// Who else has all that is committed, where that is known; not asked of partitions with a leader.
    pub eligible: Option<Vec<i32>>,
    /// Who led last, where that is known; not asked of partitions with a leader.
    pub last_leaders: Option<Vec<i32>>,
}

/// By topic, how many replicas must be in sync, where that is said.
pub fn min_isr_by_topic(configs: &BTreeMap<String, BTreeMap<String, ConfigView>>) -> BTreeMap<String, usize> {
    let min_isr =
        |keys: &BTreeMap<String, ConfigView>| keys.get(MIN_ISR_CONFIG)?.value.as_ref()?.parse().ok();
    configs
        .iter()
        .filter_map(|(topic, keys)| Some((topic.clone(), min_isr(keys)?)))
        .collect()
}

/// Which partitions are in trouble. Without `limits` nothing is said of those with too few in-sync replicas.
pub fn check_partitions(topics: &[TopicView], min_isrs: Option<&BTreeMap<String, usize>>) -> PartitionsView {
    let partitions = || {
        topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(move |item| (topic, item)))
    };
    // As in Kafka, all of the replicas suffice where a topic has fewer than the limit.
    let needed = |(topic, item): &(&TopicView, &PartitionView)| {
        let min_isr = min_isrs?.get(&topic.name).copied()?;
        Some(min_isr.min(item.replicas.len()))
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
    PartitionsView {
        count: partitions().count(),
        leaderless: partitions()
            .filter(|(_, item)| item.leader.is_none())
            .map(problem)
            .collect(),
        under_min_in_sync: min_isrs.map(|_| partitions().filter(is_under_min_isr).map(problem).collect()),
        under_replicated: partitions()
            .filter(|(_, item)| item.in_sync.len() < item.replicas.len())
            .count(),
    }
}

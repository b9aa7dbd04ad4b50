//! Partitions that nobody leads, or that too few hold.

use std::collections::BTreeMap;

use metadata::feature::MIN_ISR_CONFIG;
use serde::Serialize;

use crate::cluster::ask::{ConfigView, PartitionView, TopicView};

/// The partitions of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PartitionsView {
    /// How many there are.
    pub count: usize,
    /// Those that nobody leads.
    pub leaderless: Vec<PartitionTrouble>,
    /// Those that fewer hold than must acknowledge a write; absent where the limit cannot be asked.
    pub under_min_in_sync: Option<Vec<PartitionTrouble>>,
    /// How many are not held by all of their replicas.
    pub under_replicated: usize,
}

/// A partition in trouble.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PartitionTrouble {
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
pub fn limits(configs: &BTreeMap<String, BTreeMap<String, ConfigView>>) -> BTreeMap<String, usize> {
    let limit = |keys: &BTreeMap<String, ConfigView>| keys.get(MIN_ISR_CONFIG)?.value.as_ref()?.parse().ok();
    configs
        .iter()
        .filter_map(|(topic, keys)| Some((topic.clone(), limit(keys)?)))
        .collect()
}

/// Which partitions are in trouble. Without `limits` nothing is said of those with too few in-sync replicas.
pub fn judge(topics: &[TopicView], limits: Option<&BTreeMap<String, usize>>) -> PartitionsView {
    let partitions = || {
        topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one)))
    };
    // As in Kafka, all of the replicas suffice where a topic has fewer than the limit.
    let needed = |(topic, one): &(&TopicView, &PartitionView)| {
        let limit = limits?.get(&topic.name).copied()?;
        Some(limit.min(one.replicas.len()))
    };
    let trouble = |found: (&TopicView, &PartitionView)| PartitionTrouble {
        topic: found.0.name.clone(),
        partition: found.1.partition,
        replicas: found.1.replicas.clone(),
        in_sync: found.1.in_sync.clone(),
        min_in_sync: needed(&found),
        offline: found.1.offline.clone(),
        eligible: found.1.eligible_leaders.clone(),
        last_leaders: found.1.last_known_leaders.clone(),
    };
    let too_few = |found: &(&TopicView, &PartitionView)| {
        needed(found).is_some_and(|needed| found.1.in_sync.len() < needed)
    };
    PartitionsView {
        count: partitions().count(),
        leaderless: partitions()
            .filter(|(_, one)| one.leader.is_none())
            .map(trouble)
            .collect(),
        under_min_in_sync: limits.map(|_| partitions().filter(too_few).map(trouble).collect()),
        under_replicated: partitions()
            .filter(|(_, one)| one.in_sync.len() < one.replicas.len())
            .count(),
    }
}

//! Finds partitions that are leaderless or have too few in-sync replicas.

use std::collections::BTreeMap;

use metadata::feature::MIN_ISR_CONFIG;
use serde::Serialize;

use crate::cluster::describe::{ConfigView, PartitionView, TopicView};

/// A summary of the cluster's partitions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PartitionsView {
    pub count: usize,
    pub leaderless: Vec<UnhealthyPartition>,
    /// Partitions below `min.insync.replicas`. `None` if that setting could not be read.
    pub under_min_in_sync: Option<Vec<UnhealthyPartition>>,
    /// The number of partitions without a full ISR.
    pub under_replicated: usize,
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

/// Extracts `min.insync.replicas` for each topic that reports it.
pub fn min_isr_by_topic(configs: &BTreeMap<String, BTreeMap<String, ConfigView>>) -> BTreeMap<String, usize> {
    let min_isr =
        |keys: &BTreeMap<String, ConfigView>| keys.get(MIN_ISR_CONFIG)?.value.as_ref()?.parse().ok();
    configs
        .iter()
        .filter_map(|(topic, keys)| Some((topic.clone(), min_isr(keys)?)))
        .collect()
}

/// Finds unhealthy partitions. Without `min_isrs`, the ISR size is not checked.
pub fn check_partitions(topics: &[TopicView], min_isrs: Option<&BTreeMap<String, usize>>) -> PartitionsView {
    let partitions = || {
        topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(move |item| (topic, item)))
    };
    // As in Kafka, a full ISR is enough if the topic has fewer replicas than `min.insync.replicas`.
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

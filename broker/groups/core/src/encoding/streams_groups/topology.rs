//! The topology of a streams group.

use wire::internal_topics::{StreamsGroupTopologyValue as TopologyValue, streams_group_topology as stored};

use crate::{CopartitionGroup, InternalTopic, Subtopology, TopicName, Topology};

/// Converts a topology to its record.
pub fn topology_to_wire(topology: &Topology) -> TopologyValue {
    let names = |names: &[TopicName]| names.iter().map(ToString::to_string).collect();
    let group = |group: &CopartitionGroup| stored::CopartitionGroup {
        source_topics: group.source_topics.clone(),
        source_topic_regex: Vec::new(),
        repartition_source_topics: group.repartition_source_topics.clone(),
    };
    let subtopology = |subtopology: &Subtopology| stored::Subtopology {
        subtopology_id: subtopology.id.to_string(),
        source_topics: names(&subtopology.source_topics),
        source_topic_regex: Vec::new(),
        state_changelog_topics: subtopology.changelog_topics.iter().map(topic_to_wire).collect(),
        repartition_sink_topics: names(&subtopology.repartition_sink_topics),
        repartition_source_topics: subtopology
            .repartition_source_topics
            .iter()
            .map(topic_to_wire)
            .collect(),
        copartition_groups: subtopology.copartition_groups.iter().map(group).collect(),
    };
    TopologyValue {
        epoch: topology.epoch,
        subtopologies: topology.subtopologies.iter().map(subtopology).collect(),
    }
}

/// Converts a record to a topology.
pub fn topology_from_wire(value: TopologyValue) -> Topology {
    let group = |group: stored::CopartitionGroup| CopartitionGroup {
        source_topics: group.source_topics,
        repartition_source_topics: group.repartition_source_topics,
    };
    let subtopology = |subtopology: stored::Subtopology| Subtopology {
        id: subtopology.subtopology_id.into(),
        source_topics: subtopology.source_topics.into_iter().map(Into::into).collect(),
        repartition_source_topics: subtopology
            .repartition_source_topics
            .into_iter()
            .map(topic_from_wire)
            .collect(),
        repartition_sink_topics: subtopology
            .repartition_sink_topics
            .into_iter()
            .map(Into::into)
            .collect(),
        changelog_topics: subtopology
            .state_changelog_topics
            .into_iter()
            .map(topic_from_wire)
            .collect(),
        copartition_groups: subtopology.copartition_groups.into_iter().map(group).collect(),
    };
    let mut subtopologies: Vec<_> = value.subtopologies.into_iter().map(subtopology).collect();
    // Kafka stores them in the order of the request.
    subtopologies.sort_by(|one, other| one.id.cmp(&other.id));
    Topology {
        epoch: value.epoch,
        subtopologies,
    }
}

fn topic_to_wire(topic: &InternalTopic) -> stored::TopicInfo {
    let configs = topic.configs.clone().into_iter();
    stored::TopicInfo {
        name: topic.name.to_string(),
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        topic_configs: configs
            .map(|(key, value)| stored::TopicConfig { key, value })
            .collect(),
    }
}

fn topic_from_wire(topic: stored::TopicInfo) -> InternalTopic {
    InternalTopic {
        name: topic.name.into(),
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        configs: topic
            .topic_configs
            .into_iter()
            .map(|config| (config.key, config.value))
            .collect(),
    }
}

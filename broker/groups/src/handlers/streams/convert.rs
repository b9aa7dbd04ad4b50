//! Converts the tasks, topologies and statuses of StreamsGroupHeartbeat.

use groups_core::{
    CopartitionGroup, InternalTopic, StreamsStatus, Subtopology, TaskId, TaskOffsets, TaskRole, Tasks,
    Topology, TopologyProblem, group_by_subtopology, task_ids, tasks_in_role,
};
use wire::messages::streams_group_heartbeat as wire_types;

/// Converts the topology of a request.
pub fn to_topology(topology: wire_types::Topology) -> Topology {
    let internal = |topics: Vec<wire_types::TopicInfo>| {
        let convert = |topic: wire_types::TopicInfo| InternalTopic {
            name: topic.name.into(),
            partitions: topic.partitions,
            replication_factor: topic.replication_factor,
            configs: topic
                .topic_configs
                .into_iter()
                .map(|config| (config.key, config.value))
                .collect(),
        };
        topics.into_iter().map(convert).collect()
    };
    let subtopologies = topology.subtopologies.into_iter().map(|subtopology| Subtopology {
        id: subtopology.subtopology_id.into(),
        source_topics: subtopology.source_topics.into_iter().map(Into::into).collect(),
        repartition_source_topics: internal(subtopology.repartition_source_topics),
        repartition_sink_topics: subtopology
            .repartition_sink_topics
            .into_iter()
            .map(Into::into)
            .collect(),
        changelog_topics: internal(subtopology.state_changelog_topics),
        copartition_groups: (subtopology.copartition_groups.into_iter())
            .map(|group| CopartitionGroup {
                source_topics: group.source_topics,
                repartition_source_topics: group.repartition_source_topics,
            })
            .collect(),
    });
    Topology {
        epoch: topology.epoch,
        subtopologies: subtopologies.collect(),
    }
}

/// Joins the three lists of a request. A task that is listed as active counts as active, whatever else it is listed as.
pub fn to_tasks(
    active: &[wire_types::TaskIds],
    standby: &[wire_types::TaskIds],
    warmup: &[wire_types::TaskIds],
) -> Tasks {
    let mut tasks = Tasks::new();
    for (list, role) in [
        (warmup, TaskRole::Warmup),
        (standby, TaskRole::Standby),
        (active, TaskRole::Active),
    ] {
        let ids = list
            .iter()
            .flat_map(|tasks| task_ids(&tasks.subtopology_id, &tasks.partitions));
        tasks.extend(ids.map(|task| (task, role)));
    }
    tasks
}

/// Returns one of the three lists of a response.
pub fn from_tasks(tasks: &Tasks, role: TaskRole) -> Vec<wire_types::TaskIds> {
    let grouped = group_by_subtopology(tasks_in_role(tasks, role)).into_iter();
    grouped
        .map(|(subtopology_id, partitions)| wire_types::TaskIds {
            subtopology_id,
            partitions,
        })
        .collect()
}

/// Converts the offsets of a request.
pub fn to_offsets(offsets: Vec<wire_types::TaskOffset>) -> TaskOffsets {
    let convert = |task: wire_types::TaskOffset| {
        (
            TaskId {
                subtopology: task.subtopology_id.into(),
                partition: task.partition,
            },
            task.offset,
        )
    };
    offsets.into_iter().map(convert).collect()
}

/// Returns Kafka's code for a status (Z-2).
pub fn status_code(status: &StreamsStatus) -> i8 {
    match status {
        StreamsStatus::StaleTopology(_) => 0,
        StreamsStatus::NotReady(problem) => match **problem {
            TopologyProblem::MissingSourceTopics(_) => 1,
            TopologyProblem::IncorrectlyPartitioned(_) => 2,
            TopologyProblem::MissingInternalTopics(_) => 3,
        },
        StreamsStatus::ShutdownApplication(_) => 4,
        StreamsStatus::AssignmentDelayed(_) => 5,
        StreamsStatus::MissingClientTags(_) => 6,
    }
}

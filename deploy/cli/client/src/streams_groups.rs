//! The tasks of a streams group, and the partitions that they read.

use std::collections::BTreeMap;

use wire::messages::consumer_group_describe as consumer;
use wire::messages::streams_group_describe::{
    DescribedGroup, Member, StreamsGroupDescribeRequest, Subtopology, TaskIds,
};

/// Returns the request that describes these groups with Millrace's extensions.
pub fn describe_request(group_ids: Vec<String>) -> StreamsGroupDescribeRequest {
    StreamsGroupDescribeRequest {
        group_ids,
        include_rebalance_details: true,
        ..Default::default()
    }
}

/// Returns the names that Kafka Streams gives to tasks, such as `0_3`.
pub fn task_names(tasks: &[TaskIds]) -> Vec<String> {
    let names = tasks.iter().flat_map(|task_ids| {
        task_ids
            .partitions
            .iter()
            .map(|partition| format!("{}_{partition}", task_ids.subtopology_id))
    });
    names.collect()
}

/// Returns the changelog lag that a member has reported for each of its copies of state, by task name.
pub fn task_lags(member: &Member) -> BTreeMap<String, i64> {
    let offsets = member
        .task_offsets
        .iter()
        .map(|task| ((&task.subtopology_id, task.partition), task.offset));
    let offsets: BTreeMap<_, _> = offsets.filter(|(_, offset)| *offset != i64::MAX).collect();
    let lags = member
        .task_end_offsets
        .iter()
        .filter(|end| end.offset != i64::MAX)
        .filter_map(|end| {
            let offset = offsets.get(&(&end.subtopology_id, end.partition))?;
            Some((
                format!("{}_{}", end.subtopology_id, end.partition),
                end.offset.saturating_sub(*offset).max(0),
            ))
        });
    lags.collect()
}

/// Returns the group's subtopologies.
pub fn subtopologies(group: &DescribedGroup) -> impl Iterator<Item = &Subtopology> {
    group
        .topology
        .iter()
        .flat_map(|topology| topology.subtopologies.iter().flatten())
}

/// Returns every topic of the group's topology.
pub fn topics(group: &DescribedGroup) -> impl Iterator<Item = &String> {
    subtopologies(group).flat_map(|subtopology| {
        let internal = subtopology
            .repartition_source_topics
            .iter()
            .chain(&subtopology.state_changelog_topics);
        subtopology
            .source_topics
            .iter()
            .chain(internal.map(|topic| &topic.name))
    })
}

/// Describes the group as a consumer group whose members own the input partitions of their active tasks. Both types
/// rebalance in the same steps, so their lag and the causes of a stuck rebalance are derived in the same way.
pub fn as_consumer_group(group: &DescribedGroup) -> consumer::DescribedGroup {
    let by_id: BTreeMap<_, _> = subtopologies(group)
        .map(|subtopology| (&subtopology.subtopology_id, subtopology))
        .collect();
    let partitions = |tasks: &[TaskIds]| -> Vec<_> {
        let known = tasks
            .iter()
            .filter_map(|task_ids| Some((*by_id.get(&task_ids.subtopology_id)?, task_ids)));
        known
            .flat_map(|(subtopology, tasks)| input_partitions(subtopology, tasks))
            .collect()
    };
    let member = |member: &Member| consumer::Member {
        member_id: member.member_id.clone(),
        instance_id: member.instance_id.clone(),
        member_epoch: member.member_epoch,
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        assignment: consumer::Assignment {
            topic_partitions: [
                partitions(&member.assignment.active_tasks),
                partitions(&member.pending_revocation),
            ]
            .concat(),
        },
        target_assignment: consumer::Assignment {
            topic_partitions: partitions(&member.target_assignment.active_tasks),
        },
        pending_revocation: partitions(&member.pending_revocation),
        revoking_for_ms: member.revoking_for_ms,
        rebalance_timeout_left_ms: member.rebalance_timeout_left_ms,
        session_timeout_left_ms: member.session_timeout_left_ms,
        ..Default::default()
    };
    consumer::DescribedGroup {
        group_epoch: group.group_epoch,
        assignment_epoch: group.assignment_epoch,
        assignment_delay_ms: group.assignment_delay_ms,
        members: group.members.iter().map(member).collect(),
        ..Default::default()
    }
}

/// A topic with fewer partitions than another one of its subtopology is not read by every task.
fn input_partitions(subtopology: &Subtopology, tasks: &TaskIds) -> Vec<consumer::TopicPartitions> {
    // Apache Kafka does not report the counts of source topics.
    let counts = subtopology
        .source_partition_counts
        .iter()
        .copied()
        .chain(std::iter::repeat(i32::MAX));
    let repartitioned = subtopology
        .repartition_source_topics
        .iter()
        .map(|topic| (&topic.name, topic.partitions));
    let topics = subtopology.source_topics.iter().zip(counts).chain(repartitioned);
    let topics = topics.map(|(name, count)| consumer::TopicPartitions {
        topic_name: name.clone(),
        partitions: tasks
            .partitions
            .iter()
            .copied()
            .filter(|partition| *partition < count)
            .collect(),
        ..Default::default()
    });
    topics.collect()
}

//! StreamsGroupDescribe (Z-7).

use std::sync::Arc;

use broker_requests::context::RequestContext;
use broker_topics::auto_create::TopicCreator;
use coordinator_core::DescribeStreamsGroup;
use groups_core as core;
use groups_core::{
    InternalTopic, StreamsGroupDescription, StreamsMemberDescription, StreamsStatus, TaskOffsets, TaskRole,
    Tasks, TopicName, group_by_subtopology, task_roles, tasks_in_role,
};
use metadata::image::Image;
use metadata::security::{Operation, ResourceType};
use server::{ErrorResponse, authorized_operations};
use wire::ErrorCode;
use wire::messages::streams_group_describe::{
    Assignment, DescribedGroup, Endpoint, KeyValue, Member, StreamsGroupDescribeRequest,
    StreamsGroupDescribeResponse, Subtopology, TaskIds, TaskOffset, TopicInfo, Topology,
};

use super::{convert, internal_topics, topology_description};
use crate::handlers::api_error::ApiError;
use crate::handlers::group;
use crate::handlers::local::Local;
use crate::handlers::rebalance_protocol::STREAMS;

const DESCRIPTION_NOT_STORED: i8 = 1;
const DESCRIPTION_AVAILABLE: i8 = 3;

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    creator: Arc<TopicCreator>,
    request: StreamsGroupDescribeRequest,
) -> StreamsGroupDescribeResponse {
    let mut groups = Vec::with_capacity(request.group_ids.len());
    for group in &request.group_ids {
        let described = find(&ctx, group)
            .await
            .and_then(|found| to_response(&ctx, &creator, &request, group, found));
        groups.push(described.unwrap_or_else(|error| error_result(group, error)));
    }
    StreamsGroupDescribeResponse {
        groups,
        ..Default::default()
    }
}

async fn find(ctx: &RequestContext, group: &str) -> Result<StreamsGroupDescription, ApiError> {
    STREAMS.check_group(ctx, Operation::Describe, group)?;
    if group.is_empty() {
        return Err(ErrorCode::INVALID_GROUP_ID.into());
    }
    let found = group::call_coordinator(ctx, group, DescribeStreamsGroup(group.into())).await?;
    found.ok_or_else(|| ApiError::group_not_found(group))
}

fn to_response(
    ctx: &RequestContext,
    creator: &TopicCreator,
    request: &StreamsGroupDescribeRequest,
    group: &str,
    mut found: StreamsGroupDescription,
) -> Result<DescribedGroup, ApiError> {
    let kept = found.topology_description.take();
    let description = if request.include_topology_description {
        kept.and_then(topology_description::to_described)
    } else {
        None
    };
    let topics = found.topology.topics().map(TopicName::as_str);
    let described_topics = description.iter().flat_map(topology_description::topics);
    group::check_described_topics(ctx, topics.chain(described_topics))?;
    let mut described = DescribedGroup {
        group_id: group.to_owned(),
        group_state: found.state.to_owned(),
        group_epoch: found.epoch.0,
        assignment_epoch: found.assignment_epoch.0,
        topology: Some(to_topology(&ctx.image, &found)),
        members: found.members.iter().map(to_member).collect(),
        assignor_name: Some("sticky".to_owned()),
        ..Default::default()
    };
    if request.include_topology_description {
        described.topology_description_status = description
            .as_ref()
            .map_or(DESCRIPTION_NOT_STORED, |_| DESCRIPTION_AVAILABLE);
        described.topology_description = description;
    }
    if request.include_authorized_operations {
        described.authorized_operations =
            authorized_operations::for_resource(ctx, ResourceType::Group, group);
    }
    if request.include_rebalance_details {
        add_rebalance_details(ctx, creator, &mut described, found);
    }
    Ok(described)
}

/// Sets the Millrace extensions.
fn add_rebalance_details(
    ctx: &RequestContext,
    creator: &TopicCreator,
    described: &mut DescribedGroup,
    found: StreamsGroupDescription,
) {
    described.assignment_delay_ms = group::optional_millis(found.assignment_delay);
    described.shutdown_requested_by = found.shutdown_requested_by.unwrap_or_default().to_string();
    if let Some(status) = found.problem.map(StreamsStatus::NotReady) {
        described.not_ready_code = convert::status_code(&status);
        described.not_ready_reason = internal_topics::status_detail(creator, &status);
    }
    for (member, found) in described.members.iter_mut().zip(found.members) {
        member.pending_revocation =
            to_task_ids(&task_roles(&found.current.pending_revocation), TaskRole::Active);
        member.revoking_for_ms = group::optional_millis(found.revoking_for);
        member.rebalance_timeout_left_ms = group::optional_millis(found.rebalance_timeout_left);
        member.session_timeout_left_ms = group::optional_millis(found.session_timeout_left);
    }
    for subtopology in described
        .topology
        .iter_mut()
        .flat_map(|topology| topology.subtopologies.iter_mut().flatten())
    {
        subtopology.source_partition_counts = subtopology
            .source_topics
            .iter()
            .map(|name| partition_count(&ctx.image, name))
            .collect();
    }
}

fn partition_count(image: &Image, topic: &str) -> i32 {
    let topic = image.topic_by_name(topic);
    topic
        .and_then(|topic| i32::try_from(topic.partitions.len()).ok())
        .unwrap_or(0)
}

/// The internal topics of a group that is ready have their actual partition counts.
fn to_topology(image: &Image, found: &StreamsGroupDescription) -> Topology {
    let names = |names: &[TopicName]| {
        let mut names: Vec<_> = names.iter().map(ToString::to_string).collect();
        names.sort();
        names
    };
    let topic = |topic: &InternalTopic| TopicInfo {
        name: topic.name.to_string(),
        partitions: match found.problem {
            None => partition_count(image, topic.name.as_str()),
            Some(_) => topic.partitions,
        },
        replication_factor: topic.replication_factor,
        topic_configs: topic.configs.iter().map(to_pair).collect(),
    };
    let topics = |topics: &[InternalTopic]| {
        let mut topics: Vec<_> = topics.iter().map(topic).collect();
        topics.sort_by(|one, other| one.name.cmp(&other.name));
        topics
    };
    let subtopology = |subtopology: &core::Subtopology| Subtopology {
        subtopology_id: subtopology.id.to_string(),
        source_topics: names(&subtopology.source_topics),
        repartition_sink_topics: names(&subtopology.repartition_sink_topics),
        state_changelog_topics: topics(&subtopology.changelog_topics),
        repartition_source_topics: topics(&subtopology.repartition_source_topics),
        ..Default::default()
    };
    Topology {
        epoch: found.topology.epoch,
        subtopologies: Some(found.topology.subtopologies.iter().map(subtopology).collect()),
    }
}

fn to_member(member: &StreamsMemberDescription) -> Member {
    let metadata = member.metadata.clone();
    Member {
        member_id: member.member.to_string(),
        member_epoch: member.current.epoch.0,
        instance_id: metadata.instance.map(|instance| instance.to_string()),
        rack_id: metadata.rack,
        client_id: metadata.client.id,
        client_host: metadata.client.host,
        topology_epoch: metadata.topology_epoch,
        process_id: metadata.process,
        user_endpoint: metadata.endpoint.map(|endpoint| Endpoint {
            host: endpoint.host,
            port: endpoint.port,
        }),
        client_tags: metadata.tags.iter().map(to_pair).collect(),
        task_offsets: to_offsets(&member.task_offsets),
        task_end_offsets: to_offsets(&member.task_end_offsets),
        assignment: to_assignment(&task_roles(&member.current.assigned)),
        target_assignment: to_assignment(&member.target),
        ..Default::default()
    }
}

fn to_assignment(tasks: &Tasks) -> Assignment {
    Assignment {
        active_tasks: to_task_ids(tasks, TaskRole::Active),
        standby_tasks: to_task_ids(tasks, TaskRole::Standby),
        warmup_tasks: to_task_ids(tasks, TaskRole::Warmup),
    }
}

fn to_task_ids(tasks: &Tasks, role: TaskRole) -> Vec<TaskIds> {
    let grouped = group_by_subtopology(tasks_in_role(tasks, role)).into_iter();
    grouped
        .map(|(subtopology_id, partitions)| TaskIds {
            subtopology_id,
            partitions,
        })
        .collect()
}

fn to_offsets(offsets: &TaskOffsets) -> Vec<TaskOffset> {
    let offsets = offsets.iter().map(|(task, offset)| TaskOffset {
        subtopology_id: task.subtopology.to_string(),
        partition: task.partition,
        offset: *offset,
    });
    offsets.collect()
}

fn to_pair((key, value): (&String, &String)) -> KeyValue {
    KeyValue {
        key: key.clone(),
        value: value.clone(),
    }
}

fn error_result(group: &str, error: ApiError) -> DescribedGroup {
    DescribedGroup {
        error_code: error.code,
        error_message: error.message,
        group_id: group.to_owned(),
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for StreamsGroupDescribeRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<StreamsGroupDescribeResponse> {
        Some(StreamsGroupDescribeResponse {
            groups: self
                .group_ids
                .iter()
                .map(|group| error_result(group, code.into()))
                .collect(),
            ..Default::default()
        })
    }
}

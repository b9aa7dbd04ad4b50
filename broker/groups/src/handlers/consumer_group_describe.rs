//! ConsumerGroupDescribe (G-41).

use broker_requests::context::RequestContext;
use coordinator_core::DescribeConsumerGroup;
use coordinator_shard::encoding::group_by_topic_id;
use groups_core::{ConsumerGroupDescription, ConsumerMemberDescription, Partitions};
use ids::PartitionId;
use metadata::image::Image;
use metadata::security::{Operation, ResourceType};
use server::{ErrorResponse, authorized_operations};
use wire::ErrorCode;
use wire::messages::consumer_group_describe::{
    Assignment, ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, DescribedGroup, Member,
    TopicPartitions,
};

use super::api_error::ApiError;
use super::group;
use super::local::Local;
use super::rebalance_protocol::CONSUMER;

const CLASSIC_MEMBER: i8 = 0;
const CONSUMER_MEMBER: i8 = 1;

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    request: ConsumerGroupDescribeRequest,
) -> ConsumerGroupDescribeResponse {
    let mut groups = Vec::with_capacity(request.group_ids.len());
    for group in &request.group_ids {
        let mut described = describe(&ctx, group)
            .await
            .unwrap_or_else(|error| error_result(group, error));
        if request.include_authorized_operations && !described.error_code.is_error() {
            described.authorized_operations =
                authorized_operations::for_resource(&ctx, ResourceType::Group, group);
        }
        if !request.include_rebalance_details {
            remove_rebalance_details(&mut described);
        }
        groups.push(described);
    }
    ConsumerGroupDescribeResponse {
        groups,
        ..Default::default()
    }
}

async fn describe(ctx: &RequestContext, group: &str) -> Result<DescribedGroup, ApiError> {
    // Admin clients try this API first and fall back to DescribeGroups, so a rejection is not logged.
    CONSUMER.check_group(ctx, Operation::Describe, group)?;
    if group.is_empty() {
        return Err(ErrorCode::INVALID_GROUP_ID.into());
    }
    let found = group::call_coordinator(ctx, group, DescribeConsumerGroup(group.into())).await?;
    let found = found.ok_or_else(|| ApiError::group_not_found(group))?;
    let described = to_response(&ctx.image, group, found);
    let assignments = described
        .members
        .iter()
        .flat_map(|member| [&member.assignment, &member.target_assignment]);
    let topics = assignments.flat_map(|assignment| &assignment.topic_partitions);
    group::check_described_topics(ctx, group::dedup(topics.map(|topic| &topic.topic_name)))?;
    Ok(described)
}

/// Resets the Millrace extensions to their defaults, which are not sent.
fn remove_rebalance_details(group: &mut DescribedGroup) {
    group.assignment_delay_ms = -1;
    for member in &mut group.members {
        member.pending_revocation.clear();
        member.revoking_for_ms = -1;
        member.rebalance_timeout_left_ms = -1;
        member.session_timeout_left_ms = -1;
    }
}

fn to_response(image: &Image, group: &str, found: ConsumerGroupDescription) -> DescribedGroup {
    DescribedGroup {
        group_id: group.to_owned(),
        group_state: found.state.name().to_owned(),
        group_epoch: found.epoch.0,
        assignment_epoch: found.assignment_epoch.0,
        assignor_name: found.assignor.name().to_owned(),
        members: found
            .members
            .into_iter()
            .map(|member| to_member(image, member))
            .collect(),
        assignment_delay_ms: group::optional_millis(found.assignment_delay),
        ..Default::default()
    }
}

fn to_member(image: &Image, member: ConsumerMemberDescription) -> Member {
    let metadata = member.metadata;
    let current = member.current;
    Member {
        member_id: member.member.as_str().to_owned(),
        instance_id: metadata.instance.map(|instance| instance.as_str().to_owned()),
        rack_id: metadata.rack,
        member_epoch: current.epoch.0,
        client_id: metadata.client.id,
        client_host: metadata.client.host,
        subscribed_topic_names: metadata
            .topic_names
            .iter()
            .map(|name| name.as_str().to_owned())
            .collect(),
        subscribed_topic_regex: Some(metadata.regex.unwrap_or_default()),
        assignment: Assignment {
            topic_partitions: to_topics(image, &current.owned().collect::<Partitions>()),
        },
        target_assignment: Assignment {
            topic_partitions: to_topics(image, &*member.target),
        },
        member_type: if metadata.classic.is_some() {
            CLASSIC_MEMBER
        } else {
            CONSUMER_MEMBER
        },
        pending_revocation: to_topics(image, current.pending_revocation.keys()),
        revoking_for_ms: group::optional_millis(member.revoking_for),
        rebalance_timeout_left_ms: group::optional_millis(member.rebalance_timeout_left),
        session_timeout_left_ms: group::optional_millis(member.session_timeout_left),
    }
}

/// Leaves out the partitions of deleted topics.
fn to_topics<'a>(
    image: &Image,
    partitions: impl IntoIterator<Item = &'a PartitionId>,
) -> Vec<TopicPartitions> {
    let topics = group_by_topic_id(partitions)
        .into_iter()
        .filter_map(|(topic, partitions)| {
            Some(TopicPartitions {
                topic_id: topic.0,
                topic_name: image.topics.get(&topic)?.name.clone(),
                partitions,
            })
        });
    topics.collect()
}

fn error_result(group: &str, error: ApiError) -> DescribedGroup {
    DescribedGroup {
        error_code: error.code,
        error_message: error.message,
        group_id: group.to_owned(),
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for ConsumerGroupDescribeRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<ConsumerGroupDescribeResponse> {
        Some(ConsumerGroupDescribeResponse {
            groups: self
                .group_ids
                .iter()
                .map(|group| error_result(group, code.into()))
                .collect(),
            ..Default::default()
        })
    }
}

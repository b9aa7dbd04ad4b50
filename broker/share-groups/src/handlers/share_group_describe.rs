//! ShareGroupDescribe (G-41).

use std::sync::Arc;

use broker_groups::handlers::api_error::ApiError;
use broker_groups::handlers::group;
use broker_requests::context::RequestContext;
use coordinator_shard::encoding::group_by_topic_id;
use groups_core::ShareMemberDescription;
use metadata::image::Image;
use metadata::security::{Operation, ResourceType};
use server::{ErrorResponse, authorized_operations};
use wire::ErrorCode;
use wire::messages::share_group_describe::{
    Assignment, DescribedGroup, Member, ShareGroupDescribeRequest, ShareGroupDescribeResponse,
    TopicPartitions,
};

use super::access;
use super::local::Local;
use crate::registry::ShareRegistry;

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    share: Arc<ShareRegistry>,
    request: ShareGroupDescribeRequest,
) -> ShareGroupDescribeResponse {
    let mut groups = Vec::with_capacity(request.group_ids.len());
    for group in &request.group_ids {
        let mut described = describe(&ctx, &share, group)
            .await
            .unwrap_or_else(|error| error_result(group, error));
        if request.include_authorized_operations && !described.error_code.is_error() {
            described.authorized_operations =
                authorized_operations::for_resource(&ctx, ResourceType::Group, group);
        }
        groups.push(described);
    }
    ShareGroupDescribeResponse {
        groups,
        ..Default::default()
    }
}

async fn describe(
    ctx: &RequestContext,
    share: &Arc<ShareRegistry>,
    group: &str,
) -> Result<DescribedGroup, ApiError> {
    access::check_admin(ctx, share, Operation::Describe, group)?;
    let found = access::describe(ctx, group).await?;
    let found = found.ok_or_else(|| ApiError::group_not_found(group))?;
    let members: Vec<_> = found
        .members
        .into_iter()
        .map(|member| to_member(&ctx.image, member))
        .collect();
    let topics = members
        .iter()
        .flat_map(|member| &member.assignment.topic_partitions);
    group::check_described_topics(ctx, group::dedup(topics.map(|topic| &topic.topic_name)))?;
    Ok(DescribedGroup {
        group_id: group.to_owned(),
        group_state: found.state.to_owned(),
        group_epoch: found.epoch.0,
        assignment_epoch: found.assignment_epoch.0,
        assignor_name: "simple".to_owned(),
        members,
        ..Default::default()
    })
}

/// Leaves out the partitions of deleted topics.
fn to_member(image: &Image, member: ShareMemberDescription) -> Member {
    let topics = group_by_topic_id(&*member.current.partitions)
        .into_iter()
        .filter_map(|(topic, partitions)| {
            Some(TopicPartitions {
                topic_id: topic.0,
                topic_name: image.topics.get(&topic)?.name.clone(),
                partitions,
            })
        });
    Member {
        member_id: member.member.to_string(),
        rack_id: member.metadata.rack,
        member_epoch: member.current.epoch.0,
        client_id: member.metadata.client.id,
        client_host: member.metadata.client.host,
        subscribed_topic_names: member
            .metadata
            .topic_names
            .iter()
            .map(ToString::to_string)
            .collect(),
        assignment: Assignment {
            topic_partitions: topics.collect(),
        },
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

impl ErrorResponse<RequestContext, Local> for ShareGroupDescribeRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<ShareGroupDescribeResponse> {
        let groups = self
            .group_ids
            .iter()
            .map(|group| error_result(group, code.into()));
        Some(ShareGroupDescribeResponse {
            groups: groups.collect(),
            ..Default::default()
        })
    }
}

//! AlterShareGroupOffsets (H-15).

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_groups::handlers::api_error::ApiError;
use broker_groups::handlers::group;
use broker_requests::context::RequestContext;
use coordinator_core::AlterShareOffsets;
use ids::{Offset, PartitionId, PartitionIndex, Uuid};
use metadata::security::Operation;
use server::ErrorResponse;
use wire::ErrorCode;
use wire::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest as AlterRequest, AlterShareGroupOffsetsRequestTopic as RequestTopic,
    AlterShareGroupOffsetsResponse as AlterResponse,
    AlterShareGroupOffsetsResponsePartition as ResponsePartition,
    AlterShareGroupOffsetsResponseTopic as ResponseTopic,
};

use super::access;
use super::local::Local;
use crate::registry::ShareRegistry;

/// Handles the request.
pub async fn handle(ctx: RequestContext, share: Arc<ShareRegistry>, request: AlterRequest) -> AlterResponse {
    alter(&ctx, &share, &request).await.unwrap_or_else(error_response)
}

async fn alter(
    ctx: &RequestContext,
    share: &Arc<ShareRegistry>,
    request: &AlterRequest,
) -> Result<AlterResponse, ApiError> {
    let group = &request.group_id;
    access::check_admin(ctx, share, Operation::Read, group)?;
    let mut offsets = BTreeMap::new();
    let responses = request
        .topics
        .iter()
        .map(|topic| validate_topic(ctx, topic, &mut offsets))
        .collect();
    group::call_coordinator(ctx, group, AlterShareOffsets(group.as_str().into(), offsets)).await??;
    Ok(AlterResponse {
        responses,
        ..Default::default()
    })
}

/// Adds the valid partitions to `offsets`, and returns the topic's result for the case that they are stored.
fn validate_topic(
    ctx: &RequestContext,
    requested: &RequestTopic,
    offsets: &mut BTreeMap<PartitionId, Offset>,
) -> ResponseTopic {
    let is_authorized = ctx.authorize_topic(Operation::Read, &requested.topic_name);
    let topic = if is_authorized {
        ctx.image.topic_by_name(&requested.topic_name)
    } else {
        None
    };
    let partitions = requested.partitions.iter().map(|partition| {
        let index = PartitionIndex(partition.partition_index);
        let error = match topic.filter(|topic| topic.partitions.contains_key(&index)) {
            None if !is_authorized => ErrorCode::TOPIC_AUTHORIZATION_FAILED.into(),
            None => ApiError::new(
                ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
                "the topic or partition does not exist",
            ),
            Some(_) if partition.start_offset < 0 => {
                ApiError::new(ErrorCode::INVALID_REQUEST, "the start offset is negative")
            }
            Some(topic) => {
                offsets.insert(
                    PartitionId {
                        topic: topic.id,
                        index,
                    },
                    Offset(partition.start_offset),
                );
                ApiError::default()
            }
        };
        ResponsePartition {
            partition_index: index.0,
            error_code: error.code,
            error_message: error.message,
        }
    });
    ResponseTopic {
        topic_name: requested.topic_name.clone(),
        topic_id: topic.map_or(Uuid::ZERO, |topic| topic.id.0),
        partitions: partitions.collect(),
    }
}

fn error_response(error: ApiError) -> AlterResponse {
    AlterResponse {
        error_code: error.code,
        error_message: error.message,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for AlterRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<AlterResponse> {
        Some(error_response(code.into()))
    }
}

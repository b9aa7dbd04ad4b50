//! DeleteShareGroupOffsets (H-15).

use std::sync::Arc;

use broker_groups::handlers::api_error::ApiError;
use broker_groups::handlers::group;
use broker_requests::context::RequestContext;
use coordinator_core::DeleteShareOffsets;
use ids::{TopicId, Uuid};
use metadata::security::Operation;
use server::ErrorResponse;
use wire::ErrorCode;
use wire::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest as DeleteRequest, DeleteShareGroupOffsetsResponse as DeleteResponse,
    DeleteShareGroupOffsetsResponseTopic as ResponseTopic,
};

use super::access;
use super::local::Local;
use crate::registry::ShareRegistry;

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    share: Arc<ShareRegistry>,
    request: DeleteRequest,
) -> DeleteResponse {
    delete(&ctx, &share, &request)
        .await
        .unwrap_or_else(error_response)
}

async fn delete(
    ctx: &RequestContext,
    share: &Arc<ShareRegistry>,
    request: &DeleteRequest,
) -> Result<DeleteResponse, ApiError> {
    let group = &request.group_id;
    access::check_admin(ctx, share, Operation::Delete, group)?;
    let topics: Vec<_> = request
        .topics
        .iter()
        .map(|topic| resolve(ctx, &topic.topic_name))
        .collect();
    let ids = topics.iter().flatten().copied().collect();
    let deleted =
        group::call_coordinator(ctx, group, DeleteShareOffsets(group.as_str().into(), ids)).await??;
    let responses = request.topics.iter().zip(topics).map(|(requested, topic)| {
        let (topic_id, error) = match topic {
            Ok(id) if deleted.contains(&id) => (id.0, ApiError::default()),
            Ok(_) => (
                Uuid::ZERO,
                ApiError::new(
                    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
                    "the group has no offsets for the topic",
                ),
            ),
            Err(error) => (Uuid::ZERO, error),
        };
        ResponseTopic {
            topic_name: requested.topic_name.clone(),
            topic_id,
            error_code: error.code,
            error_message: error.message,
        }
    });
    Ok(DeleteResponse {
        responses: responses.collect(),
        ..Default::default()
    })
}

fn resolve(ctx: &RequestContext, name: &str) -> Result<TopicId, ApiError> {
    if !ctx.authorize_topic(Operation::Read, name) {
        return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED.into());
    }
    let topic = ctx
        .image
        .topic_by_name(name)
        .ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    Ok(topic.id)
}

fn error_response(error: ApiError) -> DeleteResponse {
    DeleteResponse {
        error_code: error.code,
        error_message: error.message,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for DeleteRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<DeleteResponse> {
        Some(error_response(code.into()))
    }
}

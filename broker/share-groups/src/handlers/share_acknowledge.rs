//! ShareAcknowledge (H-7 to H-9).

use std::sync::Arc;

use broker_groups::handlers::api_error::ApiError;
use broker_groups::handlers::group;
use broker_requests::context::RequestContext;
use ids::{PartitionId, PartitionIndex, TopicId};
use server::ErrorResponse;
use share_groups_core::SessionEpoch;
use wire::ErrorCode;
use wire::messages::share_acknowledge::{
    LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareAcknowledgeRequest, ShareAcknowledgeResponse,
    ShareAcknowledgeTopicResponse,
};

use super::access::LeaderHints;
use super::acknowledgements::{self, Parsed};
use super::local::Local;
use super::session;
use crate::registry::ShareRegistry;

/// Handles the request.
pub async fn handle(
    ctx: RequestContext,
    share: Arc<ShareRegistry>,
    request: ShareAcknowledgeRequest,
) -> ShareAcknowledgeResponse {
    acknowledge(&ctx, &share, &request)
        .await
        .unwrap_or_else(error_response)
}

async fn acknowledge(
    ctx: &RequestContext,
    share: &Arc<ShareRegistry>,
    request: &ShareAcknowledgeRequest,
) -> Result<ShareAcknowledgeResponse, ApiError> {
    let key = session::key(
        ctx,
        share,
        request.group_id.as_deref(),
        request.member_id.as_deref(),
    )?;
    let epoch = SessionEpoch(request.share_session_epoch);
    let session = session::resume(share, &key, epoch).map_err(session::api_error)?;
    let config = share.config(&ctx.image, &key.group);
    let results = acknowledgements::apply(ctx, share, &key, &config, parse(request)).await;
    if epoch == SessionEpoch::CLOSE {
        share.close_session(&session);
    }
    let mut responses: Vec<ShareAcknowledgeTopicResponse> = Vec::new();
    let mut hints = LeaderHints::default();
    for (id, error) in results {
        let (leader_id, leader_epoch) = hints.add(ctx, id, error.code);
        let partition = PartitionData {
            partition_index: id.index.0,
            error_code: error.code,
            error_message: error.message,
            current_leader: LeaderIdAndEpoch {
                leader_id,
                leader_epoch,
            },
        };
        match responses.last_mut().filter(|topic| topic.topic_id == id.topic.0) {
            Some(topic) => topic.partitions.push(partition),
            None => responses.push(ShareAcknowledgeTopicResponse {
                topic_id: id.topic.0,
                partitions: vec![partition],
            }),
        }
    }
    let endpoints = hints.endpoints(ctx).into_iter();
    Ok(ShareAcknowledgeResponse {
        acquisition_lock_timeout_ms: group::millis(config.delivery.lock_duration),
        responses,
        node_endpoints: endpoints
            .map(|(node_id, host, port, rack)| NodeEndpoint {
                node_id,
                host,
                port,
                rack,
            })
            .collect(),
        ..Default::default()
    })
}

fn parse(request: &ShareAcknowledgeRequest) -> Vec<(PartitionId, Parsed)> {
    let mut parsed = Vec::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            let id = PartitionId {
                topic: TopicId(topic.topic_id),
                index: PartitionIndex(partition.partition_index),
            };
            let batches = partition.acknowledgement_batches.iter();
            let batches = batches.map(|batch| {
                (
                    batch.first_offset,
                    batch.last_offset,
                    &batch.acknowledge_types[..],
                )
            });
            parsed.push((id, acknowledgements::parse(batches, request.is_renew_ack)));
        }
    }
    parsed
}

fn error_response(error: ApiError) -> ShareAcknowledgeResponse {
    ShareAcknowledgeResponse {
        error_code: error.code,
        error_message: error.message,
        ..Default::default()
    }
}

impl ErrorResponse<RequestContext, Local> for ShareAcknowledgeRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<ShareAcknowledgeResponse> {
        Some(error_response(code.into()))
    }
}

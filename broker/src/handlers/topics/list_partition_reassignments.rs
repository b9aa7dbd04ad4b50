//! ListPartitionReassignments: uses this broker's metadata image after it has caught up with the active controller
//! (R3.65).
//!
//! This module must not use an older image. A tool would mistake a reassignment that just started for a finished one.

use std::collections::{BTreeMap, BTreeSet};

use ids::BrokerId;
use metadata::image::Topic;
use metadata::security::Operation;
use wire::ErrorCode;
use wire::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest as Request, ListPartitionReassignmentsResponse as Response,
    OngoingPartitionReassignment, OngoingTopicReassignment,
};

use crate::controller_client::status;
use crate::errors;
use crate::handlers::context::{ErrorResponse, RequestContext};

/// Handles the request.
pub async fn handle(ctx: RequestContext, request: Request) -> Response {
    if !ctx.authorize_cluster(Operation::Describe) {
        return response(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let Ok(active) = status::query_active(&ctx.node.controllers).await else {
        return response(errors::TIMED_OUT);
    };
    ctx.node
        .wait_until_visible(active.committed_end, request.timeout_ms)
        .await;
    let image = ctx.with_latest_image().image;
    if image.next_offset.0 < active.committed_end {
        return response(errors::TIMED_OUT);
    }
    let mut requested: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
    for topic in request.topics.iter().flatten() {
        requested
            .entry(&topic.name)
            .or_default()
            .extend(&topic.partition_indexes);
    }
    let topics = match request.topics {
        None => image
            .topics
            .values()
            .filter_map(|topic| ongoing(topic, None))
            .collect(),
        Some(_) => requested
            .iter()
            .filter_map(|(name, only)| ongoing(image.topic_by_name(name)?, Some(only)))
            .collect(),
    };
    Response {
        topics,
        ..response(ErrorCode::NONE)
    }
}

fn ongoing(topic: &Topic, only: Option<&BTreeSet<i32>>) -> Option<OngoingTopicReassignment> {
    let numbers = |brokers: &[BrokerId]| brokers.iter().map(|broker| broker.0).collect();
    let partitions: Vec<_> = (topic.partitions.iter())
        .filter(|(index, state)| state.is_reassigning() && only.is_none_or(|only| only.contains(&index.0)))
        .map(|(index, state)| OngoingPartitionReassignment {
            partition_index: index.0,
            replicas: numbers(&state.replicas),
            adding_replicas: numbers(&state.adding_replicas),
            removing_replicas: numbers(&state.removing_replicas),
        })
        .collect();
    (!partitions.is_empty()).then(|| OngoingTopicReassignment {
        name: topic.name.clone(),
        partitions,
    })
}

fn response(error_code: ErrorCode) -> Response {
    Response {
        error_code,
        error_message: None,
        ..Default::default()
    }
}

impl ErrorResponse for Request {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<Response> {
        Some(response(code))
    }
}

//! ListPartitionReassignments: uses this node's metadata image after it has caught up with the active controller
//! (R3.65).
//!
//! This module must not use an older image. A tool would mistake a reassignment that just started for a finished one.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, PartitionId};
use metadata::image::{Image, Partition, Topic};
use metadata::security::Operation;
use wire::ErrorCode;
use wire::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest as Request, ListPartitionReassignmentsResponse as Response,
    OngoingPartitionReassignment, OngoingTopicReassignment,
};

use crate::context::{AdminContext, ErrorResponse};
use crate::errors;

/// Handles the request.
pub async fn handle(ctx: impl AdminContext, request: Request) -> Response {
    if !ctx.authorize_cluster(Operation::Describe) {
        return response(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let active = match ctx.active_controller_status().await {
        Ok(active) => active,
        Err(error) => return response(errors::code_for_forward_error(error)),
    };
    ctx.wait_until_visible(active.committed_end, request.timeout_ms)
        .await;
    let image = ctx.latest_image();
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
            .filter_map(|topic| ongoing(&image, topic, None))
            .collect(),
        Some(_) => requested
            .iter()
            .filter_map(|(name, only)| ongoing(&image, image.topic_by_name(name)?, Some(only)))
            .collect(),
    };
    Response {
        topics,
        ..response(ErrorCode::NONE)
    }
}

fn ongoing(image: &Image, topic: &Topic, only: Option<&BTreeSet<i32>>) -> Option<OngoingTopicReassignment> {
    let partitions: Vec<_> = (topic.partitions.iter())
        .filter(|(index, _)| only.is_none_or(|only| only.contains(&index.0)))
        .filter_map(|(index, state)| {
            let id = PartitionId {
                topic: topic.id,
                index: *index,
            };
            describe(image, id, state)
        })
        .collect();
    (!partitions.is_empty()).then(|| OngoingTopicReassignment {
        name: topic.name.clone(),
        partitions,
    })
}

/// The handover of a diskless partition looks like the replacement of its only replica.
fn describe(image: &Image, id: PartitionId, state: &Partition) -> Option<OngoingPartitionReassignment> {
    let numbers = |brokers: &[BrokerId]| brokers.iter().map(|broker| broker.0).collect::<Vec<_>>();
    if let Some(handover) = image.wal.running_handover(id)
        && handover.is_reassignment
    {
        return Some(OngoingPartitionReassignment {
            partition_index: id.index.0,
            replicas: [vec![handover.to.0], numbers(&state.replicas)].concat(),
            adding_replicas: vec![handover.to.0],
            removing_replicas: numbers(&state.replicas),
        });
    }
    state.is_reassigning().then(|| OngoingPartitionReassignment {
        partition_index: id.index.0,
        replicas: numbers(&state.replicas),
        adding_replicas: numbers(&state.adding_replicas),
        removing_replicas: numbers(&state.removing_replicas),
    })
}

fn response(error_code: ErrorCode) -> Response {
    Response {
        error_code,
        error_message: None,
        ..Default::default()
    }
}

impl<C: AdminContext> ErrorResponse<C> for Request {
    fn error_response(&self, _: &C, code: ErrorCode) -> Option<Response> {
        Some(response(code))
    }
}

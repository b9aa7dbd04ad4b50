//! ListPartitionReassignments: from this broker's image, once that has all that the active controller has committed (R3.65).
//!
//! Must not: answer from an older one. A tool would take a move that has just begun for one that is over.

use std::collections::{BTreeMap, BTreeSet};

use ids::BrokerId;
use metadata::access::Operation;
use metadata::image::Topic;
use wire::ErrorCode;
use wire::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest as Request, ListPartitionReassignmentsResponse as Response,
    OngoingPartitionReassignment, OngoingTopicReassignment,
};

use crate::controllers::status;
use crate::errors;
use crate::handlers::call::{Call, Refusable};

/// Answers the request.
pub async fn answer(call: Call, request: Request) -> Response {
    if !call.may_on_cluster(Operation::Describe) {
        return response(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    let Ok(active) = status::of_the_active(&call.node.controllers).await else {
        return response(errors::OUT_OF_TIME);
    };
    call.node
        .until_visible(active.committed_end, request.timeout_ms)
        .await;
    let image = call.renewed().image;
    if image.next_offset.0 < active.committed_end {
        return response(errors::OUT_OF_TIME);
    }
    let mut asked: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
    for topic in request.topics.iter().flatten() {
        asked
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
        Some(_) => asked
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

impl Refusable for Request {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<Response> {
        Some(response(code))
    }
}

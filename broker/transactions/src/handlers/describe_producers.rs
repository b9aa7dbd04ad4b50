//! DescribeProducers (D-3): the producer state of a local replica, leader or follower.

use broker_partitions::error_codes;
use broker_partitions::event::Event;
use broker_requests::context::RequestContext;
use broker_requests::partitions;
use ids::{PartitionId, PartitionIndex};
use local_log::ActiveProducer;
use metadata::image::Topic;
use metadata::security::Operation;
use server::{ErrorResponse, topic_names};
use tokio::sync::oneshot;
use wire::ErrorCode;
use wire::messages::describe_producers::{
    DescribeProducersRequest, DescribeProducersResponse, PartitionResponse, ProducerState, TopicRequest,
    TopicResponse,
};

use super::local::Local;

/// Handles the request. Repeated partitions are omitted because each result can be large.
pub async fn handle(ctx: RequestContext, request: DescribeProducersRequest) -> DescribeProducersResponse {
    let mut topics = Vec::with_capacity(request.topics.len());
    let mut named = std::collections::BTreeSet::new();
    for requested in &request.topics {
        let resolved = match resolve_topic(&ctx, &requested.name) {
            Ok(resolved) => resolved,
            Err((code, reason)) => {
                topics.push(topic_error(requested, code, Some(reason)));
                continue;
            }
        };
        let mut partitions = Vec::new();
        for &partition_index in requested
            .partition_indexes
            .iter()
            .filter(|index| named.insert((resolved.id, **index)))
        {
            let found = producers(&ctx, resolved, partition_index).await;
            partitions.push(PartitionResponse {
                partition_index,
                error_code: found.as_ref().err().copied().unwrap_or(ErrorCode::NONE),
                error_message: None,
                active_producers: found.into_iter().flatten().map(to_response).collect(),
            });
        }
        let name = requested.name.clone();
        topics.push(TopicResponse { name, partitions });
    }
    DescribeProducersResponse {
        topics,
        ..Default::default()
    }
}

fn resolve_topic<'a>(ctx: &'a RequestContext, name: &str) -> Result<&'a Topic, (ErrorCode, &'static str)> {
    if !topic_names::is_valid(name) {
        return Err((ErrorCode::INVALID_TOPIC_EXCEPTION, "invalid topic name"));
    }
    if !ctx.authorize_topic(Operation::Read, name) {
        return Err((
            ErrorCode::TOPIC_AUTHORIZATION_FAILED,
            "the client is not authorized to read this topic",
        ));
    }
    let found = ctx.image.topic_by_name(name).map(AsRef::as_ref);
    found.ok_or((ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, "the topic does not exist"))
}

async fn producers(
    ctx: &RequestContext,
    topic: &Topic,
    index: i32,
) -> Result<Vec<ActiveProducer>, ErrorCode> {
    let state = partitions::by_index(topic, index).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    let id = PartitionId {
        topic: topic.id,
        index: PartitionIndex(index),
    };
    let handle = ctx
        .node
        .partitions
        .find(id, state, ctx.node.id)
        .map_err(error_codes::code_for_unavailable)?;
    let (reply, receiver) = oneshot::channel();
    handle.lane.send(Event::DescribeProducers(id, reply));
    receiver.await.map_err(|_| ErrorCode::NOT_LEADER_OR_FOLLOWER)
}

fn to_response(producer: ActiveProducer) -> ProducerState {
    ProducerState {
        producer_id: producer.id.0,
        producer_epoch: producer.epoch.0.into(),
        last_sequence: producer.last_sequence.unwrap_or(-1),
        last_timestamp: producer.last_timestamp,
        coordinator_epoch: producer.coordinator_epoch.map_or(-1, |epoch| epoch.0),
        current_txn_start_offset: producer.txn_first_offset.map_or(-1, |first| first.0),
    }
}

fn topic_error(requested: &TopicRequest, error_code: ErrorCode, reason: Option<&str>) -> TopicResponse {
    let partition = |index: &i32| PartitionResponse {
        partition_index: *index,
        error_code,
        error_message: reason.map(str::to_owned),
        active_producers: Vec::new(),
    };
    TopicResponse {
        name: requested.name.clone(),
        partitions: requested.partition_indexes.iter().map(partition).collect(),
    }
}

impl ErrorResponse<RequestContext, Local> for DescribeProducersRequest {
    fn error_response(&self, _: &RequestContext, code: ErrorCode) -> Option<DescribeProducersResponse> {
        Some(DescribeProducersResponse {
            topics: self
                .topics
                .iter()
                .map(|requested| topic_error(requested, code, None))
                .collect(),
            ..Default::default()
        })
    }
}

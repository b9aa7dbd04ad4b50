//! DescribeProducers (D-3): what a replica here, leading or not, remembers of those who wrote to it.

use ids::{PartitionId, PartitionIndex};
use metadata::access::Operation;
use metadata::image::Topic;
use partition_log::ActiveProducer;
use tokio::sync::oneshot;
use wire::ErrorCode;
use wire::messages::describe_producers::{
    DescribeProducersRequest, DescribeProducersResponse, PartitionResponse, ProducerState, TopicRequest,
    TopicResponse,
};

use crate::errors;
use crate::handlers::call::{Call, Refusable};
use crate::handlers::{partitions, topic_names};
use crate::storage::event::Event;

/// Answers the request. A partition that is named again is left out: its answer may be long.
pub async fn answer(call: Call, request: DescribeProducersRequest) -> DescribeProducersResponse {
    let mut topics = Vec::with_capacity(request.topics.len());
    let mut named = std::collections::HashSet::new();
    for asked in &request.topics {
        let known = match known(&call, &asked.name) {
            Ok(known) => known,
            Err((code, why)) => {
                topics.push(refused(asked, code, Some(why)));
                continue;
            }
        };
        let mut partitions = Vec::new();
        for &partition_index in asked
            .partition_indexes
            .iter()
            .filter(|index| named.insert((known.id, **index)))
        {
            let found = producers(&call, known, partition_index).await;
            partitions.push(PartitionResponse {
                partition_index,
                error_code: found.as_ref().err().copied().unwrap_or(ErrorCode::NONE),
                error_message: None,
                active_producers: found.into_iter().flatten().map(shown).collect(),
            });
        }
        let name = asked.name.clone();
        topics.push(TopicResponse { name, partitions });
    }
    DescribeProducersResponse {
        topics,
        ..Default::default()
    }
}

fn known<'a>(call: &'a Call, name: &str) -> Result<&'a Topic, (ErrorCode, &'static str)> {
    if !topic_names::is_valid(name) {
        return Err((ErrorCode::INVALID_TOPIC_EXCEPTION, "no topic can have this name"));
    }
    if !call.may_with_topic(Operation::Read, name) {
        return Err((
            ErrorCode::TOPIC_AUTHORIZATION_FAILED,
            "the client may not read this topic",
        ));
    }
    let known = call.image.topic_by_name(name).map(AsRef::as_ref);
    known.ok_or((ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, "there is no such topic"))
}

async fn producers(call: &Call, topic: &Topic, index: i32) -> Result<Vec<ActiveProducer>, ErrorCode> {
    let state = partitions::numbered(topic, index).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
    let id = PartitionId {
        topic: topic.id,
        index: PartitionIndex(index),
    };
    let hosted = call
        .node
        .partitions
        .find(id, state, call.node.id)
        .map_err(errors::of_absence)?;
    let (reply, answered) = oneshot::channel();
    hosted.lane.send(Event::Producers(id, reply));
    answered.await.map_err(|_| ErrorCode::NOT_LEADER_OR_FOLLOWER)
}

fn shown(producer: ActiveProducer) -> ProducerState {
    ProducerState {
        producer_id: producer.id.0,
        producer_epoch: producer.epoch.0.into(),
        last_sequence: producer.last_sequence.unwrap_or(-1),
        last_timestamp: producer.last_timestamp,
        coordinator_epoch: producer.coordinator_epoch.map_or(-1, |epoch| epoch.0),
        current_txn_start_offset: producer.txn_first_offset.map_or(-1, |first| first.0),
    }
}

fn refused(asked: &TopicRequest, error_code: ErrorCode, why: Option<&str>) -> TopicResponse {
    let partition = |index: &i32| PartitionResponse {
        partition_index: *index,
        error_code,
        error_message: why.map(str::to_owned),
        active_producers: Vec::new(),
    };
    TopicResponse {
        name: asked.name.clone(),
        partitions: asked.partition_indexes.iter().map(partition).collect(),
    }
}

impl Refusable for DescribeProducersRequest {
    fn refused(&self, _: &Call, code: ErrorCode) -> Option<DescribeProducersResponse> {
        Some(DescribeProducersResponse {
            topics: self
                .topics
                .iter()
                .map(|asked| refused(asked, code, None))
                .collect(),
            ..Default::default()
        })
    }
}

//! The fake broker's responses about records: partition 0 of `orders` holds one record, partition 1 has no leader, and
//! all writes fail.

use bytes::Bytes;
use wire::batch::BatchBuilder;
use wire::codec::Codec;
use wire::messages::fetch::{FetchPartition, FetchTopic, FetchableTopicResponse, PartitionData};
use wire::messages::list_offsets::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use wire::messages::produce::{PartitionProduceData, PartitionProduceResponse, TopicProduceResponse};
use wire::messages::{
    FetchRequest, FetchResponse, JoinGroupResponse, ListOffsetsRequest, ListOffsetsResponse, ProduceRequest,
    ProduceResponse,
};
use wire::{ErrorCode, Records};

/// Rejects every join, as when the coordinator cannot write.
pub fn join_failure() -> JoinGroupResponse {
    JoinGroupResponse {
        error_code: ErrorCode::COORDINATOR_NOT_AVAILABLE,
        ..Default::default()
    }
}

/// Rejects every write with NOT_ENOUGH_REPLICAS.
pub fn produce_failure(request: &ProduceRequest) -> ProduceResponse {
    let partition = |partition: &PartitionProduceData| PartitionProduceResponse {
        index: partition.index,
        error_code: ErrorCode::NOT_ENOUGH_REPLICAS,
        base_offset: -1,
        ..Default::default()
    };
    let responses = request.topic_data.iter().map(|topic| TopicProduceResponse {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partition_responses: topic.partition_data.iter().map(partition).collect(),
    });
    ProduceResponse {
        responses: responses.collect(),
        ..Default::default()
    }
}

/// Each partition begins at 0 and ends at 1. The leader of a temporary topic is never ready.
pub fn list_offsets(request: &ListOffsetsRequest) -> ListOffsetsResponse {
    let topics = request.topics.iter().map(|topic| ListOffsetsTopicResponse {
        name: topic.name.clone(),
        partitions: topic
            .partitions
            .iter()
            .map(|partition| ListOffsetsPartitionResponse {
                partition_index: partition.partition_index,
                offset: if partition.timestamp == -1 { 1 } else { 0 },
                error_code: if topic.name.starts_with("millrace-bench-") {
                    ErrorCode::NOT_LEADER_OR_FOLLOWER
                } else {
                    ErrorCode::NONE
                },
                ..Default::default()
            })
            .collect(),
    });
    ListOffsetsResponse {
        topics: topics.collect(),
        ..Default::default()
    }
}

/// Returns the single record `v` at offset 0 and nothing after it. A fetch at offset 7 fails with a storage error.
pub fn fetch(request: &FetchRequest) -> FetchResponse {
    let partition = |partition: &FetchPartition| {
        let mut batch = BatchBuilder::new(Codec::None);
        batch.append(1000, None, Some(b"v"), &[]);
        let bytes = match partition.fetch_offset {
            0 => Bytes::from(batch.build().to_vec()),
            _ => Bytes::new(),
        };
        let error_code = match partition.fetch_offset {
            7 => ErrorCode::KAFKA_STORAGE_ERROR,
            _ => ErrorCode::NONE,
        };
        PartitionData {
            error_code,
            partition_index: partition.partition,
            high_watermark: 1,
            last_stable_offset: 1,
            records: Records::Bytes(bytes),
            ..Default::default()
        }
    };
    let topic = |topic: &FetchTopic| FetchableTopicResponse {
        topic: topic.topic.clone(),
        topic_id: topic.topic_id,
        partitions: topic.partitions.iter().map(partition).collect(),
    };
    FetchResponse {
        responses: request.topics.iter().map(topic).collect(),
        ..Default::default()
    }
}

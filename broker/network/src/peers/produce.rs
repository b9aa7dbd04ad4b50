//! The Produce requests with which a broker writes to a topic itself.

use std::ops::RangeInclusive;

use bytes::Bytes;
use local_log::TopicPartition;
use wire::messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use wire::{ApiKey, ErrorCode};

use super::queues::PeerRequest;

const REPLICATION_TIMEOUT_MS: i32 = 5_000;

/// A call that appends a batch to a partition, and waits for its replication.
pub struct ProduceBatch {
    pub destination: TopicPartition,
    pub batch: Bytes,
}

impl PeerRequest for ProduceBatch {
    type Request = ProduceRequest;
    type Output = ErrorCode;
    const API: ApiKey = ApiKey::Produce;
    const VERSIONS: RangeInclusive<i16> = 9..=12;

    /// A request may name a partition only once.
    fn can_join(&self, _: &Self) -> bool {
        false
    }

    fn build_request(all: &[Self]) -> ProduceRequest {
        let topics = all.iter().map(|call| TopicProduceData {
            name: call.destination.topic.clone(),
            partition_data: vec![PartitionProduceData {
                index: call.destination.partition,
                records: call.batch.clone().into(),
            }],
            ..Default::default()
        });
        ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: REPLICATION_TIMEOUT_MS,
            topic_data: topics.collect(),
        }
    }

    fn parse_response(_: &[Self], response: ProduceResponse) -> Vec<ErrorCode> {
        let partitions = response
            .responses
            .iter()
            .flat_map(|topic| &topic.partition_responses);
        partitions.map(|partition| partition.error_code).collect()
    }
}

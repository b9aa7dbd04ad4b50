//! The Kafka protocol of the source, as far as a mirror's fetchers use it. The source has no fetch sessions.
//!
//! It does not list its topics or groups: the operator of a run follows the topic, so that it can choose its storage mode.

use std::time::Duration;

use bytes::Bytes;
use ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId};
use mirror::{Fetched, Problem, SourceLeader};
use wire::messages::api_versions::{ApiVersionRange, ApiVersionsResponse};
use wire::messages::describe_configs::{
    DescribeConfigsResourceResult, DescribeConfigsResponse, DescribeConfigsResult,
};
use wire::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchableTopicResponse, PartitionData,
};
use wire::messages::list_offsets::{
    ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use wire::messages::metadata::{
    MetadataRequest, MetadataResponse, MetadataResponseBroker, MetadataResponsePartition,
    MetadataResponseTopic,
};
use wire::{ApiKey, ErrorCode, Message, Reader, RequestHeader};

use super::source::Source;
use crate::frames;
use crate::message::MIRRORED;
use crate::rng::Rng;

/// The host name of the source's brokers, and the source's cluster ID.
pub const HOST: &str = "source";

/// The time for which a fetch without records waits.
const FETCH_WAIT: Duration = Duration::from_millis(60);
/// The ListOffsets timestamp for the log start offset.
const EARLIEST: i64 = -2;

/// Returns a broker's response to a request, if it has one, and the time that the response takes.
pub fn respond(
    source: &Source,
    broker: BrokerId,
    frame: Bytes,
    now: Duration,
    rng: &mut Rng,
) -> (Option<Bytes>, Duration) {
    let latency_max = Duration::from_millis(*rng.pick(&[1, 5, 20, 20, 300]));
    let mut latency = rng.duration(Duration::ZERO, latency_max);
    let (header, body) = frames::split_request(frame);
    let view = BrokerView { source, broker, now };
    let response = match header.api_key {
        ApiKey::ApiVersions => Some(encode(&header, &api_versions())),
        ApiKey::Metadata => {
            let request: MetadataRequest = decode(&header, body);
            request.topics.map(|_| encode(&header, &view.metadata(rng)))
        }
        ApiKey::DescribeConfigs => Some(encode(&header, &view.configs())),
        ApiKey::ListOffsets => Some(encode(&header, &view.list_offsets(&decode(&header, body)))),
        _ => {
            let response = view.fetch(&decode(&header, body), rng);
            let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
            if partitions.all(|partition| partition.records.size() == 0) {
                latency += FETCH_WAIT;
            }
            Some(encode(&header, &response))
        }
    };
    (response, latency)
}

fn decode<M: Message>(header: &RequestHeader, mut body: Reader) -> M {
    M::decode(header.api_version, &mut body).expect("a mirror's request must decode")
}

fn encode<M: Message>(header: &RequestHeader, response: &M) -> Bytes {
    let encoded = wire::frame::response(
        header.api_key,
        header.api_version,
        header.correlation_id,
        response,
    );
    frames::flatten(encoded.expect("a response must fit its version"))
}

fn api_versions() -> ApiVersionsResponse {
    let apis = [
        ApiKey::Fetch,
        ApiKey::ListOffsets,
        ApiKey::Metadata,
        ApiKey::DescribeConfigs,
    ];
    let ranges = apis.map(|api| ApiVersionRange {
        api_key: api.code(),
        min_version: api.versions().start().0,
        max_version: api.versions().end().0,
    });
    ApiVersionsResponse {
        api_keys: ranges.into(),
        ..Default::default()
    }
}

/// The source as one of its brokers sees it.
struct BrokerView<'a> {
    source: &'a Source,
    broker: BrokerId,
    now: Duration,
}

impl BrokerView<'_> {
    fn metadata(&self, rng: &mut Rng) -> MetadataResponse {
        let brokers = (0..3).map(|id| MetadataResponseBroker {
            node_id: id,
            host: HOST.to_owned(),
            port: 9092 + id,
            rack: None,
        });
        let partitions = (0..self.source.partition_count()).map(|index| {
            let leader = self
                .source
                .advertised_leader(PartitionIndex(index), self.now, rng);
            MetadataResponsePartition {
                partition_index: index,
                leader_id: leader.map_or(-1, |leader| leader.broker.0),
                leader_epoch: leader.map_or(-1, |leader| leader.epoch.0),
                ..Default::default()
            }
        });
        let topic = MetadataResponseTopic {
            name: Some(MIRRORED.to_owned()),
            topic_id: self.source.topic_id.0,
            partitions: partitions.collect(),
            ..Default::default()
        };
        MetadataResponse {
            brokers: brokers.collect(),
            cluster_id: Some(HOST.to_owned()),
            topics: vec![topic],
            ..Default::default()
        }
    }

    fn configs(&self) -> DescribeConfigsResponse {
        let retention = DescribeConfigsResourceResult {
            name: "delete.retention.ms".to_owned(),
            value: Some(self.source.tombstone_retention().as_millis().to_string()),
            ..Default::default()
        };
        let topic = DescribeConfigsResult {
            resource_name: MIRRORED.to_owned(),
            configs: vec![retention],
            ..Default::default()
        };
        DescribeConfigsResponse {
            results: vec![topic],
            ..Default::default()
        }
    }

    fn log(
        &self,
        topic: TopicId,
        index: i32,
        epoch: i32,
    ) -> Result<&super::leader_log::LeaderLog, ErrorCode> {
        let leader = SourceLeader {
            broker: self.broker,
            epoch: LeaderEpoch(epoch),
        };
        let log = self
            .source
            .served_log((Some(topic), PartitionIndex(index)), leader, self.now);
        log.map_err(|problem| match problem {
            Problem::Missing => ErrorCode::UNKNOWN_TOPIC_ID,
            _ => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        })
    }

    fn list_offsets(&self, request: &ListOffsetsRequest) -> ListOffsetsResponse {
        let requested = request.topics.iter().flat_map(|topic| &topic.partitions);
        let partitions = requested.map(|partition| {
            let mut response = ListOffsetsPartitionResponse {
                partition_index: partition.partition_index,
                ..Default::default()
            };
            match self.log(
                self.source.topic_id,
                partition.partition_index,
                partition.current_leader_epoch,
            ) {
                Ok(log) if partition.timestamp == EARLIEST => response.offset = log.offsets.start.0,
                Ok(log) => response.offset = log.offsets.end.0,
                Err(code) => response.error_code = code,
            }
            response
        });
        let topic = ListOffsetsTopicResponse {
            name: MIRRORED.to_owned(),
            partitions: partitions.collect(),
        };
        ListOffsetsResponse {
            topics: vec![topic],
            ..Default::default()
        }
    }

    fn fetch(&self, request: &FetchRequest, rng: &mut Rng) -> FetchResponse {
        let topics = request.topics.iter().map(|topic| {
            let partitions = topic
                .partitions
                .iter()
                .map(|partition| self.read(TopicId(topic.topic_id), partition, rng));
            FetchableTopicResponse {
                topic_id: topic.topic_id,
                partitions: partitions.collect(),
                ..Default::default()
            }
        });
        FetchResponse {
            responses: topics.collect(),
            ..Default::default()
        }
    }

    fn read(&self, topic: TopicId, fetch: &FetchPartition, rng: &mut Rng) -> PartitionData {
        let mut data = PartitionData {
            partition_index: fetch.partition,
            ..Default::default()
        };
        let last_epoch = (fetch.last_fetched_epoch >= 0).then_some(LeaderEpoch(fetch.last_fetched_epoch));
        let log = self.log(topic, fetch.partition, fetch.current_leader_epoch);
        match log.map(|log| log.fetch(Offset(fetch.fetch_offset), last_epoch, *rng.pick(&[1, 250, 700]))) {
            Ok(Fetched::Batches(batches, offsets)) => {
                data.records = batches.into();
                data.log_start_offset = offsets.log_start.0;
                data.last_stable_offset = offsets.last_stable.0;
                data.high_watermark = offsets.high_watermark.0;
            }
            Ok(Fetched::Diverging(end)) => {
                data.diverging_epoch.epoch = fetch.last_fetched_epoch;
                data.diverging_epoch.end_offset = end.0;
            }
            Ok(Fetched::OutOfRange) => data.error_code = ErrorCode::OFFSET_OUT_OF_RANGE,
            Err(code) => data.error_code = code,
        }
        data
    }
}

//! Finds out what a cluster serves by sending every request to every broker, so that no metadata decides the result.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use ids::{Offset, PartitionId};
use wire::batch::BatchBuilder;
use wire::codec::Codec;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use wire::{ApiVersion, Request};

use super::{World, WorldEvent};
use crate::client::decode_records;
use crate::frames;
use crate::message::{CallKey, NodeId, NodeRequest, NodeResponse};
use crate::node::Input;

const PROBE: NodeId = NodeId::Client(998);
const PRODUCE_VERSION: i16 = 13;
/// The last version before consumers could read from followers.
const FETCH_VERSION: i16 = 10;
const REQUEST_TIMEOUT_MS: i32 = 700;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
const STEP: Duration = Duration::from_millis(10);
/// Records in the object store take several fetches.
const FETCHES_MAX: usize = 50;

/// The values of the records of each partition.
pub(super) type Records = BTreeMap<PartitionId, BTreeSet<Vec<u8>>>;

impl World {
    /// Lets time pass, and returns the responses that the probe has received.
    pub(super) fn run_for(&mut self, time: Duration) -> Vec<(CallKey, NodeResponse)> {
        let end = self.now + time;
        let mut responses = Vec::new();
        while let Some((at, event)) = self.queue.pop_due(end) {
            self.now = self.now.max(at);
            self.stats.events += 1;
            match event {
                WorldEvent::Response(call, response) if call.caller == PROBE => {
                    responses.push((call, response))
                }
                event => self.dispatch(event),
            }
        }
        self.now = end;
        responses
    }

    /// Writes a record to every partition with `acks=all`, and returns the partitions that acknowledge it.
    pub(super) fn write_everywhere(&mut self, value: &[u8]) -> BTreeSet<PartitionId> {
        let mut builder = BatchBuilder::new(Codec::None);
        builder.append(self.sim_time(0).wall_ms, None, Some(value), &[]);
        let batch = builder.build();
        let request = |id: PartitionId| ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: REQUEST_TIMEOUT_MS,
            topic_data: vec![TopicProduceData {
                name: String::new(),
                topic_id: id.topic.0,
                partition_data: vec![PartitionProduceData {
                    index: id.index.0,
                    records: batch.clone().into(),
                }],
            }],
        };
        let requests = self
            .latest_image
            .partitions()
            .map(|(id, _)| (id, request(id)))
            .collect();
        let responses = self.send_to_all(PRODUCE_VERSION, requests).into_iter();
        responses
            .filter(|(_, response)| !response.responses[0].partition_responses[0].error_code.is_error())
            .map(|(id, _)| id)
            .collect()
    }

    /// Reads every partition that a broker serves, up to its high watermark.
    pub(super) fn read_everything(&mut self) -> Records {
        let mut records = Records::new();
        let mut pending = BTreeMap::from_iter(self.latest_image.partitions().map(|(id, _)| (id, Offset(0))));
        for _ in 0..FETCHES_MAX {
            let positions = std::mem::take(&mut pending);
            let requests = positions
                .iter()
                .map(|(id, from)| (*id, self.fetch_request(*id, *from)));
            for (id, mut response) in self.send_to_all(FETCH_VERSION, requests.collect()) {
                let fetched = response.responses.swap_remove(0).partitions.swap_remove(0);
                if fetched.error_code.is_error() {
                    continue;
                }
                let batches = fetched.records.bytes().cloned().unwrap_or_default();
                let (found, next) = decode_records(id, positions[&id], batches);
                records
                    .entry(id)
                    .or_default()
                    .extend(found.into_iter().map(|record| record.payload));
                if next.0 < fetched.high_watermark {
                    pending.insert(id, next);
                }
            }
        }
        records
    }

    fn fetch_request(&self, id: PartitionId, from: Offset) -> FetchRequest {
        FetchRequest {
            max_wait_ms: 100,
            min_bytes: 1,
            max_bytes: 1 << 20,
            topics: vec![FetchTopic {
                topic: self.latest_image.topics[&id.topic].name.clone(),
                partitions: vec![FetchPartition {
                    partition: id.index.0,
                    fetch_offset: from.0,
                    partition_max_bytes: 1 << 20,
                    ..Default::default()
                }],
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    /// Sends each request to every running broker, and returns the responses that arrive in time.
    fn send_to_all<R: Request>(
        &mut self,
        version: i16,
        requests: Vec<(PartitionId, R)>,
    ) -> Vec<(PartitionId, R::Response)> {
        let running = self.brokers.iter().filter(|(_, slot)| slot.process.is_some());
        let running = Vec::from_iter(running.map(|(id, _)| NodeId::Broker(*id)));
        let mut pending = BTreeMap::new();
        for (id, request) in requests {
            let frame: Bytes = frames::request(version, &request);
            for broker in &running {
                self.stats.events += 1;
                let call = CallKey {
                    caller: PROBE,
                    number: self.stats.events,
                };
                pending.insert(call, id);
                self.deliver_to_node(*broker, Input::Request(call, NodeRequest::Kafka(frame.clone())));
            }
        }
        let deadline = self.now + RESPONSE_TIMEOUT;
        let mut responses = Vec::new();
        while !pending.is_empty() && self.now < deadline {
            for (call, response) in self.run_for(STEP) {
                if let (Some(id), NodeResponse::Kafka(Some(frame))) = (pending.remove(&call), response) {
                    let parsed = wire::frame::parse_response::<R>(ApiVersion(version), frame);
                    responses.push((id, parsed.expect("a response must decode").1));
                }
            }
        }
        responses
    }
}

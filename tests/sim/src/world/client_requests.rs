//! Single requests of a client that is not a node: DeleteRecords, and a write that the broker must reject.

use bytes::Bytes;
use ids::{BrokerId, Offset, PartitionId};
use wire::batch::BatchBuilder;
use wire::codec::Codec;
use wire::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};

use super::World;
use crate::coverage::Mark;
use crate::frames;
use crate::message::{NodeId, NodeRequest};
use crate::observation::Observation;
use crate::plan::Fault;
use crate::rng::Rng;
use crate::store::TieringEvent;

const TIMEOUT_MS: i32 = 1500;

impl World {
    /// Deletes the records of a plain partition up to a random committed offset, which may be within a batch.
    pub(super) fn delete_records(&mut self, fault: Fault) -> Option<String> {
        if !self.plan.deletes_plain_records() {
            return None;
        }
        let mut rng = Rng::new(fault.entropy, "delete-records");
        let (partition, leader) = self.pick_led_partition(&self.live_partitions(), &mut rng)?;
        let bounds = self.log_of(leader, partition)?.bounds();
        let behind = rng.between(0, 30).saturating_sub(10);
        let before = bounds.high_watermark.0.saturating_sub_unsigned(behind).max(0);
        let request = DeleteRecordsRequest {
            topics: vec![DeleteRecordsTopic {
                name: self.latest_image.topics[&partition.topic].name.clone(),
                partitions: vec![DeleteRecordsPartition {
                    partition_index: partition.index.0,
                    offset: before,
                }],
            }],
            timeout_ms: TIMEOUT_MS,
        };
        self.observe(&Observation::Tiering(TieringEvent::RecordsDeleted(
            partition,
            Offset(before),
        )));
        self.send_frame(leader, frames::request(2, &request));
        Some(format!(
            "a client deletes the records of {partition} below {before}"
        ))
    }

    /// Sends a batch to a leader that knows that its topic is a mirror's. `MirrorIsSourceHistory` would find it in the log.
    pub(super) fn write_to_mirror(&mut self, fault: Fault) -> Option<String> {
        let mut rng = Rng::new(fault.entropy, "write-to-mirror");
        let (partition, leader) = self.pick_led_partition(&self.mirror_partitions(), &mut rng)?;
        let image = self.brokers[&leader.0].process.as_ref()?.image();
        // A promotion must not overtake the request.
        let may_be_promoted = self.plan.mirror?.promoted_at.is_some();
        if !image.mirrors.is_read_only(partition.topic)
            || may_be_promoted
            || self.unaccepted_rollback.is_some()
        {
            return None;
        }
        let mut builder = BatchBuilder::new(Codec::None);
        builder.append(self.sim_time(0).wall_ms, None, Some(b"not from the source"), &[]);
        let request = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: TIMEOUT_MS,
            topic_data: vec![TopicProduceData {
                name: String::new(),
                topic_id: partition.topic.0,
                partition_data: vec![PartitionProduceData {
                    index: partition.index.0,
                    records: builder.build().into(),
                }],
            }],
        };
        self.send_frame(leader, frames::request(13, &request));
        self.coverage.hit(Mark::WriteSentToMirror);
        Some(format!("a producer writes to the mirrored partition {partition}"))
    }

    /// Picks a partition whose leader handles a request at once. A paused one might handle it in another state.
    fn pick_led_partition(
        &self,
        partitions: &[PartitionId],
        rng: &mut Rng,
    ) -> Option<(PartitionId, BrokerId)> {
        if partitions.is_empty() {
            return None;
        }
        let partition = *rng.pick(partitions);
        let leader = self.latest_image.partition(partition)?.leader?;
        (self.brokers[&leader.0].paused_until <= self.now).then_some((partition, leader))
    }

    fn send_frame(&mut self, broker: BrokerId, frame: Bytes) {
        self.send_request(NodeId::Broker(broker.0), NodeRequest::Kafka(frame));
    }
}

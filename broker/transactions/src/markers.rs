//! Sends transaction markers from a coordinator to the partition leaders, and appends them there (T-28, T-29).
//!
//! This module must not report a marker as written before the whole ISR has it.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use broker_coordinator::{CoordinatorHandle, convert};
use broker_core::outage::Activity;
use broker_core::produce::{Acks, ProduceRefusal};
use broker_network::peers::PeerQueues;
use broker_network::peers::broker_client::BrokerAddress;
use broker_partitions::delayed_produce::{AppendState, DelayedProduce};
use broker_partitions::error_codes;
use broker_partitions::event::{AppendOptions, Event};
use broker_state::Node;
use coordinator_core::{CompleteTxn, GROUP_METADATA_TOPIC};
use futures::future::join_all;
use groups_core::error_codes::code_for_group_marker;
use ids::{BrokerId, PartitionId, PartitionIndex};
use local_log::AppendOrigin;
use metadata::image::Image;
use tracing::warn;
use transactions_core::error_codes::UNREACHABLE;
use transactions_core::{MarkerRequest, MarkerResult, TopicPartition, TransactionalId, TxnMarker};
use wire::ErrorCode;

use crate::peers::{PartitionErrors, WriteMarkers};

/// The maximum wait for a marker to replicate. The sender then retries.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(5);

/// Sends the markers of this broker's coordinators.
pub struct MarkerSender {
    node: Arc<Node>,
    peers: PeerQueues<WriteMarkers>,
}

impl MarkerSender {
    /// Connections are opened on first use.
    pub fn new(node: &Arc<Node>) -> MarkerSender {
        MarkerSender {
            node: Arc::clone(node),
            peers: PeerQueues::new(&node.connector),
        }
    }

    /// Sends markers to the partition leaders and reports each leader's result to the coordinator. Must be called inside
    /// the runtime.
    pub fn send(self: &Arc<Self>, marker_request: MarkerRequest, coordinator_handle: &CoordinatorHandle) {
        let node = &self.node;
        let image = Arc::clone(&node.published.load().image);
        let id = marker_request.id.clone();
        let marker = marker_request.marker;
        let routes = transactions_core::route_markers(&image, marker_request);
        if let Some(unsent) = routes.unsent {
            if let Some((topic, index)) = unsent.failed.first() {
                let error = format!("a transaction marker waits for {topic}-{index}, which has no leader");
                node.outages()
                    .record(coordinator_handle.partition(), Activity::Coordinate, error);
            }
            coordinator_handle.on_markers_written(unsent);
        }
        for (leader, partitions) in routes.leaders {
            let sender = Arc::clone(self);
            let image = Arc::clone(&image);
            let id = id.clone();
            let coordinator_handle = coordinator_handle.clone();
            task::detach(async move {
                let node = &sender.node;
                let write = sender.write_to_leader(&image, leader, WriteMarkers(marker, partitions.clone()));
                let source = coordinator_handle.partition();
                let began = node.now();
                let report = |partitions, codes: &PartitionErrors| {
                    let result = to_marker_result(id.clone(), partitions, codes);
                    if let Some(failed @ (topic, index)) = result.failed.first() {
                        let code = codes.get(failed).copied().unwrap_or(UNREACHABLE);
                        let error = format!("a transaction marker for {topic}-{index} fails with {code}");
                        node.outages()
                            .record_wait(source, Activity::Coordinate, error.into(), began);
                    }
                    coordinator_handle.on_markers_written(result);
                };
                let work = await_markers(node, leader, partitions, write, report);
                let error = "a transaction marker waits for the leader of its partition";
                node.outages()
                    .watch(source, Activity::Coordinate, error, work)
                    .await;
            });
        }
    }

    async fn write_to_leader(
        &self,
        image: &Image,
        leader: BrokerId,
        markers: WriteMarkers,
    ) -> PartitionErrors {
        let node = &self.node;
        if leader == node.id {
            let codes = write_local(node, image, markers.0, &markers.1).await;
            return markers.1.into_iter().zip(codes).collect();
        }
        match BrokerAddress::from_image(image, leader, &node.settings.inter_broker_listener) {
            Some(address) => self
                .peers
                .call(address, markers, 2 * REPLICATION_TIMEOUT)
                .await
                .unwrap_or_default(),
            None => PartitionErrors::new(),
        }
    }
}

/// Reports each partition once: with the leader's response, or without one as soon as another broker leads it. The other
/// partitions keep waiting, because a marker that is sent twice could end the producer's next transaction.
async fn await_markers(
    node: &Node,
    leader: BrokerId,
    mut waiting: Vec<TopicPartition>,
    write: impl Future<Output = PartitionErrors>,
    report: impl Fn(Vec<TopicPartition>, &PartitionErrors),
) {
    let mut write = pin!(write);
    while !waiting.is_empty() {
        let has_moved = |image: &Image, partition: &TopicPartition| {
            !transactions_core::is_led_by(image, partition, leader)
        };
        let codes = tokio::select! {
            biased;
            codes = &mut write => Some(codes),
            () = node.wait_for_image(|image| waiting.iter().any(|pending| has_moved(image, pending))) => None,
        };
        if let Some(codes) = codes {
            return report(waiting, &codes);
        }
        let image = Arc::clone(&node.published.load().image);
        let moved = waiting
            .extract_if(.., |pending| has_moved(&image, pending))
            .collect();
        report(moved, &PartitionErrors::new());
    }
}

fn to_marker_result(
    id: TransactionalId,
    partitions: Vec<TopicPartition>,
    codes: &PartitionErrors,
) -> MarkerResult {
    let is_done = |partition: &TopicPartition| match codes.get(partition).copied() {
        Some(ErrorCode::NONE) => true,
        // A later coordinator or an operator already ended this transaction. Retrying cannot succeed.
        Some(ErrorCode::INVALID_PRODUCER_EPOCH) => {
            warn!(
                transactional_id = id.as_str(),
                topic = partition.0.as_str(),
                partition = partition.1,
                "skipping a transaction marker: the partition already has a later transaction from this producer"
            );
            true
        }
        _ => false,
    };
    let (done, failed) = partitions.into_iter().partition(is_done);
    MarkerResult { id, done, failed }
}

/// Writes a marker to partitions that this broker leads. Returns one code per partition, in order.
pub async fn write_local(
    node: &Node,
    image: &Image,
    marker: TxnMarker,
    partitions: &[TopicPartition],
) -> Vec<ErrorCode> {
    join_all(
        partitions
            .iter()
            .map(|partition| write_one(node, image, marker, partition)),
    )
    .await
}

async fn write_one(
    node: &Node,
    image: &Image,
    marker: TxnMarker,
    (topic, index): &TopicPartition,
) -> ErrorCode {
    let partition_id = image.topic_by_name(topic.as_str()).map(|topic| PartitionId {
        topic: topic.id,
        index: PartitionIndex(*index),
    });
    let Some(handle) = partition_id.and_then(|partition_id| node.partitions.get(partition_id)) else {
        return ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
    };
    if topic.as_str() == GROUP_METADATA_TOPIC {
        return write_via_group_coordinator(node, handle.id, marker).await;
    }
    let (batch, part) = convert::marker_batch(marker, node.clock.wall().0);
    let delayed = Arc::new(DelayedProduce::new(vec![handle.id]));
    handle.lane.send(Event::Append {
        partition: handle.id,
        batch,
        options: AppendOptions {
            acks: Acks::All,
            origin: AppendOrigin::Coordinator,
            leader_epoch: None,
            transaction: Some(part),
            client: None,
        },
        delayed_produce: (Arc::clone(&delayed), 0),
    });
    node.partitions
        .await_completion(&delayed, REPLICATION_TIMEOUT, node.outages())
        .await;
    match delayed.take().pop() {
        Some(AppendState::Appended { outcome, .. }) => error_codes::code_for_wait(outcome),
        // A local transaction may have added the partition, but has written nothing that a marker must end.
        Some(AppendState::Rejected {
            refusal: ProduceRefusal::MirrorTopic,
            ..
        }) if !marker.producer.id.is_mirrored() => ErrorCode::NONE,
        Some(AppendState::Rejected { refusal, .. }) => error_codes::code_for_produce_refusal(refusal).code,
        Some(AppendState::Failed { error, .. }) => error_codes::code_for_append(error).code,
        _ => ErrorCode::NOT_LEADER_OR_FOLLOWER,
    }
}

/// Writes the marker through the group coordinator, because it makes the pending offsets take effect (BC-106).
async fn write_via_group_coordinator(node: &Node, partition_id: PartitionId, marker: TxnMarker) -> ErrorCode {
    match node
        .coordinators
        .call(Some(partition_id), CompleteTxn(marker))
        .await
    {
        Ok(result) => result.map_or_else(code_for_group_marker, |()| ErrorCode::NONE),
        Err(_) => ErrorCode::NOT_LEADER_OR_FOLLOWER,
    }
}

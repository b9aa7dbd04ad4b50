//! Markers on their way from a coordinator to the leaders of their partitions, and into the logs there (T-28, T-29).
//!
//! Must not: say that one is written before every in-sync replica has it.

use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{self, GROUP_METADATA_TOPIC};
use broker_core::group;
use broker_core::produce::Acks;
use broker_core::transaction::{
    self, MarkerRequest, MarkerResult, TopicPartition, TransactionalId, TxnMarker,
};
use futures::future::join_all;
use ids::{BrokerId, PartitionId, PartitionIndex};
use metadata::image::Image;
use partition_log::AppendOrigin;
use tracing::warn;
use wire::ErrorCode;

use super::questions::{Codes, Markers};
use crate::convert;
use crate::coordinator::WayBack;
use crate::errors;
use crate::node::Node;
use crate::replication::link::Address;
use crate::storage::event::{Event, Wish};
use crate::storage::ticket::{PartState, Ticket};

/// How long a marker waits for the replicas. Whoever sent it sends it again.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// Has markers written wherever their partitions are led, and tells of each leader when it has answered. Must be called inside
/// the runtime.
pub fn send(node: &Arc<Node>, marking: MarkerRequest, back: &WayBack) {
    let image = Arc::clone(&node.published.load().image);
    let (id, marker) = (marking.id.clone(), marking.marker);
    let routes = transaction::route_markers(&image, marking);
    routes.unsent.into_iter().for_each(|marked| back.marked(marked));
    for (leader, partitions) in routes.leaders {
        let (node, image, id, back) = (Arc::clone(node), Arc::clone(&image), id.clone(), back.clone());
        tokio::spawn(async move {
            let codes = write_at(&node, &image, leader, Markers(marker, partitions.clone())).await;
            back.marked(sorted(id, partitions, &codes));
        });
    }
}

async fn write_at(node: &Node, image: &Image, leader: BrokerId, markers: Markers) -> Codes {
    if leader == node.id {
        let codes = write_here(node, image, markers.0, &markers.1).await;
        return markers.1.into_iter().zip(codes).collect();
    }
    match Address::of(image, leader, &node.settings.inter_broker_listener) {
        Some(address) => node
            .peers
            .markers
            .ask(address, markers, 2 * WAIT_MAX)
            .await
            .unwrap_or_default(),
        None => Codes::new(),
    }
}

fn sorted(id: TransactionalId, partitions: Vec<TopicPartition>, codes: &Codes) -> MarkerResult {
    let is_done = |partition: &TopicPartition| match codes.get(partition).copied() {
        Some(ErrorCode::NONE) => true,
        // A later coordinator has finished this transaction, or somebody has by hand. No attempt would change that.
        Some(ErrorCode::INVALID_PRODUCER_EPOCH) => {
            warn!(
                transactional_id = id.as_str(),
                topic = partition.0.as_str(),
                partition = partition.1,
                "a marker is not needed: the partition knows a later transaction of the producer"
            );
            true
        }
        _ => false,
    };
    let (done, failed) = partitions.into_iter().partition(is_done);
    MarkerResult { id, done, failed }
}

/// Writes a marker into partitions that this broker leads. A code for each, in their order.
pub async fn write_here(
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
    let place = image.topic_by_name(topic.as_str()).map(|topic| PartitionId {
        topic: topic.id,
        index: PartitionIndex(*index),
    });
    let Some(hosted) = place.and_then(|place| node.partitions.get(place)) else {
        return ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
    };
    if topic.as_str() == GROUP_METADATA_TOPIC {
        return through_groups(node, hosted.id, marker).await;
    }
    let (batch, part) = convert::marker_to_log(marker, node.clock.wall().0);
    let ticket = Arc::new(Ticket::new(vec![hosted.id]));
    hosted.lane.send(Event::Append {
        partition: hosted.id,
        batch,
        wish: Wish {
            acks: Acks::All,
            origin: AppendOrigin::Coordinator,
            under: None,
            transaction: Some(part),
        },
        ticket: (Arc::clone(&ticket), 0),
    });
    node.partitions.decide_within(&ticket, WAIT_MAX).await;
    match ticket.take().pop() {
        Some(PartState::Appended { outcome, .. }) => errors::of_wait(outcome),
        Some(PartState::NotAdmitted { refusal, .. }) => errors::of_produce_refusal(refusal).code,
        Some(PartState::Failed { error, .. }) => errors::of_append(error).code,
        _ => ErrorCode::NOT_LEADER_OR_FOLLOWER,
    }
}

/// Offsets count with their marker, so it is their coordinator that writes it (BC-106).
async fn through_groups(node: &Node, place: PartitionId, marker: TxnMarker) -> ErrorCode {
    let request = coordinator::Request::Group(group::Request::CompleteTxn(marker));
    match node.coordinators.ask(Some(place), request).await {
        Ok(coordinator::Reply::Group(group::Reply::CompleteTxn(result))) => {
            result.map_or_else(errors::of_group_marker, |()| ErrorCode::NONE)
        }
        Ok(_) => errors::CRASHED,
        Err(_) => ErrorCode::NOT_LEADER_OR_FOLLOWER,
    }
}

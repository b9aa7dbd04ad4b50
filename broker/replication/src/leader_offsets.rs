//! Queries offsets of partitions from their leaders, with one request per other broker. A partition whose leader does not
//! report in time is left out.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use broker_core::replica::ServingState;
use broker_network::peers::broker_client::{BrokerAddress, BrokerClient};
use broker_state::Node;
use futures::future::join_all;
use ids::{BrokerId, LeaderEpoch, Offset, PartitionId, PartitionIndex};
use local_log::EpochEnd;
use metadata::image::Image;
use tracing::debug;
use wire::ApiVersion;
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use wire::messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};

/// The time for a leader to accept a connection and respond. It is shorter than common scrape intervals.
pub const TIMEOUT: Duration = Duration::from_secs(4);
/// Flexible versions, whose header has the broker secret. Every release supports them.
const LIST_OFFSETS_VERSION: ApiVersion = ApiVersion(6);
const EPOCH_END_VERSION: ApiVersion = ApiVersion(4);
/// A request with a broker's ID would return the log end offset.
const CONSUMER_REPLICA_ID: i32 = -1;
/// The ListOffsets timestamp for the log end offset.
pub const LATEST: i64 = -1;
/// The ListOffsets timestamp for the log start offset.
pub const EARLIEST: i64 = -2;
/// The ListOffsets timestamp for the first offset that the leader has on its disk.
pub const EARLIEST_LOCAL: i64 = -4;

/// One offset for each partition.
pub type Offsets = BTreeMap<PartitionId, Offset>;

#[derive(Clone, Copy)]
enum OffsetSpec<'a> {
    HighWatermark,
    LogStart,
    EpochEnd(&'a BTreeMap<PartitionId, LeaderEpoch>),
}

/// Returns the high watermarks.
pub async fn high_watermarks(node: &Node, image: &Image, partitions: BTreeSet<PartitionId>) -> Offsets {
    query(node, image, partitions, OffsetSpec::HighWatermark).await
}

/// Returns the log start offsets.
pub async fn log_starts(node: &Node, image: &Image, partitions: BTreeSet<PartitionId>) -> Offsets {
    query(node, image, partitions, OffsetSpec::LogStart).await
}

/// Returns the offsets at which these leader epochs end.
pub async fn epoch_ends(node: &Node, image: &Image, epochs: &BTreeMap<PartitionId, LeaderEpoch>) -> Offsets {
    let partitions = epochs.keys().copied().collect();
    query(node, image, partitions, OffsetSpec::EpochEnd(epochs)).await
}

async fn query(
    node: &Node,
    image: &Image,
    partitions: BTreeSet<PartitionId>,
    spec: OffsetSpec<'_>,
) -> Offsets {
    let mut found = Offsets::new();
    let mut remote: BTreeMap<BrokerId, Vec<PartitionId>> = BTreeMap::new();
    for id in partitions {
        match image.partition(id).and_then(|state| state.leader) {
            Some(leader) if leader != node.id => remote.entry(leader).or_default().push(id),
            _ => found.extend(read_local(node, image, id, spec).map(|offset| (id, offset))),
        }
    }
    let queries = remote.into_iter().map(|(broker, partitions)| async move {
        let result = task::timeout(TIMEOUT, query_leader(node, image, broker, &partitions, spec)).await;
        result
            .unwrap_or_else(|elapsed| Err(elapsed.into()))
            .inspect_err(|error| debug!(%broker, %error, "cannot query offsets"))
            .unwrap_or_default()
    });
    found.extend(join_all(queries).await.into_iter().flatten());
    found
}

fn read_local(node: &Node, image: &Image, id: PartitionId, spec: OffsetSpec<'_>) -> Option<Offset> {
    let handle = node.partitions.find(id, image.partition(id)?, node.id).ok()?;
    let ServingState::Leader { epoch_start, .. } = handle.snapshot.load().view.serving else {
        return None;
    };
    let bounds = handle.log.bounds();
    match spec {
        // A new leader's high watermark is too low until it reaches the start of the epoch (L-49).
        OffsetSpec::HighWatermark => Some(bounds.high_watermark).filter(|offset| epoch_start.0 <= *offset),
        OffsetSpec::LogStart => Some(bounds.log_start),
        OffsetSpec::EpochEnd(epochs) => match handle.log.end_offset_for_epoch(epochs[&id]) {
            EpochEnd::At { end, .. } => Some(end),
            EpochEnd::Undefined => None,
        },
    }
}

async fn query_leader(
    node: &Node,
    image: &Image,
    leader: BrokerId,
    partitions: &[PartitionId],
    spec: OffsetSpec<'_>,
) -> io::Result<Offsets> {
    let address = BrokerAddress::from_image(image, leader, &node.settings.inter_broker_listener)
        .ok_or_else(|| io::Error::other("the broker has no inter-broker listener"))?;
    let client = node.connector.connect(address).await?;
    match spec {
        OffsetSpec::HighWatermark => list_offsets(client, image, partitions, LATEST).await,
        OffsetSpec::LogStart => list_offsets(client, image, partitions, EARLIEST).await,
        OffsetSpec::EpochEnd(epochs) => list_epoch_ends(client, image, partitions, epochs).await,
    }
}

async fn list_offsets(
    mut client: BrokerClient,
    image: &Image,
    partitions: &[PartitionId],
    timestamp: i64,
) -> io::Result<Offsets> {
    let topics = by_topic(image, partitions, |id, current_leader_epoch| {
        ListOffsetsPartition {
            partition_index: id.index.0,
            current_leader_epoch,
            timestamp,
        }
    });
    let topics = topics
        .into_iter()
        .map(|(name, partitions)| ListOffsetsTopic { name, partitions });
    let request = ListOffsetsRequest {
        replica_id: CONSUMER_REPLICA_ID,
        topics: topics.collect(),
        ..Default::default()
    };
    let mut found = Offsets::new();
    for topic in client.call(LIST_OFFSETS_VERSION, &request, TIMEOUT).await?.topics {
        let results = topic
            .partitions
            .iter()
            .filter(|result| !result.error_code.is_error());
        found.extend(
            results.filter_map(|result| entry(image, &topic.name, result.partition_index, result.offset)),
        );
    }
    Ok(found)
}

async fn list_epoch_ends(
    mut client: BrokerClient,
    image: &Image,
    partitions: &[PartitionId],
    epochs: &BTreeMap<PartitionId, LeaderEpoch>,
) -> io::Result<Offsets> {
    let topics = by_topic(image, partitions, |id, current_leader_epoch| {
        OffsetForLeaderPartition {
            partition: id.index.0,
            current_leader_epoch,
            leader_epoch: epochs[&id].0,
        }
    });
    let topics = topics
        .into_iter()
        .map(|(topic, partitions)| OffsetForLeaderTopic { topic, partitions });
    let request = OffsetForLeaderEpochRequest {
        replica_id: CONSUMER_REPLICA_ID,
        topics: topics.collect(),
    };
    let mut found = Offsets::new();
    for topic in client.call(EPOCH_END_VERSION, &request, TIMEOUT).await?.topics {
        let results = topic
            .partitions
            .iter()
            .filter(|result| !result.error_code.is_error());
        found.extend(
            results.filter_map(|result| entry(image, &topic.topic, result.partition, result.end_offset)),
        );
    }
    Ok(found)
}

/// Groups sorted partitions by the name of their topic. `convert` gets each with its current leader epoch.
fn by_topic<T>(
    image: &Image,
    partitions: &[PartitionId],
    convert: impl Fn(PartitionId, i32) -> T,
) -> Vec<(String, Vec<T>)> {
    let convert = |id: &PartitionId| Some(convert(*id, image.partition(*id)?.leader_epoch.0));
    let topic = |ids: &[PartitionId]| {
        let name = image.topics.get(&ids[0].topic)?.name.to_string();
        Some((name, ids.iter().filter_map(convert).collect()))
    };
    let topics = partitions.chunk_by(|one, next| one.topic == next.topic);
    topics.filter_map(topic).collect()
}

fn entry(image: &Image, topic: &str, index: i32, offset: i64) -> Option<(PartitionId, Offset)> {
    let id = PartitionId {
        topic: image.topic_by_name(topic)?.id,
        index: PartitionIndex(index),
    };
    (offset >= 0).then_some((id, Offset(offset)))
}

//! Queries the high watermarks of partitions from their leaders, with one ListOffsets request per other broker.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use broker_core::replica::ServingState;
use futures::future::join_all;
use ids::{BrokerId, Offset, PartitionId, PartitionIndex};
use metadata::image::Image;
use tracing::debug;
use wire::ApiVersion;
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};

use crate::node::Node;
use crate::replication::broker_client::{BrokerAddress, BrokerClient};

/// The time for a leader to accept a connection and respond. It is shorter than common scrape intervals.
const TIMEOUT: Duration = Duration::from_secs(4);
/// A version with leader epochs that every release supports.
const VERSION: ApiVersion = ApiVersion(5);
/// A request with a broker's ID would return the log end offset.
const CONSUMER_REPLICA_ID: i32 = -1;
const LATEST: i64 = -1;

/// The high watermark of each partition.
pub type HighWatermarks = BTreeMap<PartitionId, Offset>;

/// Returns the high watermarks of the partitions whose leader reports one in time.
pub async fn query(node: &Node, image: &Image, partitions: BTreeSet<PartitionId>) -> HighWatermarks {
    let mut found = HighWatermarks::new();
    let mut remote: BTreeMap<BrokerId, Vec<PartitionId>> = BTreeMap::new();
    for id in partitions {
        match image.partition(id).and_then(|state| state.leader) {
            Some(leader) if leader != node.id => remote.entry(leader).or_default().push(id),
            _ => found.extend(read_local(node, image, id).map(|offset| (id, offset))),
        }
    }
    let queries = remote.into_iter().map(|(broker, partitions)| async move {
        let result = tokio::time::timeout(TIMEOUT, query_leader(node, image, broker, &partitions)).await;
        result
            .unwrap_or_else(|elapsed| Err(elapsed.into()))
            .inspect_err(|error| debug!(%broker, %error, "cannot query high watermarks"))
            .unwrap_or_default()
    });
    found.extend(join_all(queries).await.into_iter().flatten());
    found
}

fn read_local(node: &Node, image: &Image, id: PartitionId) -> Option<Offset> {
    let handle = node.partitions.find(id, image.partition(id)?, node.id).ok()?;
    let ServingState::Leader { epoch_start, .. } = handle.snapshot.load().view.serving else {
        return None;
    };
    // A new leader's high watermark is too low until it reaches the start of the epoch (L-49).
    Some(handle.log.bounds().high_watermark).filter(|offset| epoch_start.0 <= *offset)
}

async fn query_leader(
    node: &Node,
    image: &Image,
    leader: BrokerId,
    partitions: &[PartitionId],
) -> io::Result<HighWatermarks> {
    let address = BrokerAddress::from_image(image, leader, &node.settings.inter_broker_listener)
        .ok_or_else(|| io::Error::other("the broker has no inter-broker listener"))?;
    let mut client = BrokerClient::connect(address, node.node_security.as_ref(), &*node.clock).await?;
    let response = client.call(VERSION, &request(image, partitions), TIMEOUT).await?;
    let mut found = HighWatermarks::new();
    for listed in response.topics {
        let Some(topic) = image.topic_by_name(&listed.name) else {
            continue;
        };
        for result in listed
            .partitions
            .iter()
            .filter(|result| !result.error_code.is_error())
        {
            let index = PartitionIndex(result.partition_index);
            found.insert(
                PartitionId {
                    topic: topic.id,
                    index,
                },
                Offset(result.offset),
            );
        }
    }
    Ok(found)
}

fn request(image: &Image, partitions: &[PartitionId]) -> ListOffsetsRequest {
    let partition = |id: &PartitionId| {
        Some(ListOffsetsPartition {
            partition_index: id.index.0,
            current_leader_epoch: image.partition(*id)?.leader_epoch.0,
            timestamp: LATEST,
        })
    };
    let topics = partitions
        .chunk_by(|one, next| one.topic == next.topic)
        .filter_map(|ids| {
            Some(ListOffsetsTopic {
                name: image.topics.get(&ids[0].topic)?.name.to_string(),
                partitions: ids.iter().filter_map(partition).collect(),
            })
        });
    ListOffsetsRequest {
        replica_id: CONSUMER_REPLICA_ID,
        topics: topics.collect(),
        ..Default::default()
    }
}

//! Routes transaction markers to partition leaders (T-29).

use std::collections::BTreeMap;

use ids::{BrokerId, PartitionIndex};
use metadata::image::{Image, Partition};

use super::request::{MarkerRequest, MarkerResult};
use super::types::TopicPartition;

/// The markers of one transaction, grouped by destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MarkerRoutes {
    /// The partitions of each leader.
    pub leaders: BTreeMap<BrokerId, Vec<TopicPartition>>,
    /// Results known without a request: a deleted partition needs no marker, and a leaderless one is retried later.
    pub unsent: Option<MarkerResult>,
}

/// Groups markers by partition leader.
#[must_use]
pub fn route_markers(image: &Image, marker_request: MarkerRequest) -> MarkerRoutes {
    let mut leaders: BTreeMap<BrokerId, Vec<TopicPartition>> = BTreeMap::new();
    let mut unsent = MarkerResult {
        id: marker_request.id,
        ..MarkerResult::default()
    };
    for partition in marker_request.partitions {
        match partition_state(image, &partition).map(|state| state.leader) {
            Some(Some(leader)) => leaders.entry(leader).or_default().push(partition),
            Some(None) => unsent.failed.push(partition),
            None => unsent.done.push(partition),
        }
    }
    MarkerRoutes {
        leaders,
        unsent: Some(unsent).filter(|unsent| !(unsent.done.is_empty() && unsent.failed.is_empty())),
    }
}

/// Returns true if `broker` leads the partition. A marker that was sent to any other broker must be sent again.
#[must_use]
pub fn is_led_by(image: &Image, partition: &TopicPartition, broker: BrokerId) -> bool {
    partition_state(image, partition).is_some_and(|state| state.leader == Some(broker))
}

fn partition_state<'a>(image: &'a Image, (topic, index): &TopicPartition) -> Option<&'a Partition> {
    image
        .topic_by_name(topic.as_str())?
        .partitions
        .get(&PartitionIndex(*index))
        .map(AsRef::as_ref)
}

//! Metadata images for the tests of consumer groups.

use broker_core::testing;
use ids::{PartitionId, PartitionIndex, TopicId, Uuid};
use metadata::image::Image;
use metadata::record::{PartitionCreated, Record};

/// Returns a partition of the topic with this position in [`image`], counted from 1.
pub fn partition(topic: u128, index: i32) -> PartitionId {
    PartitionId {
        topic: TopicId(Uuid(topic)),
        index: PartitionIndex(index),
    }
}

/// Returns an image of topics with these partition counts. The only replica of partition `i` is on broker `i % 3 + 1`,
/// and broker `b` is in `rack-b`.
pub fn image(topics: &[(&str, i32)]) -> Image {
    let replicas = |count: i32| (0..count).map(|index| vec![index % 3 + 1]).collect();
    let topics: Vec<_> = topics
        .iter()
        .map(|(name, count)| (*name, replicas(*count)))
        .collect();
    image_with_replicas(&topics)
}

/// Like [`image`], with these replicas for each partition.
pub fn image_with_replicas(topics: &[(&str, Vec<Vec<i32>>)]) -> Image {
    let mut image = testing::cluster(3);
    for (topic, (name, replicas)) in (1..).zip(topics) {
        let partitions = (0..)
            .zip(replicas)
            .map(|(index, replicas)| partition_created(topic, index, replicas));
        testing::replay(
            &mut image,
            [topic_created(topic, name)].into_iter().chain(partitions),
        );
    }
    image
}

/// Returns the record that creates a topic.
pub fn topic_created(topic: u128, name: &str) -> Record {
    Record::TopicCreated {
        topic: TopicId(Uuid(topic)),
        name: name.to_owned(),
    }
}

/// Returns the record that creates a partition.
pub fn partition_created(topic: u128, index: i32, replicas: &[i32]) -> Record {
    Record::PartitionCreated(PartitionCreated {
        partition: partition(topic, index),
        state: testing::partition_state(Some(replicas[0]), replicas),
    })
}

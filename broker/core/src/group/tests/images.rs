//! Metadata images for the tests of consumer groups.

use ids::{PartitionId, PartitionIndex, TopicId, Uuid};
use metadata::image::Image;
use metadata::record::{PartitionCreated, Record};

use crate::testing;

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
    let mut image = testing::cluster(3);
    for (topic, (name, count)) in (1..).zip(topics) {
        let created = Record::TopicCreated {
            topic: TopicId(Uuid(topic)),
            name: (*name).to_owned(),
        };
        let partitions = (0..*count).map(|index| {
            let broker = index % 3 + 1;
            let state = testing::partition_state(Some(broker), &[broker]);
            Record::PartitionCreated(PartitionCreated {
                partition: partition(topic, index),
                state,
            })
        });
        testing::replay(&mut image, [created].into_iter().chain(partitions));
    }
    image
}

//! Leadership goes back to preferred replicas (R3.72).

use ids::PartitionId;
use metadata::image::Image;
use metadata::record::Record;

use super::election::{Election, PartitionChange};
use crate::command::Reply;
use crate::decision::{Decision, View};
use crate::rules::TopicRules;
use crate::settings::Settings;

/// Leaders elected by one command.
pub(crate) const ELECTIONS_MAX: usize = 1000;

/// Elects them where another replica leads, at most [`ELECTIONS_MAX`].
#[must_use]
pub fn elect(view: &View<'_>) -> Decision {
    Decision {
        records: elections(view.image, view.settings),
        ..Decision::of(Reply::Done)
            .splittable()
            .because("leadership goes back to preferred replicas")
    }
}

fn elections(image: &Image, settings: &Settings) -> Vec<Record> {
    let mut rules = TopicRules::of(image, settings);
    let mut records = Vec::new();
    for topic in image.topics.values() {
        for (index, partition) in &topic.partitions {
            if records.len() == ELECTIONS_MAX {
                return records;
            }
            if partition.leader == partition.replicas.first().copied() {
                continue;
            }
            let id = PartitionId {
                topic: topic.id,
                index: *index,
            };
            let change = PartitionChange::of(id, partition, image, rules.election(topic))
                .electing(Election::Preferred)
                .record();
            records.extend(change.map(Record::PartitionChanged));
        }
    }
    records
}

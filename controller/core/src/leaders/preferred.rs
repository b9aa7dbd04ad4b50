//! Moves leadership back to preferred replicas (R3.72).

use ids::PartitionId;
use metadata::image::Image;
use metadata::record::Record;

use super::election::{Election, PartitionChangeBuilder};
use crate::command::Reply;
use crate::decision::{Decision, DecisionContext};
use crate::election_config::ElectionConfigCache;
use crate::settings::Settings;

/// The maximum number of elections per command.
pub(crate) const ELECTIONS_MAX: usize = 1000;

/// Elects the preferred replica where another replica leads, for at most [`ELECTIONS_MAX`] partitions.
#[must_use]
pub fn elect(context: &DecisionContext<'_>) -> Decision {
    let records = election_records(context.image, context.settings);
    Decision::with_records(records, Reply::Done)
        .splittable()
        .with_reason("preferred leader election")
}

fn election_records(image: &Image, settings: &Settings) -> Vec<Record> {
    let mut config = ElectionConfigCache::new(image, settings);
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
            let change = PartitionChangeBuilder::new(id, partition, image, config.for_topic(topic))
                .with_election(Election::Preferred)
                .build();
            records.extend(change.map(Record::PartitionChanged));
        }
    }
    records
}

//! Maintenance mode: a broker keeps its replicas in sync, but leads only the partitions that no other broker can lead.

use ids::{BrokerId, PartitionId};
use metadata::image::Image;
use metadata::record::Record;

use crate::command::Reply;
use crate::decision::{Decision, DecisionContext};
use crate::election_config::ElectionConfigCache;
use crate::leaders::election::{Election, PartitionChangeBuilder};
use crate::refusal::Refusal;
use crate::settings::Settings;

/// Sets the mode, and moves leadership away from the broker or back to it.
///
/// # Errors
/// The broker is not registered.
pub fn set(context: &DecisionContext<'_>, broker: BrokerId, is_on: bool) -> Result<Decision, Refusal> {
    if !context.image.brokers.contains_key(&broker) {
        return Err(Refusal::BrokerNotRegistered(broker));
    }
    let mut records = vec![Record::MaintenanceSet { broker, is_on }];
    let mut image = context.image.clone();
    image
        .replay_all(&records)
        .expect("a maintenance record must replay on any image");
    let is_affected = |id: &PartitionId| {
        image.partition(*id).is_some_and(|partition| {
            if is_on {
                partition.leader == Some(broker)
            } else {
                partition.replicas.first() == Some(&broker)
            }
        })
    };
    records.extend(elect(
        &image,
        context.settings,
        image.lookup().with_isr_member(broker).filter(is_affected),
    ));
    Ok(decision(records))
}

/// Moves the leaderships that brokers in maintenance have gained or had to keep, such as those of new partitions.
#[must_use]
pub fn enforce(context: &DecisionContext<'_>) -> Decision {
    let image = context.image;
    let brokers = &context.image.restarts.maintenance;
    let has_follower = |id: &PartitionId| {
        image
            .partition(*id)
            .is_some_and(|partition| partition.isr.len() > 1)
    };
    let led = brokers.iter().flat_map(|broker| image.lookup().led_by(*broker));
    let mut records = elect(image, context.settings, led.filter(has_follower));
    let unregistered = brokers
        .iter()
        .filter(|broker| !image.brokers.contains_key(*broker));
    records.extend(unregistered.map(|broker| Record::MaintenanceSet {
        broker: *broker,
        is_on: false,
    }));
    decision(records)
}

fn decision(records: Vec<Record>) -> Decision {
    Decision::with_records(records, Reply::Done)
        .splittable()
        .with_reason("maintenance mode")
}

fn elect(image: &Image, settings: &Settings, partitions: impl Iterator<Item = PartitionId>) -> Vec<Record> {
    let mut config = ElectionConfigCache::new(image, settings);
    let changes = partitions.filter_map(|id| {
        let config = config.for_topic(image.topics.get(&id.topic)?);
        PartitionChangeBuilder::new(id, image.partition(id)?, image, config)
            .with_election(Election::Preferred)
            .build()
    });
    changes.map(Record::PartitionChanged).collect()
}

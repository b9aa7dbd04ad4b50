//! An index of the metadata history that records where each explainable state began.

use std::collections::BTreeMap;
use std::sync::Arc;

use ids::{BrokerId, PartitionId};
use metadata::delta::PartitionDelta;
use metadata::image::Broker;
use metadata::record::ConfigResource;

use crate::history::{Origin, Step};

/// A kind of change whose latest occurrence is recorded.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Event {
    Registered(BrokerId),
    /// The broker was fenced, unfenced or unregistered, or began a controlled shutdown.
    BrokerState(BrokerId),
    DirectoryFailed(BrokerId),
    Cordoned(BrokerId),
    /// The topic was created or deleted. The events of brokers must stay before this one.
    Topic(String),
    Leader(PartitionId),
    UncleanElection(PartitionId),
    Isr(PartitionId),
    LeftIsr(PartitionId, BrokerId),
    /// The replica was in the ISR or the ELR, and is now in neither.
    LostEligibility(PartitionId, BrokerId),
    Reassignment(PartitionId),
    Config(ConfigResource, String),
    Feature(String),
}

/// The origin of the latest occurrence of each event. Empty if there is no history.
///
/// The events of a partition, a replica or a configuration value end with it.
#[derive(Clone, Debug, Default)]
pub struct EventIndex(BTreeMap<Event, Arc<Origin>>);

impl EventIndex {
    /// Records the events of the next history step.
    pub fn record_step(&mut self, step: &Step) {
        let Step {
            before,
            after,
            delta,
            origin,
        } = step;
        let mut events = Vec::new();
        for (id, new) in &delta.brokers {
            broker_events(
                *id,
                before.brokers.get(id).map(AsRef::as_ref),
                new.as_deref(),
                &mut events,
            );
        }
        let topics = delta.topics_created.values().chain(delta.topics_deleted.values());
        events.extend(topics.map(|topic| Event::Topic(topic.name.clone())));
        for (id, change) in &delta.partitions {
            partition_events(*id, change, &mut events);
        }
        for (resource, values) in &delta.configs {
            let keys = values.iter().flat_map(|values| values.keys());
            let changed = keys.filter(|key| before.config(resource, key) != after.config(resource, key));
            events.extend(changed.map(|key| Event::Config(resource.clone(), key.clone())));
        }
        events.extend(delta.features.keys().cloned().map(Event::Feature));
        for event in events {
            match origin {
                Some(origin) => self.0.insert(event, Arc::clone(origin)),
                None => self.0.remove(&event),
            };
        }
        for event in obsolete_events(step) {
            self.0.remove(&event);
        }
    }

    /// Forgets the topics that a recorded step has deleted, so that an index that lives long does not grow with them.
    pub fn forget_deleted_topics(&mut self, step: &Step) {
        for topic in step.delta.topics_deleted.values() {
            if step.after.topic_by_name(&topic.name).is_none() {
                self.0.remove(&Event::Topic(topic.name.clone()));
            }
        }
    }

    /// Returns a copy of the events that concern brokers.
    #[must_use]
    pub fn of_brokers(&self) -> Self {
        let events = self.0.range(..Event::Topic(String::new()));
        Self(
            events
                .map(|(event, origin)| (event.clone(), Arc::clone(origin)))
                .collect(),
        )
    }

    /// Returns the change that set a configuration key to its current value.
    #[must_use]
    pub fn config_origin(&self, resource: ConfigResource, key: &str) -> Option<&Arc<Origin>> {
        self.last_origin(&Event::Config(resource, key.to_owned()))
    }

    /// Returns true if the broker's last change of state is its registration, so it has not served since.
    pub fn is_starting(&self, id: BrokerId) -> bool {
        let offset = |event| self.last_origin(&event).map(|origin| origin.offset);
        let registered = offset(Event::Registered(id));
        registered.is_some() && registered == offset(Event::BrokerState(id))
    }

    /// Returns the last change of this kind, if the history reaches back to it.
    #[must_use]
    pub fn last_origin(&self, event: &Event) -> Option<&Arc<Origin>> {
        self.0.get(event)
    }
}

/// Returns the events of everything that a step has removed.
fn obsolete_events(step: &Step) -> Vec<Event> {
    let mut events = Vec::new();
    let of_replica =
        |id, broker: &BrokerId| [Event::LeftIsr(id, *broker), Event::LostEligibility(id, *broker)];
    for topic in step.delta.topics_deleted.values() {
        for (&index, partition) in &topic.partitions {
            let id = PartitionId {
                topic: topic.id,
                index,
            };
            events.extend(
                [
                    Event::Leader,
                    Event::UncleanElection,
                    Event::Isr,
                    Event::Reassignment,
                ]
                .map(|event| event(id)),
            );
            events.extend(
                partition
                    .replicas
                    .iter()
                    .flat_map(|broker| of_replica(id, broker)),
            );
        }
    }
    for (id, change) in &step.delta.partitions {
        let replicas = change.before.iter().flat_map(|old| &old.replicas);
        let removed = replicas.filter(|broker| !change.after.replicas.contains(broker));
        events.extend(removed.flat_map(|broker| of_replica(*id, broker)));
    }
    for resource in step.delta.configs.keys() {
        let keys = step
            .before
            .configs
            .get(resource)
            .into_iter()
            .flat_map(|values| values.keys());
        let removed = keys.filter(|key| step.after.config(resource, key).is_none());
        events.extend(removed.map(|key| Event::Config(resource.clone(), key.clone())));
    }
    events
}

fn broker_events(id: BrokerId, old: Option<&Broker>, new: Option<&Broker>, events: &mut Vec<Event>) {
    let differs = |part: fn(&Broker) -> (i64, bool, bool)| old.map(part) != new.map(part);
    if differs(|broker| (broker.epoch.0, broker.fenced, broker.in_controlled_shutdown)) {
        events.push(Event::BrokerState(id));
    }
    let Some(new) = new else { return };
    match old {
        Some(old) if old.epoch == new.epoch => {
            events.extend(
                (new.directories.len() < old.directories.len()).then_some(Event::DirectoryFailed(id)),
            );
        }
        _ => events.push(Event::Registered(id)),
    }
    if old.is_none_or(|old| old.cordoned != new.cordoned) {
        events.push(Event::Cordoned(id));
    }
}

fn partition_events(id: PartitionId, change: &PartitionDelta, events: &mut Vec<Event>) {
    let Some(old) = &change.before else {
        return;
    };
    let new = &change.after;
    let happened = [
        (old.leader != new.leader, Event::Leader(id)),
        (new.was_elected_uncleanly(old), Event::UncleanElection(id)),
        (old.isr != new.isr, Event::Isr(id)),
        (
            new.is_reassigning() && old.replicas != new.replicas,
            Event::Reassignment(id),
        ),
    ];
    events.extend(
        happened
            .into_iter()
            .filter_map(|(has, event)| has.then_some(event)),
    );
    let left = old.isr.iter().filter(|broker| !new.isr.contains(broker));
    events.extend(left.map(|broker| Event::LeftIsr(id, *broker)));
    let lost = old
        .replicas
        .iter()
        .filter(|broker| old.is_in_isr_or_elr(**broker) && !new.is_in_isr_or_elr(**broker));
    events.extend(lost.map(|broker| Event::LostEligibility(id, *broker)));
}

#[cfg(test)]
mod tests {
    use ids::{
        BrokerEpoch, DirectoryId, IncarnationId, LeaderEpoch, PartitionEpoch, PartitionIndex, Term, TopicId,
        Uuid,
    };
    use metadata::batch::{MetadataBatch, Provenance};
    use metadata::image::{Image, Partition};
    use metadata::record::{
        BrokerRegistered, BrokerRegistrationChanged, LeaderRecovery, PartitionCreated, Record,
    };

    use super::*;

    const TOPIC: TopicId = TopicId(Uuid(900));

    /// Returns an image with the topic `orders`, which has one partition and one configuration value.
    fn image_with_topic(replicas: &[i32], isr: &[i32]) -> Image {
        let brokers = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
        let state = Partition {
            replicas: brokers(replicas),
            directories: vec![DirectoryId::UNASSIGNED; replicas.len()],
            isr: brokers(isr),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            last_known_leader: None,
            adding_replicas: Vec::new(),
            removing_replicas: Vec::new(),
            leader: Some(BrokerId(isr[0])),
            recovery: LeaderRecovery::Recovered,
            leader_epoch: LeaderEpoch(0),
            epoch: PartitionEpoch(0),
            last_unclean_epoch: None,
            retained_min_isr: None,
        };
        let partition = PartitionId {
            topic: TOPIC,
            index: PartitionIndex(0),
        };
        let records = [
            Record::TopicCreated {
                topic: TOPIC,
                name: "orders".to_owned(),
            },
            Record::PartitionCreated(PartitionCreated { partition, state }),
            Record::ConfigChanged {
                resource: ConfigResource::Topic("orders".to_owned()),
                key: "retention.ms".to_owned(),
                value: Some("1000".to_owned()),
            },
        ];
        let mut image = Image::default();
        image.replay_all(&records).unwrap();
        image
    }

    fn step(before: &Image, after: &Image) -> Step {
        let origin = Origin {
            offset: after.next_offset,
            provenance: Provenance::default(),
        };
        Step {
            origin: Some(Arc::new(origin)),
            ..Step::from_gap(before, after.clone())
        }
    }

    #[test]
    fn nothing_remains_of_a_deleted_topic() {
        let created = image_with_topic(&[1, 2, 3], &[1, 2, 3]);
        let shrunk = image_with_topic(&[1, 2, 3], &[3]);
        let moved = image_with_topic(&[2, 3], &[3]);
        let deletion = step(&moved, &Image::default());
        let mut events = EventIndex::default();
        events.record_step(&step(&Image::default(), &created));
        events.record_step(&step(&created, &shrunk));
        events.record_step(&step(&shrunk, &moved));

        events.record_step(&deletion);
        assert_eq!(
            Vec::from_iter(events.0.keys()),
            [&Event::Topic("orders".to_owned())]
        );
        events.forget_deleted_topics(&deletion);
        assert!(events.0.is_empty());
    }

    #[test]
    fn a_broker_is_starting_from_its_registration_until_it_first_serves() {
        let (broker, epoch) = (BrokerId(7), BrokerEpoch(0));
        let registered = Record::BrokerRegistered(BrokerRegistered {
            broker,
            epoch,
            registered_at: None,
            incarnation: IncarnationId(Uuid(900)),
            endpoints: Vec::new(),
            features: Vec::new(),
            rack: None,
            static_min_isr: None,
            has_object_store: false,
            is_ephemeral: false,
            directories: Vec::new(),
            fenced: true,
            in_controlled_shutdown: false,
        });
        let fenced = |fenced| {
            Record::BrokerRegistrationChanged(BrokerRegistrationChanged {
                broker,
                epoch,
                fenced: Some(fenced),
                in_controlled_shutdown: None,
                directories: None,
            })
        };
        let (mut image, mut events) = (Image::default(), EventIndex::default());

        let is_starting = [registered, fenced(false), fenced(true)].map(|record| {
            let batch = MetadataBatch {
                decided_in_term: Term(1),
                base_offset: image.next_offset,
                provenance: Provenance::default(),
                records: vec![record],
            };
            let step = Step::from_batch(&image, &batch).unwrap();
            events.record_step(&step);
            image = step.after;
            events.is_starting(broker)
        });

        assert_eq!(is_starting, [true, false, false]);
    }
}

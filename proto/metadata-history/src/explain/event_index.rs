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
pub(super) enum Event {
    Registered(BrokerId),
    /// The broker was fenced, unfenced or unregistered, or began a controlled shutdown.
    BrokerState(BrokerId),
    DirectoryFailed(BrokerId),
    Cordoned(BrokerId),
    /// The topic was created or deleted.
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
    }

    /// Returns the change that set a configuration key to its current value.
    #[must_use]
    pub fn config_origin(&self, resource: ConfigResource, key: &str) -> Option<&Arc<Origin>> {
        self.last_origin(&Event::Config(resource, key.to_owned()))
    }

    /// Returns true if the broker's last change of state is its registration, so it has not served since.
    pub(super) fn is_starting(&self, id: BrokerId) -> bool {
        let offset = |event| self.last_origin(&event).map(|origin| origin.offset);
        let registered = offset(Event::Registered(id));
        registered.is_some() && registered == offset(Event::BrokerState(id))
    }

    pub(super) fn last_origin(&self, event: &Event) -> Option<&Arc<Origin>> {
        self.0.get(event)
    }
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
    use ids::{BrokerEpoch, IncarnationId, Term, Uuid};
    use metadata::batch::{MetadataBatch, Provenance};
    use metadata::image::Image;
    use metadata::record::{BrokerRegistered, BrokerRegistrationChanged, Record};

    use super::*;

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

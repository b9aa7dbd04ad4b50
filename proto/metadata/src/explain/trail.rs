//! What a history leaves behind for explanations: where each state that may need one began.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::delta::PartitionDelta;
use crate::history::{Origin, Step};
use crate::image::Broker;
use crate::record::ConfigResource;
use ids::{BrokerId, PartitionId};

/// Something that happens, of which the last time is remembered.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Event {
    Registered(BrokerId),
    /// It was fenced, unfenced or unregistered, or began to shut down.
    Standing(BrokerId),
    DirectoryFailed(BrokerId),
    Cordoned(BrokerId),
    /// It was created or deleted.
    Topic(String),
    Leader(PartitionId),
    UncleanElection(PartitionId),
    InSync(PartitionId),
    LeftInSync(PartitionId, BrokerId),
    /// It was in sync or eligible, and is neither.
    LostTrust(PartitionId, BrokerId),
    Reassignment(PartitionId),
    Config(ConfigResource, String),
    Feature(String),
}

/// Empty where there is no history.
#[derive(Clone, Debug, Default)]
pub struct Trail(BTreeMap<Event, Arc<Origin>>);

impl Trail {
    /// Takes in the next step.
    pub fn note(&mut self, step: &Step) {
        let Step {
            before,
            after,
            delta,
            origin,
        } = step;
        let mut events = Vec::new();
        for (id, is) in &delta.brokers {
            of_broker(
                *id,
                before.brokers.get(id).map(AsRef::as_ref),
                is.as_deref(),
                &mut events,
            );
        }
        let topics = delta.topics_created.values().chain(delta.topics_deleted.values());
        events.extend(topics.map(|topic| Event::Topic(topic.name.clone())));
        for (id, change) in &delta.partitions {
            of_partition(*id, change, &mut events);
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

    pub(super) fn last(&self, event: &Event) -> Option<&Arc<Origin>> {
        self.0.get(event)
    }
}

fn of_broker(id: BrokerId, was: Option<&Broker>, is: Option<&Broker>, events: &mut Vec<Event>) {
    let differs = |part: fn(&Broker) -> (i64, bool, bool)| was.map(part) != is.map(part);
    if differs(|it| (it.epoch.0, it.fenced, it.in_controlled_shutdown)) {
        events.push(Event::Standing(id));
    }
    let Some(is) = is else { return };
    match was {
        Some(was) if was.epoch == is.epoch => {
            events
                .extend((is.directories.len() < was.directories.len()).then_some(Event::DirectoryFailed(id)));
        }
        _ => events.push(Event::Registered(id)),
    }
    if was.is_none_or(|was| was.cordoned != is.cordoned) {
        events.push(Event::Cordoned(id));
    }
}

fn of_partition(id: PartitionId, change: &PartitionDelta, events: &mut Vec<Event>) {
    let (Some(was), is) = (&change.before, &change.after) else {
        return;
    };
    let happened = [
        (was.leader != is.leader, Event::Leader(id)),
        (is.was_elected_uncleanly(was), Event::UncleanElection(id)),
        (was.in_sync != is.in_sync, Event::InSync(id)),
        (
            is.is_reassigning() && was.replicas != is.replicas,
            Event::Reassignment(id),
        ),
    ];
    events.extend(
        happened
            .into_iter()
            .filter_map(|(has, event)| has.then_some(event)),
    );
    let left = was.in_sync.iter().filter(|broker| !is.in_sync.contains(broker));
    events.extend(left.map(|broker| Event::LeftInSync(id, *broker)));
    let lost = was
        .replicas
        .iter()
        .filter(|broker| was.has_everything(**broker) && !is.has_everything(**broker));
    events.extend(lost.map(|broker| Event::LostTrust(id, *broker)));
}

//! Why a broker does not serve or takes no replicas, and what waits for it.

use super::explanation::{Explanation, Finding, Health, counted, listed};
use super::partition::absence;
use super::trail::{Event, Trail};
use crate::image::{Broker, Image};
use crate::moves::CORDONED;
use crate::record::ConfigResource;
use ids::BrokerId;

/// Explains a broker, also one that is not registered.
#[must_use]
pub fn broker(image: &Image, trail: &Trail, id: BrokerId) -> Explanation {
    let registered = image.brokers.get(&id);
    let mut told = match absence(image, trail, id) {
        None => {
            let origin = trail.last(&Event::Standing(id));
            Explanation::of(Health::Well, Finding::of(format!("broker {id} serves"), origin))
        }
        Some(state) => Explanation {
            next: Some(way_back(trail, id, registered.map(AsRef::as_ref))),
            ..Explanation::of(Health::Down, state)
        },
    };
    let lookup = image.lookup();
    let held = || {
        lookup
            .assigned_to(id)
            .filter_map(|partition| image.partition(partition))
    };
    let (count, in_sync, led) = (
        held().count(),
        lookup.in_sync_on(id).count(),
        lookup.led_by(id).count(),
    );
    let text = format!(
        "it has {}, is in sync with {in_sync} and leads {led}",
        counted(count, "replica")
    );
    told.causes.push(Finding::of(text, None));
    let waiting = held()
        .filter(|it| it.leader.is_none() && (it.has_everything(id) || it.last_known_leader == Some(id)));
    if let waiting @ 1.. = waiting.count() {
        told.causes.push(Finding::of(
            format!("it could lead {} without a leader", counted(waiting, "partition")),
            None,
        ));
    }
    let Some(registered) = registered else {
        return told;
    };
    if let Some(origin) = trail
        .last(&Event::Registered(id))
        .filter(|it| told.state.origin.as_ref() != Some(it))
    {
        told.causes
            .push(Finding::with_reason("it registered", Some(origin)));
    }
    if let lost @ 1.. = held().filter(|it| !image.replica_is_online(it, id)).count() {
        let text = format!("a log directory with {} has failed", counted(lost, "replica"));
        told.take_in(Explanation {
            next: Some("see to the disk, and restart the broker".to_owned()),
            ..Explanation::of(
                Health::Degraded,
                Finding::of(text, trail.last(&Event::DirectoryFailed(id))),
            )
        });
    }
    told.causes.extend(cordon(image, trail, id, registered));
    told
}

fn way_back(trail: &Trail, id: BrokerId, registered: Option<&Broker>) -> String {
    let has_just_registered = trail
        .last(&Event::Registered(id))
        .is_some_and(|it| Some(it) == trail.last(&Event::Standing(id)));
    match registered {
        None => "start it: it registers by itself".to_owned(),
        Some(broker) if !broker.fenced => "wait: it hands over what it leads".to_owned(),
        Some(_) if has_just_registered => {
            "wait while it recovers its logs; `millrace ready` at its metrics.listener says how far it is"
                .to_owned()
        }
        Some(_) => format!(
            "start it, or let it reach the controllers; if it is gone for good, `millrace broker drain {id}`"
        ),
    }
}

fn cordon(image: &Image, trail: &Trail, id: BrokerId, broker: &Broker) -> Option<Finding> {
    let text = match image.is_cordoned(id) {
        true => format!("it gets no new replicas ({CORDONED})"),
        false if broker.cordoned.is_empty() => return None,
        false => format!(
            "log directories {} get no new replicas ({CORDONED})",
            listed(&broker.cordoned)
        ),
    };
    let resource = ConfigResource::Broker(id);
    let event = match image.config(&resource, CORDONED) {
        Some(_) => Event::Config(resource, CORDONED.to_owned()),
        None => Event::Cordoned(id),
    };
    Some(Finding::of(text, trail.last(&event)))
}

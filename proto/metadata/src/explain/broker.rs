//! Explains why a broker is not serving or gets no replicas, and which partitions wait for it.

use super::event_index::{Event, EventIndex};
use super::explanation::{Explanation, Finding, Health, format_list, pluralize};
use super::partition::broker_unavailability;
use crate::drain::can_drain;
use crate::image::{Broker, Image};
use crate::reassignment_keys::CORDONED_LOG_DIRS;
use crate::record::ConfigResource;
use crate::restart::ClusterNode;
use ids::BrokerId;

/// Explains a broker, even if it is not registered.
#[must_use]
pub fn broker(image: &Image, events: &EventIndex, id: BrokerId) -> Explanation {
    let registered = image.brokers.get(&id);
    let mut explanation = match broker_unavailability(image, events, id) {
        None => {
            let origin = events.last_origin(&Event::BrokerState(id));
            Explanation::new(
                Health::Healthy,
                Finding::new(format!("broker {id} is serving"), origin),
            )
        }
        Some(state) => Explanation {
            next_step: Some(recovery_hint(image, events, id)),
            ..Explanation::new(Health::Down, state)
        },
    };
    let lookup = image.lookup();
    let replicas = || {
        lookup
            .assigned_to(id)
            .filter_map(|partition| image.partition(partition))
    };
    let (count, isr_count, led) = (
        replicas().count(),
        lookup.with_isr_member(id).count(),
        lookup.led_by(id).count(),
    );
    let text = format!(
        "the broker hosts {}, is in the ISR of {isr_count} and leads {led}",
        pluralize(count, "replica")
    );
    explanation.causes.push(Finding::new(text, None));
    let waiting = replicas()
        .filter(|it| it.leader.is_none() && (it.is_in_isr_or_elr(id) || it.last_known_leader == Some(id)));
    if let waiting @ 1.. = waiting.count() {
        explanation.causes.push(Finding::new(
            format!(
                "the broker could lead {} currently without a leader",
                pluralize(waiting, "partition")
            ),
            None,
        ));
    }
    let Some(registered) = registered else {
        return explanation;
    };
    if let Some(origin) = events
        .last_origin(&Event::Registered(id))
        .filter(|it| explanation.state.origin.as_ref() != Some(it))
    {
        explanation
            .causes
            .push(Finding::with_reason("the broker registered", Some(origin)));
    }
    if let lost @ 1.. = replicas().filter(|it| !image.is_replica_online(it, id)).count() {
        let text = format!("a log directory with {} has failed", pluralize(lost, "replica"));
        explanation.merge(Explanation {
            next_step: Some("repair or replace the disk, then restart the broker".to_owned()),
            ..Explanation::new(
                Health::Degraded,
                Finding::new(text, events.last_origin(&Event::DirectoryFailed(id))),
            )
        });
    }
    explanation
        .causes
        .extend(restart_findings(image, id).chain(cordon_finding(image, events, id, registered)));
    explanation
}

fn recovery_hint(image: &Image, events: &EventIndex, id: BrokerId) -> String {
    let has_just_registered = events
        .last_origin(&Event::Registered(id))
        .is_some_and(|it| Some(it) == events.last_origin(&Event::BrokerState(id)));
    match image.brokers.get(&id) {
        None => "start the broker; it registers automatically".to_owned(),
        Some(broker) if !broker.fenced => {
            "wait: the broker is transferring its partition leaderships".to_owned()
        }
        Some(_) if has_just_registered => {
            "wait while the broker recovers its logs; the readiness probe on its metrics.listener \
             shows the progress"
                .to_owned()
        }
        Some(_) => format!(
            "start the broker, or restore its connection to the controllers; if it is permanently lost, {}",
            match can_drain(image, id) {
                true => format!("run `millrace broker drain {id}`"),
                false => format!("start a new broker with node.id {id} and empty log directories"),
            }
        ),
    }
}

fn cordon_finding(image: &Image, events: &EventIndex, id: BrokerId, broker: &Broker) -> Option<Finding> {
    let text = match image.is_cordoned(id) {
        true => format!("the broker is cordoned and gets no new replicas ({CORDONED_LOG_DIRS})"),
        false if broker.cordoned.is_empty() => return None,
        false => format!(
            "log directories {} are cordoned and get no new replicas ({CORDONED_LOG_DIRS})",
            format_list(&broker.cordoned)
        ),
    };
    let resource = ConfigResource::Broker(id);
    let event = match image.config(&resource, CORDONED_LOG_DIRS) {
        Some(_) => Event::Config(resource, CORDONED_LOG_DIRS.to_owned()),
        None => Event::Cordoned(id),
    };
    Some(Finding::new(text, events.last_origin(&event)))
}

fn restart_findings(image: &Image, id: BrokerId) -> impl Iterator<Item = Finding> {
    let lease = image.restarts.leases.get(&ClusterNode::Broker(id));
    let lease = lease.map(|lease| {
        format!(
            "the broker holds a restart lease for {}, until it is back in every ISR",
            lease.purpose()
        )
    });
    let maintenance = image.restarts.maintenance.contains(&id).then(|| {
        format!(
            "the broker is in maintenance mode; `millrace broker maintenance off {id}` lets it lead again"
        )
    });
    lease
        .into_iter()
        .chain(maintenance)
        .map(|text| Finding::new(text, None))
}

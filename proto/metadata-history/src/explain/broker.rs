//! Explains why a broker is not serving or gets no replicas, and which partitions wait for it.

use ids::BrokerId;
use metadata::drain::can_drain;
use metadata::image::{Broker, Image, Partition};
use metadata::reassignment_keys::CORDONED_LOG_DIRS;
use metadata::record::ConfigResource;
use metadata::recovery_quorum::complete_before_crash;
use metadata::restart::ClusterNode;

use super::event_index::{Event, EventIndex};
use super::explanation::{Explanation, Finding, Health, format_list, pluralize};
use super::partition::broker_unavailability;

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
    let count = replicas().count();
    let isr_count = lookup.with_isr_member(id).count();
    let led = lookup.led_by(id).count();
    let text = format!(
        "the broker hosts {}, is in the ISR of {isr_count} and leads {led}",
        pluralize(count, "replica")
    );
    explanation.causes.push(Finding::new(text, None));
    let waiting = replicas().filter(|state| is_awaited(state, id)).count();
    if waiting > 0 {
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
        .filter(|origin| explanation.state.origin.as_ref() != Some(origin))
    {
        explanation
            .causes
            .push(Finding::with_reason("the broker registered", Some(origin)));
    }
    if let lost @ 1.. = replicas()
        .filter(|partition| !image.is_replica_online(partition, id))
        .count()
    {
        let text = format!("a log directory with {} has failed", pluralize(lost, "replica"));
        let at_stake =
            replicas().filter(|state| !image.is_replica_online(state, id) && is_awaited(state, id));
        explanation.merge(Explanation {
            next_step: Some(failed_disk_hint(at_stake.count())),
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

/// `at_stake` is the number of partitions whose only complete log may be on the disk.
fn failed_disk_hint(at_stake: usize) -> String {
    if at_stake == 0 {
        return "repair or replace the disk, then restart the broker".to_owned();
    }
    format!(
        "repair the disk, or copy its log directory to another disk, then restart the broker; an empty disk may lose \
         committed records of {}",
        pluralize(at_stake, "partition")
    )
}

fn recovery_hint(image: &Image, events: &EventIndex, id: BrokerId) -> String {
    let has_just_registered = events
        .last_origin(&Event::Registered(id))
        .is_some_and(|origin| Some(origin) == events.last_origin(&Event::BrokerState(id)));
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
            replacement_hint(image, id)
        ),
    }
}

fn replacement_hint(image: &Image, id: BrokerId) -> String {
    let action = if can_drain(image, id) {
        format!("run `millrace broker drain {id}`")
    } else {
        format!("start a new broker with node.id {id} and empty log directories")
    };
    let assigned = image.lookup().assigned_to(id);
    let replicas = assigned.filter(|partition| !image.is_diskless(partition.topic));
    let states = replicas.filter_map(|partition| image.partition(partition));
    match states.filter(|state| is_awaited(state, id)).count() {
        0 => action,
        count => format!(
            "{action}, which may lose committed records of {}",
            pluralize(count, "partition")
        ),
    }
}

/// Returns true if the partition has no leader, and the broker has or had all of its committed records.
fn is_awaited(state: &Partition, id: BrokerId) -> bool {
    let was_complete = complete_before_crash(state).any(|crashed| crashed == id);
    state.leader.is_none() && (state.is_in_isr_or_elr(id) || was_complete)
}

fn cordon_finding(image: &Image, events: &EventIndex, id: BrokerId, broker: &Broker) -> Option<Finding> {
    let text = if image.is_cordoned(id) {
        format!("the broker is cordoned and gets no new replicas ({CORDONED_LOG_DIRS})")
    } else if broker.cordoned.is_empty() {
        return None;
    } else {
        format!(
            "log directories {} are cordoned and get no new replicas ({CORDONED_LOG_DIRS})",
            format_list(&broker.cordoned)
        )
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

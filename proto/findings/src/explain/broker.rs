//! Describes a broker: its state, its replicas, and why it gets no new ones.

use ids::BrokerId;
use metadata::image::{Broker, Image};
use metadata::reassignment_keys::CORDONED_LOG_DIRS;
use metadata::record::ConfigResource;
use metadata_history::events::{Event, EventIndex};
use text::amounts::pluralize;

use super::balancer::add_moves;
use super::explanation::{Explanation, Health};
use crate::filter::{Filter, Focus};
use crate::finding::Fact;
use crate::replicas;
use crate::snapshot::{Metadata, Snapshot};

/// Explains a broker, even if it is not registered.
pub fn broker(snapshot: &Snapshot<'_>, metadata: Metadata<'_>, id: BrokerId) -> Explanation {
    let Metadata { image, events } = metadata;
    let mut explanation = Explanation::of(snapshot, &Filter::on(Focus::Broker(id.0)));
    if let Some(state) = replicas::broker_unavailability(metadata, id) {
        for finding in &mut explanation.findings {
            finding.causes.retain(|cause| *cause != state);
        }
        explanation.health = Health::Down;
        explanation.state = state;
    } else {
        let text = match explanation.problems() {
            Some(problems) => format!("broker {id} is unfenced, and has {problems}"),
            None => format!("broker {id} is serving"),
        };
        explanation.state = Fact::since(text, events.last_origin(&Event::BrokerState(id)));
    }
    let lookup = image.lookup();
    explanation.facts.push(Fact::new(format!(
        "the broker hosts {}, of which {} in sync and {} the leader",
        pluralize(lookup.assigned_to(id).count(), "replica"),
        with_verb(lookup.with_isr_member(id).count()),
        with_verb(lookup.led_by(id).count())
    )));
    let Some(registered) = image.brokers.get(&id) else {
        explanation.hint = Some("start the broker; it registers automatically".to_owned());
        return explanation;
    };
    if registered.in_controlled_shutdown && !registered.fenced {
        explanation.hint = Some("wait: the broker is transferring its partition leaderships".to_owned());
    }
    let registration = Fact::with_reason(
        "the broker registered",
        events.last_origin(&Event::Registered(id)),
    );
    if registration.since.is_some() && registration.since != explanation.state.since {
        explanation.facts.push(registration);
    }
    if image.restarts.maintenance.contains(&id) {
        let text = format!(
            "the broker is in maintenance mode; `millrace broker maintenance off {id}` lets it lead again"
        );
        explanation.facts.push(Fact::new(text));
    }
    explanation.facts.extend(cordon(image, events, id, registered));
    add_moves(&mut explanation, snapshot.reports, Focus::Broker(id.0));
    explanation
}

fn with_verb(count: usize) -> String {
    match count {
        0 => "none is".to_owned(),
        1 => "1 is".to_owned(),
        _ => format!("{count} are"),
    }
}

fn cordon(image: &Image, events: &EventIndex, id: BrokerId, broker: &Broker) -> Option<Fact> {
    let text = if image.is_cordoned(id) {
        format!("the broker is cordoned and gets no new replicas ({CORDONED_LOG_DIRS})")
    } else if broker.cordoned.is_empty() {
        return None;
    } else {
        format!(
            "log directories {} are cordoned and get no new replicas ({CORDONED_LOG_DIRS})",
            text::list::join(&broker.cordoned, ",")
        )
    };
    let resource = ConfigResource::Broker(id);
    let event = match image.config(&resource, CORDONED_LOG_DIRS) {
        Some(_) => Event::Config(resource, CORDONED_LOG_DIRS.to_owned()),
        None => Event::Cordoned(id),
    };
    Some(Fact::since(text, events.last_origin(&event)))
}

//! Adds what the brokers cannot serve, and the unacknowledged losses, to an explanation.

use cli_client::client_failures::ClientFailureView;
use cli_client::coordinator::{OFFSETS_TOPIC, partition_for};
use cli_client::describe::BrokerView;
use cli_client::outages::OutageView;
use cli_io::terminal::list::first_lines;
use ids::{BrokerId, PartitionId};
use metadata::image::Image;
use metadata::loss::LossScope;
use metadata_history::explain::{Explanation, Health};

use super::group::finding;
use super::tiering::Subject;
use crate::loss;

const LISTED_MAX: usize = 5;

/// Adds the outages and losses of the cluster, a broker, a topic or a partition.
pub fn add_findings(explanation: &mut Explanation, probed: &[BrokerView], image: &Image, subject: &Subject) {
    add_outages(explanation, probed, |broker, outage| match subject {
        Subject::Cluster => true,
        Subject::Broker(id) => *id == broker,
        Subject::Topic(name, only) => {
            outage.topic == *name && only.is_none_or(|only| only == outage.partition)
        }
    });
    let serves_subject = |broker: i32| match subject {
        Subject::Cluster => true,
        Subject::Broker(id) => *id == broker,
        Subject::Topic(..) => {
            let mut led = image.lookup().led_by(BrokerId(broker));
            led.any(|id| includes(subject, image, id))
        }
    };
    let is_topic = matches!(subject, Subject::Topic(..));
    add_client_failures(explanation, probed, |broker, failure| {
        serves_subject(broker) && (!is_topic || failure.affects_records())
    });
    add_unresponsive(explanation, probed, serves_subject);
    add_losses(explanation, image, subject);
}

/// Adds the outages of a group's coordinator and of its share partitions.
pub fn add_group_findings(explanation: &mut Explanation, probed: &[BrokerView], image: &Image, group: &str) {
    let count = image
        .topic_by_name(OFFSETS_TOPIC)
        .and_then(|topic| topic.partitions.len().try_into().ok());
    let index = count.map(|count| partition_for(group, count));
    add_outages(explanation, probed, |_, outage| match &outage.group {
        Some(owner) => owner == group,
        None => outage.topic == OFFSETS_TOPIC && Some(outage.partition) == index,
    });
    add_client_failures(explanation, probed, |_, failure| failure.affects_groups());
}

fn includes(subject: &Subject, image: &Image, id: PartitionId) -> bool {
    match subject {
        Subject::Cluster => true,
        Subject::Broker(_) => false,
        Subject::Topic(name, only) => {
            image.topic_names.get(name) == Some(&id.topic) && only.is_none_or(|only| only == id.index.0)
        }
    }
}

fn add_outages(
    explanation: &mut Explanation,
    probed: &[BrokerView],
    is_relevant: impl Fn(i32, &OutageView) -> bool,
) {
    let outages: Vec<(i32, &OutageView)> = probed
        .iter()
        .flat_map(|broker| broker.outages.iter().map(|outage| (broker.id, outage)))
        .filter(|(broker, outage)| is_relevant(*broker, outage))
        .collect();
    let Some((broker, _)) = outages.first() else {
        return;
    };
    // A more specific finding has the better next step.
    if explanation.health == Health::Healthy {
        qualify_state(explanation, "requests fail");
        explanation.next_step = Some(format!(
            "remove the cause that the error names; if only broker {broker} is affected, `millrace broker maintenance on \
             {broker}` lets other replicas lead, if there are any"
        ));
    }
    // Too few in-sync replicas already explain why writes fail.
    if explanation.health != Health::ReadOnly {
        explanation.health = Health::Down;
    }
    let described = outages.iter().map(|(broker, outage)| outage.describe(*broker));
    let lines = first_lines(described, LISTED_MAX, "; `millrace status --json` lists them");
    add_causes(explanation, lines);
}

fn add_client_failures(
    explanation: &mut Explanation,
    probed: &[BrokerView],
    is_relevant: impl Fn(i32, &ClientFailureView) -> bool,
) {
    let listed = |failures: fn(&BrokerView) -> &[ClientFailureView]| {
        let all = probed
            .iter()
            .flat_map(|broker| failures(broker).iter().map(|failure| (broker.id, failure)));
        let relevant = all.filter(|(broker, failure)| is_relevant(*broker, failure));
        relevant.take(LISTED_MAX).collect::<Vec<_>>()
    };
    for (broker, failure) in listed(|broker| &broker.client_failures) {
        // Partitions that are unavailable or reject writes have the better next step.
        if explanation.health <= Health::Degraded {
            qualify_state(explanation, "clients fail");
            explanation.next_step = Some(failure.next.clone());
            explanation.health = Health::Down;
        }
        add_causes(explanation, [failure.describe(broker)]);
    }
    for (broker, error) in listed(|broker| &broker.client_errors) {
        add_causes(explanation, [error.describe_as_notice(broker)]);
    }
}

/// A broker that keeps its session is not fenced, although no client reaches it.
fn add_unresponsive(explanation: &mut Explanation, probed: &[BrokerView], is_relevant: impl Fn(i32) -> bool) {
    let unresponsive = probed
        .iter()
        .filter(|broker| broker.answers == Some(false) && is_relevant(broker.id));
    for broker in unresponsive.take(LISTED_MAX) {
        if explanation.health == Health::Healthy {
            qualify_state(explanation, "a broker does not respond");
            explanation.next_step = Some(format!(
                "check the process, the log and the network of broker {}",
                broker.id
            ));
        }
        explanation.health = explanation.health.max(Health::Degraded);
        let text = format!(
            "broker {} is unfenced, but does not respond at {}",
            broker.id, broker.endpoint
        );
        add_causes(explanation, [text]);
    }
}

/// A loss is in the past, so it does not change the health.
fn add_losses(explanation: &mut Explanation, image: &Image, subject: &Subject) {
    let is_relevant = |scope: &LossScope| match scope {
        LossScope::Metadata => matches!(subject, Subject::Cluster),
        LossScope::Partition(id) => includes(subject, image, *id),
    };
    let losses = image.losses.keys().zip(loss::losses_in(image));
    let relevant = losses.filter(|(scope, _)| is_relevant(scope));
    let lines: Vec<String> = relevant
        .take(LISTED_MAX)
        .map(|(_, loss)| loss.describe())
        .collect();
    if !lines.is_empty() {
        explanation
            .next_step
            .get_or_insert_with(|| loss::NEXT_STEP.to_owned());
    }
    add_causes(explanation, lines);
}

fn qualify_state(explanation: &mut Explanation, problem: &str) {
    let state = explanation.state.text.replacen(" is healthy; ", " has ", 1);
    explanation.state.text = format!("{state}, but {problem}");
}

fn add_causes(explanation: &mut Explanation, texts: impl IntoIterator<Item = String>) {
    explanation.causes.extend(texts.into_iter().map(finding));
}

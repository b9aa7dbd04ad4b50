//! The rules for topics that have too few replicas to tolerate the failure of a broker.

use ids::BrokerId;
use metadata::feature::MIN_ISR_CONFIG;
use metadata::image::{Image, Partition, Topic};
use metadata::internal_topics::InternalTopic;
use text::amounts::pluralize;
use text::shell::shell_operand;

use super::settings::{is_enabled_on_a_controller, names_with};
use crate::code::Code;
use crate::filter::Filter;
use crate::finding::Finding;
use crate::replicas::configured_min_isr;
use crate::snapshot::{Replication, Snapshot};

/// The usual replication factor, and the lowest that can spare a replica with `min.insync.replicas=2`.
const USUAL_FACTOR: usize = 3;

/// The key of each replication factor, and the topics that are created with it.
const FACTOR_KEYS: [(&str, &[InternalTopic]); 3] = [
    (
        "offsets.topic.replication.factor",
        &[
            InternalTopic::Offsets,
            InternalTopic::Schemas,
            InternalTopic::Audit,
        ],
    ),
    (
        "transaction.state.log.replication.factor",
        &[InternalTopic::Transactions],
    ),
    (
        "share.coordinator.state.topic.replication.factor",
        &[InternalTopic::ShareState],
    ),
];

/// Finds the internal topics that have one replica, although the cluster has brokers for more.
pub fn internal_topics(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let mut topics = match snapshot.image() {
        Some(image) => internal_replications(image),
        None => snapshot.reports.unreplicated_internal_topics.clone(),
    };
    topics.retain(|topic| topic.brokers > 1);
    topics.iter().filter_map(unreplicated).collect()
}

/// Finds those of a cluster with one broker.
pub fn sole_broker(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let topics = snapshot.image().map(internal_replications).unwrap_or_default();
    topics
        .iter()
        .filter(|topic| topic.brokers <= 1)
        .filter_map(unreplicated)
        .collect()
}

fn internal_replications(image: &Image) -> Vec<Replication> {
    let topics = InternalTopic::ALL
        .into_iter()
        .filter_map(|kind| image.topic_by_name(kind.name()));
    let on_disk = topics.filter(|topic| !image.is_diskless(topic.id));
    on_disk
        .map(|topic| of_topic(image, topic, configured_min_isr(image, topic)))
        .collect()
}

fn unreplicated(replication: &Replication) -> Option<Finding> {
    let topic = &replication.topic;
    let contents = internal_contents(InternalTopic::named(topic)?);
    let summary = format!(
        "the internal topic {topic} has one replica, so one broker's failure stops {contents}, and a lost disk loses them"
    );
    (*replication.factors.start() == 1).then(|| {
        Finding::new(Code::InternalTopicUnreplicated, summary)
            .topic(topic)
            .step(fix(replication))
    })
}

/// Finds the keys that would create a further internal topic with one replica.
pub fn factor_keys(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let Some(image) = snapshot.image() else {
        return Vec::new();
    };
    if is_enabled_on_a_controller(snapshot.reports, "log.diskless.enable") {
        return Vec::new();
    }
    let brokers = image
        .brokers
        .values()
        .filter(|broker| !broker.is_ephemeral)
        .count();
    let finding = |(key, topics): (&str, &[InternalTopic])| {
        let mut names = topics.iter().map(|topic| topic.name());
        let missing = names.find(|name| image.topic_by_name(name).is_none())?;
        let on = names_with(snapshot.reports, key, "1")?;
        let first = if brokers < 2 { "add brokers, then " } else { "" };
        let factor = if brokers == 2 { 2 } else { USUAL_FACTOR };
        let summary = format!("{key}=1 on {on} would create the internal topic {missing} with one replica");
        let step =
            format!("{first}set {key}={factor} in the file of every broker, and restart one at a time");
        Some(Finding::new(Code::InternalTopicUnreplicated, summary).step(step))
    };
    FACTOR_KEYS.into_iter().filter_map(finding).collect()
}

pub(super) fn of_topic(image: &Image, topic: &Topic, min_isr: usize) -> Replication {
    let mode = image.storage_mode(topic.id);
    let brokers = image
        .brokers
        .values()
        .filter(|broker| !broker.lacks_store_for(mode) && !broker.is_ephemeral);
    let factors = || {
        topic
            .partitions
            .values()
            .map(|state| intended_replicas(state).count())
    };
    Replication {
        topic: topic.name.clone(),
        factors: factors().min().unwrap_or(0)..=factors().max().unwrap_or(0),
        min_isr,
        brokers: brokers.count(),
    }
}

/// Returns the replicas that a partition has once its reassignment has completed.
pub(super) fn intended_replicas(state: &Partition) -> impl Iterator<Item = BrokerId> {
    let replicas = state.replicas.iter().copied();
    replicas.filter(|id| !state.removing_replicas.contains(id))
}

/// Returns the steps after which the topic can spare any one replica. None of them removes a replica, or lowers
/// `min.insync.replicas` below 2.
pub(super) fn fix(replication: &Replication) -> String {
    let Replication {
        ref topic,
        min_isr,
        brokers,
        ..
    } = *replication;
    let least = if min_isr < 2 { 2 } else { USUAL_FACTOR };
    let factor = brokers.clamp(least, USUAL_FACTOR).max(*replication.factors.end());
    let mut steps = Vec::new();
    if brokers < factor {
        steps.push(format!("add {}", pluralize(factor - brokers, "broker")));
    }
    if *replication.factors.start() < factor {
        let operands = if topic.starts_with('-') {
            format!("--replication-factor {factor} {}", shell_operand(topic))
        } else {
            format!("{topic} --replication-factor {factor}")
        };
        steps.push(format!("run `millrace topic alter {operands}`"));
    }
    if factor <= min_isr {
        steps.push(format!(
                "run `millrace config set topic:{topic} {MIN_ISR_CONFIG}={}`, which acknowledges writes with fewer \
                 copies",
                factor - 1
            ));
    }
    steps.join(", then ")
}

/// Names what depends on an internal topic.
pub(super) const fn internal_contents(topic: InternalTopic) -> &'static str {
    match topic {
        InternalTopic::Offsets => "groups and their offsets",
        InternalTopic::Transactions => "transactions",
        InternalTopic::ShareState => "the acknowledgements of share groups",
        InternalTopic::Audit => "audit events",
        InternalTopic::Schemas => "schema registrations",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fix_leaves_more_replicas_than_the_minimum_isr() {
        let fix = |factors, min_isr, brokers| {
            super::fix(&Replication {
                topic: "t".to_owned(),
                factors,
                min_isr,
                brokers,
            })
        };
        let alter = |factor: usize| format!("run `millrace topic alter t --replication-factor {factor}`");
        let lower = "run `millrace config set topic:t min.insync.replicas=2`, which acknowledges writes with fewer \
                     copies";

        assert_eq!(fix(1..=1, 1, 2), alter(2));
        assert_eq!(fix(1..=1, 1, 9), alter(3));
        assert_eq!(fix(1..=4, 1, 9), alter(4));
        assert_eq!(fix(1..=1, 2, 2), format!("add 1 broker, then {}", alter(3)));
        assert_eq!(fix(3..=3, 3, 3), lower);
        assert_eq!(fix(1..=1, 3, 3), format!("{}, then {lower}", alter(3)));
    }
}

//! Elections that somebody asked for (R3.70, R3.71, R3.74).

use metadata::access::Operation;
use metadata::explain::{self, EventIndex};
use metadata::image::Image;
use metadata::record::{LeaderChange, PartitionChanged, Record};

use super::best_log;
use super::election::{Election, PartitionChange};
use crate::command::{ElectLeaders, ElectionKind, ElectionOutcome, Reply};
use crate::decision::{Decision, View};
use crate::liveness::Logs;
use crate::refusal::{PartitionName, Refusal};
use crate::rules::{ElectionRules, TopicRules, Unclean};
use crate::time::in_time;

/// Elects.
///
/// # Errors
/// When whoever asks may not alter the cluster, or the time was over before it began (R0.4). Refusals of single partitions are in the reply.
pub fn elect(view: &View<'_>, logs: &Logs, command: &ElectLeaders) -> Result<Decision, Refusal> {
    view.expect_on_cluster(Operation::Alter)?;
    in_time(command.timeout_ms)?;
    let mut rules = TopicRules::of(view.image, view.settings);
    let mut records = Vec::new();
    let mut outcomes = Vec::new();
    let mut judge = |topic: &str, partition: i32| {
        let elected = elect_one(
            view.image,
            logs,
            &mut rules,
            command.kind,
            &PartitionName(topic.to_owned(), partition),
        );
        let refused = match elected {
            Ok(record) => {
                records.push(Record::PartitionChanged(record));
                None
            }
            Err(refusal) => Some(refusal),
        };
        ElectionOutcome {
            topic: topic.to_owned(),
            partition,
            refused,
        }
    };
    match &command.partitions {
        Some(partitions) => {
            // One that is named twice is elected twice, as in Kafka.
            outcomes.extend(
                partitions
                    .iter()
                    .map(|(topic, partition)| judge(topic, *partition)),
            );
        }
        None => {
            let all = view
                .image
                .topic_names
                .keys()
                .filter_map(|name| view.image.topic_by_name(name));
            let each = all.flat_map(|topic| topic.partitions.keys().map(|index| (&topic.name, index.0)));
            let is_told =
                |outcome: &ElectionOutcome| !matches!(outcome.refused, Some(Refusal::ElectionNotNeeded(_)));
            outcomes.extend(each.map(|(topic, index)| judge(topic, index)).filter(is_told));
        }
    }
    let decision = Decision {
        records,
        ..Decision::of(Reply::LeadersElected(outcomes)).because("an election was asked for")
    };
    Ok(match command.partitions {
        Some(_) => decision,
        None => decision.splittable(),
    })
}

fn elect_one(
    image: &Image,
    logs: &Logs,
    rules: &mut TopicRules<'_>,
    kind: ElectionKind,
    name: &PartitionName,
) -> Result<PartitionChanged, Refusal> {
    let id = name.find(image)?;
    let topic = &image.topics[&id.topic];
    let partition = &topic.partitions[&id.index];
    let rules = rules.election(topic);
    let why = || {
        explain::partition(image, &EventIndex::default(), topic, id.index)
            .map(|it| it.to_string())
            .unwrap_or_default()
    };
    let preferred = partition.replicas.first().copied();
    match kind {
        ElectionKind::Preferred if partition.leader != preferred => {
            let change = PartitionChange::of(id, partition, image, rules).electing(Election::Preferred);
            change
                .record()
                .filter(|record| record.leader == preferred.map(LeaderChange::To))
                .ok_or_else(|| Refusal::PreferredLeaderNotAvailable(why()))
        }
        ElectionKind::Unclean if partition.leader.is_none() => {
            // Whoever asks takes the loss upon himself: the topic's configuration is not asked.
            let unclean = Unclean::Allowed;
            let elected = best_log::election(image, logs, id, ElectionRules { unclean, ..rules });
            elected.ok_or_else(|| Refusal::EligibleLeadersNotAvailable(why()))
        }
        _ => Err(Refusal::ElectionNotNeeded(name.clone())),
    }
}

//! Explains a topic by its least healthy partitions, and a group by its coordinator partition.

use ids::PartitionIndex;
use metadata::image::{Image, Topic};

use super::event_index::{Event, EventIndex};
use super::explanation::{Explanation, Finding, Health, pluralize};
use super::partition::{health, is_under_replicated, partition};

/// The maximum number of partitions explained, worst first.
const EXPLAINED_MAX: usize = 3;

/// The states that a summary counts, worst first.
const LABELS: [&str; 4] = [
    "without a leader",
    "under min.insync.replicas",
    "under-replicated",
    "being reassigned",
];

/// Explains a topic, even if it does not exist.
#[must_use]
pub fn topic(image: &Image, events: &EventIndex, name: &str) -> Explanation {
    let origin = events.last_origin(&Event::Topic(name.to_owned()));
    let Some(topic) = image.topic_by_name(name) else {
        let (text, next) = match origin {
            Some(at) => (
                format!("topic {name} was deleted"),
                Some(format!(
                    "`millrace metadata log /topics/{name} --from {}` shows how the topic was set up; \
                     its records are deleted",
                    at.offset
                )),
            ),
            None => (
                format!(
                    "topic {name} does not exist, and the retained metadata history shows no deletion of it"
                ),
                // That command needs a broker.
                (image.brokers.values().any(|broker| broker.is_active()))
                    .then(|| "`millrace topic list` lists the existing topics".to_owned()),
            ),
        };
        return Explanation {
            next_step: next,
            ..Explanation::new(Health::Down, Finding::new(text, origin))
        };
    };
    let mut explanation = partitions(image, events, [topic.as_ref()].into_iter());
    explanation.state.text = format!("topic {name} has {}", explanation.state.text);
    explanation
        .causes
        .extend(origin.map(|origin| Finding::new("the topic was created", Some(origin))));
    explanation
}

/// Explains the least healthy partitions of these topics.
#[must_use]
pub fn partitions<'a>(
    image: &Image,
    events: &EventIndex,
    topics: impl Iterator<Item = &'a Topic>,
) -> Explanation {
    let (summary, worst) = worst_partitions(image, events, topics);
    let mut explanation = Explanation::new(Health::Healthy, Finding::new(summary, None));
    worst.into_iter().for_each(|one| explanation.merge(one));
    explanation
}

/// Returns a summary of the topics' partitions, and explanations of the least healthy ones.
fn worst_partitions<'a>(
    image: &Image,
    events: &EventIndex,
    topics: impl Iterator<Item = &'a Topic>,
) -> (String, Vec<Explanation>) {
    let mut count = 0;
    let mut unhealthy = Vec::new();
    for topic in topics {
        count += topic.partitions.len();
        let checked = topic
            .partitions
            .iter()
            .map(|(index, state)| (health(image, topic, state), topic, *index));
        unhealthy.extend(checked.filter(|(health, ..)| *health != Health::Healthy));
    }
    unhealthy.sort_by_key(|(health, topic, _)| (std::cmp::Reverse(*health), &topic.name));
    let label = |(health, topic, index): &(Health, &Topic, PartitionIndex)| match health {
        Health::Down => LABELS[0],
        Health::ReadOnly => LABELS[1],
        _ if is_under_replicated(&topic.partitions[index]) => LABELS[2],
        _ => LABELS[3],
    };
    let counts = LABELS.iter().filter_map(|what| {
        let count = unhealthy.iter().filter(|one| label(one) == *what).count();
        (count > 0).then(|| format!("{count} {what}"))
    });
    let how = if unhealthy.is_empty() {
        "all in sync".to_owned()
    } else {
        counts.collect::<Vec<_>>().join(", ")
    };
    let worst = unhealthy.iter().take(EXPLAINED_MAX);
    let worst = worst.filter_map(|(_, topic, index)| partition(image, events, topic, *index));
    (
        format!("{}: {how}", pluralize(count, "partition")),
        worst.collect(),
    )
}

/// Explains whether a group has a coordinator, from its partition of `offsets`. Group members are not in the metadata.
#[must_use]
pub fn group(
    image: &Image,
    events: &EventIndex,
    name: &str,
    offsets: &Topic,
    index: PartitionIndex,
) -> Option<Explanation> {
    let part = partition(image, events, offsets, index)?;
    let text = match (offsets.partitions.get(&index)?.leader, part.health) {
        (None, _) => format!("group {name} has no coordinator"),
        (Some(leader), Health::ReadOnly) => {
            format!("group {name} cannot commit offsets or rebalance at its coordinator, broker {leader}")
        }
        (Some(leader), _) => format!("group {name} is coordinated by broker {leader}"),
    };
    let mut explanation = Explanation::new(Health::Healthy, Finding::new(text, None));
    if part.health != Health::Healthy {
        explanation.merge(part);
    }
    Some(explanation)
}

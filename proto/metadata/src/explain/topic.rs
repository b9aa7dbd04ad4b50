//! A topic by its worst partitions, and a group by the partition of its coordinator.

use super::explanation::{Explanation, Finding, Health, counted};
use super::partition::{health, partition};
use super::trail::{Event, Trail};
use crate::image::{Image, Topic};
use ids::PartitionIndex;

/// So many partitions are explained, the worst first.
const EXPLAINED_MAX: usize = 3;

/// Explains a topic, also one that is not there.
#[must_use]
pub fn topic(image: &Image, trail: &Trail, name: &str) -> Explanation {
    let origin = trail.last(&Event::Topic(name.to_owned()));
    let Some(topic) = image.topic_named(name) else {
        let (text, next) = match origin {
            Some(at) => (
                format!("topic {name} was deleted"),
                format!(
                    "`millrace metadata log /topics/{name} --from {}` shows how it was made; its records are gone",
                    at.offset
                ),
            ),
            None => (
                format!("there is no topic {name}, and none was deleted as far as the history goes"),
                "`millrace topic list` shows those that there are".to_owned(),
            ),
        };
        let next = Some(next);
        return Explanation {
            next,
            ..Explanation::of(Health::Down, Finding::of(text, origin))
        };
    };
    let (summary, worst) = worst_of(image, trail, [topic.as_ref()].into_iter());
    let mut told = Explanation::of(
        Health::Well,
        Finding::of(format!("topic {name} has {summary}"), None),
    );
    worst.into_iter().for_each(|one| told.take_in(one));
    told.causes
        .extend(origin.map(|origin| Finding::of("it was created", Some(origin))));
    told
}

/// How the partitions of topics are, in a few words, and the worst of them explained.
pub(super) fn worst_of<'a>(
    image: &Image,
    trail: &Trail,
    topics: impl Iterator<Item = &'a Topic>,
) -> (String, Vec<Explanation>) {
    let (mut count, mut unwell) = (0, Vec::new());
    for topic in topics {
        count += topic.partitions.len();
        let judged = topic
            .partitions
            .iter()
            .map(|(index, state)| (health(image, topic, state), topic, *index));
        unwell.extend(judged.filter(|(health, ..)| *health != Health::Well));
    }
    unwell.sort_by_key(|(health, topic, _)| (std::cmp::Reverse(*health), &topic.name));
    let kinds = [
        (Health::Down, "without a leader"),
        (Health::ReadOnly, "under min.insync.replicas"),
        (Health::Degraded, "under-replicated"),
    ];
    let counts = kinds.iter().filter_map(|(kind, what)| {
        let count = unwell.iter().filter(|(health, ..)| health == kind).count();
        (0 < count).then(|| format!("{count} {what}"))
    });
    let how = match unwell.is_empty() {
        true => "all in sync".to_owned(),
        false => counts.collect::<Vec<_>>().join(", "),
    };
    let worst = unwell.iter().take(EXPLAINED_MAX);
    let worst = worst.filter_map(|(_, topic, index)| partition(image, trail, topic, *index));
    (format!("{}: {how}", counted(count, "partition")), worst.collect())
}

/// Explains whether a group has a coordinator, by its partition of `offsets`. Its members are not in the metadata.
#[must_use]
pub fn group(
    image: &Image,
    trail: &Trail,
    name: &str,
    offsets: &Topic,
    index: PartitionIndex,
) -> Option<Explanation> {
    let part = partition(image, trail, offsets, index)?;
    let text = match (offsets.partitions.get(&index)?.leader, part.health) {
        (None, _) => format!("group {name} has no coordinator"),
        (Some(leader), Health::ReadOnly) => {
            format!("group {name} can neither commit nor rebalance at its coordinator, broker {leader}")
        }
        (Some(leader), _) => format!("group {name} is coordinated by broker {leader}"),
    };
    let mut told = Explanation::of(Health::Well, Finding::of(text, None));
    if part.health != Health::Well {
        told.take_in(part);
    }
    Some(told)
}

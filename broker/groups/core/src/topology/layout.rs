//! Derives the tasks and the partition counts of the internal topics from the cluster's topics (Z-2).

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use metadata::image::Image;

use super::definition::{CopartitionGroup, InternalTopic, Subtopology, Topology};
use crate::tasks::{SubtopologyId, TaskId};
use crate::types::TopicName;

/// The number of topics that a message names.
const NAMES_MAX: usize = 5;

type PartitionCounts<'a> = BTreeMap<&'a TopicName, i32>;

/// The reason why a group with members has no tasks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TopologyProblem {
    MissingSourceTopics(Vec<TopicName>),
    /// The text names the topics and their partition counts.
    IncorrectlyPartitioned(String),
    /// These topics must be created, with these partition counts.
    MissingInternalTopics(Vec<InternalTopic>),
}

impl fmt::Display for TopologyProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MissingSourceTopics(names) => {
                write!(f, "source topics do not exist: {}", summarize(names.iter()))
            }
            Self::IncorrectlyPartitioned(reason) => f.write_str(reason),
            Self::MissingInternalTopics(topics) => {
                let names = summarize(topics.iter().map(|topic| &topic.name));
                write!(f, "internal topics do not exist yet: {names}")
            }
        }
    }
}

/// The tasks of a topology whose topics all exist.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ConfiguredTopology")]
pub struct Layout {
    subtopologies: BTreeMap<SubtopologyId, SubtopologyTasks>,
    readers: BTreeMap<TopicName, SubtopologyId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SubtopologyTasks {
    count: i32,
    is_stateful: bool,
}

impl Layout {
    /// Returns every task in order, and whether it has state.
    pub fn tasks(&self) -> impl Iterator<Item = (TaskId, bool)> {
        self.subtopologies.iter().flat_map(|(id, tasks)| {
            (0..tasks.count).map(|partition| {
                let subtopology = id.clone();
                (
                    TaskId {
                        subtopology,
                        partition,
                    },
                    tasks.is_stateful,
                )
            })
        })
    }

    /// Returns true if the topology has this task.
    pub fn contains(&self, task: &TaskId) -> bool {
        let tasks = self.subtopologies.get(&task.subtopology);
        tasks.is_some_and(|tasks| (0..tasks.count).contains(&task.partition))
    }

    /// Returns the task that reads a partition.
    pub fn task_of(&self, topic: &TopicName, partition: i32) -> Option<TaskId> {
        let subtopology = self.readers.get(topic)?.clone();
        Some(TaskId {
            subtopology,
            partition,
        })
    }
}

/// Lays a valid topology out over the cluster's topics.
pub fn configure(topology: &Topology, image: &Image) -> Result<Layout, TopologyProblem> {
    let existing = |name: &TopicName| {
        let topic = image.topic_by_name(name.as_str())?;
        i32::try_from(topic.partitions.len()).ok()
    };
    let sources = || {
        topology
            .subtopologies
            .iter()
            .flat_map(|subtopology| &subtopology.source_topics)
    };
    let missing: Vec<_> = sources()
        .filter(|name| existing(name).is_none())
        .cloned()
        .collect();
    if !missing.is_empty() {
        return Err(TopologyProblem::MissingSourceTopics(missing));
    }
    let mut counts = repartition_counts(topology, |name| existing(name).unwrap_or(0));
    counts.extend(sources().filter_map(|name| Some((name, existing(name)?))));
    let mut layout = Layout::default();
    let mut to_create = BTreeMap::new();
    for subtopology in &topology.subtopologies {
        for group in &subtopology.copartition_groups {
            copartition(subtopology, group, &existing, &mut counts)?;
        }
        let inputs = subtopology.input_topics();
        let count = inputs
            .filter_map(|name| counts.get(name).copied())
            .max()
            .unwrap_or(0);
        for topic in &subtopology.changelog_topics {
            counts.insert(&topic.name, count);
        }
        for topic in subtopology.internal_topics() {
            let partitions = counts.get(&topic.name).copied().unwrap_or(0);
            match existing(&topic.name) {
                None => {
                    let missing = InternalTopic {
                        partitions,
                        ..topic.clone()
                    };
                    to_create.insert(&topic.name, missing);
                }
                Some(found) if found != partitions => {
                    return Err(wrong_count(&topic.name, found, partitions));
                }
                Some(_) => {}
            }
        }
        let is_stateful = !subtopology.changelog_topics.is_empty();
        let id = &subtopology.id;
        layout
            .subtopologies
            .insert(id.clone(), SubtopologyTasks { count, is_stateful });
        layout
            .readers
            .extend(subtopology.input_topics().map(|name| (name.clone(), id.clone())));
    }
    if to_create.is_empty() {
        Ok(layout)
    } else {
        Err(TopologyProblem::MissingInternalTopics(
            to_create.into_values().collect(),
        ))
    }
}

/// Returns the partition count of each repartition topic: its own, or else the largest among the topics upstream.
pub(super) fn repartition_counts(
    topology: &Topology,
    source_count: impl Fn(&TopicName) -> i32,
) -> PartitionCounts<'_> {
    let readers = topology.readers();
    let subtopologies = topology.subtopologies.iter();
    let fixed = subtopologies
        .clone()
        .flat_map(|subtopology| &subtopology.repartition_source_topics);
    let mut counts: PartitionCounts<'_> = fixed
        .filter(|topic| topic.partitions > 0)
        .map(|topic| (&topic.name, topic.partitions))
        .collect();
    let sources = subtopologies.flat_map(|subtopology| &subtopology.source_topics);
    let mut origins: Vec<_> = sources
        .map(|name| (name, source_count(name)))
        .chain(counts.clone())
        .collect();
    // The largest count spreads first, so each subtopology is visited only once.
    origins.sort_by_key(|(_, count)| Reverse(*count));
    let mut visited = BTreeSet::new();
    for (origin, count) in origins {
        let mut pending = vec![origin];
        while let Some(topic) = pending.pop() {
            let reader = readers.get(topic).filter(|reader| visited.insert(&reader.id));
            for sink in reader.iter().flat_map(|reader| &reader.repartition_sink_topics) {
                if !counts.contains_key(sink) {
                    counts.insert(sink, count);
                    pending.push(sink);
                }
            }
        }
    }
    counts
}

/// Gives the repartition topics of a group the count of its other topics, which must agree.
fn copartition<'a>(
    subtopology: &'a Subtopology,
    group: &CopartitionGroup,
    existing: &impl Fn(&TopicName) -> Option<i32>,
    counts: &mut PartitionCounts<'a>,
) -> Result<(), TopologyProblem> {
    let (fixed, flexible): (Vec<_>, Vec<_>) = select(
        &subtopology.repartition_source_topics,
        &group.repartition_source_topics,
    )
    .partition(|topic| topic.partitions > 0);
    let given =
        select(&subtopology.source_topics, &group.source_topics).chain(fixed.iter().map(|topic| &topic.name));
    let given: Vec<_> = given
        .filter_map(|name| Some((name, *counts.get(name)?)))
        .collect();
    if let Some([(one, one_count), (other, other_count)]) =
        given.array_windows().find(|[one, other]| one.1 != other.1)
    {
        return Err(TopologyProblem::IncorrectlyPartitioned(format!(
            "joined topics need the same partition count, but {one} has {one_count} and {other} has {other_count}"
        )));
    }
    let current = flexible
        .iter()
        .filter_map(|topic| existing(&topic.name).or(counts.get(&topic.name).copied()));
    if let Some(count) = given.first().map(|(_, count)| *count).or_else(|| current.max()) {
        counts.extend(flexible.iter().map(|topic| (&topic.name, count)));
    }
    Ok(())
}

fn select<'a, T>(items: &'a [T], indexes: &[i16]) -> impl Iterator<Item = &'a T> {
    indexes
        .iter()
        .filter_map(|index| items.get(usize::try_from(*index).ok()?))
}

fn wrong_count(topic: &TopicName, found: i32, needed: i32) -> TopologyProblem {
    TopologyProblem::IncorrectlyPartitioned(format!(
        "the internal topic {topic} has {found} partitions, but the topology needs {needed}"
    ))
}

fn summarize<'a>(names: impl ExactSizeIterator<Item = &'a TopicName>) -> String {
    let omitted = names.len().saturating_sub(NAMES_MAX);
    let shown: Vec<_> = names.take(NAMES_MAX).map(TopicName::as_str).collect();
    match omitted {
        0 => shown.join(", "),
        _ => format!("{} and {omitted} more", shown.join(", ")),
    }
}

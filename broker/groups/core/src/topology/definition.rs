//! A topology as the application defines it, without any knowledge of the cluster.

use std::collections::{BTreeMap, BTreeSet};

use crate::tasks::SubtopologyId;
use crate::types::TopicName;

/// The topology of a streams group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "StreamsGroupTopologyValue")]
pub struct Topology {
    pub epoch: i32,
    /// Sorted by ID once the topology belongs to a group.
    pub subtopologies: Vec<Subtopology>,
}

/// A part of a topology that is connected to the other parts only through topics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subtopology {
    pub id: SubtopologyId,
    pub source_topics: Vec<TopicName>,
    pub repartition_source_topics: Vec<InternalTopic>,
    pub repartition_sink_topics: Vec<TopicName>,
    pub changelog_topics: Vec<InternalTopic>,
    pub copartition_groups: Vec<CopartitionGroup>,
}

/// A repartition topic or a changelog topic, which the coordinator creates.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct InternalTopic {
    pub name: TopicName,
    /// Zero if the count follows from the source topics.
    pub partitions: i32,
    /// Zero or -1 for the cluster's default.
    pub replication_factor: i16,
    pub configs: BTreeMap<String, String>,
}

/// Topics that a join reads, and that therefore need the same partition count. They are given by their indexes in the
/// lists of the subtopology.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopartitionGroup {
    pub source_topics: Vec<i16>,
    pub repartition_source_topics: Vec<i16>,
}

impl Subtopology {
    /// Returns the topics that the subtopology reads.
    pub fn input_topics(&self) -> impl Iterator<Item = &TopicName> {
        let repartitioned = self.repartition_source_topics.iter().map(|topic| &topic.name);
        self.source_topics.iter().chain(repartitioned)
    }

    /// Returns the topics that the coordinator creates for the subtopology.
    pub fn internal_topics(&self) -> impl Iterator<Item = &InternalTopic> {
        self.repartition_source_topics
            .iter()
            .chain(&self.changelog_topics)
    }

    fn is_equivalent_to(&self, other: &Self) -> bool {
        self.id == other.id
            && has_same_items(&self.source_topics, &other.source_topics)
            && has_same_items(&self.repartition_source_topics, &other.repartition_source_topics)
            && has_same_items(&self.repartition_sink_topics, &other.repartition_sink_topics)
            && has_same_items(&self.changelog_topics, &other.changelog_topics)
            && self.copartitioned_topics() == other.copartitioned_topics()
    }

    /// Returns the names in each copartition group.
    fn copartitioned_topics(&self) -> BTreeSet<BTreeSet<&TopicName>> {
        let names = |group: &CopartitionGroup| {
            let sources = select(&self.source_topics, &group.source_topics);
            let repartitioned = select(&self.repartition_source_topics, &group.repartition_source_topics);
            sources
                .into_iter()
                .chain(repartitioned.into_iter().map(|topic| &topic.name))
                .collect()
        };
        self.copartition_groups.iter().map(names).collect()
    }
}

impl Topology {
    /// Returns true if two topologies with sorted subtopologies differ at most in the order of their other lists.
    pub(crate) fn is_equivalent_to(&self, other: &Self) -> bool {
        let mut pairs = self.subtopologies.iter().zip(&other.subtopologies);
        self.epoch == other.epoch
            && self.subtopologies.len() == other.subtopologies.len()
            && pairs.all(|(one, other)| one.is_equivalent_to(other))
    }

    /// Returns the subtopology with this ID.
    #[must_use]
    pub fn subtopology(&self, id: &SubtopologyId) -> Option<&Subtopology> {
        let index = self
            .subtopologies
            .binary_search_by(|subtopology| subtopology.id.cmp(id))
            .ok()?;
        self.subtopologies.get(index)
    }

    /// Returns every topic that the topology names. A topic may appear more than once.
    pub fn topics(&self) -> impl Iterator<Item = &TopicName> {
        self.subtopologies.iter().flat_map(|subtopology| {
            let changelogs = subtopology.changelog_topics.iter().map(|topic| &topic.name);
            subtopology
                .input_topics()
                .chain(&subtopology.repartition_sink_topics)
                .chain(changelogs)
        })
    }

    /// Returns the subtopology that reads each input topic.
    pub(crate) fn readers(&self) -> BTreeMap<&TopicName, &Subtopology> {
        let subtopologies = self.subtopologies.iter();
        subtopologies
            .flat_map(|subtopology| subtopology.input_topics().map(move |topic| (topic, subtopology)))
            .collect()
    }

    /// Returns an upper bound of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        let subtopology_bytes = |subtopology: &Subtopology| {
            let configs = subtopology.internal_topics().flat_map(|topic| &topic.configs);
            let indexes = subtopology.copartition_groups.iter();
            32 + subtopology.id.as_str().len()
                + configs
                    .map(|(key, value)| 8 + key.len() + value.len())
                    .sum::<usize>()
                + indexes
                    .map(|group| 16 + 2 * (group.source_topics.len() + group.repartition_source_topics.len()))
                    .sum::<usize>()
        };
        let names = self.topics().map(|name| 16 + name.as_str().len());
        self.subtopologies
            .iter()
            .map(subtopology_bytes)
            .chain(names)
            .sum()
    }
}

fn has_same_items<T: Ord>(one: &[T], other: &[T]) -> bool {
    BTreeSet::from_iter(one) == BTreeSet::from_iter(other)
}

fn select<'a, T>(items: &'a [T], indexes: &[i16]) -> Vec<&'a T> {
    let item = |index: &i16| items.get(usize::try_from(*index).ok()?);
    indexes.iter().filter_map(item).collect()
}

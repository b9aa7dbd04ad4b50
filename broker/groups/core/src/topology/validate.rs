//! The checks of a topology that do not depend on the cluster (Z-1).

use super::definition::{CopartitionGroup, Subtopology, Topology};
use super::layout::repartition_counts;

/// Returns what is wrong with a topology whose subtopologies are sorted.
pub fn validate(topology: &Topology) -> Result<(), &'static str> {
    let subtopologies = &topology.subtopologies;
    subtopologies.iter().try_for_each(validate_subtopology)?;
    if subtopologies.windows(2).any(|pair| pair[0].id == pair[1].id) {
        return Err("two subtopologies have the same ID");
    }
    // This also keeps the number of tasks below the number of partitions.
    let inputs = subtopologies.iter().flat_map(Subtopology::input_topics);
    if topology.readers().len() < inputs.count() {
        return Err("a topic is a source more than once");
    }
    let counts = repartition_counts(topology, |_| 1);
    let mut repartitioned = subtopologies
        .iter()
        .flat_map(|subtopology| &subtopology.repartition_source_topics);
    if repartitioned.all(|topic| counts.contains_key(&topic.name)) {
        Ok(())
    } else {
        Err("a repartition topic gets no records from any source topic, so it has no partition count")
    }
}

fn validate_subtopology(subtopology: &Subtopology) -> Result<(), &'static str> {
    let are_below = |indexes: &[i16], count: usize| {
        (indexes.iter()).all(|index| usize::try_from(*index).is_ok_and(|index| index < count))
    };
    let is_valid = |group: &CopartitionGroup| {
        are_below(&group.source_topics, subtopology.source_topics.len())
            && are_below(
                &group.repartition_source_topics,
                subtopology.repartition_source_topics.len(),
            )
    };
    if subtopology.input_topics().next().is_none() {
        Err("a subtopology has no source topic")
    } else if subtopology
        .changelog_topics
        .iter()
        .any(|topic| topic.partitions != 0)
    {
        Err("a changelog topic has a partition count, which only the coordinator may set")
    } else if subtopology
        .repartition_source_topics
        .iter()
        .any(|topic| topic.partitions < 0)
    {
        Err("a repartition topic has a negative partition count")
    } else if !subtopology.copartition_groups.iter().all(is_valid) {
        Err("a copartition group refers to a topic that its subtopology does not have")
    } else {
        Ok(())
    }
}

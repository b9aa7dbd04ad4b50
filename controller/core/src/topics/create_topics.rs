//! Creating topics (R2.1–R2.9). Each topic of a request stands for itself; all that is written goes into one batch.

use ids::{BrokerId, PartitionId, PartitionIndex, TopicId, Uuid};
use metadata::access::Operation;
use metadata::config::validate_topic;
use metadata::image::Image;
use metadata::record::{ConfigResource, PartitionCreated, Record};

use super::names::{NormalisedNames, valid_name};
use super::placement::NoPlacement;
use super::replicas::{assignable, initial, place, unplaceable};
use super::request::{named_once, too_many_partitions};
use crate::chance::Draws;
use crate::command::{Assignment, CreateTopics, NewTopic, Reply, TopicCreation, TopicMade};
use crate::decision::{Decision, View};
use crate::directories::Directories;
use crate::mutations::Budget;
use crate::refusal::Refusal;
use crate::time::in_time;

/// Never a topic: Kafka keeps its metadata under this name.
const METADATA_TOPIC: &str = "__cluster_metadata";

/// Creates topics.
///
/// # Errors
/// When the time was over before it began (R0.4). Refusals of single topics are in the reply.
pub fn create(view: &View<'_>, command: &CreateTopics) -> Result<Decision, Refusal> {
    in_time(command.timeout_ms)?;
    let mut draws = Draws::from_seed(command.entropy);
    let mut directories = Directories::of(view.image);
    let normalised = NormalisedNames::of(view.image);
    let (once, repeated) = named_once(&command.topics, |topic| &topic.name);
    let creates_all = view.expect_on_cluster(Operation::Create).is_ok();
    let may_create = |topic: &NewTopic| match creates_all {
        true => Ok(()),
        false => view.expect_on_topic(Operation::Create, &topic.name),
    };
    // What somebody may not create does not count.
    let allowed: Vec<&NewTopic> = once
        .iter()
        .copied()
        .filter(|topic| may_create(topic).is_ok())
        .collect();
    let too_many = too_many_together(view, &allowed);
    let mut budget = view.allowance.begin(command.strict_quota);
    let mut results: Vec<TopicCreation> = repeated
        .into_iter()
        .map(|topic| TopicCreation {
            name: topic.name.clone(),
            result: Err(Refusal::InvalidRequest(format!(
                "topic {:?} is given twice",
                topic.name
            ))),
        })
        .collect();
    let mut records = Vec::new();
    for topic in once {
        let made = match (may_create(topic), &too_many) {
            _ if topic.name == METADATA_TOPIC => Err(Refusal::InvalidRequest(format!(
                "{METADATA_TOPIC} cannot be created"
            ))),
            (Err(refusal), _) => Err(refusal),
            (_, Some(refusal)) => Err(refusal.clone()),
            (Ok(()), None) => create_one(
                view,
                topic,
                &normalised,
                &mut draws,
                &mut directories,
                &mut budget,
            ),
        };
        let result = made.map(|(made, new_records)| {
            records.extend(new_records);
            made
        });
        results.push(TopicCreation {
            name: topic.name.clone(),
            result,
        });
    }
    if command.validate_only {
        records.clear();
    }
    let decision = Decision {
        records,
        ..Decision::of(Reply::TopicsCreated(results))
    };
    Ok(decision.paid_by(&budget))
}

/// R2.2 comes before everything that a topic is checked for by itself.
fn too_many_together(view: &View<'_>, topics: &[&NewTopic]) -> Option<Refusal> {
    let default = i64::from(view.settings.topics.partitions);
    let count = |topic: &&NewTopic| match topic.assignments.len() {
        0 => topic.partitions.map_or(default, i64::from),
        by_hand => i64::try_from(by_hand).unwrap_or(i64::MAX),
    };
    let together = topics.iter().map(count).fold(0, i64::saturating_add);
    too_many_partitions(together)
}

/// The rows of R2.3, in order.
fn create_one(
    view: &View<'_>,
    topic: &NewTopic,
    normalised: &NormalisedNames,
    draws: &mut Draws,
    directories: &mut Directories<'_>,
    budget: &mut Budget,
) -> Result<(TopicMade, Vec<Record>), Refusal> {
    let image = view.image;
    if image.topic_names.contains_key(&topic.name) {
        return Err(Refusal::TopicExists {
            name: topic.name.clone(),
        });
    }
    valid_name(&topic.name)?;
    normalised.free(&topic.name)?;
    let configs = validate_topic(&topic.configs, &view.settings.node)
        .map_err(|refusal| Refusal::InvalidConfig(refusal.to_string()))?;
    let replicas = if topic.assignments.is_empty() {
        placed(view, topic, draws)?
    } else {
        assigned(image, topic)?
    };
    budget.take(replicas.len())?;
    let id = fresh_id(image, draws);
    let made = TopicMade {
        topic: id,
        partitions: count(replicas.len()),
        replication_factor: count(replicas[0].len()),
    };
    let created = Record::TopicCreated {
        topic: id,
        name: topic.name.clone(),
    };
    let configured = configs.into_iter().map(|(key, value)| Record::ConfigChanged {
        resource: ConfigResource::Topic(topic.name.clone()),
        key,
        value: Some(value),
    });
    let partitions = replicas.into_iter().zip(0..).map(|(replicas, index)| {
        let partition = PartitionId {
            topic: id,
            index: PartitionIndex(index),
        };
        let state = initial(image, replicas, directories);
        Record::PartitionCreated(PartitionCreated { partition, state })
    });
    let records = std::iter::once(created).chain(configured).chain(partitions);
    Ok((made, records.collect()))
}

fn count(length: usize) -> i32 {
    i32::try_from(length).expect("it is at most the partitions of one request")
}

/// R2.6: random, and no text form that a shell could take for an option.
fn fresh_id(image: &Image, draws: &mut Draws) -> TopicId {
    loop {
        let id = TopicId(Uuid::from_random_bits(draws.wide()));
        if !id.to_string().contains('-') && !image.topics.contains_key(&id) {
            return id;
        }
    }
}

/// Replicas chosen here.
fn placed(view: &View<'_>, topic: &NewTopic, draws: &mut Draws) -> Result<Vec<Vec<BrokerId>>, Refusal> {
    let default_factor = i32::from(view.settings.topics.replication_factor);
    let factor = topic.replication_factor.unwrap_or(default_factor);
    if factor <= 0 {
        return Err(unplaceable(factor, NoPlacement::NotPositive.to_string()));
    }
    let default_partitions = i32::try_from(view.settings.topics.partitions).unwrap_or(i32::MAX);
    let partitions = topic.partitions.unwrap_or(default_partitions);
    let wanted = usize::try_from(partitions).ok().filter(|count| *count > 0);
    let Some(wanted) = wanted else {
        return Err(Refusal::InvalidPartitions {
            given: partitions,
            reason: "there must be at least 1".to_owned(),
        });
    };
    let factor = usize::try_from(factor).expect("it is positive");
    place(view.image, wanted, factor, draws)
}

/// Replicas chosen by the caller.
fn assigned(image: &Image, topic: &NewTopic) -> Result<Vec<Vec<BrokerId>>, Refusal> {
    if topic.replication_factor.is_some() || topic.partitions.is_some() {
        return Err(Refusal::InvalidRequest(
            "replicas by hand go with neither a partition count nor a replication factor".to_owned(),
        ));
    }
    let mut by_index: Vec<&Assignment> = topic.assignments.iter().collect();
    by_index.sort_by_key(|assignment| assignment.partition);
    let factor = topic.assignments[0].replicas.len();
    for (assignment, expected) in by_index.iter().zip(0..) {
        let given = assignment.partition;
        if given != expected {
            let reason = format!("partition {given} stands where {expected} is due");
            return Err(Refusal::InvalidReplicaAssignment(reason));
        }
        assignable(image, given, &assignment.replicas, factor)?;
    }
    Ok(by_index
        .into_iter()
        .map(|assignment| assignment.replicas.clone())
        .collect())
}

//! Creates topics (R2.1–R2.9). Each topic succeeds or fails independently, and all records go into one batch.

use config::validate_topic;
use ids::{BrokerId, PartitionId, PartitionIndex, StorageMode, TopicId, Uuid};
use metadata::image::Image;
use metadata::internal_topics::InternalTopic;
use metadata::record::{ConfigResource, PartitionCreated, Record};
use metadata::security::Operation;
use metadata::tiering::storage_mode_of;
use planner::diskless::LeaderPlacer;

use super::names::{NormalisedNames, validate_name};
use super::placement::PlacementError;
use super::replicas::{
    initial_partition_state, invalid_replication_factor, place, place_diskless, validate_manual_assignment,
};
use super::request::{split_duplicates, too_many_partitions};
use crate::command::{CreateTopicResult, CreateTopics, CreatedTopic, NewTopic, ReplicaAssignment, Reply};
use crate::decision::{Decision, DecisionContext};
use crate::directories::DirectoryAssigner;
use crate::features::gate;
use crate::mutation_quota::QuotaUsage;
use crate::policies::PolicyEnforcer;
use crate::refusal::Refusal;
use crate::remote_log;
use crate::rng::SeededRng;
use crate::schema_registry;
use crate::time::check_timeout;

/// The reserved name of Kafka's metadata log.
const METADATA_TOPIC: &str = "__cluster_metadata";

/// Creates topics.
///
/// # Errors
/// The timeout has already expired (R0.4). Errors for single topics are in the reply.
pub fn create(context: &DecisionContext<'_>, command: &CreateTopics) -> Result<Decision, Refusal> {
    check_timeout(command.timeout_ms)?;
    let mut rng = SeededRng::from_seed(command.entropy);
    let mut directories = DirectoryAssigner::new(context.image);
    let mut placer = None;
    let mut policies = PolicyEnforcer::new(context);
    let normalised = NormalisedNames::from_image(context.image);
    let (unique, repeated) = split_duplicates(&command.topics, |topic| &topic.name);
    let can_create_any = context.authorize_cluster(Operation::Create).is_ok();
    let authorize = |topic: &NewTopic| {
        if !can_create_any {
            context.authorize_topic(Operation::Create, &topic.name)?;
        }
        check_not_reserved(context, &topic.name)
    };
    // Unauthorized topics do not count toward the partition limit.
    let allowed: Vec<&NewTopic> = unique
        .iter()
        .copied()
        .filter(|topic| authorize(topic).is_ok())
        .collect();
    let too_many = check_total_partitions(context, &allowed);
    let mut usage = context.mutation_quota.start(command.strict_quota);
    let mut results: Vec<CreateTopicResult> = repeated.into_iter().map(duplicate_result).collect();
    let mut records = Vec::new();
    for topic in unique {
        let created = match (authorize(topic), &too_many) {
            _ if topic.name == METADATA_TOPIC => Err(Refusal::InvalidRequest(format!(
                "{METADATA_TOPIC} cannot be created"
            ))),
            (Err(refusal), _) => Err(refusal),
            (_, Some(refusal)) => Err(refusal.clone()),
            (Ok(()), None) => create_one(
                context,
                topic,
                &normalised,
                &mut rng,
                (&mut directories, &mut placer),
                &mut usage,
                &mut policies,
            ),
        };
        let result = created.map(|(created, new_records)| {
            records.extend(new_records);
            created
        });
        results.push(CreateTopicResult {
            name: topic.name.clone(),
            result,
        });
    }
    if command.validate_only {
        records.clear();
    }
    let decision = Decision::with_records(records, Reply::TopicsCreated(results));
    Ok(decision.with_quota_usage(&usage))
}

/// Checks that a client may choose the settings of a missing internal topic.
fn check_not_reserved(context: &DecisionContext<'_>, name: &str) -> Result<(), Refusal> {
    if context.requester.is_none() || context.image.topic_names.contains_key(name) {
        return Ok(());
    }
    match InternalTopic::named(name) {
        None => Ok(()),
        Some(InternalTopic::Audit) => Err(Refusal::InvalidRequest(format!(
            "{name} is reserved; brokers with audit.log.topic.enable=true create it, and you can then change its retention"
        ))),
        // Another schema registry creates the topic that it writes.
        Some(InternalTopic::Schemas) => context.authorize_topic(Operation::Write, name),
        Some(InternalTopic::Offsets | InternalTopic::Transactions | InternalTopic::ShareState) => {
            context.authorize_cluster(Operation::Alter)
        }
    }
}

fn duplicate_result(topic: &NewTopic) -> CreateTopicResult {
    CreateTopicResult {
        name: topic.name.clone(),
        result: Err(Refusal::InvalidRequest(format!(
            "topic {:?} appears twice in the request",
            topic.name
        ))),
    }
}

/// Checks the partition limit per request (R2.2), which takes precedence over per-topic checks.
fn check_total_partitions(context: &DecisionContext<'_>, topics: &[&NewTopic]) -> Option<Refusal> {
    let default = i64::from(context.settings.topics.partitions);
    let count = |topic: &&NewTopic| match topic.assignments.len() {
        // A negative count is rejected later, and must not make room for another topic.
        0 => topic.partitions.map_or(default, i64::from).max(0),
        manual => i64::try_from(manual).unwrap_or(i64::MAX),
    };
    let total = topics.iter().map(count).fold(0, i64::saturating_add);
    too_many_partitions(total)
}

/// Checks the rows of R2.3 in order, and returns the records for one topic.
fn create_one<'a>(
    context: &DecisionContext<'a>,
    topic: &NewTopic,
    normalised: &NormalisedNames,
    rng: &mut SeededRng,
    (directories, placer): (&mut DirectoryAssigner<'_>, &mut Option<LeaderPlacer<'a>>),
    usage: &mut QuotaUsage,
    policies: &mut PolicyEnforcer<'_>,
) -> Result<(CreatedTopic, Vec<Record>), Refusal> {
    let image = context.image;
    if image.topic_names.contains_key(&topic.name) {
        return Err(Refusal::TopicExists {
            name: topic.name.clone(),
        });
    }
    validate_name(&topic.name)?;
    normalised.check_collision(&topic.name)?;
    let mut configs = validate_topic(&topic.configs, &context.settings.node)
        .map_err(|refusal| Refusal::InvalidConfig(refusal.to_string()))?;
    remote_log::apply_diskless_default(image, &context.settings.node, &mut configs);
    remote_log::check_available(image, &configs)?;
    remote_log::drop_unfinalised_keys(image, &mut configs)?;
    schema_registry::check_overrides(image, &topic.name, &mut configs)?;
    gate::check_leader_rack(image, &mut configs)?;
    let mode = storage_mode_of(&topic.name, &configs);
    let diskless_id = (mode == StorageMode::Diskless).then(|| new_topic_id(image, rng));
    let replicas = if topic.assignments.is_empty() {
        let (partitions, factor) = requested_size(context, topic)?;
        match diskless_id {
            Some(id) => place_diskless(
                placer.get_or_insert_with(|| LeaderPlacer::new(image)),
                id,
                partitions,
            )?,
            None => place(image, partitions, factor, mode, rng)?,
        }
    } else {
        manual_assignment(image, topic, mode)?
    };
    let factor = diskless_id.is_none().then_some(replicas[0].len());
    policies.check_creation(&topic.name, replicas.len(), factor, &configs)?;
    usage.acquire(replicas.len())?;
    policies.add_partitions(&topic.name, replicas.len());
    let id = diskless_id.unwrap_or_else(|| new_topic_id(image, rng));
    let result = CreatedTopic {
        topic: id,
        partitions: count_as_i32(replicas.len()),
        replication_factor: count_as_i32(replicas[0].len()),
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
        let state = initial_partition_state(image, replicas, directories);
        Record::PartitionCreated(PartitionCreated { partition, state })
    });
    let records = std::iter::once(created).chain(configured).chain(partitions);
    Ok((result, records.collect()))
}

fn count_as_i32(length: usize) -> i32 {
    i32::try_from(length)
        .expect("the count must fit in an i32, because it is bounded by the partition limit per request")
}

/// Returns a random ID that no topic has (R2.6).
fn new_topic_id(image: &Image, rng: &mut SeededRng) -> TopicId {
    loop {
        let id = TopicId(Uuid::generate(|| rng.next_u128()));
        if !image.topics.contains_key(&id) {
            return id;
        }
    }
}

/// Returns the number of partitions and the replication factor.
fn requested_size(context: &DecisionContext<'_>, topic: &NewTopic) -> Result<(usize, usize), Refusal> {
    let default_factor = i32::from(context.settings.topics.replication_factor);
    let factor = topic.replication_factor.unwrap_or(default_factor);
    if factor <= 0 {
        return Err(invalid_replication_factor(
            factor,
            PlacementError::NonPositiveFactor.to_string(),
        ));
    }
    let default_partitions = i32::try_from(context.settings.topics.partitions).unwrap_or(i32::MAX);
    let partitions = topic.partitions.unwrap_or(default_partitions);
    let requested = usize::try_from(partitions).ok().filter(|count| *count > 0);
    let Some(requested) = requested else {
        return Err(Refusal::InvalidPartitions {
            given: partitions,
            reason: "it must be at least 1".to_owned(),
        });
    };
    let factor = usize::try_from(factor).expect("the replication factor must be positive");
    Ok((requested, factor))
}

/// Validates and returns the caller's replica assignment.
fn manual_assignment(
    image: &Image,
    topic: &NewTopic,
    mode: StorageMode,
) -> Result<Vec<Vec<BrokerId>>, Refusal> {
    if topic.replication_factor.is_some() || topic.partitions.is_some() {
        return Err(Refusal::InvalidRequest(
            "a manual replica assignment cannot be combined with a partition count or a replication factor"
                .to_owned(),
        ));
    }
    let mut by_index: Vec<&ReplicaAssignment> = topic.assignments.iter().collect();
    by_index.sort_by_key(|assignment| assignment.partition);
    let factor = topic.assignments[0].replicas.len();
    let mut replicas = Vec::new();
    for (assignment, expected) in by_index.iter().zip(0..) {
        let given = assignment.partition;
        if given != expected {
            let reason = format!(
                "partitions must be numbered consecutively from 0: expected {expected}, found {given}"
            );
            return Err(Refusal::InvalidReplicaAssignment(reason));
        }
        replicas.push(validate_manual_assignment(
            image,
            given,
            &assignment.replicas,
            factor,
            mode,
        )?);
    }
    Ok(replicas)
}

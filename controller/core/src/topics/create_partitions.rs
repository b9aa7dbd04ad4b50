//! Adds partitions to existing topics (R2.30, R2.31). Each topic succeeds or fails independently, and all records go
//! into one batch.

use ids::{BrokerId, PartitionId, PartitionIndex};
use metadata::image::{Image, Topic};
use metadata::internal_topics::InternalTopic;
use metadata::record::{PartitionCreated, Record};
use metadata::security::Operation;
use planner::diskless::LeaderPlacer;

use super::replicas::{initial_partition_state, place, place_diskless, validate_manual_assignment};
use super::request::{split_duplicates, too_many_partitions};
use crate::command::{CreatePartitions, CreatePartitionsOutcome, NewPartitions, Reply};
use crate::decision::{Decision, DecisionContext};
use crate::directories::DirectoryAssigner;
use crate::mutation_quota::QuotaUsage;
use crate::policies::PolicyEnforcer;
use crate::refusal::Refusal;
use crate::rng::SeededRng;
use crate::time::check_timeout;

/// Adds partitions to topics.
///
/// # Errors
/// The timeout has already expired (R0.4). Errors for single topics are in the reply.
pub fn create(context: &DecisionContext<'_>, command: &CreatePartitions) -> Result<Decision, Refusal> {
    check_timeout(command.timeout_ms)?;
    let image = context.image;
    let mut rng = SeededRng::from_seed(command.entropy);
    let mut directories = DirectoryAssigner::new(image);
    let (unique, repeated) = split_duplicates(&command.topics, |topic| &topic.name);
    let authorize = |topic: &NewPartitions| {
        context.authorize_topic(Operation::Alter, &topic.name)?;
        check_not_mirrored(context, &topic.name)
    };
    // Unauthorized topics do not count toward the partition limit.
    let allowed: Vec<&NewPartitions> = unique
        .iter()
        .copied()
        .filter(|topic| authorize(topic).is_ok())
        .collect();
    let too_many = check_total_partitions(image, &allowed);
    let mut usage = context.mutation_quota.start(command.strict_quota);
    let duplicate_outcome = |topic: &&NewPartitions| CreatePartitionsOutcome {
        name: topic.name.clone(),
        refusal: Some(Refusal::InvalidRequest(format!(
            "topic {:?} appears twice in the request",
            topic.name
        ))),
    };
    let mut outcomes: Vec<CreatePartitionsOutcome> = repeated.iter().map(duplicate_outcome).collect();
    let mut records = Vec::new();
    let mut policies = PolicyEnforcer::new(context);
    for topic in unique {
        let result = match (authorize(topic), &too_many) {
            (Err(refusal), _) => Err(refusal),
            (_, Some(refusal)) => Err(refusal.clone()),
            (Ok(()), None) => add_partitions(
                image,
                topic,
                &mut rng,
                &mut directories,
                &mut usage,
                &mut policies,
            ),
        };
        let refusal = result.map(|new| records.extend(new)).err();
        let name = topic.name.clone();
        outcomes.push(CreatePartitionsOutcome { name, refusal });
    }
    if command.validate_only {
        records.clear();
    }
    let decision = Decision::with_records(records, Reply::PartitionsCreated(outcomes));
    Ok(decision.with_quota_usage(&usage))
}

/// Only its mirror may add partitions to a mirror topic.
fn check_not_mirrored(context: &DecisionContext<'_>, name: &str) -> Result<(), Refusal> {
    if context.requester.is_none() {
        return Ok(());
    }
    let topic = context.image.topic_by_name(name);
    match topic.and_then(|topic| context.image.mirrors.owner_of(topic.id)) {
        Some((mirror, _)) => Err(Refusal::PolicyViolation(format!(
            "topic {name} belongs to mirror {mirror}; add the partitions at its source"
        ))),
        None => Ok(()),
    }
}

/// Checks the partition limit per request (R2.2), which takes precedence over per-topic checks.
fn check_total_partitions(image: &Image, topics: &[&NewPartitions]) -> Option<Refusal> {
    let additional = |topic: &&NewPartitions| {
        let current = image
            .topic_by_name(&topic.name)
            .map_or(0, |current| current.partitions.len());
        i64::from(topic.count)
            .saturating_sub(i64::try_from(current).unwrap_or(i64::MAX))
            .max(0)
    };
    let total = topics.iter().map(additional).fold(0, i64::saturating_add);
    too_many_partitions(total)
}

/// Checks the rows of R2.30 in order, and returns the records for the new partitions.
fn add_partitions(
    image: &Image,
    requested: &NewPartitions,
    rng: &mut SeededRng,
    directories: &mut DirectoryAssigner<'_>,
    usage: &mut QuotaUsage,
    policies: &mut PolicyEnforcer<'_>,
) -> Result<Vec<Record>, Refusal> {
    let topic = image
        .topic_by_name(&requested.name)
        .ok_or_else(|| Refusal::UnknownTopic {
            name: requested.name.clone(),
        })?;
    let current = i32::try_from(topic.partitions.len()).expect(
        "the partition count must fit in an i32, because partition indexes are contiguous i32 values",
    );
    let additional = usize::try_from(i64::from(requested.count) - i64::from(current))
        .ok()
        .filter(|additional| *additional > 0)
        .ok_or_else(|| Refusal::InvalidPartitions {
            given: requested.count,
            reason: format!("the topic already has {current} partitions, and the count can only increase"),
        })?;
    if let Some(internal) = InternalTopic::named(&topic.name) {
        return Err(Refusal::PolicyViolation(internal.fixed_partitions_message()));
    }
    let replicas = match &requested.assignments {
        None if image.is_diskless(topic.id) => {
            place_diskless(&mut LeaderPlacer::new(image), topic.id, additional)?
        }
        None => place(
            image,
            additional,
            replication_factor(topic),
            image.storage_mode(topic.id),
            rng,
        )?,
        Some(manual) => manual_assignment(image, manual, current, additional, topic)?,
    };
    let factor = (!image.is_diskless(topic.id)).then_some(replicas[0].len());
    policies.check_growth(&topic.name, topic.partitions.len(), additional, factor)?;
    // Acquire the quota last, so that only logged changes are charged and a retry gets the same result.
    usage.acquire(additional)?;
    policies.add_partitions(&topic.name, additional);
    let created = replicas.into_iter().zip(current..).map(|(replicas, index)| {
        let partition = PartitionId {
            topic: topic.id,
            index: PartitionIndex(index),
        };
        let mut state = initial_partition_state(image, replicas, directories);
        // The metadata that a rollback has lost may have had this partition already.
        if let Some(rollback) = image.rollback.last {
            state.leader_epoch = rollback.raised_to.leader_epoch;
            state.epoch = rollback.raised_to.partition_epoch;
        }
        Record::PartitionCreated(PartitionCreated { partition, state })
    });
    Ok(created.collect())
}

/// Returns the replication factor of the first partition. Unlike in Kafka (R2.31), a reassignment does not inflate it.
fn replication_factor(topic: &Topic) -> usize {
    let first = topic.partitions.values().next();
    first.map_or(1, |partition| partition.replication_factor())
}

fn manual_assignment(
    image: &Image,
    manual: &[Vec<BrokerId>],
    current: i32,
    additional: usize,
    topic: &Topic,
) -> Result<Vec<Vec<BrokerId>>, Refusal> {
    if manual.len() != additional {
        let reason = format!(
            "the assignment lists replicas for {} partitions, but {additional} are being added",
            manual.len()
        );
        return Err(Refusal::InvalidReplicaAssignment(reason));
    }
    let factor = replication_factor(topic);
    let mode = image.storage_mode(topic.id);
    manual
        .iter()
        .zip(current..)
        .map(|(replicas, index)| validate_manual_assignment(image, index, replicas, factor, mode))
        .collect()
}

//! Applies the ISR changes that partition leaders request (R3.50–R3.58).

use ids::{BrokerId, PartitionId};
use metadata::image::{Image, Partition};
use metadata::record::{LeaderRecovery, Record};

use super::election::PartitionChangeBuilder;
use super::{damaged_replicas, full_disk};
use crate::command::{AlterPartition, AlterPartitionEntry, LeaderAndIsr, PartitionOutcome, Reply};
use crate::decision::{Decision, DecisionContext, check_broker_epoch};
use crate::election_config::ElectionConfigCache;
use crate::liveness::BrokerLiveness;
use crate::mutants::{self, Mutant};
use crate::refusal::{PartitionName, Refusal};

/// Decides each proposed ISR change independently.
///
/// # Errors
/// The sender is not registered with this epoch (R3.50).
pub fn alter(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &AlterPartition,
) -> Result<Decision, Refusal> {
    check_broker_epoch(context.image, command.broker, command.epoch)?;
    let mut config = ElectionConfigCache::new(context.image, context.settings);
    // A partition that appears twice is validated against the result of its first entry.
    let mut after = context.image.clone();
    let mut records = Vec::new();
    let mut outcomes = Vec::new();
    for proposal in &command.partitions {
        let result = validate_proposal(&after, command.broker, proposal).and_then(|partition| {
            let topic = after
                .topics
                .get(&proposal.partition.topic)
                .expect("the topic must exist, because the partition was validated");
            let config = config.for_topic(topic);
            let isr: Vec<BrokerId> = proposal.isr.iter().map(|member| member.broker).collect();
            for broker in isr.iter().copied().filter(|id| !partition.isr.contains(id)) {
                let id = proposal.partition;
                let reason = if full_disk::should_leave_isr(&after, liveness, config, partition, &isr, broker)
                {
                    "its disk is full"
                } else if damaged_replicas::should_leave_isr(&after, liveness, config, id, &isr, broker) {
                    "its log is damaged"
                } else {
                    continue;
                };
                return Err(Refusal::IneligibleReplica {
                    partition: id,
                    broker,
                    reason: reason.to_owned(),
                });
            }
            Ok(
                PartitionChangeBuilder::new(proposal.partition, partition, &after, config)
                    .with_isr(isr)
                    .with_recovery(proposal.recovery)
                    .build(),
            )
        });
        let result = result.and_then(|record| {
            if let Some(record) = record {
                let record = Record::PartitionChanged(record);
                after
                    .replay(&record)
                    .expect("records must replay on the image that they were decided on");
                records.push(record);
            }
            leader_and_isr(&after, command.broker, proposal.partition)
        });
        outcomes.push(PartitionOutcome {
            partition: proposal.partition,
            result,
        });
    }
    let reason = describe_changes(context.image, &records);
    let decision = Decision::with_records(records, Reply::PartitionsAltered(outcomes));
    Ok(decision.splittable().with_reason(reason))
}

fn describe_changes(image: &Image, records: &[Record]) -> &'static str {
    let changes = records.iter().filter_map(|record| match record {
        Record::PartitionChanged(it) => Some((&image.partition(it.partition)?.isr, it.isr.as_ref()?)),
        _ => None,
    });
    let has_more = |one: &[BrokerId], other: &[BrokerId]| one.iter().any(|id| !other.contains(id));
    match changes.fold((false, false), |(left, joined), (old_isr, new_isr)| {
        (
            left || has_more(old_isr, new_isr),
            joined || has_more(new_isr, old_isr),
        )
    }) {
        (true, true) => "some followers fell behind and others caught up",
        (true, false) => "a follower fell behind its leader",
        (false, true) => "a follower caught up",
        (false, false) => "",
    }
}

/// Returns the new partition state (R3.53), or an error that stops the sender if the change moved leadership (R3.54).
fn leader_and_isr(after: &Image, sender: BrokerId, id: PartitionId) -> Result<LeaderAndIsr, Refusal> {
    let partition = after
        .partition(id)
        .expect("the partition must exist, because it was validated earlier");
    match partition.leader {
        Some(leader) if leader != sender => Err(Refusal::NewLeaderElected {
            partition: id,
            leader,
        }),
        _ => Ok(LeaderAndIsr {
            leader: partition.leader,
            leader_epoch: partition.leader_epoch,
            isr: partition.isr.clone(),
            recovery: partition.recovery,
            epoch: partition.epoch,
        }),
    }
}

/// Checks the rows of R3.51, in order.
fn validate_proposal<'a>(
    image: &'a Image,
    sender: BrokerId,
    proposal: &AlterPartitionEntry,
) -> Result<&'a Partition, Refusal> {
    let id = proposal.partition;
    let topic = image
        .topics
        .get(&id.topic)
        .ok_or(Refusal::UnknownTopicId(id.topic))?;
    let current = topic
        .partitions
        .get(&id.index)
        .ok_or_else(|| Refusal::UnknownPartition(PartitionName(topic.name.clone(), id.index.0)))?;
    if proposal.leader_epoch > current.leader_epoch || proposal.partition_epoch > current.epoch {
        return Err(Refusal::StaleControllerView {
            partition: id,
            leader_epoch: current.leader_epoch,
            epoch: current.epoch,
        });
    }
    if proposal.leader_epoch < current.leader_epoch {
        return Err(Refusal::FencedLeaderEpoch {
            partition: id,
            held: current.leader_epoch,
            given: proposal.leader_epoch,
        });
    }
    if current.leader != Some(sender) {
        return Err(Refusal::InvalidRequest(format!(
            "broker {sender} is not the leader of {id}"
        )));
    }
    if mutants::is_selected(Mutant::StaleAlterPartitionAccepted) {
        return Ok(current);
    }
    if proposal.partition_epoch < current.epoch {
        return Err(Refusal::StalePartitionEpoch {
            partition: id,
            held: current.epoch,
            given: proposal.partition_epoch,
        });
    }
    validate_isr_members(current, sender, proposal)?;
    validate_recovery_state(current, proposal)?;
    validate_isr_eligibility(image, current, proposal)?;
    Ok(current)
}

/// Checks rows 7 and 8 of R3.51.
fn validate_isr_members(
    current: &Partition,
    sender: BrokerId,
    proposal: &AlterPartitionEntry,
) -> Result<(), Refusal> {
    let id = proposal.partition;
    let invalid = |reason: String| Err(Refusal::InvalidRequest(format!("{id}: {reason}")));
    for (at, member) in proposal.isr.iter().enumerate() {
        let broker = member.broker;
        if !current.replicas.contains(&broker) {
            return invalid(format!("broker {broker} is not a replica"));
        }
        if proposal.isr[..at].iter().any(|other| other.broker == broker) {
            return invalid(format!("broker {broker} appears twice in the proposed ISR"));
        }
    }
    if !proposal.isr.iter().any(|member| member.broker == sender) {
        return invalid("the proposed ISR does not contain the leader".to_owned());
    }
    Ok(())
}

/// Checks rows 9 and 10 of R3.51.
fn validate_recovery_state(current: &Partition, proposal: &AlterPartitionEntry) -> Result<(), Refusal> {
    let id = proposal.partition;
    if proposal.recovery == LeaderRecovery::Recovered {
        return Ok(());
    }
    if proposal.isr.len() > 1 {
        let reason = format!("{id}: the ISR must contain only the leader while the leader is recovering");
        return Err(Refusal::InvalidRequest(reason));
    }
    if current.recovery == LeaderRecovery::Recovered {
        return Err(Refusal::InvalidRequest(format!(
            "{id}: the leader has already recovered and cannot return to the recovering state"
        )));
    }
    Ok(())
}

/// Checks row 11 of R3.51. Unlike Kafka, it also rejects a replica whose directory has failed, because that replica has
/// no usable data.
fn validate_isr_eligibility(
    image: &Image,
    current: &Partition,
    proposal: &AlterPartitionEntry,
) -> Result<(), Refusal> {
    for member in &proposal.isr {
        let ineligible = |reason: String| {
            Err(Refusal::IneligibleReplica {
                partition: proposal.partition,
                broker: member.broker,
                reason,
            })
        };
        let Some(broker) = image.brokers.get(&member.broker) else {
            return ineligible("it is not registered".to_owned());
        };
        if broker.in_controlled_shutdown {
            return ineligible("it is shutting down".to_owned());
        }
        if broker.fenced {
            return ineligible("it is fenced".to_owned());
        }
        if !image.is_replica_online(current, member.broker) {
            return ineligible("the log directory of its replica has failed".to_owned());
        }
        if let Some(given) = member.epoch
            && given != broker.epoch
        {
            return ineligible(format!("its broker epoch is {}, not {given}", broker.epoch));
        }
    }
    Ok(())
}

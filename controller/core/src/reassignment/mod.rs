//! Starts and cancels partition reassignments (R3.60, R3.61, R3.63, R3.64).
//!
//! This module must not complete a reassignment. [`crate::leaders::election`] completes it once the new replicas are
//! in the ISR, and have synced their logs if they replace others.

use ids::{BrokerId, PartitionId, PartitionIndex, StorageMode};
use metadata::diskless::handover_records;
use metadata::image::{Image, Partition};
use metadata::record::{LeaderChange, PartitionChanged, Record};
use metadata::security::Operation;
use metadata::wal::Handover;

use crate::command::{AlterPartitionReassignments, Reassignment, Reply};
use crate::decision::{Decision, DecisionContext};
use crate::directories::DirectoryAssigner;
use crate::diskless::handovers;
use crate::diskless::leaders::election;
use crate::election_config::{
    ElectionConfig, ElectionConfigCache, UNCLEAN_LEADER_ELECTION_ENABLE, UncleanPolicy, is_elr_enabled,
};
use crate::leaders::election::PartitionChangeBuilder;
use crate::policies::PolicyEnforcer;
use crate::refusal::{PartitionName, Refusal};
use crate::time::check_timeout;
use crate::topics::replicas::{diskless_leader, invalid_replicas_reason};

/// Starts and cancels reassignments.
///
/// # Errors
/// The requester is not authorized to alter the cluster, or the timeout has already expired (R0.4). Errors for single
/// partitions are in the reply.
pub fn alter(
    context: &DecisionContext<'_>,
    command: &AlterPartitionReassignments,
) -> Result<Decision, Refusal> {
    context.authorize_cluster(Operation::Alter)?;
    check_timeout(command.timeout_ms)?;
    let mut planner = ReassignmentPlanner {
        after: context.image.clone(),
        rules: ElectionConfigCache::new(context.image, context.settings),
        directories: DirectoryAssigner::new(context.image),
        keep_replication_factor: command.keep_replication_factor,
        policies: PolicyEnforcer::new(context),
        records: Vec::new(),
    };
    let refusals = command
        .partitions
        .iter()
        .map(|reassignment| planner.apply(reassignment).err())
        .collect();
    Ok(Decision::with_records(
        planner.records,
        Reply::Reassigned(refusals),
    ))
}

struct ReassignmentPlanner<'a> {
    /// The image with the changes so far. A partition that appears twice is validated against the result of its first
    /// entry.
    after: Image,
    rules: ElectionConfigCache<'a>,
    directories: DirectoryAssigner<'a>,
    keep_replication_factor: bool,
    policies: PolicyEnforcer<'a>,
    records: Vec<Record>,
}

impl ReassignmentPlanner<'_> {
    fn apply(&mut self, reassignment: &Reassignment) -> Result<(), Refusal> {
        let unknown = || Refusal::UnknownTopic {
            name: reassignment.topic.clone(),
        };
        let topic = self
            .after
            .topic_by_name(&reassignment.topic)
            .ok_or_else(unknown)?;
        let id = PartitionId {
            topic: topic.id,
            index: PartitionIndex(reassignment.partition),
        };
        let named = || PartitionName(reassignment.topic.clone(), reassignment.partition);
        let current = topic
            .partitions
            .get(&id.index)
            .ok_or_else(|| Refusal::UnknownPartition(named()))?;
        let config = self.rules.for_topic(topic);
        if config.is_diskless {
            let records = self.move_diskless(id, reassignment.target.as_deref(), named())?;
            self.add(records);
            return Ok(());
        }
        let changed = match &reassignment.target {
            None if !current.is_reassigning() => return Err(Refusal::NoReassignmentInProgress(named())),
            None => cancel(id, current, &self.after, config)?,
            Some(target) => {
                self.validate_target(current, target, self.after.storage_mode(id.topic))?;
                // An empty replica must not be elected just because it was added.
                let unclean = UncleanPolicy::Forbidden;
                let change = PartitionChangeBuilder::new(
                    id,
                    current,
                    &self.after,
                    ElectionConfig { unclean, ..config },
                )
                .with_target_replicas(target, |broker| self.directories.assign(broker))
                .build();
                if let Some(change) = &change {
                    self.check_policies(&topic.name, current, change)?;
                }
                change
            }
        };
        self.add(changed.map(Record::PartitionChanged));
        // An operator who repeats the balancer's target takes the move over.
        if self.after.balancer_moves.contains_key(&id) {
            self.add([Record::BalancerMoveSet(id, None)]);
        }
        Ok(())
    }

    fn add(&mut self, records: impl IntoIterator<Item = Record>) {
        for record in records {
            self.after
                .replay(&record)
                .expect("records must replay on the image that they were decided on");
            self.records.push(record);
        }
    }

    fn move_diskless(
        &mut self,
        id: PartitionId,
        target: Option<&[BrokerId]>,
        name: PartitionName,
    ) -> Result<Vec<Record>, Refusal> {
        let image = &self.after;
        let current = image
            .partition(id)
            .ok_or_else(|| Refusal::UnknownPartition(name.clone()))?;
        let running = image.wal.running_handover(id);
        let cancellation = handover_records(running.map(|_| (id, None)));
        let Some(target) = target else {
            if !running.is_some_and(|handover| handover.is_reassignment) {
                return Err(Refusal::NoReassignmentInProgress(name));
            }
            return Ok(cancellation);
        };
        // A broker keeps a replica offline whose directory has failed.
        let mut usable = target.to_vec();
        usable.retain(|broker| image.is_replica_online(current, *broker));
        let leader = diskless_leader(image, &usable)?;
        if current.leader == Some(leader) {
            return Ok(cancellation);
        }
        if image.restarts.maintenance.contains(&leader) {
            return Err(Refusal::InvalidReplicaAssignment(format!(
                "broker {} is in maintenance mode, so it cannot lead a diskless partition",
                leader.0
            )));
        }
        let Some(requested) = handovers::request(image, id, leader) else {
            let change = election(id, current, leader, &mut self.directories);
            return Ok(vec![Record::PartitionChanged(change)]);
        };
        let handover = Handover {
            is_reassignment: true,
            ..running
                .filter(|handover| handover.to == leader)
                .unwrap_or(requested)
        };
        Ok(handover_records([(id, Some(handover))]))
    }

    /// Checks the number of replicas after the reassignment completes, and after it is cancelled.
    fn check_policies(
        &self,
        topic: &str,
        current: &Partition,
        change: &PartitionChanged,
    ) -> Result<(), Refusal> {
        let before = [&current.removing_replicas, &current.adding_replicas]
            .map(|dropped| current.replicas.len() - dropped.len());
        let replicas = change.replicas.as_ref().unwrap_or(&current.replicas);
        let removing = change
            .removing_replicas
            .as_ref()
            .unwrap_or(&current.removing_replicas);
        let adding = change
            .adding_replicas
            .as_ref()
            .unwrap_or(&current.adding_replicas);
        for factor in [replicas.len() - removing.len(), replicas.len() - adding.len()] {
            if !before.contains(&factor) {
                self.policies.check_replication_factor(topic, factor)?;
            }
        }
        Ok(())
    }

    fn validate_target(
        &self,
        current: &Partition,
        target: &[BrokerId],
        mode: StorageMode,
    ) -> Result<(), Refusal> {
        if let Some(reason) = invalid_replicas_reason(&self.after, target, &current.replicas, mode) {
            return Err(Refusal::InvalidReplicaAssignment(reason));
        }
        let factor = current.replication_factor();
        if self.keep_replication_factor && target.len() != factor {
            return Err(Refusal::InvalidReplicationFactor {
                given: i32::try_from(target.len()).unwrap_or(i32::MAX),
                reason: format!("the request does not allow changing it from {factor}"),
            });
        }
        Ok(())
    }
}

fn cancel(
    id: PartitionId,
    current: &Partition,
    image: &Image,
    config: ElectionConfig,
) -> Result<Option<PartitionChanged>, Refusal> {
    let change = PartitionChangeBuilder::new(id, current, image, config).cancel_reassignment();
    if current.isr.iter().any(|id| !current.adding_replicas.contains(id)) {
        if change.needs_added_copies() && config.unclean == UncleanPolicy::Forbidden {
            return Err(Refusal::InvalidReplicaAssignment(
                "cannot cancel the reassignment: without the new replicas, acknowledged records may have fewer than \
                 min.insync.replicas copies; wait until the original replicas are in the ISR, or reassign the partition \
                 to brokers that are running, as with `millrace partition move`"
                    .to_owned(),
            ));
        }
        return Ok(change.build());
    }
    let with_first_replica = change.clone().with_first_replica_as_fallback().build();
    let can_elect = matches!(
        with_first_replica.as_ref().and_then(|change| change.leader),
        Some(LeaderChange::To(_))
    );
    if config.unclean == UncleanPolicy::Allowed && can_elect {
        // The partition stays leaderless until the logs are compared. That needs an empty ISR, which only the ELR allows.
        let can_wait = is_elr_enabled(image) || current.isr.is_empty();
        return Ok(if can_wait {
            change.build()
        } else {
            with_first_replica
        });
    }
    Err(Refusal::InvalidReplicaAssignment(format!(
        "cannot cancel the reassignment: none of the original replicas is in the ISR; wait until one \
         is, or set {UNCLEAN_LEADER_ELECTION_ENABLE} and lose the records that they lack"
    )))
}

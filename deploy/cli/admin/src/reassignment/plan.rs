//! Computes target replica assignments. Pure logic: it does no I/O.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use cli_io::terminal::table::{format_ids, pluralize};

use super::balancer::Balancer;
use super::cluster_state::{ClusterState, PartitionKey, Placement};

/// The target replicas of each partition that changes, with the preferred leader first.
pub type TargetAssignments = BTreeMap<PartitionKey, Vec<i32>>;

/// The partitions that a plan is responsible for: it waits for their reassignments and elects their preferred leaders.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlanScope {
    /// All partitions. A planned partition that another client changes first is skipped.
    Cluster,
    /// The planned partitions, each of which must reach its target.
    Targets,
}

/// Moves every replica off these brokers, except for partitions that are diskless or already being reassigned.
///
/// # Errors
/// Names the first partition that the other brokers cannot hold.
pub fn drain(state: &ClusterState, leaving: &[i32]) -> Result<TargetAssignments, String> {
    let mut balancer = Balancer::new(state, leaving);
    if !state
        .brokers
        .iter()
        .any(|(id, broker)| broker.accepts_replicas && !leaving.contains(id))
    {
        return Err("no other broker accepts replicas; run `millrace status` to list the brokers".to_owned());
    }
    let mut all = largest_first(state);
    for (name, placement, replicas) in &mut all {
        let (topic, index) = name;
        while let Some(at) = replicas.iter().position(|id| leaving.contains(id)) {
            require_leader(name, placement)?;
            let to = balancer.best_broker(placement, replicas, at);
            let to = to.ok_or_else(|| {
                format!(
                    "{topic}-{index} {}",
                    balancer.no_placement_reason(placement, replicas)
                )
            })?;
            balancer.move_replica(placement, replicas, at, to);
        }
    }
    Ok(changed(all))
}

/// Balances replicas, then leaders, across the brokers that accept replicas.
pub fn balance(state: &ClusterState) -> TargetAssignments {
    let mut balancer = Balancer::new(state, &[]);
    let mut all = largest_first(state);
    all.retain(|(_, placement, _)| placement.leader.is_some());
    // Move one replica per partition in each pass, so that a new broker gets part of every topic. Each change narrows
    // the gap between two brokers, so the loop terminates.
    for improve in [Balancer::rebalance_replica, Balancer::rebalance_leader] {
        while 0 < all
            .iter_mut()
            .filter_map(|(_, placement, replicas)| improve(&mut balancer, placement, replicas))
            .count()
        {}
    }
    changed(all)
}

/// Validates the move of one existing partition to `target`.
///
/// # Errors
/// Explains why the move would be rejected or could not complete.
pub fn move_partition(
    state: &ClusterState,
    name: &PartitionKey,
    target: &[i32],
) -> Result<TargetAssignments, String> {
    let (topic, index) = name;
    let placement = &state.partitions[name];
    if placement.is_diskless && target.len() != 1 {
        return Err(format!(
            "{topic}-{index} is diskless, so list only its new leader"
        ));
    }
    if placement.target != target && !placement.is_diskless {
        require_idle(name, placement)?;
        require_leader(name, placement)?;
    }
    if placement.target.len() != target.len() {
        return Err(format!(
            "{topic}-{index} is on {}, so list {}; to change the number of replicas, run `millrace topic \
             alter {topic} --replication-factor {}`",
            format_ids(&placement.target),
            pluralize(placement.target.len(), "broker"),
            target.len()
        ));
    }
    let balancer = Balancer::new(state, &[]);
    for (at, id) in target.iter().enumerate() {
        let problem = match state.brokers.get(id) {
            _ if target[..at].contains(id) => return Err(format!("broker {id} is listed twice")),
            _ if placement.target.contains(id) || balancer.has_space(*id, placement) => continue,
            None => "is not registered",
            Some(_) if state.is_draining(*id) => "is being drained",
            Some(broker) if broker.is_cordoned => "is cordoned",
            Some(broker) if !broker.accepts_replicas => "is not responding",
            Some(_) if placement.is_diskless => continue,
            Some(broker) if broker.is_ephemeral => "is ephemeral and holds only diskless partitions",
            Some(_) => "has too little free disk space",
        };
        return Err(format!(
            "broker {id} {problem}; run `millrace status` to choose another broker"
        ));
    }
    Ok([(name.clone(), target.to_vec())].into())
}

/// Adds or removes replicas until every partition of the topic has `factor` of them. The result includes the
/// reassignments to that factor that are already in progress.
///
/// # Errors
/// Names the first partition that cannot be changed.
pub fn replication_factor(
    state: &ClusterState,
    topic: &str,
    factor: usize,
) -> Result<TargetAssignments, String> {
    let mut balancer = Balancer::new(state, &[]);
    let mut targets = TargetAssignments::new();
    for (name, placement) in state.partitions.iter().filter(|(name, _)| name.0 == topic) {
        if placement.is_diskless {
            return Err(format!(
                "{topic} is diskless, so its records are in the object store and it needs no replicas"
            ));
        }
        let mut replicas = placement.target.clone();
        if replicas.len() != factor {
            require_idle(name, placement)?;
            require_leader(name, placement)?;
        } else if !placement.is_reassigning() {
            continue;
        }
        while factor < replicas.len() {
            balancer.shrink(placement, &mut replicas);
        }
        while replicas.len() < factor {
            balancer.grow(placement, &mut replicas).ok_or_else(|| {
                format!(
                    "{topic}-{} can have only {}, because no other broker accepts replicas and has \
                     enough disk space; start another broker, or run `millrace status` to list the brokers",
                    name.1,
                    pluralize(replicas.len(), "replica")
                )
            })?;
        }
        targets.insert(name.clone(), replicas);
    }
    Ok(targets)
}

fn require_leader((topic, index): &PartitionKey, placement: &Placement) -> Result<(), String> {
    placement.leader.map(drop).ok_or_else(|| {
        format!(
            "{topic}-{index} has no leader to copy from; run `millrace explain partition {topic}-{index}` \
             for the cause"
        )
    })
}

fn require_idle((topic, index): &PartitionKey, placement: &Placement) -> Result<(), String> {
    if placement.is_reassigning() {
        Err(format!(
            "{topic}-{index} is being reassigned to {}; wait for that, or run `millrace partition cancel \
             {topic}-{index}`",
            format_ids(&placement.target)
        ))
    } else {
        Ok(())
    }
}

type Planned<'a> = Vec<(&'a PartitionKey, &'a Placement, Vec<i32>)>;

fn largest_first(state: &ClusterState) -> Planned<'_> {
    let idle = state
        .partitions
        .iter()
        .filter(|(_, placement)| !placement.is_reassigning() && !placement.is_diskless);
    let mut all: Planned<'_> = idle
        .map(|(name, placement)| (name, placement, placement.target.clone()))
        .collect();
    all.sort_by_cached_key(|((_, index), placement, _)| (Reverse(placement.size()), *index));
    all
}

fn changed(all: Planned<'_>) -> TargetAssignments {
    let changed = all
        .into_iter()
        .filter(|(_, placement, replicas)| placement.target != *replicas);
    changed
        .map(|(name, _, replicas)| (name.clone(), replicas))
        .collect()
}

//! Computes target replica assignments. Pure logic: it does no I/O.

use std::collections::BTreeMap;

use cli_io::terminal::table::{format_bytes, format_ids, pluralize};
use ids::BrokerId;
use metadata::balancer::Goal;
use planner::{Cause, Plan};

use super::cluster_state::{ClusterState, PartitionKey, Placement};
use super::model;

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
    if !state
        .brokers
        .iter()
        .any(|(id, broker)| broker.accepts_replicas && !leaving.contains(id))
    {
        return Err("no other broker accepts replicas; run `millrace status` to list the brokers".to_owned());
    }
    let mut planner = model::planner(state, leaving);
    planner.pursue_goals(Goal::Repair);
    let plan = planner.finish();
    if let Some(obstacle) = plan.obstacles.first()
        && let Some((name, placement)) = obstacle
            .partition
            .and_then(|index| state.partitions.iter().nth(index))
    {
        require_leader(name, placement)?;
        let reason = no_placement_reason(obstacle.cause, placement, &model::open_brokers(state, leaving));
        return Err(format!("{}-{} {reason}", name.0, name.1));
    }
    Ok(changed(state, &plan))
}

/// Balances replicas, then leaders, across the brokers that accept replicas.
pub fn balance(state: &ClusterState) -> TargetAssignments {
    let mut planner = model::planner(state, &[]);
    planner.balance_without_traffic();
    changed(state, &planner.finish())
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
        if !state.is_stuck(name) {
            require_idle(name, placement)?;
        }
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
    let planner = model::planner(state, &[]);
    for (at, id) in target.iter().enumerate() {
        let problem = match state.brokers.get(id) {
            _ if target[..at].contains(id) => return Err(format!("broker {id} is listed twice")),
            _ if placement.target.contains(id) || planner.has_space(BrokerId(*id), placement.size()) => {
                continue;
            }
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
    let mut planner = model::planner(state, &Vec::from_iter(state.draining()));
    let mut targets = TargetAssignments::new();
    let partitions = state.partitions.iter().enumerate();
    for (index, (name, placement)) in partitions.filter(|(_, (name, _))| name.0 == topic) {
        if placement.is_diskless {
            return Err(format!(
                "{topic} is diskless, so its records are in the object store and it needs no replicas"
            ));
        }
        if placement.target.len() != factor {
            require_idle(name, placement)?;
            require_leader(name, placement)?;
        } else if !placement.is_reassigning() {
            continue;
        }
        let replicas = plain_ids(planner.resize(index, factor));
        if replicas.len() < factor {
            return Err(format!(
                "{topic}-{} can have only {}, because no other broker accepts replicas and has \
                     enough disk space; start another broker, or run `millrace status` to list the brokers",
                name.1,
                pluralize(replicas.len(), "replica")
            ));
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

fn no_placement_reason(cause: Cause, placement: &Placement, candidates: &[i32]) -> String {
    if candidates.is_empty() {
        "is not diskless, but all remaining brokers are ephemeral; start a broker with a disk".to_owned()
    } else if cause == Cause::NoBroker {
        format!(
            "has {} replicas, but the only remaining brokers are {}; start another broker, or \
             reduce its replication factor",
            placement.target.len(),
            format_ids(candidates)
        )
    } else {
        format!(
            "needs {}, and no other broker has that much free disk space; start another broker, or \
             free up disk space",
            format_bytes(placement.size())
        )
    }
}

fn changed(state: &ClusterState, plan: &Plan) -> TargetAssignments {
    let mut targets = TargetAssignments::new();
    for ((name, placement), planned) in state.partitions.iter().zip(&plan.partitions) {
        let replicas = plain_ids(&planned.replicas);
        if replicas != placement.target {
            targets.insert(name.clone(), replicas);
        }
    }
    targets
}

fn plain_ids(ids: &[BrokerId]) -> Vec<i32> {
    ids.iter().map(|id| id.0).collect()
}

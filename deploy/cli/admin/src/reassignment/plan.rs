//! Computes target replica assignments. Pure logic: it does no I/O.

use std::collections::BTreeMap;

use cli_io::terminal::list::join_first;
use cli_io::terminal::table::{format_bytes, format_ids, pluralize};
use ids::BrokerId;
use metadata::balancer::Goal;
use planner::{Cause, Plan};

use super::cluster_state::{ClusterState, PartitionKey, Placement};
use super::model;

/// The maximum number of partitions that a message names.
const LISTED_MAX: usize = 5;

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

/// Moves every replica off these brokers, except for partitions that are diskless, leaderless or already being reassigned.
/// Also returns the reason, if the other brokers cannot hold some of them.
pub fn drain(state: &ClusterState, leaving: &[i32]) -> (TargetAssignments, Option<String>) {
    if !state
        .brokers
        .iter()
        .any(|(id, broker)| broker.accepts_replicas && !leaving.contains(id))
    {
        let reason = "no other broker accepts replicas; run `millrace status` to list the brokers";
        return (TargetAssignments::new(), Some(reason.to_owned()));
    }
    let mut planner = model::planner(state, leaving);
    planner.pursue_goals(Goal::Repair);
    let plan = planner.finish();
    let mut obstacles = plan.obstacles.iter();
    let shortage = obstacles
        .find(|obstacle| obstacle.cause != Cause::NoLeader)
        .and_then(|obstacle| {
            let ((topic, index), placement) = state.partitions.iter().nth(obstacle.partition?)?;
            let mut reason =
                no_placement_reason(obstacle.cause, placement, &model::open_brokers(state, leaving));
            reason.push_str(&without_store_note(state, placement));
            Some(format!("{topic}-{index} {reason}"))
        });
    (changed(state, &plan), shortage)
}

/// Chooses new brokers for a partition that has lost all its replicas: in as many racks as possible, and then those with the
/// fewest replicas. There are fewer than before if too few brokers accept replicas.
pub fn empty_replicas(state: &ClusterState, placement: &Placement) -> Vec<i32> {
    let mut candidates = model::open_brokers(state, &[]);
    let without_store = state.without_store_for(placement);
    candidates.retain(|id| !placement.has_replica_on(&[*id]) && !without_store.contains(id));
    candidates.sort_by_cached_key(|id| state.select(|_, other| other.has_replica_on(&[*id])).len());
    let mut chosen: Vec<i32> = Vec::new();
    while chosen.len() < placement.target.len() && !candidates.is_empty() {
        let rack = |id: &i32| &state.brokers[id].rack;
        let in_new_rack = candidates
            .iter()
            .position(|id| chosen.iter().all(|other| rack(other) != rack(id)));
        chosen.push(candidates.remove(in_new_rack.unwrap_or(0)));
    }
    chosen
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
            Some(broker) if placement.needs_store && broker.lacks_store && !placement.target.contains(id) => {
                "has no object store, which a tiered topic needs"
            }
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
                     enough disk space; start another broker, or run `millrace status` to list the brokers{}",
                name.1,
                pluralize(replicas.len(), "replica"),
                without_store_note(state, placement)
            ));
        }
        targets.insert(name.clone(), replicas);
    }
    Ok(targets)
}

/// Returns the next steps for a partition without a leader. None of them changes anything without `--execute`.
pub fn no_leader_advice((topic, index): &PartitionKey) -> String {
    format!(
        "start the broker that `millrace explain partition {topic}-{index}` names; if it is permanently lost, \
         `millrace partition recover {topic}-{index} --allow-empty` shows how to continue without its records"
    )
}

/// Names the first few of these partitions.
pub fn list_partitions(partitions: &[PartitionKey]) -> String {
    let names = partitions.iter().map(|(topic, index)| format!("{topic}-{index}"));
    join_first(names, LISTED_MAX)
}

fn require_leader(name @ (topic, index): &PartitionKey, placement: &Placement) -> Result<(), String> {
    let missing = || {
        format!(
            "{topic}-{index} has no leader to copy from; {}",
            no_leader_advice(name)
        )
    };
    placement.leader.map(drop).ok_or_else(missing)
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

fn without_store_note(state: &ClusterState, placement: &Placement) -> String {
    let brokers = state.without_store_for(placement);
    if brokers.is_empty() {
        return String::new();
    }
    format!(
        " (the topic is tiered, and these brokers have no object store: {})",
        format_ids(&brokers)
    )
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

//! Plans one round of a drain, given the reassignments and the other drains in progress. Pure logic: it does no I/O.

use cli_io::error::CliError;

use super::cluster_state::{ClusterState, PartitionKey, Placement};
use super::plan::{self, TargetAssignments};

/// The remaining steps of a drain.
#[derive(Debug)]
pub struct DrainPlan {
    /// The reassignments to cancel first, because they copy to a broker that is leaving or lost.
    pub cancellations: Vec<PartitionKey>,
    /// The state after the cancellations.
    pub state: ClusterState,
    /// The final replicas of the partitions that still have to move, including those that are moving.
    pub targets: TargetAssignments,
    /// The partitions that cannot move, because they have no leader to copy from.
    pub leaderless: Vec<PartitionKey>,
    /// The reason why the remaining brokers cannot hold the replicas of this drain and all others.
    shortage: Option<String>,
}

impl DrainPlan {
    /// Plans as much of the drain of `leaving` as is possible. Reassignments to `lost` brokers are replaced if other
    /// brokers can take them.
    pub fn new(state: &ClusterState, leaving: &[i32], lost: &[i32]) -> Self {
        let mut plan = Self::avoiding(state, leaving, lost);
        if plan.shortage.is_some() {
            plan = Self::avoiding(state, leaving, &[]);
        }
        if let Some(reason) = &mut plan.shortage {
            reason.extend(state.draining().filter(|id| !leaving.contains(id)).map(|id| {
                format!("\nbroker {id} is being drained too; to keep it, run `millrace broker drain {id} --cancel`")
            }));
        }
        plan
    }

    /// Checks that the remaining brokers can hold all replicas.
    ///
    /// # Errors
    /// Names the first partition that they cannot hold.
    pub fn require_capacity(&self) -> Result<(), CliError> {
        match &self.shortage {
            Some(reason) => Err(CliError::Failed(format!("cannot drain: {reason}"))),
            None => Ok(()),
        }
    }

    /// Checks that no partition stays behind for lack of a leader.
    ///
    /// # Errors
    /// Names those partitions, and the ways to give the first one a leader.
    pub fn require_leaders(&self) -> Result<(), CliError> {
        let Some(first) = self.leaderless.first() else {
            return Ok(());
        };
        Err(CliError::Failed(format!(
            "cannot drain {}: there is no leader to copy from; {}",
            plan::list_partitions(&self.leaderless),
            plan::no_leader_advice(first)
        )))
    }

    fn avoiding(current: &ClusterState, leaving: &[i32], lost: &[i32]) -> Self {
        // Concurrent drains compute the same plan for all their brokers, and each executes its own part.
        let all_leaving: Vec<i32> = current.draining().chain(leaving.iter().copied()).collect();
        let mut state = current.clone();
        let mut cancellations = Vec::new();
        let mut retargeted = Vec::new();
        for (name, placement) in &mut state.partitions {
            let adds = |brokers: &[i32]| placement.adding_replicas.iter().any(|id| brokers.contains(id));
            // The controller may reject its cancellation, so it gets another target instead.
            if adds(leaving) && current.is_stuck(name) && may_need_added_replica(placement, leaving) {
                retargeted.push(name.clone());
                continue;
            }
            if adds(leaving) || (adds(lost) && placement.has_replica_on(leaving)) {
                placement.target = placement.original_replicas();
                placement.adding_replicas.clear();
                placement.removing_replicas.clear();
                cancellations.push(name.clone());
            }
        }
        // Plan for the time after the other reassignments, because their targets may keep a leaving broker.
        let mut settled = state.clone();
        for placement in settled.partitions.values_mut() {
            placement.adding_replicas.clear();
            placement.removing_replicas.clear();
        }
        let (mut targets, shortage) = plan::drain(&settled, &all_leaving);
        targets.retain(|name, _| settled.partitions[name].has_replica_on(leaving));
        if !retargeted.is_empty() && !lost.is_empty() {
            let (mut without_lost, _) = plan::drain(&settled, &[&all_leaving[..], lost].concat());
            without_lost.retain(|name, target| {
                retargeted.contains(name) && !target.iter().any(|id| all_leaving.contains(id))
            });
            targets.extend(without_lost);
        }
        for (name, placement) in state
            .reassigning()
            .filter(|(_, placement)| placement.has_replica_on(leaving))
        {
            targets
                .entry(name.clone())
                .or_insert_with(|| placement.target.clone());
        }
        let leaderless = state.select(|_, placement| {
            placement.leader.is_none() && !placement.is_diskless && placement.has_replica_on(leaving)
        });
        targets.retain(|name, _| leaderless.binary_search(name).is_err());
        Self {
            cancellations,
            state,
            targets,
            leaderless,
            shortage,
        }
    }
}

/// Returns true if a new replica that stays may have records that an original replica lacks.
fn may_need_added_replica(placement: &Placement, leaving: &[i32]) -> bool {
    let originals = placement.original_replicas();
    placement.adding_replicas.iter().any(|id| !leaving.contains(id))
        && originals.iter().any(|id| !placement.isr.contains(id))
}

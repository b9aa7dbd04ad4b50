//! Computes target replica assignments. Pure logic: it does no I/O.
//!
//! Nearly empty partitions are balanced by count and the others by size, separately, because a partition that is empty
//! today may be written to tomorrow. A plan never fills a disk, and avoids reducing the number of racks that a
//! partition spans.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::cluster_state::{ClusterState, PartitionKey, Placement};
use crate::terminal::table::{format_bytes, format_ids};

/// A partition is nearly empty if the average partition is this many times larger.
const SMALL_DIVISOR: u64 = 16;
/// Two brokers are balanced if they differ by less than this fraction (1/n) of the larger load.
const TOLERANCE_DIVISOR: u64 = 20;
/// This fraction (1/n) of a broker's free disk space is left unused.
const HEADROOM_DIVISOR: u64 = 10;

/// The target replicas of each partition that changes, with the preferred leader first.
pub type TargetAssignments = BTreeMap<PartitionKey, Vec<i32>>;

/// Moves every replica off these brokers, except for partitions that are already being reassigned.
///
/// # Errors
/// Names the first partition that the other brokers cannot hold.
pub fn drain(state: &ClusterState, leaving: &[i32]) -> Result<TargetAssignments, String> {
    let mut balancer = Balancer::new(state, leaving);
    if balancer.loads.is_empty() {
        return Err("no other broker accepts replicas; run `millrace status` to list the brokers".to_owned());
    }
    let mut all = largest_first(state);
    for ((topic, index), placement, replicas) in &mut all {
        while let Some(at) = replicas.iter().position(|id| leaving.contains(id)) {
            if placement.leader.is_none() {
                return Err(format!(
                    "{topic}-{index} has no leader to copy from; run `millrace explain partition \
                     {topic}-{index}` for the cause"
                ));
            }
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

type Planned<'a> = Vec<(&'a PartitionKey, &'a Placement, Vec<i32>)>;

fn largest_first(state: &ClusterState) -> Planned<'_> {
    let idle = state
        .partitions
        .iter()
        .filter(|(_, placement)| !placement.is_reassigning());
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

/// Tracks the planned load of the brokers that accept replicas.
struct Balancer<'a> {
    picture: &'a ClusterState,
    /// Partitions up to this size are balanced by count.
    small_bytes: u64,
    loads: BTreeMap<i32, BrokerLoad>,
}

#[derive(Default)]
struct BrokerLoad {
    /// The number of small partitions, and the bytes of the others.
    weights: [u64; 2],
    leader_count: u64,
    free_bytes: u64,
}

impl<'a> Balancer<'a> {
    fn new(state: &'a ClusterState, leaving: &[i32]) -> Self {
        let bytes: u64 = state.partitions.values().map(Placement::size).sum();
        let mut balancer = Balancer {
            picture: state,
            small_bytes: bytes / state.partitions.len().max(1) as u64 / SMALL_DIVISOR,
            loads: BTreeMap::new(),
        };
        for (id, broker) in state
            .brokers
            .iter()
            .filter(|(id, broker)| broker.accepts_replicas && !leaving.contains(id))
        {
            balancer.loads.entry(*id).or_default().free_bytes =
                broker.free_bytes - broker.free_bytes / HEADROOM_DIVISOR;
        }
        for placement in state.partitions.values() {
            for (index, id) in placement.target.iter().enumerate() {
                balancer.add_replica(placement, *id, index == 0);
            }
        }
        balancer
    }

    /// Returns the partition's class (an index into `weights`) and its weight.
    fn weight(&self, placement: &Placement) -> (usize, u64) {
        match placement.size() {
            size if size <= self.small_bytes => (0, 1),
            size => (1, size),
        }
    }

    fn add_replica(&mut self, placement: &Placement, broker: i32, is_leader: bool) {
        let (kind, weight) = self.weight(placement);
        if let Some(load) = self.loads.get_mut(&broker) {
            load.weights[kind] += weight;
            load.leader_count += u64::from(is_leader);
            load.free_bytes = load.free_bytes.saturating_sub(placement.bytes_to_copy(broker));
        }
    }

    /// The freed disk space is not counted, because the moves can run in any order.
    fn move_replica(&mut self, placement: &Placement, replicas: &mut [i32], index: usize, to: i32) {
        let (kind, weight) = self.weight(placement);
        if let Some(load) = self.loads.get_mut(&replicas[index]) {
            load.weights[kind] -= weight;
            load.leader_count -= u64::from(index == 0);
        }
        self.add_replica(placement, to, index == 0);
        replicas[index] = to;
    }

    /// Returns the number of other replicas in the broker's rack.
    fn same_rack_count(&self, broker: i32, replicas: &[i32], index: usize) -> usize {
        let rack = |id: i32| self.picture.brokers.get(&id)?.rack.as_ref();
        let others = replicas.iter().filter(|id| **id != replicas[index]);
        others
            .filter(|id| rack(broker).is_some() && rack(**id) == rack(broker))
            .count()
    }

    /// Returns the best other broker for one replica.
    fn best_broker(&self, placement: &Placement, replicas: &[i32], index: usize) -> Option<i32> {
        let (kind, _) = self.weight(placement);
        let fit = self
            .loads
            .iter()
            .filter(|(id, load)| !replicas.contains(id) && placement.size() <= load.free_bytes);
        let best =
            fit.min_by_key(|(id, load)| (self.same_rack_count(**id, replicas, index), load.weights[kind]));
        best.map(|(id, _)| *id)
    }

    fn no_placement_reason(&self, placement: &Placement, replicas: &[i32]) -> String {
        let candidates: Vec<i32> = self.loads.keys().copied().collect();
        match candidates.iter().all(|id| replicas.contains(id)) {
            true => format!(
                "has {} replicas, but the only remaining brokers are {}; start another broker, or \
                 reduce its replication factor",
                replicas.len(),
                format_ids(&candidates)
            ),
            false => format!(
                "needs {}, and no other broker has that much free disk space; start another broker, or \
                 free up disk space",
                format_bytes(placement.size())
            ),
        }
    }

    /// Moves the replica that improves the balance most, if any does.
    fn rebalance_replica(&mut self, placement: &Placement, replicas: &mut [i32]) -> Option<()> {
        let (kind, weight) = self.weight(placement);
        let gain = |index: usize| {
            let (from, to) = (replicas[index], self.best_broker(placement, replicas, index)?);
            let source_weight = self.loads.get(&from)?.weights[kind];
            let gap = source_weight.checked_sub(self.loads[&to].weights[kind])?;
            let is_as_safe =
                self.same_rack_count(to, replicas, index) <= self.same_rack_count(from, replicas, index);
            (is_as_safe
                && weight + weight / TOLERANCE_DIVISOR < gap
                && source_weight / TOLERANCE_DIVISOR < gap)
                .then_some((gap, index, to))
        };
        let (_, index, to) = (0..replicas.len()).filter_map(gain).max()?;
        self.move_replica(placement, replicas, index, to);
        Some(())
    }

    /// Makes the replica with the fewest leaderships the preferred leader, if that improves the balance.
    fn rebalance_leader(&mut self, _: &Placement, replicas: &mut [i32]) -> Option<()> {
        let led = |index: usize| Some((self.loads.get(replicas.get(index)?)?.leader_count, index));
        let (most, _) = led(0)?;
        let (_, index) = (1..replicas.len())
            .filter_map(led)
            .min()
            .filter(|(least, _)| least + 1 < most)?;
        self.loads.get_mut(&replicas[0])?.leader_count -= 1;
        self.loads.get_mut(&replicas[index])?.leader_count += 1;
        replicas.swap(0, index);
        Some(())
    }
}

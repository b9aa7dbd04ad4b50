//! Where replicas are to go. Decides, and asks nobody.
//!
//! Partitions that hold next to nothing are spread by their number and the others by their bytes, each kind by itself: what is empty
//! today may be written to tomorrow. No partition ends up in fewer racks where that can be helped, and no disk is filled up.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::cluster_state::{ClusterState, PartitionKey, Placement};
use crate::terminal::table::{format_bytes, format_ids};

/// A partition holds next to nothing when the average one is so many times as large.
const SMALL_DIVISOR: u64 = 16;
/// Brokers are even when they differ by less than this part of what the fuller one holds.
const TOLERANCE_DIVISOR: u64 = 20;
/// This part of what is free on a disk is left free.
const HEADROOM_DIVISOR: u64 = 10;

/// The replicas that partitions are to have, the preferred leader first; only of those that have others now.
pub type TargetAssignments = BTreeMap<PartitionKey, Vec<i32>>;

/// Takes every replica off these brokers, but for those of partitions that move already.
///
/// # Errors
/// The first partition that the other brokers cannot hold.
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

/// Evens out what the brokers that take replicas hold, then what they lead.
pub fn balance(state: &ClusterState) -> TargetAssignments {
    let mut balancer = Balancer::new(state, &[]);
    let mut all = largest_first(state);
    all.retain(|(_, placement, _)| placement.leader.is_some());
    // One replica of a partition in each pass, so that a new broker gets some of every topic. Each change leaves two brokers
    // nearer to each other than they were, so it ends.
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

/// What the brokers that take replicas will hold.
struct Balancer<'a> {
    picture: &'a ClusterState,
    /// Up to so many bytes a partition is only counted.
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

    /// Of which kind a partition is, and how much of it.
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

    /// The room that it leaves is not counted on: the order of the moves is open.
    fn move_replica(&mut self, placement: &Placement, replicas: &mut [i32], index: usize, to: i32) {
        let (kind, weight) = self.weight(placement);
        if let Some(load) = self.loads.get_mut(&replicas[index]) {
            load.weights[kind] -= weight;
            load.leader_count -= u64::from(index == 0);
        }
        self.add_replica(placement, to, index == 0);
        replicas[index] = to;
    }

    /// How many of the other replicas are in the rack of a broker.
    fn same_rack_count(&self, broker: i32, replicas: &[i32], index: usize) -> usize {
        let rack = |id: i32| self.picture.brokers.get(&id)?.rack.as_ref();
        let others = replicas.iter().filter(|id| **id != replicas[index]);
        others
            .filter(|id| rack(broker).is_some() && rack(**id) == rack(broker))
            .count()
    }

    /// The best other place for one replica.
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

    /// Moves the replica that evens out most, if any does.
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

    /// Prefers the replica that leads least, if that evens out.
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

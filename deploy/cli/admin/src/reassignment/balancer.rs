//! Chooses brokers for replicas by rack and load. Pure logic: it does no I/O.
//!
//! Nearly empty partitions are balanced by count and the others by size, separately, because a partition that is empty
//! today may be written to tomorrow. A plan never fills a disk, and avoids reducing the number of racks that a
//! partition spans.

use std::collections::BTreeMap;

use cli_io::terminal::table::{format_bytes, format_ids};

use super::cluster_state::{ClusterState, Placement};

/// A partition is nearly empty if the average partition is this many times larger.
const SMALL_DIVISOR: u64 = 16;
/// Two brokers are balanced if they differ by less than this fraction (1/n) of the larger load.
const TOLERANCE_DIVISOR: u64 = 20;
/// This fraction (1/n) of a broker's free disk space is left unused.
const HEADROOM_DIVISOR: u64 = 10;

/// Tracks the planned load of the brokers that accept replicas.
pub struct Balancer<'a> {
    state: &'a ClusterState,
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
    /// Starts from the current load, without the `leaving` brokers.
    pub fn new(state: &'a ClusterState, leaving: &[i32]) -> Self {
        let classic = || {
            state
                .partitions
                .values()
                .filter(|placement| !placement.is_diskless)
        };
        let bytes: u64 = classic().map(Placement::size).sum();
        let mut balancer = Balancer {
            state,
            small_bytes: bytes / classic().count().max(1) as u64 / SMALL_DIVISOR,
            loads: BTreeMap::new(),
        };
        for (id, broker) in state
            .brokers
            .iter()
            .filter(|(id, broker)| broker.accepts_replicas && !broker.is_ephemeral && !leaving.contains(id))
        {
            balancer.loads.entry(*id).or_default().free_bytes =
                broker.free_bytes - broker.free_bytes / HEADROOM_DIVISOR;
        }
        for placement in classic() {
            for (index, id) in placement.target.iter().enumerate() {
                balancer.add_replica(placement, *id, index == 0);
            }
        }
        balancer
    }

    /// Returns the brokers that accept replicas.
    pub fn brokers(&self) -> Vec<i32> {
        self.loads.keys().copied().collect()
    }

    /// Returns true if the broker accepts replicas and has the disk space for this one.
    pub fn has_space(&self, broker: i32, placement: &Placement) -> bool {
        self.loads
            .get(&broker)
            .is_some_and(|load| placement.size() <= load.free_bytes)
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

    /// Adds a follower on the best broker. Returns `None` if no broker can take it.
    pub fn grow(&mut self, placement: &Placement, replicas: &mut Vec<i32>) -> Option<()> {
        let broker = self.best_broker(placement, replicas, replicas.len())?;
        self.add_replica(placement, broker, false);
        replicas.push(broker);
        Some(())
    }

    /// Removes the replica that is needed least. In order, it prefers one that is outside the ISR, is being drained, is
    /// not the preferred leader, shares its rack, and is on a loaded broker.
    pub fn shrink(&mut self, placement: &Placement, replicas: &mut Vec<i32>) {
        let (kind, weight) = self.weight(placement);
        let rank = |index: &usize| {
            let id = replicas[*index];
            (
                !placement.isr.contains(&id),
                self.state.is_draining(id),
                *index != 0,
                self.same_rack_count(id, replicas, *index),
                self.loads.get(&id).map_or(u64::MAX, |load| load.weights[kind]),
            )
        };
        let index = (0..replicas.len())
            .max_by_key(rank)
            .expect("a partition has a replica");
        if let Some(load) = self.loads.get_mut(&replicas.remove(index)) {
            load.weights[kind] -= weight;
        }
    }

    /// Moves one replica. The freed disk space is not counted, because the moves can run in any order.
    pub fn move_replica(&mut self, placement: &Placement, replicas: &mut [i32], index: usize, to: i32) {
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
        let rack = |id: i32| self.state.brokers.get(&id)?.rack.as_ref();
        let others = replicas.iter().filter(|id| Some(*id) != replicas.get(index));
        others
            .filter(|id| rack(broker).is_some() && rack(**id) == rack(broker))
            .count()
    }

    /// Returns the best other broker for one replica. An `index` past the end stands for an additional replica.
    pub fn best_broker(&self, placement: &Placement, replicas: &[i32], index: usize) -> Option<i32> {
        let (kind, _) = self.weight(placement);
        let fit = self
            .loads
            .iter()
            .filter(|(id, _)| !replicas.contains(id) && self.has_space(**id, placement));
        let best =
            fit.min_by_key(|(id, load)| (self.same_rack_count(**id, replicas, index), load.weights[kind]));
        best.map(|(id, _)| *id)
    }

    /// Explains why no broker can take a replica.
    pub fn no_placement_reason(&self, placement: &Placement, replicas: &[i32]) -> String {
        let candidates = self.brokers();
        if candidates.is_empty() {
            "is not diskless, but all remaining brokers are ephemeral; start a broker with a disk".to_owned()
        } else if candidates.iter().all(|id| replicas.contains(id)) {
            format!(
                "has {} replicas, but the only remaining brokers are {}; start another broker, or \
                 reduce its replication factor",
                replicas.len(),
                format_ids(&candidates)
            )
        } else {
            format!(
                "needs {}, and no other broker has that much free disk space; start another broker, or \
                 free up disk space",
                format_bytes(placement.size())
            )
        }
    }

    /// Moves the replica that improves the balance most, if any does.
    pub fn rebalance_replica(&mut self, placement: &Placement, replicas: &mut [i32]) -> Option<()> {
        let (kind, weight) = self.weight(placement);
        let gain = |index: usize| {
            let from = replicas[index];
            let to = self.best_broker(placement, replicas, index)?;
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
    pub fn rebalance_leader(&mut self, _: &Placement, replicas: &mut [i32]) -> Option<()> {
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

//! The cluster as the moves so far leave it, and the rules that every move obeys.

use std::collections::BTreeSet;

use ids::{BrokerId, DirectoryId};
use metadata::balancer::Goal;

use crate::cluster::{Availability, Broker, Cluster, Limits, Partition, Restriction, Topic};
use crate::load::{BrokerLoad, Measure};
use crate::plan::{Cause, Move, MoveKind, Obstacle, Plan};
use crate::spread::Counts;

/// A partition is nearly empty if the average partition is this many times larger.
const SMALL_DIVISOR: u64 = 16;

/// Builds one plan.
#[derive(Debug)]
pub struct Planner {
    pub(crate) limits: Limits,
    pub(crate) brokers: Vec<BrokerLoad>,
    pub(crate) topics: Vec<Topic>,
    pub(crate) partitions: Vec<Partition>,
    pub(crate) moves: Vec<Move>,
    /// The classic partitions, the largest first.
    pub(crate) by_size: Vec<usize>,
    /// Partitions up to this size are placed by count, because one that is empty today may be written tomorrow.
    small_bytes: u64,
    /// The IDs of `brokers`, sorted.
    broker_ids: Vec<BrokerId>,
    /// The lowest load of any broker that shares it, by [`Measure`]. It rules out most moves without a search.
    lowest: [u64; 4],
    racks: Vec<String>,
    /// The replicas of each topic on each broker. Empty for a topic with one partition.
    topic_counts: Vec<Vec<u32>>,
    obstacles: Vec<Obstacle>,
}

/// The racks of the replicas that a move leaves in place.
pub(crate) struct OtherRacks(Vec<usize>);

impl OtherRacks {
    /// Returns how many of them share the broker's rack. A broker without a rack adds no rack either, and so counts as one.
    pub(crate) fn shared_with(&self, broker: &BrokerLoad) -> usize {
        broker
            .rack
            .map_or(1, |rack| self.0.iter().filter(|other| **other == rack).count())
    }
}

impl Planner {
    /// Starts a plan without moves.
    #[must_use]
    pub fn new(cluster: Cluster, limits: Limits) -> Self {
        let mut planner = Self {
            limits,
            brokers: Vec::new(),
            topics: cluster.topics,
            partitions: Vec::new(),
            moves: Vec::new(),
            by_size: Vec::new(),
            small_bytes: 0,
            broker_ids: Vec::new(),
            lowest: [0; 4],
            racks: Vec::new(),
            topic_counts: Vec::new(),
            obstacles: Vec::new(),
        };
        let mut brokers = cluster.brokers;
        let mut known: BTreeSet<BrokerId> = brokers.iter().map(|broker| broker.id).collect();
        for id in cluster
            .partitions
            .iter()
            .flat_map(|partition| &partition.replicas)
        {
            if known.insert(*id) {
                brokers.push(Broker {
                    id: *id,
                    rack: None,
                    availability: Availability::Closed,
                    disks: Vec::new(),
                });
            }
        }
        brokers.sort_by_key(|broker| broker.id);
        for broker in brokers {
            planner.add_broker(broker);
        }
        planner.add_partitions(cluster.partitions);
        planner.update_lowest();
        planner
    }

    /// Returns the plan.
    #[must_use]
    pub fn finish(self) -> Plan {
        Plan {
            moves: self.moves,
            obstacles: self.obstacles,
            partitions: self.partitions,
        }
    }

    /// Returns true if the broker accepts replicas and has the disk space for one of this size.
    #[must_use]
    pub fn has_space(&self, id: BrokerId, size_bytes: u64) -> bool {
        let mut open = self.open_brokers();
        open.any(|broker| {
            broker.id == id
                && broker
                    .directory_for(size_bytes, self.limits.fill_percent)
                    .is_some()
        })
    }

    pub(crate) fn broker(&self, id: BrokerId) -> &BrokerLoad {
        &self.brokers[index_of(&self.broker_ids, id)]
    }

    pub(crate) fn lowest(&self, measure: Measure) -> u64 {
        self.lowest[measure as usize]
    }

    /// Returns counts that no broker is below.
    pub(crate) fn lowest_counts(&self, partition: &Partition) -> Counts {
        let in_topic = self.topic_counts[partition.topic]
            .iter()
            .copied()
            .reduce(u32::min);
        Counts {
            in_topic: in_topic.map_or(0, u64::from),
            total: self.lowest(Measure::Replicas),
        }
    }

    pub(crate) fn open_brokers(&self) -> impl Iterator<Item = &BrokerLoad> {
        self.brokers.iter().filter(|broker| broker.is_open())
    }

    /// Returns the brokers over which a load is evened out.
    pub(crate) fn sharing(&self, measure: Measure) -> impl Iterator<Item = &BrokerLoad> {
        self.brokers
            .iter()
            .filter(move |broker| broker.is_open() || (measure == Measure::Traffic && broker.may_lead()))
    }

    pub(crate) fn is_small(&self, partition: &Partition) -> bool {
        partition.size_bytes <= self.small_bytes
    }

    pub(crate) fn counts(&self, partition: &Partition, broker: &BrokerLoad) -> Counts {
        let in_topic = match self.topic_counts[partition.topic].get(broker.index) {
            Some(count) => u64::from(*count),
            None => u64::from(partition.replicas.contains(&broker.id)),
        };
        Counts {
            in_topic,
            total: broker.load(Measure::Replicas),
        }
    }

    pub(crate) fn other_racks(&self, partition: &Partition, moved: Option<BrokerId>) -> OtherRacks {
        let others = partition.replicas.iter().filter(|id| Some(**id) != moved);
        OtherRacks(others.filter_map(|id| self.broker(*id).rack).collect())
    }

    pub(crate) fn is_in_leader_rack(&self, partition: &Partition, broker: &BrokerLoad) -> bool {
        let preferred = self.topics[partition.topic].leader_rack.as_ref();
        preferred.is_some() && preferred == broker.rack.map(|rack| &self.racks[rack])
    }

    /// Returns true unless this change of the leader would leave the topic's preferred rack.
    pub(crate) fn keeps_leader_rack(
        &self,
        partition: &Partition,
        from: &BrokerLoad,
        to: &BrokerLoad,
    ) -> bool {
        !self.is_in_leader_rack(partition, from) || self.is_in_leader_rack(partition, to)
    }

    pub(crate) fn report(&mut self, goal: Goal, cause: Cause, partition: Option<usize>) {
        self.obstacles.push(Obstacle {
            goal,
            cause,
            partition,
        });
    }

    pub(crate) fn apply(&mut self, planned: Move) {
        let Move { from, to, .. } = planned;
        if let MoveKind::Replica(directory) | MoveKind::Directory(directory) = planned.kind {
            self.move_bytes(planned, directory);
        }
        let is_manual = self.limits.is_manual;
        self.change(planned.partition, |partition| {
            match (planned.kind, partition.position(to)) {
                (MoveKind::Directory(_), _) => {}
                (MoveKind::Leader, Some(position)) => partition.prefer(position),
                _ => partition.replace(from, to),
            }
            if !is_manual {
                partition.restriction = Some(Restriction::Moving);
            }
        });
        self.moves.push(planned);
        self.update_lowest();
    }

    /// Changes a partition, and the loads of its brokers with it.
    pub(crate) fn change(&mut self, index: usize, change: impl FnOnce(&mut Partition)) {
        self.count(index, -1);
        change(&mut self.partitions[index]);
        self.count(index, 1);
    }

    pub(crate) fn reserve(&mut self, broker: BrokerId, directory: DirectoryId, size_bytes: u64) {
        if let Some(disk) = self.brokers[index_of(&self.broker_ids, broker)].disk_mut(directory) {
            disk.used_bytes += size_bytes;
        }
    }

    fn move_bytes(&mut self, planned: Move, target: DirectoryId) {
        let partition = &mut self.partitions[planned.partition];
        let size_bytes = partition.size_bytes;
        let position = partition.position(planned.from);
        if let Some(directory) = position.and_then(|position| partition.directories.get_mut(position)) {
            let source = std::mem::replace(directory, target);
            if let Some(disk) = self.brokers[index_of(&self.broker_ids, planned.from)].disk_mut(source) {
                disk.leaving_bytes += size_bytes;
            }
        }
        self.reserve(planned.to, target, size_bytes);
    }

    fn update_lowest(&mut self) {
        for measure in [
            Measure::Bytes,
            Measure::Replicas,
            Measure::Traffic,
            Measure::Leaders,
        ] {
            let lowest = self.sharing(measure).map(|broker| broker.load(measure)).min();
            self.lowest[measure as usize] = lowest.unwrap_or(0);
        }
    }

    fn add_broker(&mut self, broker: Broker) {
        if let Some(rack) = &broker.rack
            && !self.racks.contains(rack)
        {
            self.racks.push(rack.clone());
        }
        let index = self.brokers.len();
        self.broker_ids.push(broker.id);
        self.brokers.push(BrokerLoad {
            id: broker.id,
            index,
            rack: self
                .racks
                .iter()
                .position(|rack| Some(rack) == broker.rack.as_ref()),
            availability: broker.availability,
            disks: broker.disks,
            loads: [0; 4],
        });
    }

    fn add_partitions(&mut self, partitions: Vec<Partition>) {
        let mut topic_sizes = vec![0_usize; self.topics.len()];
        let mut order = Vec::new();
        let mut total_bytes = 0;
        for (index, partition) in partitions.iter().enumerate() {
            if self.topics[partition.topic].diskless_leaders.is_none() {
                // Topics take turns among equal sizes, so that a new broker gets part of each.
                order.push((
                    std::cmp::Reverse(partition.size_bytes),
                    topic_sizes[partition.topic],
                    index,
                ));
                topic_sizes[partition.topic] += 1;
                total_bytes += partition.size_bytes;
            }
        }
        order.sort_unstable();
        self.by_size = order.into_iter().map(|(_, _, index)| index).collect();
        let mean_bytes = total_bytes / self.by_size.len().max(1) as u64;
        self.small_bytes = mean_bytes.max(self.limits.imbalance_bytes_min) / SMALL_DIVISOR;
        for size in topic_sizes {
            let brokers = if size > 1 { self.brokers.len() } else { 0 };
            self.topic_counts.push(vec![0; brokers]);
        }
        self.partitions = partitions;
        for index in 0..self.partitions.len() {
            self.count(index, 1);
        }
    }

    /// Adds a partition to the loads of its brokers, or subtracts it.
    fn count(&mut self, index: usize, sign: i32) {
        let partition = &self.partitions[index];
        let is_classic = self.topics[partition.topic].diskless_leaders.is_none();
        for id in &partition.replicas {
            let broker = index_of(&self.broker_ids, *id);
            let measures: &[Measure] = match (is_classic, partition.leader == Some(*id)) {
                (true, true) => &[
                    Measure::Bytes,
                    Measure::Replicas,
                    Measure::Traffic,
                    Measure::Leaders,
                ],
                (true, false) => &[Measure::Bytes, Measure::Replicas],
                (false, _) => &[Measure::Traffic],
            };
            for measure in measures {
                let load = &mut self.brokers[broker].loads[*measure as usize];
                *load = load.saturating_add_signed(i64::from(sign) * measure.weight(partition).cast_signed());
            }
            if let Some(count) = self.topic_counts[partition.topic].get_mut(broker) {
                *count = count.saturating_add_signed(sign);
            }
        }
    }
}

fn index_of(ids: &[BrokerId], id: BrokerId) -> usize {
    ids.binary_search(&id)
        .expect("a broker must be known, because the planner adds those of all replicas")
}

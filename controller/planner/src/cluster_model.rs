//! The cluster as it will be after the moves planned so far, like Cruise Control's `ClusterModel`.
//!
//! A goal reads the model, chooses a move and applies it, which updates the loads of the brokers. Partitions and topics are
//! identified by their indexes in the [`Cluster`].

use std::cmp::Reverse;
use std::collections::BTreeSet;

use ids::{BrokerId, DirectoryId};
use metadata::balancer::Goal;

use crate::cluster::{Availability, Broker, Cluster, Limits, Partition, Restriction};
use crate::load::{BrokerLoad, Resource, TopicLoad};
use crate::plan::{Cause, Move, MoveKind, Obstacle, Plan};
use crate::spread::Counts;

/// A partition is small if the average partition is this many times larger.
const SMALL_DIVISOR: u64 = 16;

/// A model of the cluster, and the moves that have led to it.
#[derive(Debug)]
#[doc(alias = "ClusterModel")]
pub struct Planner {
    pub(crate) limits: Limits,
    /// Sorted by ID.
    pub(crate) brokers: Vec<BrokerLoad>,
    pub(crate) topics: Vec<TopicLoad>,
    pub(crate) partitions: Vec<Partition>,
    pub(crate) moves: Vec<Move>,
    obstacles: Vec<Obstacle>,
    /// The indexes of the classic partitions, in the order in which goals visit them.
    pub(crate) largest_first: Vec<usize>,
    /// Partitions up to this size are placed by count, because one that is empty today may be written tomorrow.
    small_bytes_max: u64,
    /// A compact search index for `brokers`, because every goal looks up the broker of every replica.
    broker_ids: Vec<BrokerId>,
    /// The cache of [`Planner::min_load`], indexed by [`Resource`].
    min_loads: [u64; 4],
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
        let brokers = all_brokers(cluster.brokers, &cluster.partitions);
        let topics = cluster.topics.into_iter().map(|topic| TopicLoad {
            leader_rack: topic.leader_rack.map(|rack| rack_number(&brokers, &rack)),
            diskless_leaders: topic.diskless_leaders,
            brokers_without_store: topic.brokers_without_store,
            replicas_per_broker: Vec::new(),
        });
        let empty_brokers = brokers.iter().enumerate().map(|(index, broker)| BrokerLoad {
            id: broker.id,
            index,
            rack: broker.rack.as_ref().map(|rack| rack_number(&brokers, rack)),
            availability: broker.availability,
            disks: broker.disks.clone(),
            loads: [0; 4],
        });
        let mut planner = Self {
            limits,
            brokers: empty_brokers.collect(),
            topics: topics.collect(),
            partitions: cluster.partitions,
            moves: Vec::new(),
            obstacles: Vec::new(),
            largest_first: Vec::new(),
            small_bytes_max: 0,
            broker_ids: brokers.iter().map(|broker| broker.id).collect(),
            min_loads: [0; 4],
        };
        planner.index_classic_partitions();
        for index in 0..planner.partitions.len() {
            planner.add_load(index, 1);
        }
        planner.update_min_loads();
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
        let fill_percent = self.limits.fill_percent;
        self.open_brokers()
            .any(|broker| broker.id == id && broker.directory_for(size_bytes, fill_percent).is_some())
    }

    pub(crate) fn broker(&self, id: BrokerId) -> &BrokerLoad {
        &self.brokers[self.broker_index(id)]
    }

    /// Returns the load of the least loaded broker. If a move to that broker gains too little, no target need be tried.
    pub(crate) fn min_load(&self, resource: Resource) -> u64 {
        self.min_loads[resource as usize]
    }

    /// Returns a lower bound on the [`Planner::replica_counts`] of every target.
    pub(crate) fn min_replica_counts(&self, partition: &Partition) -> Counts {
        let per_broker = &self.topics[partition.topic].replicas_per_broker;
        Counts {
            in_topic: per_broker.iter().copied().reduce(u32::min).map_or(0, u64::from),
            total: self.min_load(Resource::Replicas),
        }
    }

    /// Returns the brokers that accept new replicas.
    pub(crate) fn open_brokers(&self) -> impl Iterator<Item = &BrokerLoad> {
        self.brokers.iter().filter(|broker| broker.is_open())
    }

    /// Returns the brokers over which a resource is evened out. Ephemeral brokers take only traffic.
    pub(crate) fn brokers_to_balance(&self, resource: Resource) -> impl Iterator<Item = &BrokerLoad> {
        self.brokers
            .iter()
            .filter(move |broker| broker.is_open() || (resource == Resource::Traffic && broker.may_lead()))
    }

    /// Returns true if the partition is tiered, and the broker has no object store.
    pub(crate) fn lacks_store(&self, partition: &Partition, broker: &BrokerLoad) -> bool {
        self.topics[partition.topic]
            .brokers_without_store
            .contains(&broker.id)
    }

    pub(crate) fn is_small(&self, partition: &Partition) -> bool {
        partition.size_bytes <= self.small_bytes_max
    }

    /// Returns how many replicas the broker has of the partition's topic, and of all topics.
    pub(crate) fn replica_counts(&self, partition: &Partition, broker: &BrokerLoad) -> Counts {
        let in_topic = match self.topics[partition.topic].replicas_per_broker.get(broker.index) {
            Some(count) => u64::from(*count),
            None => u64::from(partition.replicas.contains(&broker.id)),
        };
        Counts {
            in_topic,
            total: broker.load(Resource::Replicas),
        }
    }

    pub(crate) fn other_racks(&self, partition: &Partition, moved: Option<BrokerId>) -> OtherRacks {
        let others = partition.replicas.iter().filter(|id| Some(**id) != moved);
        OtherRacks(others.filter_map(|id| self.broker(*id).rack).collect())
    }

    pub(crate) fn is_in_leader_rack(&self, partition: &Partition, broker: &BrokerLoad) -> bool {
        broker.rack.is_some() && broker.rack == self.topics[partition.topic].leader_rack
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

    /// Records why a goal cannot be met.
    pub(crate) fn report(&mut self, goal: Goal, cause: Cause, partition: Option<usize>) {
        self.obstacles.push(Obstacle {
            goal,
            cause,
            partition,
        });
    }

    /// Adds a move to the plan, and updates the model as if it had finished.
    pub(crate) fn apply(&mut self, planned: Move) {
        let Move { from, to, .. } = planned;
        if let MoveKind::Replica(directory) | MoveKind::Directory(directory) = planned.kind {
            self.move_bytes(planned, directory);
        }
        let is_manual = self.limits.is_manual;
        self.update_partition(planned.partition, |partition| {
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
        self.update_min_loads();
    }

    /// Changes a partition, and the loads of its brokers with it.
    pub(crate) fn update_partition(&mut self, index: usize, change: impl FnOnce(&mut Partition)) {
        self.add_load(index, -1);
        change(&mut self.partitions[index]);
        self.add_load(index, 1);
    }

    /// Counts an arriving replica against the free space of its log directory.
    pub(crate) fn reserve_space(&mut self, broker: BrokerId, directory: DirectoryId, size_bytes: u64) {
        if let Some(disk) = self.broker_mut(broker).disk_mut(directory) {
            disk.used_bytes += size_bytes;
        }
    }

    fn move_bytes(&mut self, planned: Move, target: DirectoryId) {
        let partition = &mut self.partitions[planned.partition];
        let size_bytes = partition.size_bytes;
        let position = partition.position(planned.from);
        if let Some(directory) = position.and_then(|position| partition.directories.get_mut(position)) {
            let source = std::mem::replace(directory, target);
            if let Some(disk) = self.broker_mut(planned.from).disk_mut(source) {
                disk.leaving_bytes += size_bytes;
            }
        }
        self.reserve_space(planned.to, target, size_bytes);
    }

    fn update_min_loads(&mut self) {
        self.min_loads = Resource::ALL.map(|resource| {
            let brokers = self.brokers_to_balance(resource);
            brokers.map(|broker| broker.load(resource)).min().unwrap_or(0)
        });
    }

    /// Sorts the classic partitions by size, decides which are small, and allocates their topics' replica counts.
    fn index_classic_partitions(&mut self) {
        let mut partition_counts = vec![0_usize; self.topics.len()];
        let mut order = Vec::new();
        let mut total_bytes = 0;
        for (index, partition) in self.partitions.iter().enumerate() {
            if self.topics[partition.topic].diskless_leaders.is_none() {
                // Topics take turns among equal sizes, so that a new broker gets part of each.
                let position_in_topic = partition_counts[partition.topic];
                order.push((Reverse(partition.size_bytes), position_in_topic, index));
                partition_counts[partition.topic] += 1;
                total_bytes += partition.size_bytes;
            }
        }
        order.sort_unstable();
        self.largest_first = order.into_iter().map(|(_, _, index)| index).collect();
        let mean_bytes = total_bytes / self.largest_first.len().max(1) as u64;
        self.small_bytes_max = mean_bytes.max(self.limits.imbalance_bytes_min) / SMALL_DIVISOR;
        for (topic, partition_count) in self.topics.iter_mut().zip(partition_counts) {
            if partition_count > 1 {
                topic.replicas_per_broker = vec![0; self.brokers.len()];
            }
        }
    }

    /// Adds a partition to the loads of its brokers if `sign` is 1, and subtracts it if `sign` is -1.
    fn add_load(&mut self, index: usize, sign: i32) {
        let partition = &self.partitions[index];
        for id in &partition.replicas {
            let broker = self.broker_index(*id);
            let topic = &mut self.topics[partition.topic];
            let resources: &[Resource] = if topic.diskless_leaders.is_some() {
                &[Resource::Traffic]
            } else if partition.leader == Some(*id) {
                &Resource::ALL
            } else {
                &[Resource::Bytes, Resource::Replicas]
            };
            for resource in resources {
                let change = i64::from(sign) * resource.weight(partition).cast_signed();
                let load = &mut self.brokers[broker].loads[*resource as usize];
                *load = load.saturating_add_signed(change);
            }
            if let Some(count) = topic.replicas_per_broker.get_mut(broker) {
                *count = count.saturating_add_signed(sign);
            }
        }
    }

    fn broker_mut(&mut self, id: BrokerId) -> &mut BrokerLoad {
        let index = self.broker_index(id);
        &mut self.brokers[index]
    }

    fn broker_index(&self, id: BrokerId) -> usize {
        let found = self.broker_ids.binary_search(&id);
        found.expect("a broker must be known, because the planner adds those of all replicas")
    }
}

/// Adds the unlisted brokers that have replicas, and sorts all by ID.
fn all_brokers(mut brokers: Vec<Broker>, partitions: &[Partition]) -> Vec<Broker> {
    let mut known: BTreeSet<BrokerId> = brokers.iter().map(|broker| broker.id).collect();
    for id in partitions.iter().flat_map(|partition| &partition.replicas) {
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
    brokers
}

/// Numbers a rack by the index of its first broker. A rack without brokers gets a number that matches none.
fn rack_number(brokers: &[Broker], rack: &str) -> usize {
    let is_in_rack = |broker: &Broker| broker.rack.as_deref() == Some(rack);
    brokers.iter().position(is_in_rack).unwrap_or(brokers.len())
}

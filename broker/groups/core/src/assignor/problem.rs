//! The input of the assignors, with numbers in place of names.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ids::PartitionId;
use metadata::image::{Image, Topic};

use crate::types::{Partitions, TopicName};

/// Units to distribute evenly among members.
pub(super) struct Problem {
    pub members: Vec<Member>,
    pub units: Vec<Unit>,
    /// The sorted members that may own a unit, for each pool. A pool is a set of topics with the same subscribers.
    pub pools: Vec<Vec<usize>>,
    /// The distinct sets of racks in which units have replicas.
    pub rack_sets: Vec<BTreeSet<usize>>,
}

/// A member in a [`Problem`].
#[derive(Clone, Copy)]
pub(super) struct Member {
    /// The member's position in the group.
    pub position: usize,
    pub rack: Option<usize>,
}

/// Partitions that must have the same owner.
pub(super) struct Unit {
    pub partitions: Vec<PartitionId>,
    pub pool: usize,
    pub rack_set: usize,
    pub previous_owner: Option<usize>,
    pub owner: Option<usize>,
}

impl Unit {
    /// Returns true if the unit has a new owner.
    pub fn has_moved(&self) -> bool {
        self.owner != self.previous_owner
    }
}

impl Problem {
    /// Returns true if the rack set contains this rack.
    pub fn is_local(&self, rack_set: usize, rack: Option<usize>) -> bool {
        rack.is_some_and(|rack| self.rack_sets[rack_set].contains(&rack))
    }
}

/// The subscribed topics that exist, with their subscribers.
pub(super) struct Subscriptions<'a> {
    image: &'a Image,
    members: Vec<Member>,
    /// The numbers of the racks that have a member.
    racks: BTreeMap<&'a str, usize>,
    /// The topics of each set of subscribers.
    pools: BTreeMap<Vec<usize>, Vec<&'a Topic>>,
    previous_owners: BTreeMap<PartitionId, usize>,
}

impl<'a> Subscriptions<'a> {
    /// Takes the topics, the rack and the previous target of each member.
    pub fn new(
        image: &'a Image,
        specs: impl Iterator<Item = (&'a [Arc<BTreeSet<TopicName>>], Option<&'a str>, &'a Partitions)>,
    ) -> Self {
        let mut members = Vec::new();
        let mut racks = BTreeMap::new();
        let mut previous_owners = Vec::new();
        let mut subscribers: BTreeMap<&TopicName, Vec<usize>> = BTreeMap::new();
        for (position, (topics, rack, target)) in specs.enumerate() {
            let next_rack = racks.len();
            let rack = rack.map(|rack| *racks.entry(rack).or_insert(next_rack));
            members.push(Member { position, rack });
            previous_owners.extend(target.iter().map(|partition| (*partition, position)));
            for topic in topics.iter().flat_map(|names| names.iter()) {
                let positions = subscribers.entry(topic).or_default();
                if positions.last() != Some(&position) {
                    positions.push(position);
                }
            }
        }
        let mut pools: BTreeMap<_, Vec<&Topic>> = BTreeMap::new();
        for (name, positions) in subscribers {
            if let Some(topic) = image.topic_by_name(name.as_str()) {
                pools.entry(positions).or_default().push(topic);
            }
        }
        Self {
            image,
            members,
            racks,
            pools,
            previous_owners: previous_owners.into_iter().collect(),
        }
    }

    /// Returns one problem for the whole group, with a unit for each partition.
    pub fn by_partition(&self) -> Problem {
        let mut units = Vec::new();
        let mut rack_sets = BTreeMap::new();
        for (pool, (subscribers, topics)) in self.pools.iter().enumerate() {
            for partitions in topics
                .iter()
                .flat_map(|topic| copartitions(std::slice::from_ref(topic)))
            {
                let owner = self
                    .previous_owner(&partitions, subscribers)
                    .map(|at| subscribers[at]);
                units.push(self.unit(partitions, pool, owner, &mut rack_sets));
            }
        }
        Problem {
            members: self.members.clone(),
            units,
            pools: self.pools.keys().cloned().collect(),
            rack_sets: in_number_order(rack_sets),
        }
    }

    /// Returns one problem for each set of topics with the same subscribers and partition count, with a unit for each
    /// partition index.
    pub fn by_copartitioned_topics(&self) -> Vec<Problem> {
        let mut problems = Vec::new();
        for (subscribers, topics) in &self.pools {
            let mut by_count: BTreeMap<usize, Vec<&Topic>> = BTreeMap::new();
            for topic in topics {
                by_count.entry(topic.partitions.len()).or_default().push(topic);
            }
            for topics in by_count.values() {
                let mut rack_sets = BTreeMap::new();
                let units = copartitions(topics).map(|partitions| {
                    let owner = self.previous_owner(&partitions, subscribers);
                    self.unit(partitions, 0, owner, &mut rack_sets)
                });
                problems.push(Problem {
                    members: subscribers
                        .iter()
                        .map(|position| self.members[*position])
                        .collect(),
                    units: units.collect(),
                    pools: vec![(0..subscribers.len()).collect()],
                    rack_sets: in_number_order(rack_sets),
                });
            }
        }
        problems
    }

    /// Returns the index in `subscribers` of the first member that had one of the partitions.
    fn previous_owner(&self, partitions: &[PartitionId], subscribers: &[usize]) -> Option<usize> {
        let mut owners = partitions
            .iter()
            .filter_map(|partition| self.previous_owners.get(partition));
        owners.find_map(|owner| subscribers.binary_search(owner).ok())
    }

    fn unit(
        &self,
        partitions: Vec<PartitionId>,
        pool: usize,
        owner: Option<usize>,
        rack_sets: &mut BTreeMap<BTreeSet<usize>, usize>,
    ) -> Unit {
        let racks = partitions.iter().map(|partition| self.replica_racks(*partition));
        let common = racks.reduce(|common, racks| &common & &racks).unwrap_or_default();
        let next_set = rack_sets.len();
        Unit {
            partitions,
            pool,
            rack_set: *rack_sets.entry(common).or_insert(next_set),
            previous_owner: owner,
            owner,
        }
    }

    fn replica_racks(&self, partition: PartitionId) -> BTreeSet<usize> {
        if self.racks.is_empty() {
            return BTreeSet::new();
        }
        let replicas = self
            .image
            .partition(partition)
            .into_iter()
            .flat_map(|found| &found.replicas);
        let racks = replicas.filter_map(|broker| self.image.brokers.get(broker)?.rack.as_deref());
        racks.filter_map(|rack| self.racks.get(rack).copied()).collect()
    }
}

/// Returns the partitions with the same index, for each index. The topics have the same number of partitions.
fn copartitions<'a>(topics: &'a [&'a Topic]) -> impl Iterator<Item = Vec<PartitionId>> + 'a {
    let indexes = topics
        .first()
        .into_iter()
        .flat_map(|topic| topic.partitions.keys());
    indexes.map(|&index| {
        topics
            .iter()
            .map(|topic| PartitionId {
                topic: topic.id,
                index,
            })
            .collect()
    })
}

fn in_number_order(numbered: BTreeMap<BTreeSet<usize>, usize>) -> Vec<BTreeSet<usize>> {
    let by_number: BTreeMap<_, _> = numbered.into_iter().map(|(set, number)| (number, set)).collect();
    by_number.into_values().collect()
}

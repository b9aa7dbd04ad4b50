//! Places the replicas that must go somewhere: those of a leaving broker or a crowded rack, and additional ones.

use ids::{BrokerId, DirectoryId};
use metadata::balancer::Goal;

use crate::cluster::{Availability, Partition, Restriction};
use crate::cluster_model::Planner;
use crate::load::{BrokerLoad, Resource};
use crate::plan::{Cause, Move, MoveKind};

impl Planner {
    /// Adds or removes replicas until the partition has `factor` of them. Returns its replicas, which are fewer if no
    /// broker can take another.
    pub fn resize(&mut self, index: usize, factor: usize) -> &[BrokerId] {
        while self.partitions[index].replicas.len() > factor {
            let removed = self.least_needed_replica(&self.partitions[index]);
            self.update_partition(index, |partition| {
                partition.replicas.retain(|id| Some(*id) != removed)
            });
        }
        while self.partitions[index].replicas.len() < factor
            && let Ok((broker, directory)) = self.best_target(Goal::Repair, &self.partitions[index], None)
        {
            self.reserve_space(broker, directory, self.partitions[index].size_bytes);
            self.update_partition(index, |partition| partition.replicas.push(broker));
        }
        &self.partitions[index].replicas
    }

    pub(crate) fn replace_leaving_brokers(&mut self) {
        for index in self.largest_first.clone() {
            let mut leaving = self.partitions[index].replicas.clone();
            leaving.retain(|id| self.broker(*id).availability == Availability::Leaving);
            for from in leaving {
                self.replace_or_report(Goal::Repair, index, from);
            }
        }
    }

    pub(crate) fn spread_over_racks(&mut self) {
        let mut racks: Vec<usize> = self.open_brokers().filter_map(|broker| broker.rack).collect();
        racks.sort_unstable();
        racks.dedup();
        for index in self.largest_first.clone() {
            let partition = &self.partitions[index];
            let replicas = || partition.replicas.iter().map(|id| self.broker(*id));
            if racks
                .iter()
                .all(|rack| replicas().any(|broker| broker.rack == Some(*rack)))
            {
                continue;
            }
            let crowded = replicas().filter(|broker| {
                broker.rack.is_some() && self.other_racks(partition, Some(broker.id)).shared_with(broker) > 0
            });
            if let Some(from) = crowded.max_by_key(|broker| self.removal_rank(partition, broker)) {
                self.replace_or_report(Goal::RackSpread, index, from.id);
            }
        }
    }

    pub(crate) fn replace_or_report(&mut self, goal: Goal, index: usize, from: BrokerId) {
        match self.partitions[index].restriction {
            Some(Restriction::Stalled) if goal == Goal::Repair => {
                return self.report(goal, Cause::Stalled, Some(index));
            }
            Some(Restriction::Moving | Restriction::Stalled) => return,
            _ => {}
        }
        match self.replacement(goal, index, from) {
            Ok(planned) => self.apply(planned),
            Err(cause) => self.report(goal, cause, Some(index)),
        }
    }

    /// Returns the best move of a replica to another broker.
    pub(crate) fn replacement(&self, goal: Goal, index: usize, from: BrokerId) -> Result<Move, Cause> {
        let partition = &self.partitions[index];
        if partition.leader.is_none() {
            return Err(Cause::NoLeader);
        }
        if partition.restriction == Some(Restriction::Cancelled) {
            return Err(Cause::Cancelled);
        }
        if partition.outruns_throttle {
            return Err(Cause::OutrunsThrottle);
        }
        let (to, directory) = self.best_target(goal, partition, Some(from))?;
        Ok(Move {
            partition: index,
            goal,
            kind: MoveKind::Replica(directory),
            from,
            to,
        })
    }

    fn best_target(
        &self,
        goal: Goal,
        partition: &Partition,
        replaced: Option<BrokerId>,
    ) -> Result<(BrokerId, DirectoryId), Cause> {
        let mut candidates: Vec<&BrokerLoad> = self
            .open_brokers()
            .filter(|broker| !partition.replicas.contains(&broker.id))
            .collect();
        if goal == Goal::LeaderRack {
            candidates.retain(|broker| self.is_in_leader_rack(partition, broker));
        }
        if candidates.is_empty() {
            return Err(Cause::NoBroker);
        }
        candidates.retain(|broker| !self.lacks_store(partition, broker));
        if candidates.is_empty() {
            return Err(Cause::NoStore);
        }
        let racks = self.other_racks(partition, replaced);
        let is_last_in_rack = replaced.is_some_and(|id| racks.shared_with(self.broker(id)) == 0);
        let may_give_up_rack = self.limits.is_manual && goal == Goal::Repair;
        if goal == Goal::RackSpread || (is_last_in_rack && !may_give_up_rack) {
            candidates.retain(|broker| racks.shared_with(broker) == 0);
        }
        if candidates.is_empty() {
            return Err(Cause::FewerRacks);
        }
        let best_within = |fill_percent| {
            let fitting = candidates.iter().filter_map(|broker| {
                let directory = broker.directory_for(partition.size_bytes, fill_percent)?;
                Some((
                    racks.shared_with(broker),
                    self.placement_load(partition, broker),
                    broker.id,
                    directory,
                ))
            });
            fitting.min().map(|(_, _, broker, directory)| (broker, directory))
        };
        match best_within(self.limits.fill_percent) {
            None if goal == Goal::Repair => {
                best_within(self.limits.repair_fill_percent).ok_or(Cause::NoSpace)
            }
            best => best.ok_or(Cause::NoSpace),
        }
    }

    /// Returns the load by which a broker is chosen for this partition.
    fn placement_load(&self, partition: &Partition, broker: &BrokerLoad) -> (u64, u64) {
        let counts = self.replica_counts(partition, broker);
        if self.is_small(partition) {
            (counts.in_topic, counts.total)
        } else {
            (broker.load(Resource::Bytes), counts.in_topic)
        }
    }

    fn least_needed_replica(&self, partition: &Partition) -> Option<BrokerId> {
        let replicas = partition.replicas.iter().copied();
        replicas.max_by_key(|id| self.removal_rank(partition, self.broker(*id)))
    }

    /// The replica with the highest rank is needed least.
    fn removal_rank(&self, partition: &Partition, broker: &BrokerLoad) -> impl Ord + use<> {
        (
            !partition.isr.contains(&broker.id),
            broker.availability == Availability::Leaving,
            partition.replicas[0] != broker.id,
            self.other_racks(partition, Some(broker.id)).shared_with(broker),
            !broker.is_open(),
            self.placement_load(partition, broker),
        )
    }
}

//! Evens out bytes and replica counts by moving replicas.

use std::cmp::Reverse;

use metadata::balancer::Goal;

use crate::cluster::Partition;
use crate::cluster_model::Planner;
use crate::distribution::{BalancedRange, Phase};
use crate::load::{BrokerLoad, Resource};
use crate::plan::{Move, MoveKind};
use crate::spread::SpreadRule;

/// What stays the same through the moves of one goal.
struct Search {
    goal: Goal,
    /// The indexes of the brokers that may get replicas, grouped by rack.
    targets: Vec<Vec<usize>>,
    bytes: BalancedRange,
    traffic: BalancedRange,
}

impl Planner {
    /// A broker is new while it has less than half of its share.
    pub(crate) fn fill_new_brokers(&mut self) {
        let bytes = self.balanced_range(Resource::Bytes).mean;
        let replicas = self.balanced_range(Resource::Replicas).mean;
        self.move_replicas(Goal::NewBroker, |broker| {
            2 * broker.load(Resource::Bytes) <= bytes && 2 * broker.load(Resource::Replicas) < replicas
        });
    }

    pub(crate) fn even_out_storage(&mut self) {
        self.move_replicas(Goal::Storage, |_| true);
    }

    fn move_replicas(&mut self, goal: Goal, is_target: impl Fn(&BrokerLoad) -> bool) {
        let mut targets: Vec<&BrokerLoad> = self.open_brokers().filter(|broker| is_target(broker)).collect();
        if targets.is_empty() {
            return;
        }
        targets.sort_by_key(|broker| broker.rack);
        let racks = targets.chunk_by(|broker, next| broker.rack == next.rack);
        let search = Search {
            goal,
            targets: racks
                .map(|rack| rack.iter().map(|broker| broker.index).collect())
                .collect(),
            bytes: self.balanced_range(Resource::Bytes),
            traffic: self.balanced_range(Resource::Traffic),
        };
        let (mut small, mut large): (Vec<usize>, Vec<usize>) = self
            .largest_first
            .iter()
            .partition(|index| self.is_small(&self.partitions[**index]));
        self.even_out(goal, &large, |planner, index, phase| {
            planner.move_for_bytes(&search, index, phase)
        });
        // Their sizes hardly matter, and memory is read much faster in order.
        small.sort_unstable();
        for rule in SpreadRule::ALL {
            self.apply_until_stable(&small, |planner, index| {
                planner.move_for_counts(&search, index, rule)
            });
        }
        large.reverse();
        self.apply_until_stable(&large, |planner, index| {
            planner.move_for_counts(&search, index, SpreadRule::Topic)
        });
    }

    fn move_for_bytes(&self, search: &Search, index: usize, phase: Phase) -> Option<Move> {
        let partition = &self.partitions[index];
        let in_topic = |broker: &BrokerLoad| self.replica_counts(partition, broker).in_topic;
        let bytes = |broker: &BrokerLoad| broker.load(Resource::Bytes);
        let is_worth = |from, to| {
            search
                .bytes
                .is_worth_moving(phase, partition.size_bytes, from, to)
        };
        self.best_move(
            search,
            index,
            bytes,
            |from| is_worth(from, self.min_load(Resource::Bytes)),
            |from, to| {
                is_worth(bytes(from), bytes(to))
                    && (phase != Phase::AcrossMean || in_topic(to) < in_topic(from))
            },
        )
    }

    fn move_for_counts(&self, search: &Search, index: usize, rule: SpreadRule) -> Option<Move> {
        let partition = &self.partitions[index];
        let counts = |broker: &BrokerLoad| self.replica_counts(partition, broker);
        let is_worth = |from, to| rule.applies(from, to, self.limits.imbalance_percent);
        let lowest = self.min_replica_counts(partition);
        self.best_move(
            search,
            index,
            counts,
            |from| is_worth(from, lowest),
            |from, to| {
                is_worth(counts(from), counts(to))
                    && (self.is_small(partition) || search.bytes.accepts_move(partition.size_bytes, from, to))
            },
        )
    }

    /// Returns the useful and safe move from the broker with the highest `load` to the one with the lowest.
    fn best_move<L: Ord + Copy>(
        &self,
        search: &Search,
        index: usize,
        load: impl Fn(&BrokerLoad) -> L,
        has_surplus: impl Fn(L) -> bool,
        is_useful: impl Fn(&BrokerLoad, &BrokerLoad) -> bool,
    ) -> Option<Move> {
        let partition = &self.partitions[index];
        if !partition.is_settled() || partition.outruns_throttle {
            return None;
        }
        let mut best: Option<((Reverse<L>, L), Move)> = None;
        let sources = partition.replicas.iter().map(|id| self.broker(*id));
        for from in sources.filter(|broker| broker.is_open() && has_surplus(load(broker))) {
            let others = self.other_racks(partition, Some(from.id));
            let racks = search
                .targets
                .iter()
                .filter(|rack| others.shared_with(&self.brokers[rack[0]]) <= others.shared_with(from));
            for to in racks.flatten().map(|target| &self.brokers[*target]) {
                let rank = (Reverse(load(from)), load(to));
                if best.is_none_or(|(best_rank, _)| rank < best_rank)
                    && is_useful(from, to)
                    && !partition.replicas.contains(&to.id)
                    && !self.lacks_store(partition, to)
                    && self.keeps_leader_goals(search, partition, from, to)
                    && let Some(directory) = to.directory_for(partition.size_bytes, self.limits.fill_percent)
                {
                    let kind = MoveKind::Replica(directory);
                    best = Some((
                        rank,
                        Move {
                            partition: index,
                            goal: search.goal,
                            kind,
                            from: from.id,
                            to: to.id,
                        },
                    ));
                }
            }
        }
        best.map(|(_, planned)| planned)
    }

    /// The leadership moves with the preferred leader's replica.
    fn keeps_leader_goals(
        &self,
        search: &Search,
        partition: &Partition,
        from: &BrokerLoad,
        to: &BrokerLoad,
    ) -> bool {
        if partition.replicas[0] != from.id {
            return partition.leader != Some(from.id);
        }
        let keeps_traffic =
            search.goal < Goal::Traffic || search.traffic.accepts_move(partition.traffic, from, to);
        keeps_traffic && self.keeps_leader_rack(partition, from, to)
    }
}

//! Moves leaders, which copies nothing: into their preferred racks, and to even out the brokers' traffic.

use std::collections::BTreeMap;

use ids::BrokerId;
use metadata::balancer::Goal;

use crate::cluster::Partition;
use crate::cluster_model::Planner;
use crate::distribution::{BalancedRange, Phase};
use crate::load::{BrokerLoad, Resource};
use crate::plan::{Move, MoveKind};

/// The moves of one broker that the search for a pair considers. Brokers with more have no need for pairs.
const PAIR_CANDIDATES_MAX: usize = 64;

/// The pairs of moves in one plan. Each search visits all busy partitions.
const PAIRS_MAX: usize = 16;

impl Planner {
    pub(crate) fn move_leaders_to_their_racks(&mut self) {
        for index in self.largest_first.clone() {
            let partition = &self.partitions[index];
            let Some(leader) = partition.leader else {
                continue;
            };
            let is_in_rack = |id: &BrokerId| self.is_in_leader_rack(partition, self.broker(*id));
            if self.topics[partition.topic].leader_rack.is_none()
                || !partition.is_settled()
                || (is_in_rack(&leader) && is_in_rack(&partition.replicas[0]))
            {
                continue;
            }
            let candidates = self
                .possible_leaders(partition)
                .filter(|broker| is_in_rack(&broker.id));
            if let Some(to) =
                candidates.min_by_key(|broker| (broker.id != leader, broker.load(Resource::Leaders)))
            {
                self.apply(Move {
                    partition: index,
                    goal: Goal::LeaderRack,
                    kind: MoveKind::Leader,
                    from: leader,
                    to: to.id,
                });
            } else if !partition.replicas.iter().any(is_in_rack) {
                self.replace_or_report(Goal::LeaderRack, index, partition.replicas[0]);
            }
        }
    }

    pub(crate) fn even_out_leaders(&mut self, resource: Resource) {
        let range = self.balanced_range(resource);
        let order = self.busy_partitions(&range);
        self.even_out(Goal::Traffic, &order, |planner, index, phase| {
            planner.best_leader_move(&range, index, phase)
        });
        for _ in 0..PAIRS_MAX {
            let Some(pair) = self.best_pair(&range, &order) else {
                return;
            };
            for planned in pair {
                self.apply(planned);
            }
        }
    }

    /// Returns the heaviest first. A broker's lightest partitions are left out if even all of them together hardly matter,
    /// because they would gather on whichever broker has the least traffic.
    fn busy_partitions(&self, range: &BalancedRange) -> Vec<usize> {
        let mut weighed: Vec<_> = self
            .partitions
            .iter()
            .enumerate()
            .map(|(index, partition)| (range.resource.weight(partition), index, partition.leader))
            .collect();
        weighed.sort_unstable();
        let mut sums: BTreeMap<Option<BrokerId>, u64> = BTreeMap::new();
        weighed.retain(|(weight, _, leader)| {
            let sum = sums.entry(*leader).or_default();
            *sum += weight;
            *sum > range.margin()
        });
        weighed.into_iter().rev().map(|(_, index, _)| index).collect()
    }

    fn best_leader_move(&self, range: &BalancedRange, index: usize, phase: Phase) -> Option<Move> {
        let partition = &self.partitions[index];
        let weight = range.resource.weight(partition);
        let load = |id| self.broker(id).load(range.resource);
        if !range.is_worth_moving(
            phase,
            weight,
            load(partition.leader?),
            self.min_load(range.resource),
        ) {
            return None;
        }
        self.leader_moves(index)
            .filter(|planned| range.is_worth_moving(phase, weight, load(planned.from), load(planned.to)))
            .min_by_key(|planned| (planned.to != partition.replicas[0], load(planned.to)))
    }

    /// Finds two moves that help a broker outside the balanced range where no single move does: the broker that gets the first
    /// partition passes another one on, or gives a lighter one back.
    fn best_pair(&self, range: &BalancedRange, order: &[usize]) -> Option<[Move; 2]> {
        let load = |id| self.broker(id).load(range.resource);
        if self
            .brokers_to_balance(range.resource)
            .all(|broker| range.contains(broker.load(range.resource)))
        {
            return None;
        }
        let mut by_source: BTreeMap<BrokerId, Vec<Move>> = BTreeMap::new();
        for index in order {
            if let Some(leader) = self.partitions[*index].leader {
                let moves = by_source.entry(leader).or_default();
                let room = PAIR_CANDIDATES_MAX - moves.len();
                moves.extend(self.leader_moves(*index).take(room));
            }
        }
        let mut best = None;
        // As much as a single move gains that shifts half of the tolerance across one and a half times the tolerance.
        let mut best_gain = i128::from(range.tolerance).pow(2);
        for first in by_source.values().flatten() {
            for second in by_source.get(&first.to).into_iter().flatten() {
                let helped = if second.to == first.from {
                    first.to
                } else {
                    second.to
                };
                if range.contains(load(first.from)) && range.contains(load(helped)) {
                    continue;
                }
                let gain = self.pair_gain(range, first, second);
                if gain > best_gain {
                    best_gain = gain;
                    best = Some([*first, *second]);
                }
            }
        }
        best
    }

    /// Returns by how much two moves lower the cost, if the second starts at the target of the first.
    fn pair_gain(&self, range: &BalancedRange, first: &Move, second: &Move) -> i128 {
        let load = |id| i128::from(self.broker(id).load(range.resource));
        let weight = |planned: &Move| i128::from(range.resource.weight(&self.partitions[planned.partition]));
        let gain = |weight: i128, from: i128, to: i128| 2 * weight * (from - to - weight);
        let margin = i128::from(range.margin());
        if second.to == first.from {
            let exchanged = (weight(first) - weight(second)).max(0);
            return gain(exchanged, load(first.from) - margin, load(first.to));
        }
        gain(weight(first), load(first.from) - margin / 2, load(first.to))
            + gain(
                weight(second),
                load(first.to) + weight(first) - margin / 2,
                load(second.to),
            )
    }

    /// Returns the allowed changes of a partition's leader.
    fn leader_moves(&self, index: usize) -> impl Iterator<Item = Move> {
        let partition = &self.partitions[index];
        self.possible_leaders(partition).filter_map(move |to| {
            let from = self.broker(partition.leader?);
            let is_allowed = partition.is_settled()
                && from.may_lead()
                && from.id != to.id
                && self.keeps_leader_rack(partition, from, to);
            is_allowed.then_some(Move {
                partition: index,
                goal: Goal::Traffic,
                kind: MoveKind::Leader,
                from: from.id,
                to: to.id,
            })
        })
    }

    fn possible_leaders<'a>(&'a self, partition: &'a Partition) -> impl Iterator<Item = &'a BrokerLoad> {
        let diskless = self.topics[partition.topic].diskless_leaders.as_ref();
        let brokers = diskless
            .unwrap_or(&partition.replicas)
            .iter()
            .map(|id| self.broker(*id));
        brokers.filter(|broker| broker.may_lead() && !self.lacks_store(partition, broker))
    }
}

//! Evens out one resource over the brokers, like Cruise Control's `ResourceDistributionGoal`.
//!
//! Balancing starts when a broker is outside the [`BalancedRange`]. Each move must leave its target below the previous load of
//! its source, by a margin. That lowers the cost, the sum of the squared loads, so planning ends and noise moves nothing.

use metadata::balancer::Goal;

use crate::cluster::Partition;
use crate::cluster_model::Planner;
use crate::load::{BrokerLoad, Resource};
use crate::plan::{Cause, Move};

/// The loads within `tolerance` of the mean. Cruise Control calls its ends the lower and upper balance limits.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BalancedRange {
    pub resource: Resource,
    pub mean: u64,
    pub tolerance: u64,
}

/// A phase of balancing, which decides how much a move must achieve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Moves nothing, but looks for a reason to start: a move that helps a broker outside the range by the whole tolerance.
    Detect,
    /// Moves load from brokers above the mean to those below it, so that it need not move a second time.
    AcrossMean,
    /// Makes every other move that gains more than the margin.
    Remainder,
}

impl BalancedRange {
    pub(crate) fn contains(&self, load: u64) -> bool {
        load.abs_diff(self.mean) <= self.tolerance
    }

    /// Returns the gain at which balancing stops. It is below the tolerance, so that balancing does not soon start again.
    pub(crate) fn margin(&self) -> u64 {
        self.tolerance / 2
    }

    /// Returns true if this phase would move `weight` from a broker with the load `source` to one with the load `target`.
    pub(crate) fn is_worth_moving(&self, phase: Phase, weight: u64, source: u64, target: u64) -> bool {
        let gain = source.saturating_sub(target + weight);
        match phase {
            Phase::Detect => gain > self.tolerance && !(self.contains(source) && self.contains(target)),
            Phase::AcrossMean => gain > self.margin() && target <= self.mean && source > self.mean,
            Phase::Remainder => gain > self.margin(),
        }
    }

    /// Returns true if a move for a less important goal keeps this resource balanced, or makes it no worse.
    #[doc(alias = "actionAcceptance")]
    pub(crate) fn accepts_move(&self, weight: u64, from: &BrokerLoad, to: &BrokerLoad) -> bool {
        let source = from.load(self.resource);
        let target_after = to.load(self.resource) + weight;
        let margin = self.margin();
        let stays_balanced = target_after <= self.mean + margin && source + margin >= self.mean + weight;
        weight == 0 || stays_balanced || target_after <= source
    }
}

impl Planner {
    pub(crate) fn balanced_range(&self, resource: Resource) -> BalancedRange {
        let brokers = || self.brokers_to_balance(resource);
        let total: u64 = brokers().map(|broker| broker.load(resource)).sum();
        let mean = total / brokers().count().max(1) as u64;
        let relative = mean * self.limits.imbalance_percent / 100;
        let tolerance = match resource {
            Resource::Bytes => relative.max(self.limits.imbalance_bytes_min),
            Resource::Traffic => relative.max(self.limits.imbalance_traffic_min),
            Resource::Replicas | Resource::Leaders => 0,
        };
        BalancedRange {
            resource,
            mean,
            tolerance,
        }
    }

    /// Runs the phases over the partitions in `order`. A goal that an earlier plan has begun skips [`Phase::Detect`].
    pub(crate) fn even_out(
        &mut self,
        goal: Goal,
        order: &[usize],
        find_move: impl Fn(&Self, usize, Phase) -> Option<Move>,
    ) {
        let is_reason_to_start = |index: &usize| find_move(self, *index, Phase::Detect).is_some();
        if self.limits.unfinished.contains(&goal) || order.iter().any(is_reason_to_start) {
            for phase in [Phase::AcrossMean, Phase::Remainder] {
                self.apply_until_stable(order, |planner, index| find_move(planner, index, phase));
            }
        }
    }

    /// Visits the partitions round-robin and applies their moves, until a whole round finds none.
    pub(crate) fn apply_until_stable(
        &mut self,
        order: &[usize],
        find_move: impl Fn(&Self, usize) -> Option<Move>,
    ) {
        let mut visits_without_move = 0;
        for index in order.iter().cycle() {
            visits_without_move += 1;
            if let Some(planned) = find_move(self, *index) {
                self.apply(planned);
                visits_without_move = 0;
            }
            if visits_without_move == order.len() {
                return;
            }
        }
    }

    /// Reports the most loaded broker if it stays above the balanced range, or the partition that keeps it there.
    pub(crate) fn report_overload(&mut self, goal: Goal, resource: Resource) {
        let range = self.balanced_range(resource);
        let upper_limit = range.mean + range.tolerance;
        let brokers = self.brokers_to_balance(resource);
        let Some((load, broker)) = brokers.map(|broker| (broker.load(resource), broker.id)).max() else {
            return;
        };
        if load <= upper_limit {
            return;
        }
        let weight = |index: &usize| resource.weight(&self.partitions[*index]);
        let heaviest = (0..self.partitions.len()).max_by_key(weight);
        // A later plan may move what this one must leave alone.
        let may_move_later =
            |partition: &Partition| !partition.is_settled() && partition.replicas.contains(&broker);
        if heaviest.is_some_and(|index| weight(&index) > upper_limit) {
            self.report(goal, Cause::TooHeavy, heaviest);
        } else if !self.partitions.iter().any(may_move_later) {
            let percent_of_mean = load * 100 / range.mean.max(1);
            self.report(goal, Cause::Overloaded(broker, percent_of_mean), None);
        }
    }
}

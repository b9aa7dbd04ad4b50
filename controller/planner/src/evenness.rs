//! Decides when a load is uneven enough for a move.
//!
//! The cost of a load is the sum of its squares over the brokers. A move lowers that cost if it leaves its target below the
//! previous load of its source. Every move must do so by a margin, so a plan ends, and noise starts none.

use metadata::balancer::Goal;

use crate::cluster::Partition;
use crate::load::{BrokerLoad, Measure};
use crate::plan::{Cause, Move};
use crate::state::Planner;

/// The loads that count as even.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Band {
    pub measure: Measure,
    pub mean: u64,
    pub tolerance: u64,
}

/// How much a move must achieve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Threshold {
    /// It is reason enough to begin: it helps a broker outside the band, by the whole tolerance.
    Start,
    /// It goes from above the mean to below it, so that no later move has to make up for it.
    Direct,
    Any,
}

impl Band {
    pub(crate) fn excludes(&self, load: u64) -> bool {
        self.tolerance < load.abs_diff(self.mean)
    }

    /// Returns true if it is worth moving `weight` between brokers with these loads.
    pub(crate) fn favours(&self, threshold: Threshold, weight: u64, from: u64, to: u64) -> bool {
        let gain = from.saturating_sub(to + weight);
        match threshold {
            Threshold::Start => self.tolerance < gain && (self.excludes(from) || self.excludes(to)),
            Threshold::Direct => self.tolerance / 2 < gain && to <= self.mean && self.mean < from,
            Threshold::Any => self.tolerance / 2 < gain,
        }
    }

    /// Returns true if a move for a less important goal keeps this load even, or makes it no worse.
    pub(crate) fn allows(&self, weight: u64, from: &BrokerLoad, to: &BrokerLoad) -> bool {
        let source = from.load(self.measure);
        let target = to.load(self.measure);
        let margin = self.tolerance / 2;
        let stays_even = target + weight <= self.mean + margin && self.mean + weight <= source + margin;
        weight == 0 || stays_even || target + weight <= source
    }
}

impl Planner {
    pub(crate) fn band(&self, measure: Measure) -> Band {
        let total: u64 = self.sharing(measure).map(|broker| broker.load(measure)).sum();
        let mean = total / self.sharing(measure).count().max(1) as u64;
        let relative = mean * self.limits.imbalance_percent / 100;
        let tolerance = match measure {
            Measure::Bytes => relative.max(self.limits.imbalance_bytes_min),
            Measure::Traffic => relative.max(self.limits.imbalance_traffic_min),
            Measure::Replicas | Measure::Leaders => 0,
        };
        Band {
            measure,
            mean,
            tolerance,
        }
    }

    /// Evens out a load with the moves that `find` proposes, if one of them is reason enough to begin.
    pub(crate) fn even_out(
        &mut self,
        goal: Goal,
        order: &[usize],
        find: impl Fn(&Self, usize, Threshold) -> Option<Move>,
    ) {
        let is_due = self.limits.unfinished.contains(&goal)
            || order
                .iter()
                .any(|index| find(self, *index, Threshold::Start).is_some());
        if is_due {
            for threshold in [Threshold::Direct, Threshold::Any] {
                self.apply_until_stable(order, |planner, index| find(planner, index, threshold));
            }
        }
    }

    /// Visits the partitions in a circle, until `find` has proposed no move for a whole turn.
    pub(crate) fn apply_until_stable(
        &mut self,
        order: &[usize],
        find: impl Fn(&Self, usize) -> Option<Move>,
    ) {
        let mut unchanged = 0;
        for index in order.iter().cycle() {
            unchanged += 1;
            if let Some(planned) = find(self, *index) {
                self.apply(planned);
                unchanged = 0;
            }
            if unchanged == order.len() {
                return;
            }
        }
    }

    /// Reports the most loaded broker if it stays above the band, or the partition that keeps it there.
    pub(crate) fn report_overload(&mut self, goal: Goal, measure: Measure) {
        let band = self.band(measure);
        let limit = band.mean + band.tolerance;
        let weight = |index: &usize| measure.weight(&self.partitions[*index]);
        let highest = self
            .sharing(measure)
            .map(|broker| (broker.load(measure), broker.id))
            .max();
        let Some((load, broker)) = highest.filter(|(load, _)| *load > limit) else {
            return;
        };
        let is_waiting =
            |partition: &Partition| !partition.is_settled() && partition.replicas.contains(&broker);
        match (0..self.partitions.len()).max_by_key(weight) {
            Some(index) if weight(&index) > limit => self.report(goal, Cause::TooHeavy, Some(index)),
            // A later plan may move what this one must leave alone.
            _ if self.partitions.iter().any(is_waiting) => {}
            _ => self.report(
                goal,
                Cause::Overloaded(broker, load * 100 / band.mean.max(1)),
                None,
            ),
        }
    }
}

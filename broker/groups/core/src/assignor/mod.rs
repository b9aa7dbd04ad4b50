//! The server-side assignors `uniform` and `range` (G-34).
//!
//! Both are balanced first, then rack-aware, then sticky. An [`AssignmentJob`] owns its input, so that the shell can run
//! it on another thread. This module must not know the state of a group.

mod balance;
mod problem;
mod racks;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::image::Image;

use self::problem::{Problem, Subscriptions};
use super::types::{Epoch, GroupId, MemberId, Partitions, TopicName};

/// A server-side assignor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Assignor {
    /// Balances the total number of partitions per member.
    Uniform,
    /// Balances each topic by itself. Topics with the same subscribers and partition count stay co-partitioned.
    Range,
}

impl Assignor {
    /// Returns the name that clients use.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
        }
    }
}

/// A member as the assignors see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct MemberSpec {
    pub id: MemberId,
    pub rack: Option<String>,
    /// The member subscribes to the union of these sets: its topic names, and the matches of its regular expression.
    pub topics: Vec<Arc<BTreeSet<TopicName>>>,
    /// The member's previous target assignment.
    pub target: Arc<Partitions>,
}

/// The computation of one target assignment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignmentJob {
    pub(super) id: u64,
    pub(super) group: GroupId,
    pub(super) epoch: Epoch,
    pub(super) assignor: Assignor,
    /// `range` gives the first partitions to the first member.
    pub(super) members: Vec<MemberSpec>,
    pub(super) image: Arc<Image>,
}

/// The result of an [`AssignmentJob`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComputedAssignment {
    pub(super) job: u64,
    pub(super) group: GroupId,
    pub(super) epoch: Epoch,
    /// The targets that differ from the previous ones.
    pub(super) changed: Vec<(MemberId, Partitions)>,
}

impl AssignmentJob {
    /// Computes the target assignment.
    #[must_use]
    pub fn run(self) -> ComputedAssignment {
        let members = self.members.iter();
        let subscriptions = Subscriptions::new(
            &self.image,
            members.map(|member| (&member.topics[..], member.rack.as_deref(), &*member.target)),
        );
        let problems = match self.assignor {
            Assignor::Uniform => vec![subscriptions.by_partition()],
            Assignor::Range => subscriptions.by_copartitioned_topics(),
        };
        let mut targets = vec![Vec::new(); self.members.len()];
        for mut problem in problems {
            solve(&mut problem, self.assignor);
            for unit in problem.units {
                let member = problem.members[unit.owner.expect("every unit has a subscriber")].position;
                targets[member].extend(unit.partitions);
            }
        }
        let changed = self
            .members
            .into_iter()
            .zip(targets)
            .filter_map(|(member, target)| {
                let target: Partitions = target.into_iter().collect();
                (target != *member.target).then_some((member.id, target))
            });
        ComputedAssignment {
            job: self.id,
            group: self.group,
            epoch: self.epoch,
            changed: changed.collect(),
        }
    }
}

fn solve(problem: &mut Problem, assignor: Assignor) {
    balance::balance(problem);
    if assignor == Assignor::Range {
        form_ranges(problem);
    }
    // A member that has exchanged its load in one pool may be able to take or pass on a unit of another.
    while racks::move_into_racks(problem) {
        balance::balance(problem);
    }
}

/// Redistributes the units that move anyway, so that each member receives consecutive ones.
fn form_ranges(problem: &mut Problem) {
    let mut counts: BTreeMap<Option<usize>, usize> = BTreeMap::new();
    for unit in problem.units.iter().filter(|unit| unit.has_moved()) {
        *counts.entry(unit.owner).or_default() += 1;
    }
    let owners = counts
        .into_iter()
        .flat_map(|(owner, count)| std::iter::repeat_n(owner, count));
    for (unit, owner) in problem
        .units
        .iter_mut()
        .filter(|unit| unit.has_moved())
        .zip(owners)
    {
        unit.owner = owner;
    }
}

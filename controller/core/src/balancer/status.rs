//! What the balancer is doing, as operators see it.

use ids::BrokerId;
use metadata::balancer::{BalancerMode, Goal};
use metadata::record::TopicPartition;

/// The result of the latest round.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BalancerStatus {
    pub mode: BalancerMode,
    /// The reasons why moves do not start now.
    pub waits: Vec<String>,
    pub running: Vec<MoveStatus>,
    /// The first of the `planned_moves`, which have not started.
    pub next: Vec<MoveStatus>,
    pub planned_moves: u64,
    /// The bytes that the running and planned moves still have to copy.
    pub bytes_left: u64,
    pub unmet_goals: Vec<UnmetGoal>,
}

/// A running or planned move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MoveStatus {
    pub partition: TopicPartition,
    /// `replica`, `leader` or `directory`.
    pub kind: &'static str,
    pub from: BrokerId,
    pub to: BrokerId,
    pub goal: Goal,
    pub bytes_left: u64,
}

/// One reason why a goal cannot be met.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnmetGoal {
    pub goal: Goal,
    /// The first of the `partitions` to which the cause applies.
    pub partition: Option<String>,
    pub partitions: u64,
    pub cause: String,
    pub next_step: &'static str,
}

impl BalancerStatus {
    pub(super) fn new(mode: BalancerMode) -> Self {
        Self {
            mode,
            waits: Vec::new(),
            running: Vec::new(),
            next: Vec::new(),
            planned_moves: 0,
            bytes_left: 0,
            unmet_goals: Vec::new(),
        }
    }

    /// Returns true if the mode pursues this goal, and data is at risk while it is not met.
    #[must_use]
    pub fn needs_operator(&self, unmet: &UnmetGoal) -> bool {
        self.mode.acts_on(unmet.goal) && unmet.goal <= Goal::DiskUsage
    }
}

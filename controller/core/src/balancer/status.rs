//! What the balancer is doing, as operators see it.

use ids::{BrokerId, Moment};
use metadata::balancer::{BalancerMode, Goal};
use metadata::record::TopicPartition;

/// The result of the latest round.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BalancerStatus {
    pub mode: BalancerMode,
    /// The reasons why moves do not start now.
    pub waits: Vec<Wait>,
    pub running: Vec<MoveStatus>,
    /// The first of the `planned_moves`, which have not started.
    pub next: Vec<MoveStatus>,
    pub planned_moves: u64,
    /// The bytes that the running and planned moves still have to copy.
    pub bytes_left: u64,
    pub unmet_goals: Vec<UnmetGoal>,
    /// The longest first. They include the moves and drains of operators.
    pub stalls: Vec<Stall>,
    /// The time at which the next round is needed, even if nothing changes and the interval is not over.
    pub(crate) expires_at: Option<Moment>,
}

/// A reason why moves do not start now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wait {
    pub(super) text: String,
    /// The end of the wait, and the text that follows the seconds until then.
    pub(super) countdown: Option<(Moment, &'static str)>,
}

/// A move or a drain that makes no progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stall {
    pub work: String,
    pub partition: Option<TopicPartition>,
    pub brokers: Vec<BrokerId>,
    pub since: Moment,
    pub cause: String,
    pub next_step: String,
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
    pub listed_partitions: Vec<String>,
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
            stalls: Vec::new(),
            expires_at: None,
        }
    }

    /// Returns true if the mode pursues this goal, and data is at risk while it is not met.
    #[must_use]
    pub fn needs_operator(&self, unmet: &UnmetGoal) -> bool {
        self.mode.acts_on(unmet.goal) && unmet.goal <= Goal::DiskUsage
    }
}

impl Wait {
    pub(super) fn new(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            countdown: None,
        }
    }

    /// Returns the reason, with the time that is left now.
    #[must_use]
    pub fn describe(&self, now: Moment) -> String {
        let Some((ends_at, suffix)) = self.countdown else {
            return self.text.clone();
        };
        let seconds = ends_at.since(now).as_millis().div_ceil(1000);
        format!("{} {seconds} s{suffix}", self.text)
    }
}

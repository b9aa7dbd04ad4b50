//! The latest plan of the active controller's balancer, in its output form.

use metadata::balancer::{BalancerMode, Goal};
use serde::Serialize;
use text::amounts::{format_bytes, pluralize};

/// What the balancer is doing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BalancerView {
    pub mode: String,
    /// The reasons why moves do not start now.
    pub waits: Vec<String>,
    pub running: Vec<MoveView>,
    /// The first of the `planned_moves`, which have not started.
    pub next: Vec<MoveView>,
    pub planned_moves: u64,
    pub bytes_left: u64,
    pub unmet_goals: Vec<UnmetGoalView>,
}

/// A running or planned move.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MoveView {
    pub topic: String,
    pub partition: i32,
    /// `replica`, `leader` or `directory`.
    pub kind: String,
    pub from: i32,
    pub to: i32,
    pub goal: String,
    pub reason: String,
    pub bytes_left: u64,
}

/// One reason why a goal cannot be met.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UnmetGoalView {
    pub goal: String,
    /// The first of the `partitions` to which the cause applies.
    pub partition: Option<String>,
    pub partitions: u64,
    /// The first thousand of them. An older release lists none.
    #[serde(skip)]
    pub listed_partitions: Vec<String>,
    pub cause: String,
    pub next: String,
    pub needs_operator: bool,
}

impl BalancerView {
    /// Returns true if the mode starts any moves.
    pub fn is_acting(&self) -> bool {
        [BalancerMode::Repair.name(), BalancerMode::Full.name()].contains(&self.mode.as_str())
    }

    /// Returns true if the mode only advises this planned move.
    fn only_advises(&self, planned: &MoveView) -> bool {
        let mode = BalancerMode::ALL
            .into_iter()
            .find(|mode| mode.name() == self.mode);
        let goal = Goal::ALL.into_iter().find(|goal| goal.name() == planned.goal);
        mode.zip(goal).is_some_and(|(mode, goal)| !mode.acts_on(goal))
    }

    /// Returns every listed move, after its state: `running`, `next` or `advised`.
    pub fn moves(&self) -> impl Iterator<Item = (&'static str, &MoveView)> {
        let planned = self.next.iter().map(|planned| {
            (
                if self.only_advises(planned) {
                    "advised"
                } else {
                    "next"
                },
                planned,
            )
        });
        self.running
            .iter()
            .map(|running| ("running", running))
            .chain(planned)
    }

    /// Returns the mode and the amount of work.
    pub fn summary(&self) -> String {
        let mode = &self.mode;
        if self.running.is_empty() && self.planned_moves == 0 {
            return format!("mode {mode}, no moves");
        }
        format!(
            "mode {mode}, {} running, {} not started, {} to copy",
            pluralize(self.running.len(), "move"),
            self.planned_moves,
            format_bytes(self.bytes_left)
        )
    }

    /// Returns the command that starts the first advised move, if there is one.
    pub fn advice(&self) -> Option<String> {
        let advised = self.next.iter().find(|planned| self.only_advises(planned))?;
        let is_repair = [Goal::Repair.name(), Goal::RackSpread.name()].contains(&advised.goal.as_str());
        let (mode, moves) = if is_repair {
            ("repair", "repairs")
        } else {
            ("full", "moves")
        };
        Some(format!(
            "`millrace config set brokers balancer.mode={mode}` starts the advised {moves}"
        ))
    }

    /// Returns the unmet goals that put data at risk.
    pub fn problems(&self) -> impl Iterator<Item = &UnmetGoalView> {
        self.unmet_goals.iter().filter(|unmet| unmet.needs_operator)
    }
}

impl MoveView {
    /// Returns the partition as TOPIC-NUMBER.
    pub fn name(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }

    /// Returns what moves where.
    pub fn change(&self) -> String {
        if self.kind == "directory" {
            format!("replica on {} to another log directory", self.from)
        } else {
            format!("{} from {} to {}", self.kind, self.from, self.to)
        }
    }
}

impl UnmetGoalView {
    /// Returns the topic of `partition`.
    pub fn topic(&self) -> Option<&str> {
        self.partition.as_ref()?.rsplit_once('-').map(|(topic, _)| topic)
    }

    /// Returns the same goal with one of its known partitions as the first, if any is selected.
    pub fn starting_with(&self, is_selected: impl Fn(&str) -> bool) -> Option<Self> {
        let mut known = self.partition.iter().chain(&self.listed_partitions);
        Some(Self {
            partition: Some(known.find(|name| is_selected(name))?.clone()),
            ..self.clone()
        })
    }

    /// Returns true if it has partitions whose names are unknown.
    pub fn has_unlisted_partitions(&self) -> bool {
        self.partitions > self.listed_partitions.len().max(1) as u64
    }

    /// Returns a sentence with the cause and the next step.
    pub fn describe(&self) -> String {
        format!("{}; {}", self.summary(), self.next)
    }

    /// Returns a sentence with the cause.
    pub fn summary(&self) -> String {
        let subject = match (&self.partition, self.partitions) {
            (None, _) => String::new(),
            (Some(name), 0 | 1) => format!(" for {name}"),
            (Some(name), count) => format!(" for {name} and {} more", count - 1),
        };
        format!(
            "the balancer cannot meet its {} goal{subject}: {}",
            self.goal, self.cause
        )
    }
}

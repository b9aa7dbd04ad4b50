//! The figures of a drill. As JSON they are what scripts and later runs read.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::commands::drill::acks::RecordAudit;

/// What is timed. The first five count from the blow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    Noticed,
    Elected,
    Committed,
    Known,
    Written,
    /// The longest time without an acknowledgement, of any partition.
    Gap,
    /// The same while the nodes come back and lead again.
    GapOnReturn,
}

/// What was played, on what.
#[derive(Clone, Debug, Serialize)]
pub struct DrillParams {
    pub drill: String,
    pub cluster_id: String,
    pub controllers: usize,
    pub brokers: usize,
    pub partitions: usize,
    pub records_per_second: u32,
    /// For the gap.
    pub goal_ms: Option<u64>,
    pub limit_ms: u64,
}

/// One step.
#[derive(Clone, Debug, Serialize)]
pub struct StepResult {
    pub round: u16,
    pub what: String,
    /// Without those that it does not have, or that could not be seen.
    pub phases_ms: BTreeMap<Phase, u64>,
    pub events: Vec<TimelineEvent>,
    pub timeline: Vec<ThroughputSample>,
}

/// Something that the controllers did.
#[derive(Clone, Debug, Serialize)]
pub struct TimelineEvent {
    pub at_ms: u64,
    pub what: String,
}

/// The records that were acknowledged in the tenth of a second from a moment on.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct ThroughputSample {
    pub at_ms: i64,
    pub records: u64,
}

/// One phase over all rounds. A round counts with its worst step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spread {
    pub median_ms: u64,
    pub worst_ms: u64,
}

/// All of it.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    #[serde(flatten)]
    pub setting: DrillParams,
    pub passed: bool,
    pub failures: Vec<String>,
    pub goal_met: Option<bool>,
    pub records: RecordAudit,
    pub summary: BTreeMap<Phase, Spread>,
    pub steps: Vec<StepResult>,
}

impl Phase {
    pub const ALL: [Self; 7] = [
        Self::Noticed,
        Self::Elected,
        Self::Committed,
        Self::Known,
        Self::Written,
        Self::Gap,
        Self::GapOnReturn,
    ];

    pub const fn label(self) -> &'static str {
        match self {
            Self::Noticed => "noticed",
            Self::Elected => "elected",
            Self::Committed => "committed",
            Self::Known => "known to the brokers",
            Self::Written => "written again",
            Self::Gap => "longest gap",
            Self::GapOnReturn => "longest gap on return",
        }
    }
}

impl Report {
    /// `stopped` is why not every round was played.
    pub fn new(
        params: DrillParams,
        steps: Vec<StepResult>,
        records: RecordAudit,
        stopped: Option<String>,
    ) -> Self {
        let spread = |phase: Phase| {
            let rounds = steps.chunk_by(|item, next| item.round == next.round);
            let worst = |round: &[StepResult]| {
                round
                    .iter()
                    .filter_map(|step| step.phases_ms.get(&phase))
                    .max()
                    .copied()
            };
            let mut all: Vec<u64> = rounds.filter_map(worst).collect();
            all.sort_unstable();
            let worst_ms = *all.last()?;
            Some((
                phase,
                Spread {
                    median_ms: all[(all.len() - 1) / 2].midpoint(all[all.len() / 2]),
                    worst_ms,
                },
            ))
        };
        let summary: BTreeMap<Phase, Spread> = Phase::ALL.into_iter().filter_map(spread).collect();
        let gap = summary.get(&Phase::Gap).filter(|_| stopped.is_none());
        let mut report = Self {
            goal_met: params.goal_ms.zip(gap).map(|(goal, gap)| gap.worst_ms <= goal),
            setting: params,
            passed: true,
            failures: Vec::new(),
            records,
            summary,
            steps,
        };
        stopped
            .into_iter()
            .for_each(|reason| report.fail(format!("the drill was stopped: {reason}")));
        if !records.is_intact() {
            report.fail(report.verdict());
        }
        report
    }

    pub fn fail(&mut self, reason: String) {
        self.passed = false;
        self.failures.push(reason);
    }

    /// What was played, in a sentence.
    pub fn heading(&self) -> String {
        let DrillParams {
            drill,
            controllers,
            brokers,
            partitions,
            records_per_second,
            ..
        } = &self.setting;
        format!(
            "{drill} drill (controllers: {controllers}, brokers: {brokers}): {records_per_second} \
             records per second to {partitions} partitions with three replicas"
        )
    }

    /// What became of the records, in a sentence.
    pub fn verdict(&self) -> String {
        let RecordAudit {
            acknowledged,
            lost,
            doubled,
            out_of_order,
            foreign,
        } = self.records;
        match self.records.is_intact() {
            true => format!(
                "{acknowledged} records were acknowledged, and all are present exactly once and in order"
            ),
            false => format!(
                "of {acknowledged} acknowledged records, {lost} are LOST, {doubled} duplicated and \
                 {out_of_order} out of order; {foreign} records were read but never sent"
            ),
        }
    }

    /// A row for each phase: its name, median and worst, and the goal.
    pub fn rows(&self) -> Vec<Vec<String>> {
        let goal = self.setting.goal_ms.zip(self.goal_met);
        let goal = goal.map(|(goal, is_met)| {
            format!(
                "{}, {}",
                format_seconds(goal),
                if is_met { "met" } else { "MISSED" }
            )
        });
        let row = |(phase, it): (&Phase, &Spread)| {
            let goal = goal.clone().filter(|_| *phase == Phase::Gap).unwrap_or_default();
            vec![
                phase.label().to_owned(),
                format_seconds(it.median_ms),
                format_seconds(it.worst_ms),
                goal,
            ]
        };
        self.summary.iter().map(row).collect()
    }
}

/// The heading of [`Report::rows`].
pub const COLUMNS: [&str; 4] = ["PHASE", "MEDIAN", "WORST", "GOAL"];

pub fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Milliseconds for people.
pub fn format_seconds(millis: u64) -> String {
    format!("{:.2} s", millis as f64 / 1000.0)
}

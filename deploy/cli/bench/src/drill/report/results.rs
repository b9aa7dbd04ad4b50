//! The measurements of a drill. Scripts and later runs read their JSON form.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::drill::acks::RecordAudit;

/// A timed phase. The first five are measured from the fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    Noticed,
    Elected,
    Committed,
    Known,
    Written,
    /// The longest time that any partition had no acknowledgement.
    Gap,
    /// The same gap while the nodes are restored and regain leadership.
    GapOnReturn,
    /// The time from the fault until a lost broker's replicas are replaced and in sync.
    Repaired,
}

/// The drill and the cluster that it ran on.
#[derive(Clone, Debug, Serialize)]
pub struct DrillParams {
    pub drill: String,
    pub cluster_id: String,
    pub controllers: usize,
    pub brokers: usize,
    pub partitions: usize,
    pub records_per_second: u32,
    /// The goal for the longest gap.
    pub goal_ms: Option<u64>,
    pub limit_ms: u64,
}

/// The result of one step.
#[derive(Clone, Debug, Serialize)]
pub struct StepResult {
    pub round: u16,
    pub what: String,
    /// Omits phases that do not apply or could not be observed.
    pub phases_ms: BTreeMap<Phase, u64>,
    pub events: Vec<TimelineEvent>,
    pub timeline: Vec<ThroughputSample>,
}

/// An event observed at the controllers.
#[derive(Clone, Debug, Serialize)]
pub struct TimelineEvent {
    pub at_ms: u64,
    pub what: String,
}

/// The records acknowledged in the 100 ms starting at `at_ms`.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct ThroughputSample {
    pub at_ms: i64,
    pub records: u64,
}

/// The median and worst time of a phase across rounds. Each round is represented by its worst step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spread {
    pub median_ms: u64,
    pub worst_ms: u64,
}

/// The complete result of a drill.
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
    pub const ALL: [Self; 8] = [
        Self::Noticed,
        Self::Elected,
        Self::Committed,
        Self::Known,
        Self::Written,
        Self::Gap,
        Self::GapOnReturn,
        Self::Repaired,
    ];

    /// Returns the phase's name in reports.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Noticed => "noticed",
            Self::Elected => "elected",
            Self::Committed => "committed",
            Self::Known => "known to the brokers",
            Self::Written => "written again",
            Self::Gap => "longest gap",
            Self::GapOnReturn => "longest gap on return",
            Self::Repaired => "fully replicated again",
        }
    }
}

impl Report {
    /// Builds the report. `stopped` is the reason if the drill ended early.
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
        let gap = if stopped.is_none() {
            summary.get(&Phase::Gap)
        } else {
            None
        };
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

    /// Marks the drill as failed.
    pub fn fail(&mut self, reason: String) {
        self.passed = false;
        self.failures.push(reason);
    }

    /// Returns a sentence that describes the drill.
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

    /// Returns a sentence with the result of the record audit.
    pub fn verdict(&self) -> String {
        let RecordAudit {
            acknowledged,
            lost,
            doubled,
            out_of_order,
            foreign,
        } = self.records;
        if self.records.is_intact() {
            format!("{acknowledged} records were acknowledged, and all are present exactly once and in order")
        } else {
            format!(
                "of {acknowledged} acknowledged records, {lost} are LOST, {doubled} duplicated and \
                 {out_of_order} out of order; {foreign} records were read but never sent"
            )
        }
    }

    /// Returns one row per phase: name, median, worst and goal.
    pub fn rows(&self) -> Vec<Vec<String>> {
        let goal = self.setting.goal_ms.zip(self.goal_met);
        let goal = goal.map(|(goal, is_met)| {
            format!(
                "{}, {}",
                format_seconds(goal),
                if is_met { "met" } else { "MISSED" }
            )
        });
        let row = |(phase, spread): (&Phase, &Spread)| {
            let goal = match &goal {
                Some(goal) if *phase == Phase::Gap => goal.clone(),
                _ => String::new(),
            };
            vec![
                phase.label().to_owned(),
                format_seconds(spread.median_ms),
                format_seconds(spread.worst_ms),
                goal,
            ]
        };
        self.summary.iter().map(row).collect()
    }
}

/// The column headers for [`Report::rows`].
pub const COLUMNS: [&str; 4] = ["PHASE", "MEDIAN", "WORST", "GOAL"];

/// Converts a duration to whole milliseconds.
pub fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Formats milliseconds as seconds.
pub fn format_seconds(millis: u64) -> String {
    format!("{:.2} s", millis as f64 / 1000.0)
}

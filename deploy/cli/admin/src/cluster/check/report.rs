//! The result of the check, and its text form.

use std::collections::BTreeMap;

use cli_io::terminal::table::pluralize;
use serde::Serialize;

use crate::status::nodes::Risk;

/// More findings of one kind are only counted, so that they do not push the other kinds off the screen.
const LISTED_MAX: usize = 10;

/// The result of the check.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct CheckReport {
    pub checked: Checked,
    /// Findings of one kind are adjacent.
    pub findings: Vec<Finding>,
    /// One line for each thing that could not be queried.
    pub unknown: Vec<String>,
}

/// The number of failures of each kind that were considered, and of partitions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Checked {
    pub brokers: usize,
    pub disks: usize,
    pub racks: usize,
    pub controllers: usize,
    pub partitions: usize,
}

/// A failure that the cluster would not tolerate, or a standing risk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    pub kind: &'static str,
    pub summary: String,
    pub details: Vec<String>,
    /// Never empty.
    pub fixes: Vec<String>,
    /// Set if the finding is about a failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<FailureView>,
}

impl Finding {
    /// Creates the finding for a standing risk.
    pub fn from_risk(kind: &'static str, risk: Risk) -> Self {
        Self {
            kind,
            summary: risk.text,
            details: Vec::new(),
            fixes: vec![risk.fix],
            failure: None,
        }
    }
}

/// Partition numbers by topic.
pub type PartitionsByTopic = BTreeMap<String, Vec<i32>>;

/// What fails, and what that costs. The last six fields are those of [`metadata_history::what_if::Cost`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct FailureView {
    pub broker: Option<i32>,
    /// The path of the log directory, or its ID if the broker has not reported.
    pub log_dir: Option<String>,
    pub rack: Option<String>,
    pub controller: Option<i32>,
    pub offline: PartitionsByTopic,
    pub read_only: PartitionsByTopic,
    pub lost: PartitionsByTopic,
    pub lost_in_power_failure: PartitionsByTopic,
    pub stops_quorum: bool,
    pub loses_metadata: bool,
}

impl CheckReport {
    /// Returns true if there is no finding, and nothing is unknown.
    pub fn is_clean(&self) -> bool {
        self.findings.is_empty() && self.unknown.is_empty()
    }

    /// Counts the findings and the unknowns.
    pub fn summary(&self) -> String {
        let findings = pluralize(self.findings.len(), "finding");
        match self.unknown.len() {
            0 if self.findings.is_empty() => "no findings".to_owned(),
            0 => findings,
            count => format!(
                "{findings}, and {} could not be checked",
                pluralize(count, "thing")
            ),
        }
    }

    /// Names the failures that were considered.
    pub fn scope(&self) -> String {
        let checked = self.checked;
        format!(
            "Checked the failure of each of {}, {}, {} and {}, for {}.",
            pluralize(checked.brokers, "broker"),
            pluralize(checked.disks, "disk"),
            pluralize(checked.racks, "rack"),
            pluralize(checked.controllers, "controller"),
            pluralize(checked.partitions, "partition"),
        )
    }

    /// Returns the first findings of each kind, and the number of the others.
    pub fn listed(&self) -> (Vec<&Finding>, usize) {
        let kinds = self.findings.chunk_by(|one, other| one.kind == other.kind);
        let listed = Vec::from_iter(kinds.flat_map(|of_kind| of_kind.iter().take(LISTED_MAX)));
        let rest = self.findings.len() - listed.len();
        (listed, rest)
    }

    /// Returns the text output.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = vec![self.scope()];
        let (listed, rest) = self.listed();
        for finding in listed {
            lines.extend([String::new(), finding.summary.clone()]);
            lines.extend(finding.details.iter().map(|detail| format!("  {detail}")));
            lines.extend(finding.fixes.iter().map(|fix| format!("  fix: {fix}")));
        }
        if rest > 0 {
            lines.extend([
                String::new(),
                format!("and {rest} more of these kinds; --json lists them"),
            ]);
        }
        lines.extend((!self.unknown.is_empty()).then(String::new));
        lines.extend(self.unknown.iter().map(|line| format!("unknown: {line}")));
        lines.extend(self.is_clean().then(|| "No findings.".to_owned()));
        lines
    }
}

//! `millrace cluster check`: the findings of `status`, what the next failure would cost, and the standing risks.

use cli_client::advice;
use cli_client::metadata_history::HistoryDepth;
use cli_client::options::ControllerArgs;
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, print_result};
use findings::rules::next_failure::{self, Checked, FailureView};
use findings::{Code, Filter, Finding, Severity, Snapshot, finding_lines, rules};
use metadata::image::Image;
use serde::Serialize;

use crate::status::gather::collect_with_metadata;

/// The result of the check.
#[derive(Debug, Clone, Default, Serialize)]
pub struct CheckReport {
    pub checked: Checked,
    /// The problems and risks, which fail the check.
    pub findings: Vec<CheckFinding>,
    /// The other findings of `status`.
    pub notices: Vec<Finding>,
    /// One line for each thing that could not be queried.
    pub unknown: Vec<String>,
}

/// A finding, with the fields under which older scripts read it.
#[derive(Debug, Clone, Serialize)]
pub struct CheckFinding {
    #[serde(flatten)]
    pub finding: Finding,
    kind: String,
    details: Vec<String>,
    fixes: Vec<String>,
    /// Set if the finding is about a failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    failure: Option<FailureView>,
}

impl CheckFinding {
    fn new(mut finding: Finding, failure: Option<FailureView>) -> Self {
        advice::complete_steps(std::slice::from_mut(&mut finding));
        let kind = match finding.code {
            Code::PartitionLeaderless | Code::PartitionUnderMinIsr => "unavailable_partitions",
            Code::InternalTopicUnreplicated => "internal_topic",
            Code::CertificateInvalid | Code::CertificateExpiring => "certificate",
            Code::ClockWrong | Code::ClockSkewed => "clock",
            Code::AuthorizerMissing => "authorizer",
            Code::BackupMissing => "backup",
            Code::SettingsDiffer | Code::SecuritySettingsDiffer => "settings",
            other => other.name(),
        };
        Self {
            kind: kind.replace('-', "_"),
            details: finding.causes.iter().map(|cause| cause.text.clone()).collect(),
            fixes: finding.next.iter().map(|step| step.text.clone()).collect(),
            finding,
            failure,
        }
    }
}

impl CheckReport {
    /// Applies all rules. It sends no request, so the console uses it too.
    pub fn new(snapshot: &Snapshot<'_>, image: &Image) -> Self {
        let all = rules::current(snapshot, &Filter::ALL)
            .into_iter()
            .chain(rules::standing(snapshot));
        let (failing, mut notices): (Vec<_>, Vec<_>) =
            all.partition(|finding| finding.severity.is_problem() || finding.severity == Severity::Risk);
        advice::complete_steps(&mut notices);
        let failures = next_failure::assess(image, snapshot.reports);
        let mut findings = Vec::from_iter(
            failing
                .into_iter()
                .map(|finding| CheckFinding::new(finding, None)),
        );
        findings.extend(
            failures
                .findings
                .into_iter()
                .map(|(finding, failure)| CheckFinding::new(finding, Some(failure))),
        );
        findings.sort_by_key(|checked| checked.finding.code);
        Self {
            checked: failures.checked,
            findings,
            notices,
            unknown: failures.unknown,
        }
    }

    /// Returns true if there is no problem or risk, and nothing is unknown.
    pub fn is_clean(&self) -> bool {
        self.findings.is_empty() && self.unknown.is_empty()
    }

    /// Returns the findings and the notices, in the order of their codes.
    pub fn all_findings(&self) -> Vec<Finding> {
        let mut all = Vec::from_iter(
            self.findings
                .iter()
                .map(|checked| &checked.finding)
                .chain(&self.notices)
                .cloned(),
        );
        all.sort_by_key(|finding| finding.code);
        all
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

    fn lines(&self) -> Vec<String> {
        let mut lines = vec![self.scope()];
        lines.extend(finding_lines(&self.all_findings()));
        if !self.unknown.is_empty() {
            lines.push(String::new());
        }
        lines.extend(self.unknown.iter().map(|line| format!("unknown: {line}")));
        if self.is_clean() && self.notices.is_empty() {
            lines.push("No findings.".to_owned());
        }
        lines
    }

    fn summary(&self) -> String {
        let findings = pluralize(self.findings.len(), "finding");
        match self.unknown.len() {
            0 => findings,
            count => format!(
                "{findings}, and {} could not be checked",
                pluralize(count, "thing")
            ),
        }
    }
}

/// Queries the cluster, and prints the report.
///
/// # Errors
/// Fails if there is a problem or a risk, something is unknown, or no controller serves the metadata.
pub async fn run(args: &ControllerArgs, style: Style) -> Result<(), CliError> {
    let (status, _) = collect_with_metadata(args, HistoryDepth::Latest).await?;
    let Some((image, _)) = &status.history else {
        let findings = status.findings();
        return Err(CliError::Failed(
            Vec::from_iter(findings.iter().flat_map(Finding::lines)).join("\n"),
        ));
    };
    let report = CheckReport::new(&status.snapshot(), image);
    print_result(style, &report, report.lines());
    if report.is_clean() {
        Ok(())
    } else {
        Err(CliError::Failed(report.summary()))
    }
}

//! The status of a cluster, and its released JSON.

use cli_client::advice;
use findings::snapshot::{BalancerView, Metadata, Reports};
use findings::{Code, Filter, Finding, Severity, Snapshot, rules};
use host::{Clock as _, OsClock};
use metadata::image::Image;
use metadata_history::events::EventIndex;
use serde::Serialize;

use super::transactions::BlockingTransactionsView;
use crate::explanation_view::ExplanationView;

/// The status of a cluster.
#[derive(Debug, Clone, Default, Serialize)]
pub struct StatusView {
    #[serde(flatten)]
    pub reports: Reports,
    /// False if no broker described the cluster. The brokers and partitions are then from the controllers.
    pub broker_responded: bool,
    /// `None` if the brokers do not report transactions.
    pub transactions: Option<BlockingTransactionsView>,
    /// The metadata and its history, if they were loaded.
    #[serde(skip)]
    pub history: Option<(Image, EventIndex)>,
}

impl StatusView {
    /// Returns the input of the rules.
    pub fn snapshot(&self) -> Snapshot<'_> {
        Snapshot {
            reports: &self.reports,
            metadata: self
                .history
                .as_ref()
                .map(|(image, events)| Metadata { image, events }),
            now_ms: OsClock::new().wall().0,
        }
    }

    /// Returns the findings, with commands that reach this cluster.
    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = rules::current(&self.snapshot(), &Filter::ALL);
        advice::complete_steps(&mut findings);
        findings
    }

    /// Returns true if a partition has no leader or rejects writes.
    pub fn has_unavailable_partitions(&self) -> bool {
        self.reports.partitions.as_ref().is_some_and(|partitions| {
            !partitions.leaderless.is_empty()
                || partitions
                    .under_min_in_sync
                    .as_ref()
                    .is_some_and(|list| !list.is_empty())
        })
    }

    /// Returns the JSON output. `problems`, `notices`, `explained` and `quorum.next` repeat the findings for older scripts.
    pub fn to_json(&self, findings: &[Finding]) -> serde_json::Value {
        #[derive(Serialize)]
        struct Json<'a> {
            #[serde(flatten)]
            view: &'a StatusView,
            balancer: Option<&'a BalancerView>,
            findings: &'a [Finding],
            problems: Vec<String>,
            notices: Vec<String>,
            explained: Option<ExplanationView>,
        }
        let snapshot = self.snapshot();
        let explained = match snapshot.metadata {
            Some(metadata) if self.has_unavailable_partitions() => {
                let mut explanation = findings::explain::cluster(&snapshot, metadata);
                // Scripts expect only the unavailable partitions here, and the metadata change behind each cause.
                explanation.findings.retain(|finding| {
                    matches!(
                        finding.code,
                        Code::PartitionLeaderless | Code::PartitionUnderMinIsr | Code::BrokerFenced
                    )
                });
                Some(explanation)
            }
            _ => None,
        };
        let mut json = serde_json::json!(Json {
            view: self,
            balancer: self.reports.balancer(),
            findings,
            problems: lines_of(findings, Severity::is_problem),
            notices: lines_of(findings, |severity| severity == Severity::Risk),
            explained: explained.map(ExplanationView::new),
        });
        if self.reports.quorum.is_some() {
            let is_of_quorum = |finding: &&Finding| {
                finding.code <= Code::QuorumLeaderless
                    || (Code::ControllerDown..=Code::ControllerCatchingUp).contains(&finding.code)
            };
            json["quorum"]["next"] =
                serde_json::json!(findings.iter().find(is_of_quorum).and_then(Finding::advice));
        }
        json
    }
}

/// Returns one line for each of the first findings with a selected severity.
pub fn lines_of(findings: &[Finding], is_selected: impl Fn(Severity) -> bool) -> Vec<String> {
    let listed = findings::listed(findings).0.into_iter();
    listed
        .filter(|finding| is_selected(finding.severity))
        .map(Finding::line)
        .collect()
}

//! Sums up the findings in the overview's banner.

use findings::explain::{Health, count_partitions};
use findings::{Code, Filter, Finding, Focus, Severity};

use crate::request::ClusterView;

/// The state of the cluster as far as the user may see it.
#[derive(Debug)]
pub struct Verdict {
    pub health: Health,
    pub title: &'static str,
    pub summary: String,
}

impl Verdict {
    /// Takes the title from the most severe finding.
    pub fn new(view: &ClusterView<'_>, findings: &[Finding]) -> Self {
        let has = |code: Code| findings.iter().any(|finding| finding.code == code);
        let severity = findings
            .iter()
            .map(|finding| finding.severity)
            .max()
            .unwrap_or(Severity::Risk);
        let title = match severity {
            _ if has(Code::BrokersUnreachable) => "No broker responds",
            _ if has(Code::PartitionLeaderless) => "Some partitions are unavailable",
            _ if has(Code::PartitionUnderMinIsr) || has(Code::PartitionStoreFailing) => {
                "Some partitions reject writes"
            }
            _ if has(Code::QuorumLeaderless) => "No controller is active",
            Severity::Unavailable | Severity::ReadOnly => "Some requests fail",
            Severity::Degraded | Severity::Warning => "Degraded",
            Severity::Application if has(Code::TransactionBlocking) => "A transaction blocks consumers",
            Severity::Application => "Healthy, but an application fails",
            Severity::Notice | Severity::Risk => "Healthy",
        };
        let filter = Filter {
            focus: Focus::Cluster,
            sees_topic: &|name| view.access.sees_topic(name),
        };
        let summary = match view.state.metadata.current() {
            Some(metadata) => format!("{}.", count_partitions(&metadata.image, &filter, findings)),
            None if severity.is_problem() => "`millrace status` finds problems.".to_owned(),
            None => "`millrace status` finds no problem.".to_owned(),
        };
        Self {
            health: severity.into(),
            title,
            summary,
        }
    }
}

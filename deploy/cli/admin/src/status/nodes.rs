//! The reports of all nodes, and the risks that `status` and `cluster check` both find in them.

use std::fmt;

use cli_client::describe::BrokerView;
use cli_client::node_report::NodeView;
use cli_client::quorum_status::QuorumView;
use cli_client::security_settings;
use cli_io::terminal::shell_quote;
use cli_io::terminal::table::{format_bytes, pluralize};

/// A broker or controller that has sent its report.
#[derive(Debug, Clone, Copy)]
pub struct ReportingNode<'a> {
    /// `broker` or `controller`.
    pub role: &'static str,
    pub id: i32,
    pub report: &'a NodeView,
}

impl fmt::Display for ReportingNode<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.role, self.id)
    }
}

/// Something that an operator should change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Risk {
    pub text: String,
    pub fix: String,
}

impl fmt::Display for Risk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.text, self.fix)
    }
}

/// Returns the brokers and the voters that have reported. An observer may be stopped at any time, so it is left out.
pub fn reporting_nodes<'a>(
    brokers: &'a [BrokerView],
    quorum: Option<&'a QuorumView>,
) -> Vec<ReportingNode<'a>> {
    let node = |role, id, report| ReportingNode { role, id, report };
    let brokers = brokers
        .iter()
        .filter_map(|broker| Some(node("broker", broker.id, broker.node.as_ref()?)));
    let controllers = quorum.into_iter().flat_map(|quorum| &quorum.controllers);
    let controllers = controllers
        .filter_map(|controller| Some(node("controller", controller.id?, controller.node.as_ref()?)));
    brokers.chain(controllers).collect()
}

/// Returns one risk for each log directory with stray logs.
pub fn stray_logs(nodes: &[ReportingNode<'_>]) -> Vec<Risk> {
    let mut risks = Vec::new();
    for node in nodes {
        for dir in node.report.log_dirs.iter().filter(|dir| dir.stray_logs > 0) {
            let folders = format!("{}/*-stray", shell_quote(&dir.path));
            risks.push(Risk {
                text: format!(
                    "{node} keeps {} ({}) of partitions that were deleted, moved or damaged, to which no retention applies",
                    pluralize(dir.stray_logs, "stray log"),
                    format_bytes(dir.stray_log_bytes)
                ),
                fix: format!(
                    "list them there with `du -sh {folders}`, and remove those that you do not need; the broker can keep \
                     running. One whose partition is in `millrace loss list` may have the lost records"
                ),
            });
        }
    }
    risks
}

/// Returns one line for each security setting in which the nodes differ.
pub fn security_differences(brokers: &[BrokerView], quorum: Option<&QuorumView>) -> Vec<String> {
    let controllers = quorum
        .into_iter()
        .flat_map(|quorum| quorum.controllers.iter().chain(&quorum.observers));
    let controllers = controllers.filter_map(|controller| {
        Some((
            format!("controller {}", controller.name()),
            controller.security_settings.as_ref()?,
        ))
    });
    let brokers = brokers.iter().filter_map(|broker| {
        Some((
            format!("broker {}", broker.id),
            broker.security_settings.as_ref()?,
        ))
    });
    security_settings::differences(&Vec::from_iter(controllers.chain(brokers)))
}

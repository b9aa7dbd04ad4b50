//! The cluster status and its problems.

use serde::Serialize;

use super::certificates::CertificateView;
use super::disks::LogDirView;
use super::offline_logs::OfflineLogs;
use super::partitions::PartitionsView;
use super::quorum::{ControllerView, QuorumView};
use super::transactions::BlockingTransactionsView;
use crate::cluster::describe::BrokerView;
use crate::commands::explain::ExplanationView;
use crate::terminal::table::{format_ids, pluralize};

/// The status of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct StatusView {
    /// The cluster id, if any node reported it.
    pub cluster_id: Option<String>,
    /// `None` if it could not be queried.
    pub quorum: Option<QuorumView>,
    /// `None` if it could not be queried.
    pub brokers: Option<Vec<BrokerView>>,
    /// The log directories of the brokers that responded.
    pub log_dirs: Vec<LogDirView>,
    /// `None` if it could not be queried.
    pub partitions: Option<PartitionsView>,
    /// Partitions whose leader has no usable log.
    pub unserved: Vec<OfflineLogs>,
    /// `None` if the brokers do not report transactions.
    pub transactions: Option<BlockingTransactionsView>,
    /// The certificates in use, soonest expiry first. Empty with plaintext.
    pub certificates: Vec<CertificateView>,
    /// The causes of leaderless or under-min-ISR partitions. `None` if there are none, or no controller responds.
    pub explained: Option<ExplanationView>,
    /// One message for each item that could not be queried.
    pub unknown: Vec<String>,
}

impl StatusView {
    /// Returns one line for each problem or unknown item.
    pub fn problems(&self) -> Vec<String> {
        let mut found = self.unknown.clone();
        if let Some(quorum) = &self.quorum {
            if quorum.leader.is_none() {
                found.push(format!("no controller {}", no_leader_verb(quorum)));
            }
            let unresponsive = quorum.controllers.iter().filter(|item| !item.answers);
            found.extend(unresponsive.map(|item| format!("{} {}", controller_label(item), item.state)));
            let learners = quorum.controllers.iter().filter(|item| item.learns);
            found.extend(learners.map(|item| {
                format!(
                    "{} is not a voter until it has caught up; do not stop another controller before then",
                    controller_label(item)
                )
            }));
            let quarantined = quorum.controllers.iter();
            found.extend(quarantined.filter_map(|item| {
                let reason = item.quarantine.as_ref()?;
                Some(format!("{} serves reads only: {reason}", controller_label(item)))
            }));
        }
        let brokers = self.brokers.iter().flatten();
        let fenced: Vec<i32> = brokers
            .filter(|broker| broker.fenced)
            .map(|broker| broker.id)
            .collect();
        found.extend(match fenced.as_slice() {
            [] => None,
            [item] => Some(format!("broker {item} is fenced")),
            many => Some(format!("brokers {} are fenced", format_ids(many))),
        });
        found.extend(self.log_dirs.iter().filter_map(LogDirView::problem));
        found.extend(self.log_dirs.iter().flat_map(LogDirView::log_problems));
        found.extend(self.unserved.iter().map(OfflineLogs::problem));
        found.extend(
            self.transactions
                .iter()
                .flat_map(BlockingTransactionsView::problems),
        );
        found.extend(self.certificates.iter().filter_map(CertificateView::problem));
        let Some(partitions) = &self.partitions else {
            return found;
        };
        let leaderless = partitions.leaderless.len();
        found.extend(
            (0 < leaderless).then(|| format!("{} without a leader", pluralize(leaderless, "partition"))),
        );
        let under_min_isr = partitions.under_min_in_sync.as_ref().map_or(0, Vec::len);
        found.extend((0 < under_min_isr).then(|| {
            format!(
                "{} with too few in-sync replicas",
                pluralize(under_min_isr, "partition")
            )
        }));
        found
    }
}

/// Names a controller by its id, or by its address if the id is unknown.
fn controller_label(item: &ControllerView) -> String {
    let name = item.id.map(|id| id.to_string()).or_else(|| item.address.clone());
    format!("controller {}:", name.as_deref().unwrap_or("(id unknown)"))
}

/// Returns the verb for "no controller …" when there is no leader. If no controller responds, it is unknown whether one
/// leads.
pub fn no_leader_verb(quorum: &QuorumView) -> &'static str {
    let any_responded = quorum.controllers.iter().any(|item| item.answers);
    match any_responded || quorum.controllers.is_empty() {
        true => "leads",
        false => "answers",
    }
}

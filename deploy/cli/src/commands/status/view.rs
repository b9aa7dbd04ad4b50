//! The state of a cluster, and what is wrong with it.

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

/// The state of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct StatusView {
    /// The cluster's id, where anybody told it.
    pub cluster_id: Option<String>,
    /// The quorum; absent where it was not asked.
    pub quorum: Option<QuorumView>,
    /// The brokers; absent where they could not be asked for.
    pub brokers: Option<Vec<BrokerView>>,
    /// The log directories of the brokers that could be asked for them.
    pub log_dirs: Vec<LogDirView>,
    /// The partitions; absent where they could not be asked for.
    pub partitions: Option<PartitionsView>,
    /// What brokers lead and have no log of that works.
    pub unserved: Vec<OfflineLogs>,
    /// What readers of committed records wait for; absent where brokers do not tell of transactions.
    pub transactions: Option<BlockingTransactionsView>,
    /// Certificates in use, those that end first in front; none in plain text.
    pub certificates: Vec<CertificateView>,
    /// How partitions came to be without a leader or under their minimum; absent where none is, or no controller tells.
    pub explained: Option<ExplanationView>,
    /// What could not be asked, in sentences.
    pub unknown: Vec<String>,
}

impl StatusView {
    /// What is wrong or unknown, one line each.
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

/// A controller by its number or, where that is not known, by its address.
fn controller_label(item: &ControllerView) -> String {
    let name = item.id.map(|id| id.to_string()).or_else(|| item.address.clone());
    format!("controller {}:", name.as_deref().unwrap_or("(id unknown)"))
}

/// What no controller does, where none leads: nobody knows who leads when nobody answers.
pub fn no_leader_verb(quorum: &QuorumView) -> &'static str {
    let any_responded = quorum.controllers.iter().any(|item| item.answers);
    match any_responded || quorum.controllers.is_empty() {
        true => "leads",
        false => "answers",
    }
}

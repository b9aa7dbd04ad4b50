//! The state of a cluster, and what is wrong with it.

use serde::Serialize;

use super::certificates::CertificateView;
use super::disks::LogDirView;
use super::held::HeldView;
use super::partitions::PartitionsView;
use super::quorum::{ControllerView, QuorumView};
use super::unserved::Unserved;
use crate::cluster::ask::BrokerView;
use crate::commands::explain::ExplanationView;
use crate::terminal::table::{counted, numbers};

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
    pub unserved: Vec<Unserved>,
    /// What readers of committed records wait for; absent where brokers do not tell of transactions.
    pub transactions: Option<HeldView>,
    /// Certificates in use, those that end first in front; none in plain text.
    pub certificates: Vec<CertificateView>,
    /// How partitions came to be without a leader or under their minimum; absent where none is, or no controller tells.
    pub explained: Option<ExplanationView>,
    /// What could not be asked, in sentences.
    pub unknown: Vec<String>,
}

impl StatusView {
    /// What is wrong or unknown, one line each.
    pub fn troubles(&self) -> Vec<String> {
        let mut found = self.unknown.clone();
        if let Some(quorum) = &self.quorum {
            if quorum.leader.is_none() {
                found.push(format!("no controller {}", leadership(quorum)));
            }
            let silent = quorum.controllers.iter().filter(|one| !one.answers);
            found.extend(silent.map(|one| format!("{} {}", called(one), one.state)));
            let learners = quorum.controllers.iter().filter(|one| one.learns);
            found.extend(learners.map(|one| {
                format!(
                    "{} has no vote until it has caught up; stop no other before",
                    called(one)
                )
            }));
            let held = quorum.controllers.iter();
            found.extend(held.filter_map(|one| {
                let why = one.quarantine.as_ref()?;
                Some(format!("{} serves reads only: {why}", called(one)))
            }));
        }
        let brokers = self.brokers.iter().flatten();
        let fenced: Vec<i32> = brokers
            .filter(|broker| broker.fenced)
            .map(|broker| broker.id)
            .collect();
        found.extend(match fenced.as_slice() {
            [] => None,
            [one] => Some(format!("broker {one} is fenced")),
            many => Some(format!("brokers {} are fenced", numbers(many))),
        });
        found.extend(self.log_dirs.iter().filter_map(LogDirView::trouble));
        found.extend(self.log_dirs.iter().flat_map(LogDirView::troubles_of_logs));
        found.extend(self.unserved.iter().map(Unserved::trouble));
        found.extend(self.transactions.iter().flat_map(HeldView::troubles));
        found.extend(self.certificates.iter().filter_map(CertificateView::trouble));
        let Some(partitions) = &self.partitions else {
            return found;
        };
        let leaderless = partitions.leaderless.len();
        found.extend(
            (0 < leaderless).then(|| format!("{} without a leader", counted(leaderless, "partition"))),
        );
        let under = partitions.under_min_in_sync.as_ref().map_or(0, Vec::len);
        found.extend(
            (0 < under).then(|| format!("{} with too few in-sync replicas", counted(under, "partition"))),
        );
        found
    }
}

/// A controller by its number or, where that is not known, by its address.
fn called(one: &ControllerView) -> String {
    let name = one.id.map(|id| id.to_string()).or_else(|| one.address.clone());
    format!("controller {}:", name.as_deref().unwrap_or("of unknown number"))
}

/// What no controller does, where none leads: nobody knows who leads when nobody answers.
pub fn leadership(quorum: &QuorumView) -> &'static str {
    let somebody = quorum.controllers.iter().any(|one| one.answers);
    match somebody || quorum.controllers.is_empty() {
        true => "leads",
        false => "answers",
    }
}

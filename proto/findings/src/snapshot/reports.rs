//! What the nodes have answered, in one place.

use serde::Serialize;

use super::balancer::BalancerView;
use super::broker::{BrokerView, LogDirView, LossView, OfflineLogs};
use super::node::{CertificateView, ReportingNode, Role};
use super::partitions::{HangingTransaction, OpenTransaction, PartitionsView, PausedRetention, Replication};
use super::quorum::{ControllerView, QuorumView};

/// The responses of the nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Reports {
    /// The cluster id, if any node reported it.
    pub cluster_id: Option<String>,
    /// `None` if it could not be queried.
    pub quorum: Option<QuorumView>,
    /// `None` if it could not be queried.
    pub brokers: Option<Vec<BrokerView>>,
    /// The reason, if no broker could be queried. The brokers and partitions are then from the controllers.
    #[serde(skip)]
    pub broker_error: Option<String>,
    /// The log directories of the brokers that responded.
    pub log_dirs: Vec<LogDirView>,
    /// `None` if it could not be queried.
    pub partitions: Option<PartitionsView>,
    /// Partitions whose leader has no usable log.
    pub unserved: Vec<OfflineLogs>,
    /// One message for each broker that a Kubernetes scale-down cannot drain.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub blocked_scale_downs: Vec<String>,
    /// The internal topics that have a partition with one replica, although there are brokers for more.
    #[serde(skip)]
    pub unreplicated_internal_topics: Vec<Replication>,
    /// Set while retention waits for an operator after a metadata rollback.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub paused_retention: Option<PausedRetention>,
    /// The events that lost or may have lost records, until an operator acknowledges them. Brokers list only the first
    /// thousands of `loss_count`.
    pub losses: Vec<LossView>,
    pub loss_count: usize,
    #[serde(skip)]
    pub hanging_transactions: Vec<HangingTransaction>,
    #[serde(skip)]
    pub open_transactions: Vec<OpenTransaction>,
    /// The certificates in use, soonest expiry first. Empty with plaintext.
    pub certificates: Vec<CertificateView>,
    /// One message for each item that could not be queried.
    pub unknown: Vec<String>,
}

impl Reports {
    /// Returns the brokers, or none if they are unknown.
    pub fn brokers(&self) -> &[BrokerView] {
        self.brokers.as_deref().unwrap_or_default()
    }

    /// Returns a broker, if it is listed.
    pub fn broker(&self, id: i32) -> Option<&BrokerView> {
        self.brokers().iter().find(|broker| broker.id == id)
    }

    /// Returns the current and future voters.
    pub fn voters(&self) -> impl Iterator<Item = &ControllerView> {
        self.quorum.iter().flat_map(|quorum| &quorum.controllers)
    }

    /// Returns the brokers and the voters that have reported. An observer may be stopped at any time, so it is left out.
    pub fn nodes(&self) -> impl Iterator<Item = ReportingNode<'_>> {
        let node = |role, id, report| ReportingNode { role, id, report };
        let brokers = self.brokers().iter();
        let brokers =
            brokers.filter_map(move |broker| Some(node(Role::Broker, broker.id, broker.node.as_ref()?)));
        let voters = (self.voters())
            .filter_map(move |voter| Some(node(Role::Controller, voter.id?, voter.node.as_ref()?)));
        brokers.chain(voters)
    }

    /// Returns the balancer's latest plan.
    pub fn balancer(&self) -> Option<&BalancerView> {
        self.quorum.as_ref()?.balancer.as_ref()
    }

    /// Returns true if a controller rejects this broker.
    pub fn is_rejected(&self, id: i32) -> bool {
        let mut rejected = self.quorum.iter().flat_map(|quorum| &quorum.rejected_brokers);
        rejected.any(|broker| broker.id == id)
    }
}

//! Everything that the check is computed from.

use std::ops::RangeInclusive;

use cli_client::describe::BrokerView;
use cli_client::node_report::NodeView;
use cli_client::quorum_status::QuorumView;
use ids::BrokerId;
use metadata::image::{Image, Partition, Topic};

use crate::status::nodes::{ReportingNode, reporting_nodes};
use crate::status::replication::Replication;

/// The metadata and the nodes' reports.
#[derive(Debug, Clone, Copy)]
pub struct Inputs<'a> {
    pub image: &'a Image,
    /// The brokers, with what a probe has added.
    pub brokers: &'a [BrokerView],
    pub quorum: &'a QuorumView,
    /// In milliseconds since 1970.
    pub now_ms: i64,
}

impl<'a> Inputs<'a> {
    pub(super) fn nodes(&self) -> Vec<ReportingNode<'a>> {
        reporting_nodes(self.brokers, Some(self.quorum))
    }

    pub(super) fn broker(&self, id: BrokerId) -> Option<&'a BrokerView> {
        self.brokers.iter().find(|broker| broker.id == id.0)
    }

    /// Returns true if any controller has this boolean key set, because any may become the active one.
    pub(super) fn is_enabled_on_a_controller(&self, key: &str) -> bool {
        let mut reports = self
            .quorum
            .controllers
            .iter()
            .flat_map(|controller| &controller.node);
        reports.any(|report: &NodeView| report.setting(key) == Some("true"))
    }

    pub(super) fn replication(&self, topic: &'a Topic, min_isr: usize) -> Replication<'a> {
        let mode = self.image.storage_mode(topic.id);
        let brokers = (self.image.brokers.values()).filter(|broker| !broker.lacks_store_for(mode));
        Replication {
            topic: &topic.name,
            factors: intended_factors(topic),
            min_isr,
            brokers: brokers.filter(|broker| !broker.is_ephemeral).count(),
        }
    }
}

/// Returns the replicas that a partition has once its reassignment has completed.
pub(super) fn intended_replicas(state: &Partition) -> impl Iterator<Item = BrokerId> {
    let replicas = state.replicas.iter().copied();
    replicas.filter(|id| !state.removing_replicas.contains(id))
}

fn intended_factors(topic: &Topic) -> RangeInclusive<usize> {
    let factors = || (topic.partitions.values()).map(|state| intended_replicas(state).count());
    factors().min().unwrap_or(0)..=factors().max().unwrap_or(0)
}

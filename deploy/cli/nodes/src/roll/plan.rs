//! The order of a rolling restart, and the brokers that may restart together.
//!
//! This module must not touch the cluster.

use std::collections::BTreeSet;

use controller_core::restart::safety::BrokerRestart;
use ids::{BrokerId, PartitionId};
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::readiness::list_partitions;
use metadata::restart::ClusterNode;

use super::args::PlanArgs;
use super::view::ClusterView;
use crate::node_control::controller_node;

/// With fewer racks, one rack has most replicas of some partitions.
const RACKS_MIN: usize = 3;

/// Plans on one view of the cluster.
pub struct Planner<'a> {
    view: &'a ClusterView,
    batch_max: usize,
    margin: u32,
}

impl<'a> Planner<'a> {
    /// Creates a planner with the limits of the options and of the cluster.
    pub fn new(view: &'a ClusterView, args: &PlanArgs) -> Self {
        // Clients need some brokers for their metadata, even if all replicas could be spared.
        let half = view.image.brokers.len() / 2;
        Self {
            view,
            batch_max: args.max_batch.map_or(half, |given| half.min(given.into())),
            margin: args.isr_margin,
        }
    }

    /// Returns the steps that restart these nodes. The active controller is last among the controllers, so that
    /// leadership moves only once. Brokers that the cluster cannot spare yet come last, because the restart of another may
    /// repair their partitions.
    pub fn steps(&self, nodes: &[ClusterNode]) -> Vec<Vec<ClusterNode>> {
        let mut controllers: Vec<ClusterNode> = nodes
            .iter()
            .copied()
            .filter(|node| node.broker().is_none())
            .collect();
        controllers.sort_by_key(|node| *node == controller_node(self.view.active));
        let mut brokers: Vec<BrokerId> = nodes.iter().filter_map(|node| node.broker()).collect();
        brokers.sort_by_cached_key(|id| (self.objection(*id, &[]).is_some(), self.rack(*id)));
        let mut batches: Vec<Vec<BrokerId>> = Vec::new();
        for broker in brokers {
            match batches
                .iter_mut()
                .rev()
                .find(|batch| self.may_join(batch, broker))
            {
                Some(batch) => batch.push(broker),
                None => batches.push(vec![broker]),
            }
        }
        let batches = batches
            .into_iter()
            .map(|batch| batch.into_iter().map(ClusterNode::Broker).collect());
        controllers
            .into_iter()
            .map(|node| vec![node])
            .chain(batches)
            .collect()
    }

    /// Returns true if the broker shares no partition with the batch, or if they are in one rack that can be spared.
    fn may_join(&self, batch: &[BrokerId], broker: BrokerId) -> bool {
        let image = &self.view.image;
        let is_disjoint = || {
            image
                .lookup()
                .assigned_to(broker)
                .filter_map(|id| image.partition(id))
                .all(|partition| !partition.replicas.iter().any(|id| batch.contains(id)))
        };
        let is_one_rack = || {
            let racks: BTreeSet<_> = image.brokers.keys().filter_map(|id| self.rack(*id)).collect();
            racks.len() >= RACKS_MIN && batch.iter().all(|id| self.rack(*id) == self.rack(broker))
        };
        batch.len() < self.batch_max
            && (is_disjoint() || is_one_rack() && self.objection(broker, batch).is_none())
    }

    fn rack(&self, broker: BrokerId) -> Option<&'a str> {
        self.view.image.brokers.get(&broker)?.rack.as_deref()
    }

    /// Returns the reason why the broker cannot restart now, together with `others`.
    pub fn objection(&self, broker: BrokerId, others: &[BrokerId]) -> Option<String> {
        let mut restart = self.view.broker_restart(broker, self.margin);
        restart.staying.retain(|id| !others.contains(id));
        restart.objection(&self.view.image)
    }

    /// Names the nodes of a step, with their racks.
    pub fn describe(&self, step: &[ClusterNode]) -> String {
        let describe = |node: &ClusterNode| match node.broker().and_then(|id| self.rack(id)) {
            Some(rack) => format!("{node} (rack {rack})"),
            None if *node == controller_node(self.view.active) => format!("{node} (active)"),
            None => node.to_string(),
        };
        step.iter().map(describe).collect::<Vec<_>>().join(", ")
    }
}

/// Returns the partitions that no order of restarting these nodes can keep writable.
pub fn never_safe(image: &Image, nodes: &[ClusterNode]) -> BTreeSet<PartitionId> {
    // Any other broker can take over a diskless partition.
    let restart = |broker| BrokerRestart {
        broker,
        staying: image.brokers.keys().copied().collect(),
        unusable: BTreeSet::new(),
        margin: 0,
    };
    nodes
        .iter()
        .filter_map(|node| node.broker())
        .flat_map(|id| restart(id).impact(image).never_safe)
        .collect()
}

/// Returns the risks that restart leases do not remove.
pub fn warnings(view: &ClusterView, nodes: &[ClusterNode]) -> Vec<String> {
    let never_safe = never_safe(&view.image, nodes);
    let voters = view.hosts.keys().filter(|node| node.broker().is_none()).count();
    let mut warnings = Vec::new();
    if !never_safe.is_empty() {
        let partitions = list_partitions(&view.image, &never_safe);
        warnings.push(format!(
            "too few replicas to stay writable during a restart: {partitions}"
        ));
    }
    if voters < 3 && nodes.iter().any(|node| node.broker().is_none()) {
        warnings.push(
            "with fewer than three voters, the metadata cannot change while a controller restarts".to_owned(),
        );
    }
    if !RequiredLevel::FOR_RESTARTS.is_met(&view.image) {
        warnings.push(
            "restart leases need millrace.version 4, so nothing keeps another operator from stopping a node meanwhile".to_owned(),
        );
    }
    warnings
}

//! Everything that keeps a cluster from being whole, so that its next restart should wait.
//!
//! This module must not touch the cluster.

use std::collections::BTreeSet;
use std::time::Duration;

use findings::snapshot::BrokerView;
use ids::PartitionId;
use metadata::readiness::{Shortfall, list_partitions};
use metadata::restart::ClusterNode;

use super::view::ClusterView;

/// A node that seems down for less than this may only be reconnecting after a controller failover.
const FAILURE_GRACE: Duration = Duration::from_secs(5);

/// A reason to wait before the next restart.
#[derive(Debug)]
pub struct Obstacle {
    /// The node that it concerns.
    pub node: Option<ClusterNode>,
    /// The time after which it will probably not pass by itself. `None` if a restart explains it.
    pub fails_after: Option<Duration>,
    pub text: String,
}

/// The problems that do not count as obstacles.
#[derive(Debug, Default)]
pub struct Tolerated {
    /// These nodes, and the leaderless partitions that have a replica on them.
    pub nodes: BTreeSet<ClusterNode>,
    /// The partitions that may stay unavailable, as TOPIC-NUMBER.
    pub partitions: BTreeSet<String>,
    /// Waiting does not bring these back, and the restart lease keeps their partitions writable.
    pub offline_replicas: bool,
}

/// Returns the obstacles of the nodes, and then that of leaderless partitions.
pub fn find(view: &ClusterView, tolerated: &Tolerated) -> Vec<Obstacle> {
    let nodes = view.hosts.keys().filter(|node| !tolerated.nodes.contains(node));
    let mut found: Vec<Obstacle> = nodes.filter_map(|node| of_node(view, *node, tolerated)).collect();
    let image = &view.image;
    let is_tolerated = |id: &PartitionId| {
        let mut replicas = image.partition(*id).into_iter().flat_map(|state| &state.replicas);
        tolerated.partitions.contains(&image.partition_name(*id))
            || replicas.any(|broker| tolerated.nodes.contains(&ClusterNode::Broker(*broker)))
    };
    let leaderless: BTreeSet<_> = image
        .lookup()
        .leaderless()
        .filter(|id| !is_tolerated(id))
        .collect();
    if !leaderless.is_empty() {
        found.push(Obstacle {
            node: None,
            fails_after: found.is_empty().then_some(FAILURE_GRACE),
            text: format!("no leader for {}", list_partitions(image, &leaderless)),
        });
    }
    found
}

/// Returns the names of the partitions that have no leader, or whose leader has not begun to serve.
pub fn unavailable_partitions(view: &ClusterView) -> BTreeSet<String> {
    let leaderless = view.image.lookup().leaderless();
    let outages = view.reports.values().flat_map(|report| &report.outages);
    let unstarted = outages.filter(|outage| outage.is_unstarted);
    leaderless
        .map(|id| view.image.partition_name(id))
        .chain(unstarted.map(|outage| outage.partition_name()))
        .collect()
}

fn of_node(view: &ClusterView, node: ClusterNode, tolerated: &Tolerated) -> Option<Obstacle> {
    let lease = view.image.restarts.leases.get(&node);
    let is_down = view.down.contains(&node);
    let mut states = Vec::new();
    if is_down {
        states.push("is down".to_owned());
    } else if let Some(id) = node.broker() {
        let mut shortfall = Shortfall::of_broker(&view.image, id);
        if tolerated.offline_replicas {
            shortfall.offline.clear();
        }
        states.extend(
            shortfall
                .describe(&view.image)
                .map(|phrase| format!("is {phrase}")),
        );
        states.extend(
            view.reports
                .get(&id)
                .and_then(|report| reported_problem(report, tolerated)),
        );
    }
    states.extend(lease.map(|lease| format!("holds a restart lease for {}", lease.purpose())));
    (!states.is_empty()).then(|| Obstacle {
        node: Some(node),
        fails_after: (is_down && lease.is_none()).then_some(FAILURE_GRACE),
        text: format!("{node} {}", states.join(" and ")),
    })
}

/// Returns the reason why a broker is not ready, if the metadata cannot show it.
fn reported_problem(report: &BrokerView, tolerated: &Tolerated) -> Option<String> {
    if let Some(problem) = &report.security_problem {
        return Some(format!("is not ready: {problem}"));
    }
    let outage = report
        .outages
        .iter()
        .find(|outage| outage.is_unstarted && !tolerated.partitions.contains(&outage.partition_name()))?;
    Some(format!(
        "cannot serve {}: {}",
        outage.partition_name(),
        outage.last_error
    ))
}

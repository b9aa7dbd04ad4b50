//! The soft state of restart leases: their age, and the nodes that wait for one. A failover resets it, which can only
//! make a lease last longer.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::Moment;
use metadata::image::Image;
use metadata::record::Record;
use metadata::restart::ClusterNode;

use crate::command::LeaseDenial;

/// A waiting node retries several times a second. After this time without a request, it no longer counts as waiting.
const WAITER_TIMEOUT: Duration = Duration::from_secs(2);

/// The lease timers and the recent denials.
#[derive(Clone, Debug, Default)]
pub struct RestartTracker {
    granted_at: BTreeMap<ClusterNode, Moment>,
    /// The latest denial for each node, kept apart for its own shutdown and for tools.
    denials: BTreeMap<(ClusterNode, bool), (Moment, LeaseDenial)>,
}

impl RestartTracker {
    /// Starts the timers of all leases again.
    #[must_use]
    pub fn on_activation(image: &Image, now: Moment) -> Self {
        Self {
            granted_at: image.restarts.leases.keys().map(|node| (*node, now)).collect(),
            ..Self::default()
        }
    }

    /// Notes a proposed record. A timer outlives the release of its lease, because the proposal may be rejected.
    pub fn on_record(&mut self, record: &Record, now: Moment) {
        let no_longer_waiting = match record {
            Record::RestartLeaseSet { node, lease: Some(_) } => {
                self.granted_at.insert(*node, now);
                *node
            }
            Record::BrokerRegistered(it) => ClusterNode::Broker(it.broker),
            _ => return,
        };
        self.denials.retain(|(node, _), _| *node != no_longer_waiting);
    }

    /// Notes that a node waits for its lease.
    pub fn on_denial(&mut self, denial: &LeaseDenial, now: Moment) {
        self.denials
            .insert((denial.node, denial.is_shutting_down), (now, denial.clone()));
    }

    /// Returns the time since the node's lease was granted or renewed.
    #[must_use]
    pub fn lease_age(&self, node: ClusterNode, now: Moment) -> Duration {
        self.granted_at
            .get(&node)
            .map_or(Duration::ZERO, |at| now.since(*at))
    }

    /// Returns the latest denial of each node that is still waiting.
    pub fn waiters(&self, now: Moment) -> impl Iterator<Item = &LeaseDenial> {
        self.denials
            .values()
            .filter(move |(at, _)| now.since(*at) <= WAITER_TIMEOUT)
            .map(|(_, denial)| denial)
    }
}

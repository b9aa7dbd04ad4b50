//! The traffic counters that one connection uses.

use broker_metrics::client_traffic::{Role, TrafficClient, TrafficCounters};
use ids::TopicId;
use wire::ErrorCode;

use crate::connected_clients::truncated;
use crate::context::RequestContext;
use crate::session::Counters;

impl RequestContext {
    /// Counts what the client has written to a topic that exists, or has read from it.
    pub fn count_traffic(&self, topic: TopicId, role: Role, records: u64, bytes: u64) {
        self.with_counters(topic, role, |counters| counters.add(records, bytes));
    }

    /// Counts an error for a partition of a topic that exists.
    pub fn count_traffic_error(&self, topic: TopicId, role: Role, code: ErrorCode) {
        self.with_counters(topic, role, |counters| {
            self.node.metrics.traffic.add_error(counters, code)
        });
    }

    fn with_counters(&self, topic: TopicId, role: Role, count: impl FnOnce(&TrafficCounters)) {
        let used = &mut *self.session.traffic.lock();
        // A proxy sends the requests of several clients on one connection.
        if used.client_id != self.client_id {
            used.client_id.clone_from(&self.client_id);
            used.counters.clear();
        }
        let find = |counters: &Counters| counters.binary_search_by_key(&(topic, role), |(key, _)| *key);
        if let Ok(index) = find(&used.counters) {
            return count(&used.counters[index].1);
        }
        // Checking only now and then keeps a connection's first request for many topics cheap.
        if used.counters.len().is_power_of_two() {
            used.counters
                .retain(|((topic, _), _)| self.image.topics.contains_key(topic));
        }
        let client = TrafficClient {
            client_id: truncated(self.client_id.as_deref().unwrap_or_default()).into(),
            principal: truncated(&self.peer.principal.to_string()).into(),
            host: self.client_host,
        };
        let counters = self
            .node
            .metrics
            .traffic
            .counters(topic, role, client, self.node.now());
        count(&counters);
        let (Ok(index) | Err(index)) = find(&used.counters);
        used.counters.insert(index, ((topic, role), counters));
    }
}

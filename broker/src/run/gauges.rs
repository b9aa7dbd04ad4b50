//! Registers the gauges of all features.

use std::sync::Arc;

use broker_groups::lag::consumer_lag::ConsumerLag;
use broker_groups::sampled;
use broker_metrics::groups::GroupCounts;
use broker_share_groups::lag::ShareLag;
use observe::Collected;

use crate::admin_apis::private::problem_report;
use crate::components::Components;

/// Registers them for the lifetime of the components. Must be called inside the runtime that serves the connections.
pub fn register(components: &Arc<Components>) {
    let node = &components.node;
    broker_gauges::register(&components.clients, Arc::clone(&components.fetch_sessions));
    sampled::register::<GroupCounts>(node, &components.storage);
    sampled::register::<ConsumerLag>(node, &components.storage);
    sampled::register::<ShareLag>(node, &components.share);
    let components = Arc::downgrade(components);
    node.metrics.metrics.register_collector(move |collected| {
        if let Some(components) = components.upgrade() {
            collect(&components, collected);
        }
    });
}

fn collect(components: &Components, collected: &mut Collected) {
    let node = &components.node;
    broker_status::gauges::collect(&components.storage, &components.listeners(), collected);
    problem_report::collect_findings(components, collected);
    broker_repair::report::collect(node, &components.scrubber, collected);
    broker_share_groups::gauges::collect(&components.share, collected);
    broker_remote_log::gauges::collect(&components.storage, collected);
    broker_mirrors::gauges::collect(node, &components.mirrors, collected);
    broker_schema_registry::gauges::collect(node, components.schemas.as_deref(), collected);
    broker_telemetry::gauges::collect(&components.telemetry, node.now(), collected);
}

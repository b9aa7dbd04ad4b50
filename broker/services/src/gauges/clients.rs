//! Exports the metrics that clients have pushed.

use std::sync::Arc;

use broker_node::node::Node;
use broker_node::node::clients::truncated;
use broker_node::telemetry::ClientMetrics;
use observe::{Collected, Metrics};

const HELP: &str = "Pushed by a client (KIP-714).";

/// Registers the collector for the lifetime of the node.
pub(super) fn register(metrics: &Metrics, node: &Arc<Node>) {
    let node = Arc::downgrade(node);
    metrics.register_collector(move |collected| {
        let Some(node) = node.upgrade() else { return };
        let clients = node.telemetry.lock().metrics(node.now());
        let total = |count: fn(&ClientMetrics) -> usize| {
            clients.iter().map(|client| count(client)).sum::<usize>() as f64
        };
        collected.gauge(
            "millrace_client_telemetry_clients",
            "Client instances whose pushed metrics have not expired.",
            total(|_| 1),
        );
        collected.gauge(
            "millrace_client_telemetry_series",
            "Series of pushed client metrics that are exported.",
            total(|client| client.series.len()),
        );
        collected.gauge(
            "millrace_client_telemetry_series_dropped",
            "Series in the clients' latest pushes that are not exported because they exceed a limit.",
            total(|client| client.dropped),
        );
        clients.iter().for_each(|client| collect(client, collected));
    });
}

fn collect(metrics: &ClientMetrics, collected: &mut Collected) {
    let client = &metrics.client;
    let instance = metrics.client.instance.to_string();
    let identity = [
        ("client_id", &*client.client_id),
        ("client_instance_id", &instance),
        ("principal", truncated(&client.principal)),
    ];
    for (key, value) in &metrics.series {
        let labels: Vec<_> = identity.into_iter().chain(key.labels()).collect();
        // The name alone decides the type, because all series of a name must have the same one.
        if key.name().ends_with("_total") {
            collected.float_counter_with_labels(key.name(), HELP, &labels, *value)
        } else {
            collected.gauge_with_labels(key.name(), HELP, &labels, *value)
        }
    }
}

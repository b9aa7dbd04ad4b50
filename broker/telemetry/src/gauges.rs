//! Exports the metrics that clients have pushed.

use broker_requests::connected_clients::truncated;
use ids::Moment;
use observe::Collected;

use crate::ClientMetrics;
use crate::telemetry::Telemetry;

const HELP: &str = "Pushed by a client (KIP-714).";

/// Collects the pushed metrics and their totals.
pub fn collect(telemetry: &Telemetry, now: Moment, collected: &mut Collected) {
    let clients = telemetry.store.lock().metrics(now);
    let total =
        |count: fn(&ClientMetrics) -> usize| clients.iter().map(|client| count(client)).sum::<usize>() as f64;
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
    clients
        .iter()
        .for_each(|client| collect_client(client, collected));
}

fn collect_client(metrics: &ClientMetrics, collected: &mut Collected) {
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

//! The gauges of what this broker cannot serve.

use broker_remote_log::Storage;
use observe::Collected;

use crate::outages::clients::{self, Listeners};
use crate::outages::report;
use crate::stalls;

/// Collects the number of outages of each kind, and of stalls.
pub fn collect(storage: &Storage, listeners: &Listeners, collected: &mut Collected) {
    let outages = report::outages(&storage.node, storage.remote.as_deref());
    let mut collect_kind = |kind: &str, count: usize| {
        collected.gauge_with_labels(
            "millrace_broker_outages",
            "Partitions, coordinators, share partitions and kinds of attempts at a listener that this broker has been \
             unable to serve for five seconds.",
            &[("kind", kind)],
            count as f64,
        );
    };
    for kind in report::KINDS {
        collect_kind(kind, outages.iter().filter(|outage| outage.kind == kind).count());
    }
    collect_kind("listener", clients::cluster_faults(listeners, &outages).len());
    collected.gauge(
        "millrace_broker_stalls",
        "Cleanups and moves between log directories that make no progress, up to 100.",
        stalls::describe(&storage.node, storage.remote.as_deref()).len() as f64,
    );
}

//! The gauge of what this broker cannot serve.

use observe::Collected;

use crate::outages::{clients, report};
use crate::services::Services;

/// Collects the number of outages of each kind.
pub(super) fn collect(services: &Services, collected: &mut Collected) {
    let outages = report::outages(&services.node, services.remote.as_deref());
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
    collect_kind(
        "listener",
        clients::cluster_faults(&services.node, &outages).len(),
    );
}

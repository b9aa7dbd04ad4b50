//! The gauge of what this broker leads and cannot serve.

use observe::Collected;

use crate::outages::report;
use crate::services::Services;

/// Collects the number of outages of each kind.
pub(super) fn collect(services: &Services, collected: &mut Collected) {
    let outages = report::outages(&services.node, services.remote.as_deref());
    for kind in report::KINDS {
        collected.gauge_with_labels(
            "millrace_broker_outages",
            "Partitions, coordinators and share partitions that this broker leads and has been unable to serve \
             for five seconds.",
            &[("kind", kind)],
            outages.iter().filter(|outage| outage.kind == kind).count() as f64,
        );
    }
}

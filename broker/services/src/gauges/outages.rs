//! The gauge of what this broker leads and cannot serve.

use std::sync::Arc;

use observe::Metrics;

use crate::outages::report;
use crate::services::Services;

pub(super) fn register(metrics: &Metrics, services: &Arc<Services>) {
    let services = Arc::downgrade(services);
    metrics.register_collector(move |collected| {
        let Some(services) = services.upgrade() else {
            return;
        };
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
    });
}

//! The state of the schema registry, read at scrape time.

use std::sync::Arc;

use observe::Metrics;

use crate::schema_registry::problems;
use crate::services::Services;

/// Registers the metrics for the lifetime of the node.
pub(super) fn register(metrics: &Metrics, services: &Arc<Services>) {
    let services = Arc::downgrade(services);
    metrics.register_collector(move |collected| {
        let Some(services) = services.upgrade() else {
            return;
        };
        let registry = services.schemas.as_deref();
        let problems = problems::describe(&services.node, registry).len();
        collected.gauge(
            "millrace_schema_registry_problems",
            "Problems of the schema registry that `millrace status` names.",
            problems as f64,
        );
        if let Some(copy) = registry.and_then(|registry| registry.follower.loaded()) {
            let versions = copy.registry.version_count();
            collected.gauge(
                "millrace_schema_registry_versions",
                "Versions of all subjects. Absent until the registry has loaded.",
                versions as f64,
            );
        }
    });
}

//! The state of the schema registry, read at scrape time.

use observe::Collected;

use crate::schema_registry::problems;
use crate::services::Services;

/// Collects the registry's gauges.
pub(super) fn collect(services: &Services, collected: &mut Collected) {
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
}

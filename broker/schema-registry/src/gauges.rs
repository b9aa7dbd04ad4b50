//! The state of the schema registry, read at scrape time.

use broker_state::Node;
use observe::Collected;

use crate::problems;
use crate::service::SchemaRegistry;

/// Collects the registry's gauges.
pub fn collect(node: &Node, registry: Option<&SchemaRegistry>, collected: &mut Collected) {
    let problems = problems::describe(node, registry).len();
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

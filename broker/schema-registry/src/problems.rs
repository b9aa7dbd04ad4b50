//! What `millrace status` says about the schema registry of this broker.

use broker_state::Node;
use metadata::schema_registry::{SCHEMAS_TOPIC, is_protected};

use super::service::SchemaRegistry;
use super::topic::{self, SchemasTopic};

/// Returns each problem with its next step.
pub fn describe(node: &Node, registry: Option<&SchemaRegistry>) -> Vec<String> {
    let Some(registry) = registry else {
        return Vec::from_iter(missing_registry(node));
    };
    let mut problems = Vec::new();
    problems.extend(
        topic::check_feature_level(&node.published.load().image)
            .err()
            .map(|error| error.message),
    );
    let copy = registry.follower.loaded();
    if let Some(error) = registry.follower.outage() {
        let effect = if copy.is_some() {
            "serves only the schemas that it has read before"
        } else {
            "serves nothing"
        };
        problems.push(format!("it {effect}, because {}", error.message));
    }
    let Some(copy) = copy else {
        return problems;
    };
    problems.extend(copy.registry.check_ids_known().err().map(|error| error.message));
    let damage = copy.registry.damage();
    if let Some(first) = damage.first() {
        problems.push(format!(
            "{} of the records in {SCHEMAS_TOPIC} cannot be read or contradict others, the first at offset {}: {}; see \"Damaged \
             records\" on the manual's page about the schema registry",
            damage.len(),
            first.offset,
            first.reason
        ));
    }
    problems
}

fn missing_registry(node: &Node) -> Option<String> {
    let published = node.published.load();
    let is_leader =
        matches!(SchemasTopic::find(&published.image), Ok(Some(topic)) if topic.leader == Some(node.id));
    let effect = match published.schema_rules.validated_topics().next() {
        Some(topic) => format!("it rejects the records for {topic}, which has schema validation"),
        None if is_leader && is_protected(&published.image, SCHEMAS_TOPIC) => {
            format!("no schema can be registered while it leads {SCHEMAS_TOPIC}")
        }
        None => return None,
    };
    Some(format!(
        "it is off on this broker, so {effect}; set schema.registry.listener on every broker"
    ))
}

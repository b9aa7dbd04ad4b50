//! Formats a cluster file. The same state always gives the same text.

use std::collections::BTreeSet;

use cli_client::quotas::{Limits, components};
use metadata::security::{ITERATIONS_MIN, Operation, QuotaEntity, ResourceType, WILDCARD};

use super::model::{ClusterSpec, TopicSpec, UserSpec};
use super::policies::write_policy;
use super::subjects::write_subject;
use super::yaml::scalar;
use crate::acl::args::format_operations;
use crate::acl::format::{AclGroupKey, group_operations, permission_name};
use crate::acl::pattern::type_name;

/// Returns the text of the file.
pub fn write(spec: &ClusterSpec) -> String {
    [
        spec.policies
            .as_ref()
            .filter(|all| !all.is_empty())
            .map(|all| section("policies", all.iter().map(write_policy))),
        spec.topics
            .as_ref()
            .map(|all| section("topics", all.iter().map(topic))),
        spec.subjects
            .as_ref()
            .filter(|all| !all.is_empty())
            .map(|all| section("subjects", all.iter().map(write_subject))),
        spec.users
            .as_ref()
            .map(|all| section("users", all.iter().map(user))),
        spec.acls
            .as_ref()
            .map(|all| section("acls", group_operations(all).into_iter().map(acl))),
        spec.quotas
            .as_ref()
            .map(|all| section("quotas", all.iter().map(quota))),
    ]
    .into_iter()
    .flatten()
    .collect()
}

fn section(name: &str, entries: impl Iterator<Item = Vec<String>>) -> String {
    let entries: String = entries
        .map(|lines| format!("\n  - {}", lines.join("\n    ")))
        .collect();
    format!("{name}:{}\n", if entries.is_empty() { " []" } else { &entries })
}

fn topic((name, topic): (&String, &TopicSpec)) -> Vec<String> {
    let mut lines = vec![format!("name: {}", scalar(name))];
    lines.extend(topic.partitions.map(|count| format!("partitions: {count}")));
    lines.extend(
        topic
            .replication_factor
            .map(|count| format!("replication-factor: {count}")),
    );
    lines.extend((!topic.configs.is_empty()).then(|| "configs:".to_owned()));
    lines.extend(
        topic
            .configs
            .iter()
            .map(|(key, value)| format!("  {key}: {}", scalar(value))),
    );
    lines
}

fn user((name, user): (&String, &UserSpec)) -> Vec<String> {
    let has_defaults = user
        .credentials
        .values()
        .all(|iterations| *iterations == ITERATIONS_MIN);
    let each = user.credentials.iter().map(|(mechanism, iterations)| {
        if has_defaults {
            mechanism.name().to_owned()
        } else {
            format!("{}: {iterations}", mechanism.name())
        }
    });
    let (open, close) = if has_defaults { ('[', ']') } else { ('{', '}') };
    let mut lines = vec![format!("name: {}", scalar(name))];
    lines.extend(literal_line(name));
    if !user.credentials.is_empty() {
        lines.push(format!(
            "mechanisms: {open}{}{close}",
            each.collect::<Vec<_>>().join(", ")
        ));
    }
    lines
}

fn acl((key, operations): (AclGroupKey, BTreeSet<Operation>)) -> Vec<String> {
    let operations = format_operations(&Vec::from_iter(operations)).replace(',', ", ");
    let resource = match key.resource.resource_type {
        ResourceType::Cluster => "true".to_owned(),
        _ => acl_name(&key.resource.text()),
    };
    let mut lines = vec![
        format!(
            "{}: {}",
            permission_name(key.permission),
            acl_name(&key.principal)
        ),
        format!("operations: [{operations}]"),
        format!("{}: {resource}", type_name(key.resource.resource_type)),
    ];
    lines.extend(
        key.resource
            .ends_like_a_prefix()
            .then(|| "literal: true".to_owned()),
    );
    lines.extend((key.host != WILDCARD).then(|| format!("from: {}", acl_name(&key.host))));
    lines
}

/// In brackets, a name is not split at its commas.
fn acl_name(name: &str) -> String {
    if name.contains([',', ';']) {
        format!("[{}]", scalar(name))
    } else {
        scalar(name)
    }
}

/// Without this line, a user name with the prefix of a principal is rejected as a mistake.
fn literal_line(user: &str) -> Option<String> {
    user.starts_with("User:").then(|| "literal: true".to_owned())
}

fn quota((entity, limits): (&QuotaEntity, &Limits)) -> Vec<String> {
    let parts = components(entity).map(|(kind, name)| match name {
        Some(name) => format!("{}: {}", kind.name(), scalar(name)),
        None => format!("default-{}: true", kind.name()),
    });
    // The largest byte rate is one above `i64::MAX` as a floating-point number; the cast brings it back.
    let limits = limits.iter().map(|(key, rate)| match key.integer_max() {
        Some(_) => format!("{}: {}", key.name(), rate.get() as i64),
        None => format!("{}: {}", key.name(), rate.get()),
    });
    let literal = components(entity)
        .filter(|(kind, _)| kind.name() == "user")
        .filter_map(|(_, name)| literal_line(name?));
    parts.chain(literal).chain(limits).collect()
}

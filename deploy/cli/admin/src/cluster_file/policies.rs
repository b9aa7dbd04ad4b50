//! The policies of a cluster file: their entries, and how a changed one affects the rest of the plan.

use cli_client::client::Client;
use cli_client::policies::{describe, evaluate};
use cli_io::error::CliError;
use config::policy_checker::{PolicyChecker, validate};
use config::{Scope, catalogue};
use metadata::diskless::DISKLESS_ENABLE;
use metadata::tiering::is_enabled;
use metadata::topic_policy::{Bounds, ConfigLimit, Policy};

use super::fields::{Fields, comma_list, integer};
use super::plan::Change;
use super::yaml::{Mistake, Node, scalar};
use crate::topic_policy::limits::{parse_config_limit, parse_count};
use crate::topic_policy::{parse_policy_principal, violation_lines};

const KEYS: [&str; 8] = [
    "name",
    "topic-prefix",
    "principal",
    "names",
    "partitions",
    "replication-factor",
    "total-partitions",
    "configs",
];

/// Parses an entry.
pub fn read_policy(entry: &Node) -> Result<(String, Policy), Mistake> {
    let fields = Fields::read(entry, &KEYS)?;
    let name = fields.require("name")?.text()?;
    let bounds = |key| {
        fields
            .get(key)
            .map_or(Ok(Bounds::default()), |node| node.parse(parse_count))
    };
    let mut policy = Policy {
        names: fields.text("names")?,
        partitions: bounds("partitions")?,
        replication_factor: bounds("replication-factor")?,
        total_partitions: fields
            .get("total-partitions")
            .map(|node| integer(node, 0, i64::MAX))
            .transpose()?,
        ..Policy::default()
    };
    if let Some(prefixes) = fields.get("topic-prefix") {
        policy.topic_prefixes = comma_list(prefixes, |prefix| Ok(prefix.to_owned()))?;
    }
    if let Some(principals) = fields.get("principal") {
        let parsed = principals
            .items()
            .iter()
            .map(|item| item.parse(parse_policy_principal));
        policy.principals = parsed.collect::<Result<_, _>>()?;
        if policy.principals.is_empty() {
            return Err(principals.mistake("the list is empty; omit the key for all principals"));
        }
    }
    for (key, node) in fields.entries_of("configs")? {
        let values = node
            .items()
            .iter()
            .map(Node::text)
            .collect::<Result<Vec<_>, _>>()?;
        let limit = parse_config_limit(&key, &values.join(",")).map_err(|reason| node.mistake(reason))?;
        policy.configs.insert(key, limit);
    }
    validate(&name, &policy).map_err(|reason| entry.mistake(reason))?;
    Ok((name, policy))
}

/// Returns the lines of an entry.
pub fn write_policy((name, policy): (&String, &Policy)) -> Vec<String> {
    let mut lines = vec![format!("name: {}", scalar(name))];
    for (key, value) in policy
        .settings()
        .into_iter()
        .filter(|(key, _)| KEYS.contains(key))
    {
        let value = match key {
            "topic-prefix" => list(&policy.topic_prefixes),
            "principal" => list(&policy.principals),
            _ => scalar(&value),
        };
        lines.push(format!("{key}: {value}"));
    }
    if !policy.configs.is_empty() {
        lines.push("configs:".to_owned());
    }
    lines.extend(policy.configs.iter().map(|(key, limit)| match limit {
        ConfigLimit::Range(bounds) => format!("  {key}: {}", scalar(&bounds.to_string())),
        ConfigLimit::OneOf(values) => format!("  {key}: {}", list(values)),
    }));
    lines
}

fn list(items: &[impl ToString]) -> String {
    format!(
        "[{}]",
        Vec::from_iter(items.iter().map(|item| scalar(&item.to_string()))).join(", ")
    )
}

fn new_policies(changes: &[Change]) -> impl Iterator<Item = (&String, &Policy)> {
    changes.iter().filter_map(|change| match change {
        Change::AlterPolicy { name, to, .. } => Some((name, to.as_deref()?)),
        _ => None,
    })
}

/// Lists the existing topics that break the policies that the plan sets.
///
/// # Errors
/// The broker does not report policies.
pub async fn existing_violations(client: &mut Client, changes: &[Change]) -> Result<Vec<String>, CliError> {
    let mut lines = Vec::new();
    for (name, policy) in new_policies(changes) {
        let view = evaluate(client, policy).await?;
        lines.extend(
            violation_lines(&view)
                .iter()
                .map(|line| format!("policy {name}: {line}")),
        );
    }
    Ok(lines)
}

/// Checks `total-partitions` for all changes together, because the cluster validates each on its own.
///
/// # Errors
/// The broker does not respond, or the changes exceed a total.
pub async fn check_totals(client: &mut Client, changes: &[Change]) -> Result<(), CliError> {
    let growth = Vec::from_iter(changes.iter().filter_map(|change| match change {
        Change::CreateTopic(topic, spec) => Some((topic, spec.partitions.unwrap_or(1))),
        Change::AddPartitions { topic, from, to } => Some((topic, to - from)),
        _ => None,
    }));
    if growth.is_empty() {
        return Ok(());
    }
    let mut views = describe(client).await?.unwrap_or_default();
    for change in changes {
        match change {
            Change::AlterPolicy {
                name,
                to: Some(policy),
                ..
            } => views.insert(name.clone(), evaluate(client, policy).await?),
            Change::AlterPolicy { name, .. } => views.remove(name),
            _ => continue,
        };
    }
    for (name, view) in views.iter().filter(|(_, view)| view.policy.principals.is_empty()) {
        let checker = PolicyChecker::new(&view.policy);
        let covered = growth.iter().filter(|(topic, _)| checker.covers(topic));
        let added = covered.map(|(_, count)| count.unsigned_abs() as usize).sum();
        if added > 0
            && let Err(rule) = checker.check_total(view.partitions as usize, added)
        {
            return Err(CliError::Failed(format!(
                "the file breaks policy {name:?}, so no change was made: {rule}"
            )));
        }
    }
    Ok(())
}

/// Returns true if the cluster has rejected a change under a policy that the plan replaces or deletes first.
pub fn is_outdated_rejection(changes: &[Change], reason: &str) -> bool {
    changes.iter().any(|change| matches!(change, Change::AlterPolicy { name, .. } if reason.contains(&format!("breaks policy {name:?}"))))
}

/// Checks the file's topics against the policies that the cluster does not have yet. Defaults, and whether a policy names
/// the caller, are known only to the cluster.
pub fn conflicts(changes: &[Change]) -> Vec<String> {
    let mut conflicts = Vec::new();
    for (name, policy) in new_policies(changes).filter(|(_, policy)| policy.principals.is_empty()) {
        let checker = PolicyChecker::new(policy);
        let checked = changes.iter().filter_map(|change| check(&checker, change));
        for (topic, results) in checked.filter(|(topic, _)| checker.covers(topic)) {
            let broken = results.into_iter().filter_map(Result::err);
            conflicts.extend(broken.map(|rule| format!("topic {topic} breaks policy {name:?}: {rule}")));
        }
    }
    conflicts
}

fn check<'a>(
    checker: &PolicyChecker<'_>,
    change: &'a Change,
) -> Option<(&'a String, Vec<Result<(), String>>)> {
    let count = |number: i32| usize::try_from(number).unwrap_or(0);
    let config = |key: &str, text: &str| {
        Some(checker.check_config(key, &catalogue().find(Scope::Topic, key)?.parse(text).ok()?))
    };
    Some(match change {
        Change::CreateTopic(topic, spec) => {
            let mut results = vec![checker.check_name(topic)];
            results.extend(
                spec.partitions
                    .map(|partitions| checker.check_partitions(count(partitions))),
            );
            if let Some(factor) = spec.replication_factor
                && !is_enabled(&spec.configs, DISKLESS_ENABLE)
            {
                results.push(checker.check_replication_factor(count(factor.into())));
            }
            results.extend(spec.configs.iter().filter_map(|(key, value)| config(key, value)));
            (topic, results)
        }
        Change::AddPartitions { topic, to, .. } => (topic, vec![checker.check_growth(count(*to))]),
        Change::AlterConfigs(topic, configs) => (
            topic,
            configs
                .iter()
                .filter_map(|(key, (_, value))| config(key, value.as_ref()?))
                .collect(),
        ),
        _ => return None,
    })
}

//! Rejects a policy that is malformed, limits nothing, or that no topic could satisfy.

use metadata::topic_policy::{Bounds, ConfigLimit, Policy};

use super::configs::is_in_range;
use crate::java_regex::FullMatch;
use crate::{Scope, catalogue};

const NAME_BYTES_MAX: usize = 64;
const PATTERN_BYTES_MAX: usize = 1024;
/// The limit for all settings together, which also keeps an error message within the protocol's limit.
const POLICY_BYTES_MAX: usize = 16 << 10;

/// Validates a policy.
///
/// # Errors
/// The first mistake.
pub fn validate(name: &str, policy: &Policy) -> Result<(), String> {
    if !is_name(name) || name.len() > NAME_BYTES_MAX {
        return Err(format!(
            "the name of a policy has 1 to {NAME_BYTES_MAX} letters, digits, '.', '_' and '-'"
        ));
    }
    if policy.to_string().len() > POLICY_BYTES_MAX {
        return Err(format!(
            "a policy may have up to {POLICY_BYTES_MAX} bytes; split it"
        ));
    }
    validate_scope(policy)?;
    if let Some(pattern) = &policy.names {
        if pattern.is_empty() || pattern.len() > PATTERN_BYTES_MAX {
            return Err(format!(
                "names: the pattern must have 1 to {PATTERN_BYTES_MAX} bytes"
            ));
        }
        FullMatch::parse(pattern).map_err(|reason| format!("names: {reason}"))?;
    }
    for (rule, bounds) in [
        ("partitions", policy.partitions),
        ("replication-factor", policy.replication_factor),
    ] {
        if bounds.min.into_iter().chain(bounds.max).any(|end| end < 1) {
            return Err(format!("{rule}: a limit must be 1 or more"));
        }
        validate_order(rule, bounds)?;
    }
    if policy.total_partitions.is_some_and(i64::is_negative) {
        return Err("total-partitions must be 0 or more".to_owned());
    }
    policy
        .configs
        .iter()
        .try_for_each(|(key, limit)| validate_config(key, limit))
}

fn is_name(text: &str) -> bool {
    !text.is_empty()
        && text
            .chars()
            .all(|ch| ch.is_ascii_alphanumeric() || "._-".contains(ch))
}

fn validate_scope(policy: &Policy) -> Result<(), String> {
    if let Some(prefix) = policy.topic_prefixes.iter().find(|prefix| !is_name(prefix)) {
        return Err(format!(
            "topic-prefix {prefix:?} is not the start of a topic name; write it without wildcards, or omit it for all topics"
        ));
    }
    if let Some(principal) = policy
        .principals
        .iter()
        .find(|principal| principal.kind != "User" || principal.name.ends_with('*'))
    {
        return Err(format!(
            "{:?} is not a principal; write User:NAME without wildcards, or omit it for all principals",
            principal.to_string()
        ));
    }
    if policy.total_partitions.is_some() && !policy.has_topics() {
        return Err("topics have no owner, so total-partitions needs topic-prefix or names to find those of a principal".to_owned());
    }
    let limits = Policy {
        topic_prefixes: Vec::new(),
        principals: Vec::new(),
        ..policy.clone()
    };
    if limits == Policy::default() {
        return Err("the policy has no limit; set names, partitions, replication-factor, total-partitions or a config".to_owned());
    }
    Ok(())
}

fn validate_order(rule: &str, bounds: Bounds) -> Result<(), String> {
    if bounds.min.is_some_and(|min| !is_in_range(rule, bounds, min)) {
        return Err(format!("{rule}: the range {bounds} is empty"));
    }
    Ok(())
}

fn validate_config(name: &str, limit: &ConfigLimit) -> Result<(), String> {
    let key = catalogue()
        .find(Scope::Topic, name)
        .ok_or_else(|| format!("unknown topic config {name:?}"))?;
    let values = match limit {
        ConfigLimit::OneOf(values) => values.clone(),
        ConfigLimit::Range(bounds) => {
            validate_order(name, *bounds)?;
            bounds.min.iter().chain(&bounds.max).map(i64::to_string).collect()
        }
    };
    if values.is_empty() {
        return Err(format!("{name}: the limit is empty"));
    }
    for value in values {
        key.parse(&value).map_err(|error| error.to_string())?;
    }
    Ok(())
}

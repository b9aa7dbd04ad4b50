//! Maps environment variables to configuration keys.

use crate::catalogue::{Scope, catalogue};
use crate::error::ConfigWarning;
use crate::listener_keys::{LISTENER_PREFIX, is_listener_scoped};
use crate::properties::{Properties, ValueOrigin};
use crate::sasl::SaslMechanism;
use crate::typo_hints::is_env_var_set;

const ENV_PREFIX: &str = "MILLRACE_CONF_";

/// The prefixes with which Bitnami's image and the Apache Kafka image read keys.
pub(crate) const KAFKA_PREFIXES: [&str; 2] = ["KAFKA_CFG_", "KAFKA_"];

/// Sets the keys of the `MILLRACE_CONF_` variables. A variable that has no key keeps its name.
pub(crate) fn insert_variables(properties: &mut Properties, env: &[(String, String)], listeners: &[String]) {
    for (name, value) in env.iter().filter(|(name, value)| is_env_var_set(name, value)) {
        if let Some(rest) = name.strip_prefix(ENV_PREFIX) {
            let key = variable_key(rest, listeners);
            properties.insert(key.as_ref().unwrap_or(name), value, ValueOrigin::Environment);
        }
    }
}

/// Returns a warning for each variable that names a key with a prefix that nodes do not read.
pub(crate) fn foreign_variable_warnings(env: &[(String, String)]) -> impl Iterator<Item = ConfigWarning> {
    let names_key = |name: &str| {
        let mut prefixes = KAFKA_PREFIXES.iter().chain(&["MILLRACE_"]);
        prefixes.any(|prefix| {
            name.strip_prefix(prefix)
                .is_some_and(|rest| variable_key(rest, &[]).is_some())
        })
    };
    let foreign = env
        .iter()
        .filter(move |(name, value)| is_env_var_set(name, value) && names_key(name));
    foreign.map(|(name, _)| ConfigWarning {
        key: name.clone(),
        hint: Some(
            "this variable has no effect, because nodes read only variables that start with MILLRACE_CONF_; \
             rename it, or convert the environment with `millrace config import --env`",
        ),
    })
}

/// Returns the key of a variable whose prefix was removed. A variable cannot contain the `-` of a listener name, so the
/// name is looked up in `listeners`.
pub(crate) fn variable_key(variable: &str, listeners: &[String]) -> Option<String> {
    let dotted = |text: &str| text.to_ascii_lowercase().replace('_', ".");
    let find = |text: &str| Some(catalogue().find(Scope::Node, &dotted(text))?.name);
    if find(variable).is_some() || variable.starts_with("CONFIG_PROVIDERS_") {
        return Some(dotted(variable));
    }
    // A per-listener variable is recognised by the key at its end.
    let rest = variable.strip_prefix("LISTENER_NAME_")?;
    let mut splits = rest.match_indices('_');
    let (scope, key) = splits.find_map(|(at, _)| Some((&rest[..at], find(&rest[at + 1..])?)))?;
    Some(format!(
        "{LISTENER_PREFIX}{}.{key}",
        listener_scope(scope, key, listeners)
    ))
}

/// Maps the middle part of a variable to a listener name, followed by the SASL mechanism if it has one.
fn listener_scope(scope: &str, key: &str, listeners: &[String]) -> String {
    let scope = normalize(scope);
    let is_sasl_key = |mechanism: &SaslMechanism| {
        let key = catalogue().find(Scope::Node, key);
        key.is_some_and(|key| is_listener_scoped(key, Some(*mechanism)))
    };
    let declared = |name: &str| {
        let exact = listeners.iter().find(|listener| *listener == name);
        exact.or_else(|| listeners.iter().find(|listener| normalize(listener) == name))
    };
    let listener = |name: &str| declared(name).map_or(name, String::as_str).to_owned();
    let ends_with = |mechanism: SaslMechanism| {
        let name = scope
            .strip_suffix(&normalize(mechanism.name()))?
            .strip_suffix('_')?;
        Some(format!("{}.{}", listener(name), mechanism.name()))
    };
    let narrowed = SaslMechanism::ALL
        .into_iter()
        .filter(is_sasl_key)
        .find_map(ends_with);
    narrowed.unwrap_or_else(|| listener(&scope)).to_ascii_lowercase()
}

/// Replaces each run of `_` and `-` with one `_`. Kafka's images write `_` as `__` and `-` as `___`.
fn normalize(name: &str) -> String {
    let words: Vec<&str> = name.split(['_', '-']).filter(|word| !word.is_empty()).collect();
    words.join("_")
}

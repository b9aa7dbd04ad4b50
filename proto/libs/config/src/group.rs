//! Validation and description of group and client metrics configuration (R4.1, R4.23).

use crate::catalogue::{Key, Scope, catalogue};
use crate::describe::{
    ConfigDescription, ConfigLayer, ConfigLayers, ConfigSource, Synonym, broker_synonyms, static_value,
};
use crate::error::{ConfigError, ConfigErrorKind};
use crate::node::NodeConfig;
use crate::typed_key::{GroupKey, group_keys};
use crate::value::Value;

/// The client attributes on which a subscription can match.
const MATCH_SELECTORS: [&str; 6] = [
    "client_id",
    "client_instance_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// The reason why a subscription is rejected. Each variant maps to its own Kafka error code.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SubscriptionRefusal {
    /// The key is unknown, or the interval is out of range.
    Request(ConfigError),
    /// The value cannot be parsed.
    Config(ConfigError),
}

fn find_key(scope: Scope, name: &str) -> Result<&'static Key, ConfigError> {
    catalogue().find(scope, name).ok_or_else(|| {
        let suggestion = catalogue().nearest(scope, name);
        let allowed = suggestion.map_or("`millrace keys` lists the valid keys".to_owned(), |suggestion| {
            format!("did you mean {suggestion}?")
        });
        ConfigError::new(name, None, ConfigErrorKind::UnknownKey, allowed)
    })
}

/// Validates a group's overrides, including the node's bounds for all groups.
///
/// # Errors
/// The first invalid value.
pub fn validate_group(overrides: &dyn ConfigLayer, node: &NodeConfig) -> Result<(), ConfigError> {
    for (name, text) in overrides.pairs() {
        let key = find_key(Scope::Group, name)?;
        let Value::Integer(number) = key.parse(text)? else {
            continue;
        };
        let bound = |which: &str| {
            let (protocol, rest) = name.split_once('.')?;
            let rest = rest.strip_prefix("num.").unwrap_or(rest);
            let bound = catalogue().find(Scope::Node, &format!("group.{protocol}.{which}.{rest}"))?;
            Some((bound.name, static_value(bound, node).integer()?))
        };
        let too_low = bound("min")
            .filter(|(_, min)| number < *min)
            .map(|bound| ("least", bound));
        let too_high = bound("max")
            .filter(|(_, max)| number > *max)
            .map(|bound| ("most", bound));
        if let Some((side, (name, bound))) = too_low.or(too_high) {
            return Err(key.error(
                text,
                ConfigErrorKind::OutOfRange,
                format!("must be at {side} {bound}, the limit set by {name}"),
            ));
        }
    }
    for (heartbeat, session) in [
        (
            group_keys::CONSUMER_HEARTBEAT_INTERVAL_MS,
            group_keys::CONSUMER_SESSION_TIMEOUT_MS,
        ),
        (
            group_keys::SHARE_HEARTBEAT_INTERVAL_MS,
            group_keys::SHARE_SESSION_TIMEOUT_MS,
        ),
        (
            group_keys::STREAMS_HEARTBEAT_INTERVAL_MS,
            group_keys::STREAMS_SESSION_TIMEOUT_MS,
        ),
    ] {
        let millis = |key: GroupKey<i64>| {
            let own = overrides.raw_value(key.name).and_then(|text| key.parse(text));
            own.unwrap_or_else(|| key.value_or_default(node.provided_value(&format!("group.{key}")).cloned()))
        };
        if millis(session) <= millis(heartbeat) {
            let allowed = format!("must be less than {session}, which is {}", millis(session));
            return Err(heartbeat.conflict(&millis(heartbeat).to_string(), allowed));
        }
    }
    Ok(())
}

/// Validates a subscription, except for the syntax of its [`match_patterns`].
///
/// # Errors
/// The first invalid value.
pub fn validate_subscription(overrides: &dyn ConfigLayer) -> Result<(), SubscriptionRefusal> {
    use SubscriptionRefusal::{Config, Request};
    for (name, text) in overrides.pairs() {
        let key = find_key(Scope::ClientMetrics, name).map_err(Request)?;
        let reject = |allowed: String| key.error(text, ConfigErrorKind::OutOfRange, allowed);
        let is_pair = |item: &String| {
            item.split_once('=')
                .is_some_and(|(by, _)| MATCH_SELECTORS.contains(&by.trim()))
        };
        match key.parse(text).map_err(Config)? {
            Value::Integer(interval) if !(100..=3_600_000).contains(&interval) => {
                return Err(Request(reject(
                    "must be an integer from 100 to 3600000".to_owned(),
                )));
            }
            Value::List(items) if name == "match" && !items.iter().all(is_pair) => {
                return Err(Config(reject(format!(
                    "must be a list of NAME=PATTERN, where NAME is one of {}",
                    MATCH_SELECTORS.join(", ")
                ))));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Returns the regular expressions in a subscription's `match` value.
pub fn match_patterns<'a>(key: &str, text: &'a str) -> impl Iterator<Item = &'a str> {
    let items = (key == "match").then(|| text.split(',')).into_iter().flatten();
    items.filter_map(|item| Some(item.split_once('=')?.1.trim()))
}

/// Describes every key of a group, sorted by name. A key without an override inherits the broker's key for all groups.
pub fn describe_group(overrides: &dyn ConfigLayer, broker: &ConfigLayers<'_>) -> Vec<ConfigDescription> {
    let listed = catalogue()
        .keys(Scope::Group)
        .filter(|key| !key.internal || overrides.raw_value(key.name).is_some());
    let described = listed.map(|key| {
        let broker_key = key
            .synonyms
            .first()
            .and_then(|(name, _)| catalogue().find(Scope::Node, name));
        let mut inherited = broker_key
            .map(|broker_key| broker_synonyms(broker_key, broker))
            .unwrap_or_default();
        if inherited.is_empty() {
            inherited.push(Synonym {
                name: broker_key.unwrap_or(key).name.to_owned(),
                value: key.default_value().text(),
                source: ConfigSource::Default,
            });
        }
        describe_group_key(key, overrides, ConfigSource::Group, inherited)
    });
    described.collect()
}

/// Describes every key of a subscription, sorted by name.
pub fn describe_subscription(overrides: &dyn ConfigLayer) -> Vec<ConfigDescription> {
    let keys = catalogue().keys(Scope::ClientMetrics);
    keys.map(|key| describe_group_key(key, overrides, ConfigSource::ClientMetrics, Vec::new()))
        .collect()
}

fn describe_group_key(
    key: &Key,
    overrides: &dyn ConfigLayer,
    source: ConfigSource,
    inherited: Vec<Synonym>,
) -> ConfigDescription {
    let provided = overrides.raw_value(key.name).map(|text| Synonym {
        name: key.name.to_owned(),
        value: key
            .parse(text)
            .map_or(Some(text.to_owned()), |value| value.text()),
        source,
    });
    let synonyms: Vec<Synonym> = provided.into_iter().chain(inherited).collect();
    let value = synonyms
        .first()
        .map_or_else(|| key.default_value().text(), |first| first.value.clone());
    ConfigDescription {
        name: key.name.to_owned(),
        raw_value: value.clone(),
        value,
        source: synonyms
            .first()
            .map_or(ConfigSource::Default, |first| first.source),
        sensitive: false,
        read_only: false,
        value_type: Some(key.value_type),
        synonyms,
        documentation: key.documentation(),
    }
}

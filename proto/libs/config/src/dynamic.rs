//! Validation of dynamic broker configuration, per broker or cluster-wide (R4.2).

use metadata::balancer;
use metadata::record::ConfigResource;

use crate::catalogue::{Key, KeyState, Scope, UpdateMode, catalogue};
use crate::error::{ConfigError, ConfigErrorKind};
use crate::key_errors::{is_safe_value, unsupported_error};
use crate::listener_keys::{
    LISTENER_LIMITS, is_listener_scoped, split_listener_prefix, split_mechanism_prefix,
};
use crate::per_ip_limits::parse_per_ip_limits;
use crate::sasl::SaslMechanism;
use crate::skip_offsets::SkipOffsets;
use crate::typed_key::keys;

/// Keys that are dynamic in Kafka but that Millrace reads only at startup.
const STATIC_ONLY: [&str; 4] = [
    "config.providers",
    "listeners",
    "listener.security.protocol.map",
    "sasl.mechanism.inter.broker.protocol",
];

const RESTART_REQUIRED: &str =
    "this key is read only at broker startup: set it in the configuration file and restart the broker";

/// Keys that may be 0 in a file, but must be at least 1 when set dynamically, as in Kafka.
const AT_LEAST_ONE: [&str; 3] = [
    "max.connections",
    "max.connections.per.ip",
    "max.connection.creation.rate",
];

/// Validates a per-broker or cluster-wide override. An unknown key is accepted: it is stored as sensitive and has no
/// effect.
///
/// # Errors
/// The key is not dynamic for this resource, or the value is invalid.
pub fn validate_override(resource: &ConfigResource, name: &str, text: &str) -> Result<(), ConfigError> {
    let (mechanism, listener_key) = match split_listener_prefix(name) {
        Some((_, inner)) => split_mechanism_prefix(inner),
        None => (None, name),
    };
    let Some(key) = catalogue().find(Scope::Node, listener_key) else {
        return Ok(());
    };
    if let Some(reason) = listener_refusal(key, mechanism) {
        return Err(ConfigError {
            key: name.to_owned(),
            ..key.error(text, ConfigErrorKind::OutOfRange, reason)
        });
    }
    if listener_key != name {
        let checked = match key.state {
            KeyState::Supported if !is_listener_limit(key, mechanism) => {
                let allowed = format!("this key cannot be set per listener: set it as {}", key.name);
                Err(key.error(text, ConfigErrorKind::OutOfRange, allowed))
            }
            KeyState::Supported | KeyState::Rejected => validate_value(key, text),
            KeyState::Ignored => Ok(()),
        };
        return checked.map_err(|error| ConfigError {
            key: name.to_owned(),
            ..error
        });
    }
    if let Some(reason) = resource_refusal(resource, key) {
        return Err(key.error(text, ConfigErrorKind::OutOfRange, reason));
    }
    validate_value(key, text)
}

/// Returns true if the key, without a listener's prefix, can be overridden for this resource.
pub(crate) fn accepts_override(resource: &ConfigResource, key: &Key) -> bool {
    listener_refusal(key, None).is_none() && resource_refusal(resource, key).is_none()
}

/// Returns why a key that configures listeners cannot be overridden.
fn listener_refusal(key: &Key, mechanism: Option<SaslMechanism>) -> Option<&'static str> {
    if key.name.starts_with("ssl.") && key.state == KeyState::Supported {
        return Some(
            "this key is read only at broker startup; a file that it names is reloaded automatically when replaced",
        );
    }
    if is_listener_scoped(key, mechanism) && !is_listener_limit(key, mechanism) {
        return Some(RESTART_REQUIRED);
    }
    None
}

fn is_listener_limit(key: &Key, mechanism: Option<SaslMechanism>) -> bool {
    mechanism.is_none() && LISTENER_LIMITS.contains(&key.name)
}

/// Returns why a key cannot be overridden for this resource.
fn resource_refusal(resource: &ConfigResource, key: &Key) -> Option<&'static str> {
    let is_cluster_wide = *resource == ConfigResource::ClusterDefault;
    if key.update == UpdateMode::ReadOnly || STATIC_ONLY.contains(&key.name) {
        return Some(RESTART_REQUIRED);
    }
    if key.name.starts_with(balancer::KEY_PREFIX) && !is_cluster_wide {
        return Some("this key can be set only as a cluster-wide default, not for a single broker");
    }
    if key.update == UpdateMode::PerBroker && is_cluster_wide {
        return Some("this key can be set only for a single broker, not as a cluster-wide default");
    }
    None
}

/// Returns true if the value of an override must be hidden, because its key is sensitive or unknown (R4.17).
pub fn is_secret(resource: &ConfigResource, name: &str) -> bool {
    let scope = match resource {
        ConfigResource::Topic(_) => Scope::Topic,
        ConfigResource::Broker(_) | ConfigResource::ClusterDefault => Scope::Node,
        ConfigResource::Group(_) => Scope::Group,
        ConfigResource::ClientMetrics(_) => Scope::ClientMetrics,
    };
    catalogue().find(scope, name).is_none_or(|key| key.sensitive)
}

fn validate_value(key: &Key, text: &str) -> Result<(), ConfigError> {
    let value = key.parse(text)?;
    if key.state == KeyState::Rejected && !is_safe_value(key, &value) {
        return Err(unsupported_error(key, text));
    }
    if AT_LEAST_ONE.contains(&key.name) && value.integer().is_some_and(|number| number < 1) {
        let allowed = "must be an integer of 1 or more";
        return Err(key.error(text, ConfigErrorKind::OutOfRange, allowed));
    }
    match key.name {
        SkipOffsets::KEY => SkipOffsets::parse(text).map(|_| ()),
        key if key == keys::MAX_CONNECTIONS_PER_IP_OVERRIDES.name => parse_per_ip_limits(text).map(|_| ()),
        _ => Ok(()),
    }
}

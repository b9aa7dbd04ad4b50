//! The errors for keys that are unknown, misplaced or not supported.

use crate::catalogue::{Key, Scope, catalogue};
use crate::error::{ConfigError, ConfigErrorKind};
use crate::keys::SASL_JAAS_CONFIG;
use crate::listener_keys::LISTENER_PREFIX;
use crate::value::{Value, ValueType};

/// Builds the error for a key that does not exist. Its value may be a secret, and is shown only if the key resembles
/// one that is not sensitive.
pub(crate) fn unknown_key_error(name: &str, text: &str) -> ConfigError {
    let suggestion = catalogue().nearest(Scope::Node, name);
    let similar_key = suggestion.and_then(|suggestion| catalogue().find(Scope::Node, suggestion));
    let display_value = similar_key.is_some_and(|key| !key.sensitive).then_some(text);
    let allowed = suggestion.map_or_else(
        || "neither Kafka nor Millrace has this key; `millrace keys` lists the valid keys".to_owned(),
        |suggestion| format!("did you mean {suggestion}?"),
    );
    ConfigError::new(name, display_value, ConfigErrorKind::UnknownKey, allowed)
}

/// Builds the error for a per-listener SASL key that is unknown or cannot be set per listener.
pub(crate) fn misplaced_key_error(name: &str, key: Option<&Key>) -> ConfigError {
    let (problem, allowed) = match key {
        Some(key) => (
            ConfigErrorKind::Conflict,
            format!(
                "this key cannot be set per listener or mechanism: set it as {}",
                key.name
            ),
        ),
        None => (
            ConfigErrorKind::UnknownKey,
            format!(
                "per-listener SASL keys have the form {LISTENER_PREFIX}NAME.MECHANISM.{SASL_JAAS_CONFIG}"
            ),
        ),
    };
    ConfigError::new(name, None, problem, allowed)
}

/// Explains why a key is rejected and what to do instead.
pub(crate) fn unsupported_hint(key: &str) -> &'static str {
    match key {
        "create.topic.policy.class.name" | "alter.config.policy.class.name" => {
            "Java policy classes cannot run here; remove the key, and declare their rules with `millrace policy set`"
        }
        _ if key.starts_with("sasl.oauthbearer.assertion.") => {
            "requesting tokens with an assertion is not supported; remove the key, and set \
             sasl.oauthbearer.client.credentials.client.id"
        }
        _ => "Millrace does not support this feature and cannot safely ignore it; remove the key",
    }
}

/// Returns true if a rejected key has the value that leaves its feature off.
pub(crate) fn is_safe_value(key: &Key, value: &Value) -> bool {
    key.safe_value
        .and_then(|text| key.value_type.parse(text))
        .as_ref()
        == Some(value)
}

pub(crate) fn unsupported_error(key: &Key, text: &str) -> ConfigError {
    let or_empty = |text: &str| {
        if text.is_empty() {
            "empty".to_owned()
        } else {
            text.to_owned()
        }
    };
    let allowed = key.safe_value.map_or_else(
        || unsupported_hint(key.name).to_owned(),
        |safe_value| {
            format!(
                "Millrace does not support this feature and cannot safely ignore it; the value must be {}",
                or_empty(safe_value)
            )
        },
    );
    let display_value = if key.value_type == ValueType::Password {
        ""
    } else {
        text
    };
    key.error(display_value, ConfigErrorKind::Unsupported, allowed)
}

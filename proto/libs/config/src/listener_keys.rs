//! Keys that apply to one listener, or to one SASL mechanism of a listener: `listener.name.NAME[.MECHANISM].KEY`.

use crate::catalogue::{Key, KeyState, Scope, catalogue};
use crate::keys::{CONNECTIONS_MAX_REAUTH_MS, SASL_ENABLED_MECHANISMS};
use crate::sasl::SaslMechanism;

/// The connection limits that a listener can have of its own. They can change while the broker runs.
pub(crate) const LISTENER_LIMITS: [&str; 2] = ["max.connections", "max.connection.creation.rate"];

pub(crate) const LISTENER_PREFIX: &str = "listener.name.";

/// Splits a per-listener key into the listener name and the rest.
pub(crate) fn split_listener_prefix(name: &str) -> Option<(&str, &str)> {
    name.strip_prefix(LISTENER_PREFIX)?.split_once('.')
}

/// Splits off the SASL mechanism prefix of a per-listener key, if it has one.
pub(crate) fn split_mechanism_prefix(inner: &str) -> (Option<SaslMechanism>, &str) {
    let split = inner.split_once('.').and_then(|(first, key)| {
        let mechanism = SaslMechanism::from_name(&first.to_ascii_uppercase())?;
        Some((Some(mechanism), key))
    });
    split.unwrap_or((None, inner))
}

/// Returns true if a key can be set per listener or, given a mechanism, per SASL mechanism.
pub(crate) fn is_listener_scoped(key: &Key, mechanism: Option<SaslMechanism>) -> bool {
    const LISTENER_WIDE_KEYS: [&str; 2] = [SASL_ENABLED_MECHANISMS.name, "sasl.server.max.receive.size"];
    let is_sasl_key = key.name == CONNECTIONS_MAX_REAUTH_MS.name
        || key.name.starts_with("sasl.") && !key.name.starts_with("sasl.mechanism.");
    key.state == KeyState::Supported
        && match mechanism {
            Some(_) => is_sasl_key && !LISTENER_WIDE_KEYS.contains(&key.name),
            None => is_sasl_key || key.name.starts_with("ssl.") || LISTENER_LIMITS.contains(&key.name),
        }
}

/// Returns the definition of a node key, which may have a listener prefix.
pub(crate) fn find_node_key(name: &str) -> Option<&'static Key> {
    let unprefixed = split_listener_prefix(name).map_or(name, |(_, inner)| split_mechanism_prefix(inner).1);
    catalogue().find(Scope::Node, unprefixed)
}

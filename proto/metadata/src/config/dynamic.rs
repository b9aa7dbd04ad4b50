//! Whether a broker's key can be given a value while brokers run, for one of them or for all (R4.2).

use super::by_address::{self, connections_by_address};
use super::catalogue::{Key, Scope, State, Update, catalogue};
use super::error::{ConfigError, Problem};
use super::node::{is_of_listeners, of_one_listener, of_one_mechanism, promises_nothing, refused_protection};
use crate::record::ConfigResource;

/// Keys that Kafka takes up at run time and that are only read at the start here.
const READ_AT_START: [&str; 2] = ["listeners", "listener.security.protocol.map"];

/// Keys that a file may set to 0 and that can only be lowered to this while brokers run, as in Kafka.
const AT_LEAST_ONE: [&str; 3] = [
    "max.connections",
    "max.connections.per.ip",
    "max.connection.creation.rate",
];

/// Whether `text` can be given to a key of brokers, for one broker or for all of them. A key that no catalogue knows
/// can: it is kept, as a secret, and does nothing.
///
/// # Errors
/// What is wrong with it.
pub fn validate_override(resource: &ConfigResource, name: &str, text: &str) -> Result<(), ConfigError> {
    let (mechanism, of_listener) = match of_one_listener(name) {
        Some((_, inner)) => of_one_mechanism(inner),
        None => (None, name),
    };
    let Some(key) = catalogue().find(Scope::Node, of_listener) else {
        return Ok(());
    };
    if key.name.starts_with("ssl.") && key.state == State::Served {
        let allowed = "it is read when a broker starts, and a file that it names is taken by itself when it is replaced";
        return Err(ConfigError {
            key: name.to_owned(),
            ..key.refused(text, Problem::OutOfRange, allowed)
        });
    }
    const AT_START: &str = "it is read when a broker starts: set it in the file and restart";
    let is_taken_up = key.name == "max.connection.creation.rate";
    if is_of_listeners(key, mechanism) && !is_taken_up {
        return Err(ConfigError {
            key: name.to_owned(),
            ..key.refused(text, Problem::OutOfRange, AT_START)
        });
    }
    if of_listener != name {
        let checked = match is_taken_up {
            true => value_is_right(key, text),
            false => Ok(()),
        };
        return checked.map_err(|error| ConfigError {
            key: name.to_owned(),
            ..error
        });
    }
    let refused = |allowed: &str| Err(key.refused(text, Problem::OutOfRange, allowed));
    if key.update == Update::ReadOnly || READ_AT_START.contains(&name) {
        return refused(AT_START);
    }
    if key.update == Update::PerBroker && *resource == ConfigResource::ClusterDefault {
        return refused("it can be set for one broker at a time only");
    }
    value_is_right(key, text)
}

/// Whether the value of an override is never shown: its key says so, or no catalogue knows it (R4.17).
pub fn is_secret(resource: &ConfigResource, name: &str) -> bool {
    let scope = match resource {
        ConfigResource::Topic(_) => Scope::Topic,
        ConfigResource::Broker(_) | ConfigResource::ClusterDefault => Scope::Node,
        ConfigResource::Group(_) => Scope::Group,
        ConfigResource::ClientMetrics(_) => Scope::ClientMetrics,
    };
    catalogue().find(scope, name).is_none_or(|key| key.sensitive)
}

fn value_is_right(key: &Key, text: &str) -> Result<(), ConfigError> {
    let value = key.read(text)?;
    if key.state == State::Protection && !promises_nothing(key, &value) {
        return Err(refused_protection(key, text));
    }
    if AT_LEAST_ONE.contains(&key.name) && value.integer().is_some_and(|number| number < 1) {
        let allowed = "a whole number of 1 or more";
        return Err(key.refused(text, Problem::OutOfRange, allowed));
    }
    match key.name {
        by_address::KEY => connections_by_address(text).map(|_| ()),
        _ => Ok(()),
    }
}

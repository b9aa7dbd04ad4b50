//! Whether the configuration given for a topic can be taken (R2.3, R4.14).

use std::collections::BTreeMap;
use std::fmt;

use super::catalogue::{KeyState, Scope, catalogue};
use super::describe::{ConfigLayers, topic_value};
use super::error::ConfigError;
use super::node::{NodeConfig, is_safe_value, unsupported_error};

/// Why the configuration of a topic is refused. Each is INVALID_CONFIG on the wire, with the display as message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TopicConfigRefusal {
    /// Keys without a value.
    MissingValue(Vec<String>),
    /// No topic has this key.
    UnknownKey(String),
    /// The value is of a wrong type, out of range, or promises something that is not given yet.
    InvalidValue(ConfigError),
    /// Two keys, each good by itself, are at odds.
    Conflict {
        /// The key that must be the lesser.
        min_key: &'static str,
        /// Its value.
        min_value: i64,
        /// The key that must be the greater.
        max_key: &'static str,
        /// Its value.
        max_value: i64,
    },
}

impl fmt::Display for TopicConfigRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MissingValue(keys) => write!(f, "a topic configuration needs a value: {}", keys.join(", ")),
            Self::UnknownKey(key) => write!(f, "unknown topic configuration: {}", key.escape_debug()),
            Self::InvalidValue(error) => error.fmt(f),
            Self::Conflict {
                min_key,
                min_value,
                max_key,
                max_value,
            } => {
                write!(
                    f,
                    "{min_key}={min_value}: must not be more than {max_key}, which is {max_value}"
                )
            }
        }
    }
}

impl std::error::Error for TopicConfigRefusal {}

/// The overrides that a topic gets, as they were written. A key given twice has its last value; `node` is the
/// file of the node that decides, for keys that are at odds only together with a default.
///
/// # Errors
/// The first thing that refuses the topic.
pub fn validate_topic(
    provided: &[(String, Option<String>)],
    node: &NodeConfig,
) -> Result<BTreeMap<String, String>, TopicConfigRefusal> {
    let empty: Vec<String> = provided
        .iter()
        .filter(|pair| pair.1.is_none())
        .map(|pair| pair.0.clone())
        .collect();
    if !empty.is_empty() {
        return Err(TopicConfigRefusal::MissingValue(empty));
    }
    let value = |pair: &(String, Option<String>)| Some((pair.0.clone(), pair.1.clone()?));
    let overrides: BTreeMap<String, String> = provided.iter().filter_map(value).collect();
    for (name, text) in &overrides {
        let key = catalogue().find(Scope::Topic, name);
        let key = key.ok_or_else(|| TopicConfigRefusal::UnknownKey(name.clone()))?;
        let value = key.parse(text).map_err(TopicConfigRefusal::InvalidValue)?;
        if key.state == KeyState::Rejected && !is_safe_value(key, &value) {
            return Err(TopicConfigRefusal::InvalidValue(unsupported_error(key, text)));
        }
    }
    let layers = ConfigLayers {
        topic: &overrides,
        node_dynamic: &(),
        cluster: &(),
        node,
    };
    check_at_most(&layers, "min.compaction.lag.ms", "max.compaction.lag.ms")?;
    Ok(overrides)
}

fn check_at_most(
    layers: &ConfigLayers<'_>,
    min_key: &'static str,
    max_key: &'static str,
) -> Result<(), TopicConfigRefusal> {
    let value = |name| {
        let key = catalogue()
            .find(Scope::Topic, name)
            .expect("the key is in the catalogue");
        topic_value(key, layers).integer().expect("the key is an integer")
    };
    let (min_value, max_value) = (value(min_key), value(max_key));
    if min_value <= max_value {
        return Ok(());
    }
    Err(TopicConfigRefusal::Conflict {
        min_key,
        min_value,
        max_key,
        max_value,
    })
}

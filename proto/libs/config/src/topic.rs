//! Validation of topic configuration (R2.3, R4.14).

use std::collections::BTreeMap;
use std::fmt;

use crate::catalogue::{Scope, catalogue};
use crate::describe::ConfigLayers;
use crate::error::ConfigError;
use crate::node::NodeConfig;
use crate::tiering::check_tiered_topic;
use crate::typed_key::topic_keys;

/// The reason why a topic configuration is rejected. Each maps to INVALID_CONFIG, with the display text as the message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TopicConfigRefusal {
    /// Keys without a value.
    MissingValue(Vec<String>),
    /// The key is not a topic key.
    UnknownKey(String),
    /// The value has the wrong type, is out of range, or breaks a rule of tiered topics.
    InvalidValue(ConfigError),
    /// `min_key` exceeds `max_key`, although each is valid on its own.
    Conflict {
        min_key: &'static str,
        min_value: i64,
        max_key: &'static str,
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

/// Validates a topic's overrides and returns them as written. The last value of a duplicate key wins. `node` is the
/// deciding node's static configuration, which supplies the defaults for checks across keys.
///
/// # Errors
/// The first problem found.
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
        key.parse(text).map_err(TopicConfigRefusal::InvalidValue)?;
    }
    let layers = ConfigLayers {
        topic: &overrides,
        node_dynamic: &(),
        cluster: &(),
        node,
    };
    let min_value = layers.get(topic_keys::MIN_COMPACTION_LAG_MS);
    let max_value = layers.get(topic_keys::MAX_COMPACTION_LAG_MS);
    if min_value > max_value {
        return Err(TopicConfigRefusal::Conflict {
            min_key: topic_keys::MIN_COMPACTION_LAG_MS.name,
            min_value,
            max_key: topic_keys::MAX_COMPACTION_LAG_MS.name,
            max_value,
        });
    }
    check_tiered_topic(&layers).map_err(TopicConfigRefusal::InvalidValue)?;
    Ok(overrides)
}

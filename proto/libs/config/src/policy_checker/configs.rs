//! Compares the effective configs of a topic with limits.

use ids::BrokerId;
use metadata::image::Image;
use metadata::record::ConfigResource;
use metadata::topic_policy::{Bounds, ConfigLimit};

use crate::{ConfigLayer, ConfigLayers, NodeConfig, Scope, Value, catalogue, topic_value};

/// The keys for which a negative value means no limit.
const RETENTION_KEYS: [&str; 4] = [
    "retention.ms",
    "retention.bytes",
    "local.retention.ms",
    "local.retention.bytes",
];
/// The local retention that stands for the topic's total retention.
const SAME_AS_TOTAL: Value = Value::Integer(-2);

/// The overrides of a topic, with the defaults for its other keys.
pub struct EffectiveConfigs<'a> {
    pub image: &'a Image,
    /// The static defaults.
    pub node: &'a NodeConfig,
    pub overrides: &'a dyn ConfigLayer,
}

impl<'a> EffectiveConfigs<'a> {
    /// Returns the configs of an existing topic.
    pub fn of_topic(image: &'a Image, node: &'a NodeConfig, topic: &str) -> Self {
        let overrides: &dyn ConfigLayer = match image.configs.get(&ConfigResource::Topic(topic.to_owned())) {
            Some(overrides) => overrides,
            None => &(),
        };
        Self {
            image,
            node,
            overrides,
        }
    }

    pub(super) fn is_overridden(&self, key: &str) -> bool {
        self.overrides.raw_value(key).is_some()
    }

    /// Returns the value of a key, and its values on the brokers that have defaults of their own.
    pub(super) fn values(&self, key: &str) -> Vec<Value> {
        let brokers = ConfigResource::Broker(BrokerId(i32::MIN))..=ConfigResource::Broker(BrokerId(i32::MAX));
        let mut values = vec![self.value(key, &())];
        values.extend(
            self.image
                .configs
                .range(brokers)
                .map(|(_, layer)| self.value(key, layer)),
        );
        values.dedup();
        values
    }

    fn value(&self, name: &str, node_dynamic: &dyn ConfigLayer) -> Value {
        let layers = ConfigLayers {
            topic: self.overrides,
            node_dynamic,
            cluster: &self.image.configs.get(&ConfigResource::ClusterDefault),
            node: self.node,
        };
        let value = catalogue()
            .find(Scope::Topic, name)
            .map_or(Value::Null, |key| topic_value(key, &layers));
        match name.strip_prefix("local.") {
            Some(total) if value == SAME_AS_TOTAL => self.value(total, node_dynamic),
            _ => value,
        }
    }
}

fn is_unlimited(key: &str, number: i64) -> bool {
    number < 0 && RETENTION_KEYS.contains(&key)
}

/// Returns true if the number is within the bounds. Unlimited retention is longer than any other.
pub(super) fn is_in_range(key: &str, bounds: Bounds, number: i64) -> bool {
    let rank = |number| {
        if is_unlimited(key, number) {
            i64::MAX
        } else {
            number
        }
    };
    Bounds {
        min: bounds.min.map(rank),
        max: bounds.max.map(rank),
    }
    .contains(rank(number))
}

pub(super) fn check(key: &str, limit: &ConfigLimit, value: &Value) -> Result<(), String> {
    let text = value.text().unwrap_or_default();
    let is_allowed = match (limit, value) {
        (ConfigLimit::Range(bounds), _) => value
            .integer()
            .is_some_and(|number| is_in_range(key, *bounds, number)),
        (ConfigLimit::OneOf(allowed), Value::List(items)) if !items.is_empty() => {
            items.iter().all(|item| allowed.contains(item))
        }
        (ConfigLimit::OneOf(allowed), _) => allowed.contains(&text),
    };
    if is_allowed {
        return Ok(());
    }
    let allowed = match limit {
        ConfigLimit::Range(bounds) => bounds.describe(),
        ConfigLimit::OneOf(allowed) => allowed.join(" or "),
    };
    match value.integer() {
        Some(number) if is_unlimited(key, number) => Err(format!("{key} must be {allowed}, not unlimited")),
        Some(number) => Err(format!("{key} must be {allowed}, not {number}")),
        None => Err(format!(
            "{key} must be {allowed}, not {:?}",
            &text[..text.floor_char_boundary(100)]
        )),
    }
}

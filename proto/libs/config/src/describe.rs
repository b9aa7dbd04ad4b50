//! The effective configuration of a topic or broker, with the source and synonyms of each value (R4.20–R4.23).

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::catalogue::{Key, Scope, UpdateMode, catalogue};
use crate::node::NodeConfig;
use crate::typed_key::{NodeKey, TopicKey};
use crate::value::{FromValue, Value, ValueType};

/// One layer of configuration overrides, stored as key and value strings as in the image.
pub trait ConfigLayer {
    /// Returns the unparsed value of a key.
    fn raw_value(&self, key: &str) -> Option<&str>;
    /// Returns all pairs, sorted by key.
    fn pairs(&self) -> Vec<(&str, &str)>;
}

/// The empty layer.
impl ConfigLayer for () {
    fn raw_value(&self, _: &str) -> Option<&str> {
        None
    }

    fn pairs(&self) -> Vec<(&str, &str)> {
        Vec::new()
    }
}

impl ConfigLayer for BTreeMap<String, String> {
    fn raw_value(&self, key: &str) -> Option<&str> {
        self.get(key).map(String::as_str)
    }

    fn pairs(&self) -> Vec<(&str, &str)> {
        self.iter()
            .map(|(key, value)| (key.as_str(), value.as_str()))
            .collect()
    }
}

impl<L: ConfigLayer + ?Sized> ConfigLayer for Arc<L> {
    fn raw_value(&self, key: &str) -> Option<&str> {
        (**self).raw_value(key)
    }

    fn pairs(&self) -> Vec<(&str, &str)> {
        (**self).pairs()
    }
}

impl<L: ConfigLayer + ?Sized> ConfigLayer for &L {
    fn raw_value(&self, key: &str) -> Option<&str> {
        (**self).raw_value(key)
    }

    fn pairs(&self) -> Vec<(&str, &str)> {
        (**self).pairs()
    }
}

impl<L: ConfigLayer> ConfigLayer for Option<L> {
    fn raw_value(&self, key: &str) -> Option<&str> {
        self.as_ref().and_then(|layer| layer.raw_value(key))
    }

    fn pairs(&self) -> Vec<(&str, &str)> {
        self.as_ref().map(ConfigLayer::pairs).unwrap_or_default()
    }
}

/// The layers that configure a topic, highest precedence first. The defaults come last.
#[derive(Clone, Copy)]
pub struct ConfigLayers<'a> {
    /// Overrides of the topic.
    pub topic: &'a dyn ConfigLayer,
    /// Overrides of the node that responds or decides (R4.21: among controllers, the active one).
    pub node_dynamic: &'a dyn ConfigLayer,
    /// Overrides for all brokers.
    pub cluster: &'a dyn ConfigLayer,
    /// The static configuration of that node.
    pub node: &'a NodeConfig,
}

impl ConfigLayers<'_> {
    /// Returns the effective value of a topic key.
    pub(crate) fn get<T: FromValue>(&self, key: TopicKey<T>) -> T {
        T::from_value(topic_value(key.definition(), self))
    }
}

/// The source of a configuration value (R4.23).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigSource {
    /// An override of the topic.
    Topic,
    /// An override for one broker.
    Broker,
    /// An override for all brokers.
    Cluster,
    /// The file, the environment or the command line of the node.
    Static,
    Default,
    /// An override of a client metrics subscription.
    ClientMetrics,
    /// An override of the group.
    Group,
}

impl ConfigSource {
    /// Returns the code of this source in DescribeConfigs.
    pub const fn code(self) -> i8 {
        match self {
            Self::Topic => 1,
            Self::Broker => 2,
            Self::Cluster => 3,
            Self::Static => 4,
            Self::Default => 5,
            Self::ClientMetrics => 7,
            Self::Group => 8,
        }
    }
}

/// The value of a key in one layer, whether or not it is the effective value.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "ConfigSynonym")]
pub struct Synonym {
    /// The key under which the value was set.
    pub name: String,
    /// `None` for a sensitive key.
    pub value: Option<String>,
    pub source: ConfigSource,
}

/// The effective value of a key, with the details that DescribeConfigs returns (D-8).
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "ConfigEntry")]
pub struct ConfigDescription {
    pub name: String,
    /// The parsed value. `None` if the key is sensitive or has no value.
    pub value: Option<String>,
    /// The value as it was written, which CreateTopics returns (R2.8).
    pub raw_value: Option<String>,
    pub source: ConfigSource,
    pub sensitive: bool,
    pub read_only: bool,
    /// `None` for a key that is not in the catalogue (R4.17).
    pub value_type: Option<ValueType>,
    /// The values in all layers, highest precedence first.
    pub synonyms: Vec<Synonym>,
    pub documentation: &'static str,
}

/// Describes every key of a topic, sorted by name. Internal keys are listed only if they are set.
pub fn describe_topic(layers: &ConfigLayers<'_>) -> Vec<ConfigDescription> {
    let listed = |key: &&Key| !key.internal || layers.topic.raw_value(key.name).is_some();
    catalogue()
        .keys(Scope::Topic)
        .filter(listed)
        .map(|key| describe_topic_key(key, layers))
        .collect()
}

/// Describes every key of a broker, sorted by name. Overrides of unknown keys are listed as sensitive (R4.17).
pub fn describe_broker(
    node: &NodeConfig,
    node_dynamic: &dyn ConfigLayer,
    cluster: &dyn ConfigLayer,
) -> Vec<ConfigDescription> {
    let layers = ConfigLayers {
        topic: &(),
        node_dynamic,
        cluster,
        node,
    };
    let overridden = |name: &str| node_dynamic.raw_value(name).is_some() || cluster.raw_value(name).is_some();
    let listed = |key: &&Key| match key.update {
        UpdateMode::OnlyDynamic => overridden(key.name),
        _ => !key.internal || overridden(key.name) || node.raw_value(key.name).is_some(),
    };
    let mut found: Vec<ConfigDescription> = catalogue()
        .keys(Scope::Node)
        .filter(listed)
        .map(|key| describe_broker_key(key, &layers))
        .collect();
    let unknown = |pairs: Vec<(&str, &str)>, source| -> Vec<ConfigDescription> {
        let is_unknown = |name: &&str| catalogue().find(Scope::Node, name).is_none();
        pairs
            .iter()
            .map(|pair| pair.0)
            .filter(is_unknown)
            .map(|name| unknown_key(name, source))
            .collect()
    };
    found.extend(unknown(node_dynamic.pairs(), ConfigSource::Broker));
    for entry in unknown(cluster.pairs(), ConfigSource::Cluster) {
        if !found.iter().any(|known| known.name == entry.name) {
            found.push(entry);
        }
    }
    found
}

/// Describes only the cluster-wide overrides, sorted by name (R4.23).
pub fn describe_cluster_default(cluster: &dyn ConfigLayer) -> Vec<ConfigDescription> {
    let entry = |(name, text): (&str, &str)| {
        let Some(key) = catalogue().find(Scope::Node, name) else {
            return unknown_key(name, ConfigSource::Cluster);
        };
        let cluster_synonym = synonym(key, name, text, ConfigSource::Cluster);
        describe_key(
            key,
            key.value_type.parse(text).unwrap_or(Value::Null),
            Some(text),
            vec![cluster_synonym],
        )
    };
    cluster.pairs().into_iter().map(entry).collect()
}

fn describe_topic_key(key: &Key, layers: &ConfigLayers<'_>) -> ConfigDescription {
    let raw_value = layers.topic.raw_value(key.name);
    let mut synonyms = Vec::new();
    synonyms.extend(raw_value.map(|text| {
        let parsed = key.parse(text).ok().and_then(|value| value.text());
        synonym(
            key,
            key.name,
            parsed.as_deref().unwrap_or(text),
            ConfigSource::Topic,
        )
    }));
    if let Some(first) = key
        .synonyms
        .first()
        .and_then(|(name, _)| catalogue().find(Scope::Node, name))
    {
        synonyms.extend(broker_synonyms(first, layers));
    }
    describe_key(key, topic_value(key, layers), raw_value, synonyms)
}

/// Returns the effective value of a topic key: the topic's override, else the first broker synonym that is set,
/// converted to the topic key's unit, else the default (R4.20).
pub fn topic_value(key: &Key, layers: &ConfigLayers<'_>) -> Value {
    if let Some(value) = layers
        .topic
        .raw_value(key.name)
        .and_then(|text| key.parse(text).ok())
    {
        return value;
    }
    for (name, factor) in &key.synonyms {
        let Some(broker_key) = catalogue().find(Scope::Node, name) else {
            continue;
        };
        let dynamic = override_value(broker_key, name, [layers.node_dynamic, layers.cluster]);
        match dynamic.or_else(|| layers.node.provided_value(name).cloned()) {
            // Any negative broker retention means unlimited, which is -1 for a topic.
            Some(Value::Integer(number)) if key.name == "retention.ms" && number < 0 => {
                return Value::Integer(-1);
            }
            Some(Value::Integer(number)) => return Value::Integer(number.saturating_mul(*factor)),
            Some(Value::Null) | None => {}
            Some(other) => return other,
        }
    }
    key.default_value()
}

fn describe_broker_key(key: &Key, layers: &ConfigLayers<'_>) -> ConfigDescription {
    let synonyms = broker_synonyms(key, layers);
    let value = override_value(key, key.name, [layers.node_dynamic, layers.cluster])
        .unwrap_or_else(|| static_value(key, layers.node));
    describe_key(key, value, None, synonyms)
}

/// Returns the effective value of a broker key: the per-broker override, else the cluster-wide one, else the static
/// configuration, else the default (R4.22).
pub fn broker_value<T: FromValue>(
    key: NodeKey<T>,
    node: &NodeConfig,
    node_dynamic: &dyn ConfigLayer,
    cluster: &dyn ConfigLayer,
) -> T {
    let key = key.definition();
    let value = override_value(key, key.name, [node_dynamic, cluster]);
    T::from_value(value.unwrap_or_else(|| static_value(key, node)))
}

/// Returns the effective value of a key for one listener: a listener-specific value from any layer, else the broker's
/// value.
pub fn listener_value(
    key: NodeKey<i64>,
    listener: &str,
    node: &NodeConfig,
    node_dynamic: &dyn ConfigLayer,
    cluster: &dyn ConfigLayer,
) -> i64 {
    let name = NodeConfig::scoped_prefix(listener, None) + key.name;
    override_value(key.definition(), &name, [node_dynamic, cluster])
        .or_else(|| node.listener_override(listener, key.name).cloned())
        .map_or_else(|| broker_value(key, node, node_dynamic, cluster), i64::from_value)
}

/// Returns the first valid value of `key` that a layer has under `name`.
fn override_value(key: &Key, name: &str, layers: [&dyn ConfigLayer; 2]) -> Option<Value> {
    let read = |layer: &dyn ConfigLayer| key.parse(layer.raw_value(name)?).ok();
    layers.into_iter().find_map(read)
}

pub(crate) fn static_value(key: &Key, node: &NodeConfig) -> Value {
    match key.name {
        // The value may come from `broker.id`.
        "node.id" => Value::Integer(node.node_id().0.into()),
        name => node
            .provided_value(name)
            .cloned()
            .unwrap_or_else(|| key.default_value()),
    }
}

/// Returns the values of a broker key, followed by those of its fallback keys. As in Kafka, entries that would precede
/// the key itself are omitted.
pub(crate) fn broker_synonyms(key: &Key, layers: &ConfigLayers<'_>) -> Vec<Synonym> {
    let mut chain: Vec<&Key> = vec![key];
    chain.extend(
        key.synonyms
            .iter()
            .filter_map(|(name, _)| catalogue().find(Scope::Node, name)),
    );
    chain.sort_by_key(|key| unit_rank(key.name));
    let mut synonyms = Vec::new();
    for (layer, source) in [
        (layers.node_dynamic, ConfigSource::Broker),
        (layers.cluster, ConfigSource::Cluster),
    ] {
        let from_layer = |key: &&Key| {
            layer
                .raw_value(key.name)
                .map(|text| synonym(key, key.name, text, source))
        };
        synonyms.extend(chain.iter().filter_map(from_layer));
    }
    let from_file = |key: &&Key| {
        layers
            .node
            .raw_value(key.name)
            .map(|text| synonym(key, key.name, text, ConfigSource::Static))
    };
    synonyms.extend(chain.iter().filter_map(from_file));
    let by_default = |key: &&Key| {
        // A dynamic-only key cannot be in a file, so it has no static default.
        if key.update == UpdateMode::OnlyDynamic {
            return None;
        }
        let text = key.default_value().text()?;
        Some(synonym(key, key.name, &text, ConfigSource::Default))
    };
    synonyms.extend(chain.iter().filter_map(by_default));
    synonyms
        .into_iter()
        .skip_while(|synonym| synonym.name != key.name)
        .collect()
}

/// Ranks keys for the same value: the finer unit wins.
fn unit_rank(name: &str) -> usize {
    [".minutes", ".hours"]
        .iter()
        .position(|unit| name.ends_with(unit))
        .map_or(0, |rank| rank + 1)
}

fn synonym(key: &Key, name: &str, text: &str, source: ConfigSource) -> Synonym {
    Synonym {
        name: name.to_owned(),
        value: (!key.sensitive).then(|| text.to_owned()),
        source,
    }
}

fn describe_key(
    key: &Key,
    value: Value,
    raw_value: Option<&str>,
    synonyms: Vec<Synonym>,
) -> ConfigDescription {
    let display_value = if key.sensitive { None } else { value.text() };
    let raw_value = if key.sensitive { None } else { raw_value };
    ConfigDescription {
        name: key.name.to_owned(),
        raw_value: raw_value.map(str::to_owned).or_else(|| display_value.clone()),
        value: display_value,
        source: synonyms
            .first()
            .map_or(ConfigSource::Default, |first| first.source),
        sensitive: key.sensitive,
        read_only: key.update == UpdateMode::ReadOnly,
        value_type: Some(key.value_type),
        synonyms,
        documentation: key.documentation(),
    }
}

fn unknown_key(name: &str, source: ConfigSource) -> ConfigDescription {
    ConfigDescription {
        name: name.to_owned(),
        value: None,
        raw_value: None,
        source,
        sensitive: true,
        read_only: true,
        value_type: None,
        synonyms: vec![Synonym {
            name: name.to_owned(),
            value: None,
            source,
        }],
        documentation: "",
    }
}

//! Which value holds for a topic or a broker, where it comes from, and what else was said (R4.20–R4.23).

use std::collections::BTreeMap;
use std::sync::Arc;

use super::catalogue::{Key, Scope, UpdateMode, catalogue};
use super::node::{LISTENER_PREFIX, NodeConfig};
use super::value::{Value, ValueType};

/// Overrides of one level, as the image holds them: names and texts.
pub trait ConfigLayer {
    /// The text given for a key.
    fn raw_value(&self, key: &str) -> Option<&str>;
    /// Every pair, by name.
    fn pairs(&self) -> Vec<(&str, &str)>;
}

/// A level on which nothing is given.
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

/// Everything that may say something about a topic, the strongest first. Below all of it are the defaults.
#[derive(Clone, Copy)]
pub struct ConfigLayers<'a> {
    /// Overrides of the topic.
    pub topic: &'a dyn ConfigLayer,
    /// Overrides of the node that answers or decides (R4.21: on a controller, of the active one).
    pub node_dynamic: &'a dyn ConfigLayer,
    /// Overrides for all brokers.
    pub cluster: &'a dyn ConfigLayer,
    /// The file of that node.
    pub node: &'a NodeConfig,
}

/// Where a value comes from (R4.23).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigSource {
    /// An override of the topic.
    Topic,
    /// An override of the one broker.
    Broker,
    /// An override for all brokers.
    Cluster,
    /// The file, the environment or the command line of the node.
    Static,
    /// The default.
    Default,
    /// An override of the subscription of client metrics.
    ClientMetrics,
    /// An override of the group.
    Group,
}

impl ConfigSource {
    /// The number that DescribeConfigs carries for this source.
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

/// One thing that was said about a key, be it the strongest or not.
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "ConfigSynonym")]
pub struct Synonym {
    /// The name under which it was said.
    pub name: String,
    /// What was said; absent for secrets.
    pub value: Option<String>,
    pub source: ConfigSource,
}

/// The value that holds for a key, with what DescribeConfigs tells about it (D-8).
#[derive(Debug, Clone, PartialEq, Eq)]
#[doc(alias = "ConfigEntry")]
pub struct ConfigDescription {
    /// The key.
    pub name: String,
    /// The value as it is understood; absent for secrets and where nothing holds.
    pub value: Option<String>,
    /// The value as it was written, which CreateTopics answers with (R2.8).
    pub raw_value: Option<String>,
    /// Where it comes from.
    pub source: ConfigSource,
    /// Whether it is never shown.
    pub sensitive: bool,
    /// Whether it can be changed while the cluster runs.
    pub read_only: bool,
    /// Its type; unknown for keys that are in no catalogue (R4.17).
    pub value_type: Option<ValueType>,
    /// What was said about it, the strongest first.
    pub synonyms: Vec<Synonym>,
    /// What it is for.
    pub documentation: &'static str,
}

/// Every configuration of a topic, by name. Internal ones are listed only while they are set.
pub fn describe_topic(layers: &ConfigLayers<'_>) -> Vec<ConfigDescription> {
    let listed = |key: &&Key| !key.internal || layers.topic.raw_value(key.name).is_some();
    catalogue()
        .keys(Scope::Topic)
        .filter(listed)
        .map(|key| describe_topic_key(key, layers))
        .collect()
}

/// Every configuration of a broker, by name; overrides that no catalogue knows come as secrets (R4.17).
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

/// What is overridden for all brokers, by name, and nothing else (R4.23).
pub fn describe_cluster_default(cluster: &dyn ConfigLayer) -> Vec<ConfigDescription> {
    let entry = |(name, text): (&str, &str)| {
        let Some(key) = catalogue().find(Scope::Node, name) else {
            return unknown_key(name, ConfigSource::Cluster);
        };
        let synonyms = synonym(key, name, text, ConfigSource::Cluster);
        describe_key(
            key,
            key.value_type.parse(text).unwrap_or(Value::Null),
            Some(text),
            vec![synonyms],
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

/// The value of a topic's key: the topic's own, else that of the first broker key that has one, in the
/// topic's unit, else the default (R4.20).
pub(super) fn topic_value(key: &Key, layers: &ConfigLayers<'_>) -> Value {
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
        match override_value(broker_key, layers).or_else(|| layers.node.provided_value(name).cloned()) {
            // A negative retention of the broker means no limit, which a topic writes as -1.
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
    let value = override_value(key, layers).unwrap_or_else(|| static_value(key, layers.node));
    describe_key(key, value, None, synonyms)
}

/// The value of a broker's key as it holds now: its own override, else that of all brokers, else its file, else the
/// default (R4.22). Asking for a key that is not in the catalogue is a bug.
pub fn broker_value(
    name: &str,
    node: &NodeConfig,
    node_dynamic: &dyn ConfigLayer,
    cluster: &dyn ConfigLayer,
) -> Value {
    let key = catalogue().find(Scope::Node, name);
    let key = key.unwrap_or_else(|| panic!("the key is not in the catalogue: {name}"));
    let layers = ConfigLayers {
        topic: &(),
        node_dynamic,
        cluster,
        node,
    };
    override_value(key, &layers).unwrap_or_else(|| static_value(key, node))
}

/// The value of a key for one listener: what was given for it alone, wherever, else what holds for the broker.
pub fn listener_value(
    name: &str,
    listener: &str,
    node: &NodeConfig,
    node_dynamic: &dyn ConfigLayer,
    cluster: &dyn ConfigLayer,
) -> Value {
    let key = catalogue().find(Scope::Node, name);
    let listener_key = format!("{LISTENER_PREFIX}{}.{name}", listener.to_ascii_lowercase());
    let read = |text: &str| key.and_then(|key| key.parse(text).ok());
    let provided = [node_dynamic, cluster]
        .iter()
        .find_map(|layer| layer.raw_value(&listener_key).and_then(read));
    provided
        .or_else(|| node.listener_override(listener, name).cloned())
        .unwrap_or_else(|| broker_value(name, node, node_dynamic, cluster))
}

fn override_value(key: &Key, layers: &ConfigLayers<'_>) -> Option<Value> {
    let read = |text: &str| key.parse(text).ok();
    layers
        .node_dynamic
        .raw_value(key.name)
        .and_then(read)
        .or_else(|| layers.cluster.raw_value(key.name).and_then(read))
}

fn static_value(key: &Key, node: &NodeConfig) -> Value {
    match key.name {
        // `broker.id` may have given it.
        "node.id" => Value::Integer(node.node_id().0.into()),
        name => node
            .provided_value(name)
            .cloned()
            .unwrap_or_else(|| key.default_value()),
    }
}

/// What was said about a broker's key under its own name, and after that under the names that stand in for
/// it; names that would have come before it are left out, as Kafka does.
fn broker_synonyms(key: &Key, layers: &ConfigLayers<'_>) -> Vec<Synonym> {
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
        // What cannot stand in a file has no default that a file could fall back to.
        let text = key
            .default_value()
            .text()
            .filter(|_| key.update != UpdateMode::OnlyDynamic)?;
        Some(synonym(key, key.name, &text, ConfigSource::Default))
    };
    synonyms.extend(chain.iter().filter_map(by_default));
    synonyms
        .into_iter()
        .skip_while(|synonym| synonym.name != key.name)
        .collect()
}

/// Of several keys for one value, the finer unit wins.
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
    let display_value = value.text().filter(|_| !key.sensitive);
    ConfigDescription {
        name: key.name.to_owned(),
        raw_value: raw_value
            .filter(|_| !key.sensitive)
            .map(str::to_owned)
            .or_else(|| display_value.clone()),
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

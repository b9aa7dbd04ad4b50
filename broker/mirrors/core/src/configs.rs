//! Decides which topic configs of the source apply to a mirror topic.

use std::collections::BTreeMap;

use config::{Scope, catalogue};
use metadata::feature::MIN_ISR_CONFIG;

/// Keys that are copied whatever sets them. If this cluster's defaults applied, they could delete records.
const ALWAYS: &[&str] = &["cleanup.policy", "retention.bytes", "retention.ms"];
/// Keys that decide durability, or which records are accepted and kept. They are also copied from the source's broker
/// configuration, and from its defaults if those differ from this release's.
const FROM_BROKER: &[&str] = &[
    "compression.type",
    "delete.retention.ms",
    "flush.messages",
    "flush.ms",
    "max.compaction.lag.ms",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
    "min.compaction.lag.ms",
    MIN_ISR_CONFIG,
];
/// The prefixes of keys that describe one cluster's brokers, storage and schema registry.
const LOCAL: &[&str] = &[
    "confluent.key.",
    "confluent.value.",
    "diskless.",
    "follower.replication.",
    "internal.",
    "leader.replication.",
    "local.retention.",
    "remote.",
    "schema.registry.",
    "unclean.leader.election.",
];

/// Where the source has the value of a config from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigLevel {
    Topic,
    Broker,
    Default,
}

impl ConfigLevel {
    /// Converts the `config_source` of a DescribeConfigs response.
    #[must_use]
    pub fn from_number(source: i8) -> Self {
        match source {
            1 => Self::Topic,
            2..=4 => Self::Broker,
            _ => Self::Default,
        }
    }
}

/// The effective value of a topic config at the source.
#[derive(Clone, Debug)]
pub struct SourceConfig {
    pub key: String,
    pub value: String,
    pub level: ConfigLevel,
}

impl SourceConfig {
    /// Returns true if the config should apply here too.
    #[must_use]
    pub fn follows(&self) -> bool {
        match self.level {
            _ if ALWAYS.contains(&self.key.as_str()) => true,
            ConfigLevel::Topic => !is_local(&self.key),
            // Kafka 4 stores even the default minimum for all brokers, and that must not lower this cluster's.
            _ if self.key == MIN_ISR_CONFIG => self.differs_from_default(),
            ConfigLevel::Broker => FROM_BROKER.contains(&self.key.as_str()),
            ConfigLevel::Default => FROM_BROKER.contains(&self.key.as_str()) && self.differs_from_default(),
        }
    }

    fn differs_from_default(&self) -> bool {
        let key = catalogue().find(Scope::Topic, &self.key);
        key.is_some_and(|key| {
            key.parse(&self.value)
                .is_ok_and(|value| value != key.default_value())
        })
    }

    /// Returns true if this release has the key and accepts the value.
    #[must_use]
    pub fn is_supported(&self) -> bool {
        catalogue()
            .find(Scope::Topic, &self.key)
            .is_some_and(|key| key.parse(&self.value).is_ok())
    }
}

/// Returns the changes that turn the `local` overrides into the source's. `fixed` are those of the mirror's settings.
#[must_use]
pub fn config_changes(
    source: &[SourceConfig],
    fixed: &BTreeMap<String, String>,
    local: &BTreeMap<String, String>,
) -> Vec<(String, Option<String>)> {
    let followed = source
        .iter()
        .filter(|config| config.follows() && config.is_supported());
    let mut wanted: BTreeMap<&String, &String> =
        followed.map(|config| (&config.key, &config.value)).collect();
    let size = |value: &String| value.parse::<u32>().ok();
    let is_inherited =
        |config: &SourceConfig| config.key == MIN_ISR_CONFIG && config.level != ConfigLevel::Topic;
    if let Some(inherited) = source.iter().find(|config| is_inherited(config))
        && size(&inherited.value) < local.get(MIN_ISR_CONFIG).and_then(size)
    {
        wanted.remove(&inherited.key);
    }
    wanted.extend(fixed);
    // An operator who has raised the minimum ISR size here must not lose that guarantee.
    let is_removed = |key: &&String| !wanted.contains_key(key) && !is_local(key) && *key != MIN_ISR_CONFIG;
    let removed = local.keys().filter(is_removed).map(|key| (key.clone(), None));
    let changed = wanted
        .iter()
        .filter(|(key, value)| local.get(**key) != Some(**value));
    changed
        .map(|(key, value)| ((*key).clone(), Some((*value).clone())))
        .chain(removed)
        .collect()
}

fn is_local(key: &str) -> bool {
    LOCAL.iter().any(|prefix| key.starts_with(prefix))
}

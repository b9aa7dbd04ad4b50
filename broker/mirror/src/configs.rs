//! Decides which topic configs of the source apply to a mirror topic.

use std::collections::BTreeMap;

use metadata::config::{Scope, catalogue};
use metadata::feature::MIN_ISR_CONFIG;

/// Keys that are copied whatever sets them. If this cluster's defaults applied, they could delete records.
const ALWAYS: &[&str] = &["cleanup.policy", "retention.bytes", "retention.ms"];
/// Keys that are also copied from the source's broker configuration, because applications depend on them.
const FROM_BROKER: &[&str] = &[
    "compression.type",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
    "min.compaction.lag.ms",
];
/// The prefixes of keys that describe one cluster's brokers and storage.
const LOCAL: &[&str] = &[
    "diskless.",
    "follower.replication.",
    "internal.",
    "leader.replication.",
    "local.retention.",
    "remote.",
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
            ConfigLevel::Broker => FROM_BROKER.contains(&self.key.as_str()),
            ConfigLevel::Default => false,
        }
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
    let followed = source.iter().filter(|it| it.follows() && it.is_supported());
    let mut wanted: BTreeMap<&String, &String> = followed.map(|it| (&it.key, &it.value)).collect();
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

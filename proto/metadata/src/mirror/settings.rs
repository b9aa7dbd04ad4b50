//! The settings of a mirror, and the topics and groups that they select.

use std::collections::{BTreeMap, BTreeSet};

use regex::Regex;

use crate::internal_topics::INTERNAL_TOPICS;
use crate::secret::Secret;

const BOOTSTRAP: &str = "bootstrap.servers";
/// The client keys that anyone who may describe the cluster can see.
const PUBLIC_CLIENT_KEYS: [&str; 3] = [BOOTSTRAP, "security.protocol", "sasl.mechanism"];

/// What an operator configures.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MirrorSettings {
    /// The Kafka client keys for the source. They name no files.
    pub client: BTreeMap<String, Secret>,
    /// The addresses that the source advertised when the client keys were set. They stand in for a bootstrap server that is
    /// down.
    pub known_brokers: Vec<(String, u16)>,
    pub topics: BTreeSet<String>,
    /// A regular expression for more topics.
    pub include: Option<String>,
    /// A regular expression for the topics that `include` must not select.
    pub exclude: Option<String>,
    /// A regular expression for the groups whose offsets follow. `None` selects all.
    pub groups: Option<String>,
    pub copies_acls: bool,
    /// The bytes per second that each broker may fetch.
    pub throttle: Option<u64>,
    pub replication_factor: Option<i32>,
    /// Topic configs that take the place of the source's.
    pub topic_configs: BTreeMap<String, String>,
}

impl MirrorSettings {
    /// Returns the source's `bootstrap.servers`.
    #[must_use]
    pub fn bootstrap(&self) -> &str {
        self.client.get(BOOTSTRAP).map_or("", Secret::reveal)
    }

    /// Returns the source's `security.protocol` in upper case, or `None` for PLAINTEXT.
    #[must_use]
    pub fn security_protocol(&self) -> Option<String> {
        let protocol = self
            .client
            .get("security.protocol")?
            .reveal()
            .trim()
            .to_ascii_uppercase();
        (protocol != "PLAINTEXT").then_some(protocol)
    }

    /// Returns true if the value of this client key may be shown.
    #[must_use]
    pub fn is_public_client_key(key: &str) -> bool {
        PUBLIC_CLIENT_KEYS.contains(&key)
    }

    /// Returns these settings without credentials, keys and certificates.
    #[must_use]
    pub fn without_secrets(&self) -> Self {
        let mut public = self.clone();
        public.client.retain(|key, _| Self::is_public_client_key(key));
        public
    }

    /// Compiles the selection of topics and groups.
    ///
    /// # Errors
    /// No topic is selected, an internal topic is, or a regular expression is invalid.
    pub fn selection(&self) -> Result<Selection, String> {
        if self.topics.is_empty() && self.include.is_none() {
            return Err("a mirror needs topic names or a pattern".to_owned());
        }
        // Their records refer to the source's partitions, producer IDs and leader epochs.
        if let Some(name) = INTERNAL_TOPICS.iter().find(|name| self.topics.contains(**name)) {
            return Err(format!(
                "{name} cannot be mirrored; committed offsets follow by themselves"
            ));
        }
        Ok(Selection {
            topics: self.topics.clone(),
            include: compile(self.include.as_deref())?,
            exclude: compile(self.exclude.as_deref())?,
            groups: compile(self.groups.as_deref())?,
        })
    }
}

/// The topics and groups of a mirror.
#[derive(Clone, Debug)]
pub struct Selection {
    topics: BTreeSet<String>,
    include: Option<Regex>,
    exclude: Option<Regex>,
    groups: Option<Regex>,
}

impl Selection {
    /// Returns true if the topic is selected. A pattern never selects a name that starts with two underscores.
    #[must_use]
    pub fn has_topic(&self, name: &str) -> bool {
        self.topics.contains(name) || (self.matches_patterns(name) && !name.starts_with("__"))
    }

    /// Returns true if an application's topic is left out only because its name starts with two underscores.
    #[must_use]
    pub fn skips_as_internal(&self, name: &str) -> bool {
        self.matches_patterns(name) && !self.has_topic(name) && !INTERNAL_TOPICS.contains(&name)
    }

    fn matches_patterns(&self, name: &str) -> bool {
        let matches = |pattern: &Option<Regex>| pattern.as_ref().is_some_and(|regex| regex.is_match(name));
        matches(&self.include) && !matches(&self.exclude)
    }

    /// Returns true if the group's offsets follow.
    #[must_use]
    pub fn has_group(&self, name: &str) -> bool {
        self.groups.as_ref().is_none_or(|pattern| pattern.is_match(name))
    }
}

/// Compiles a pattern that must match a whole name, as in Kafka's tools.
fn compile(pattern: Option<&str>) -> Result<Option<Regex>, String> {
    let Some(pattern) = pattern else { return Ok(None) };
    // Inside the anchors, an unbalanced pattern such as `a)|(b` would compile.
    let anchored = Regex::new(pattern).and_then(|_| Regex::new(&format!("^(?:{pattern})$")));
    anchored
        .map(Some)
        .map_err(|_| format!("{pattern:?} is not a valid regular expression; use .* to match any text"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_client(lines: &[(&str, &str)]) -> MirrorSettings {
        let client = [(BOOTSTRAP, "kafka:9092")].iter().chain(lines);
        MirrorSettings {
            client: client
                .map(|(key, value)| ((*key).to_owned(), Secret::new(*value)))
                .collect(),
            include: Some(".*s".to_owned()),
            ..MirrorSettings::default()
        }
    }

    #[test]
    fn a_pattern_matches_whole_names_and_a_listed_name_overrides_the_exclusion() {
        let settings = MirrorSettings {
            topics: ["tmp-kept".to_owned()].into(),
            exclude: Some("tmp-.*".to_owned()),
            ..with_client(&[])
        };
        let selection = settings.selection().unwrap();

        let names = [
            "orders",
            "orders-1",
            "tmp-orders",
            "tmp-kept",
            "__consumer_offsets",
            "_schemas",
        ];
        assert_eq!(
            names.map(|name| selection.has_topic(name)),
            [true, false, false, true, false, true]
        );
    }

    #[test]
    fn secrets_are_neither_printed_nor_public() {
        let settings = with_client(&[("sasl.jaas.config", "hunter2")]);

        assert!(!format!("{settings:?}").contains("hunter2"));
        assert_eq!(settings.without_secrets(), with_client(&[]));
    }
}

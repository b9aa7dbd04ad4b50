//! The list of differences between a source and this cluster, which `plan` and `promote` share.
//!
//! A part that cannot be read becomes an entry of the list, because no difference is ever assumed to be absent.

mod configs;
mod security;

use std::collections::{BTreeMap, BTreeSet};

use cli_client::fan_out::BrokerFanOut;
use cli_client::{describe, groups};
use cli_io::error::CliError;
use cli_io::terminal::list::join_first;
use metadata::mirror::{MirrorSettings, Selection};
use metadata::tiering::INTERNAL_TOPICS;
use serde::Serialize;

use super::effective_configs::Configs;

/// The names in the text of one difference.
const NAMES_MAX: usize = 3;

/// One way in which applications would find this cluster different.
#[derive(Debug, Serialize)]
pub(super) struct Difference {
    pub kind: Kind,
    /// All the topics, groups, ACLs, users or quota entities that it concerns.
    pub names: Vec<String>,
    pub description: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    SkippedTopic,
    TopicConfig,
    Group,
    GroupConfig,
    Acl,
    User,
    Quota,
    Unchecked,
}

impl Difference {
    /// Returns the entry for a part that could not be read.
    pub fn unchecked(what: &str, reason: impl std::fmt::Display) -> Self {
        Self {
            kind: Kind::Unchecked,
            names: Vec::new(),
            description: format!("could not check {what}: {reason}"),
        }
    }

    /// Returns one line, with the first few names.
    pub fn render(&self) -> String {
        if self.names.is_empty() {
            return self.description.clone();
        }
        format!("{}: {}", summarize(&self.names), self.description)
    }
}

/// The two clusters, and the differences so far.
pub(super) struct Comparison<'a> {
    source: &'a mut BrokerFanOut,
    local: &'a mut BrokerFanOut,
    settings: &'a MirrorSettings,
    /// The effective configs of each copy. Those of a topic that is only planned may be unknown.
    copies: &'a BTreeMap<String, Option<Configs>>,
    /// The names with the same description share an entry.
    found: BTreeMap<(Kind, String), BTreeSet<String>>,
}

/// Compares the clusters as they are after a promotion. `copies` has the mirror's topics.
pub(super) async fn list(
    source: &mut BrokerFanOut,
    local: &mut BrokerFanOut,
    settings: &MirrorSettings,
    copies: &BTreeMap<String, Option<Configs>>,
) -> Result<Vec<Difference>, CliError> {
    let selection = settings.selection().map_err(CliError::Failed)?;
    let source_topics = topic_names(source).await?;
    let mut comparison = Comparison {
        source,
        local,
        settings,
        copies,
        found: BTreeMap::new(),
    };
    comparison.compare_topics(&source_topics, &selection).await;
    comparison.compare_topic_configs(&source_topics).await;
    let groups = comparison.compare_groups(&selection).await;
    comparison.compare_group_configs(&groups).await;
    comparison.compare_acls(&source_topics).await;
    comparison.compare_users().await;
    comparison.compare_quotas().await;
    let differences = comparison
        .found
        .into_iter()
        .map(|((kind, description), names)| Difference {
            kind,
            names: names.into_iter().collect(),
            description,
        });
    Ok(differences.collect())
}

async fn topic_names(brokers: &mut BrokerFanOut) -> Result<BTreeSet<String>, CliError> {
    let topics = describe::describe_all_topics(brokers.cluster.any()).await?;
    let names = topics.into_iter().map(|topic| topic.name);
    Ok(names
        .filter(|name| !INTERNAL_TOPICS.contains(&name.as_str()))
        .collect())
}

impl Comparison<'_> {
    fn add(&mut self, kind: Kind, name: &str, description: &str) {
        self.found
            .entry((kind, description.to_owned()))
            .or_default()
            .insert(name.to_owned());
    }

    fn add_unchecked(&mut self, what: &str, reason: impl std::fmt::Display) {
        let difference = Difference::unchecked(what, reason);
        self.found
            .entry((difference.kind, difference.description))
            .or_default();
    }

    /// Returns the value, or records that it could not be read.
    fn checked<T>(&mut self, what: &str, result: Result<T, CliError>) -> Option<T> {
        result.map_err(|error| self.add_unchecked(what, error)).ok()
    }

    async fn compare_topics(&mut self, source_topics: &BTreeSet<String>, selection: &Selection) {
        let local_topics = topic_names(self.local).await;
        let local_topics = self
            .checked("the topics of this cluster", local_topics)
            .unwrap_or_default();
        for name in source_topics {
            if self.copies.contains_key(name) {
                continue;
            }
            if selection.has_topic(name) {
                self.add(Kind::SkippedTopic, name, "selected, but the mirror has no copy");
            } else if selection.skips_as_internal(name) {
                let description =
                    "--include skips names that start with two underscores; add them with --topic";
                self.add(Kind::SkippedTopic, name, description);
            } else if !local_topics.contains(name) {
                self.add(
                    Kind::SkippedTopic,
                    name,
                    "not selected, so this cluster has no such topic",
                );
            }
        }
        for name in self.copies.keys().filter(|name| !source_topics.contains(*name)) {
            self.add(
                Kind::SkippedTopic,
                name,
                "the source no longer has this topic, but its copy stays",
            );
        }
    }

    /// Returns the selected groups.
    async fn compare_groups(&mut self, selection: &Selection) -> Vec<String> {
        let (listed, failures) = groups::list(self.source).await;
        for reason in failures {
            self.add_unchecked("the source's groups", reason);
        }
        let mut selected = Vec::new();
        for listing in listed {
            if !selection.has_group(&listing.group) {
                self.add(
                    Kind::Group,
                    &listing.group,
                    "--groups leaves it out, so its offsets do not follow",
                );
                continue;
            }
            if listing.protocol_type == groups::SHARE {
                let description = "the delivery state of share groups does not follow; set their start offsets after the promotion";
                self.add(Kind::Group, &listing.group, description);
            }
            selected.push(listing.group);
        }
        selected
    }
}

/// Joins the first few names.
pub(super) fn summarize(names: &[String]) -> String {
    if names.len() <= NAMES_MAX {
        return names.join(", ");
    }
    join_first(names, NAMES_MAX - 1)
}

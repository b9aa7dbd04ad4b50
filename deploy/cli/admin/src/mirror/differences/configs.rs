//! Compares the effective configs of topics and groups.

use std::collections::BTreeSet;

use mirror::configs::{ConfigLevel, SourceConfig};
use wire::{ApiKey, ErrorCode};

use super::{Comparison, Kind};
use crate::mirror::effective_configs::{Configs, describe_groups, describe_topics};

impl Comparison<'_> {
    pub(super) async fn compare_topic_configs(&mut self, source_topics: &BTreeSet<String>) {
        let names: Vec<String> = self
            .copies
            .keys()
            .filter(|name| source_topics.contains(*name))
            .cloned()
            .collect();
        let described = describe_topics(&mut self.source.cluster, &names).await;
        for (name, source) in self
            .checked("the source's topic configs", described)
            .unwrap_or_default()
        {
            match (source, self.copies.get(&name)) {
                (Ok(source), Some(Some(local))) => {
                    for description in differing(&source, local) {
                        self.add(
                            Kind::TopicConfig,
                            &name,
                            &format!("{description}; see --topic-config"),
                        );
                    }
                }
                (Ok(_), _) => self.add(
                    Kind::Unchecked,
                    &name,
                    "could not check the topic configs in this cluster",
                ),
                (Err(code), _) => self.add_unreadable(&name, "topic", "at the source", code),
            }
        }
    }

    pub(super) async fn compare_group_configs(&mut self, groups: &[String]) {
        // Groups have configs since Kafka 4.0, which also added this version.
        let version = self
            .source
            .cluster
            .any()
            .usable_version(ApiKey::ConsumerGroupHeartbeat, 1);
        if version.is_none_or(|version| version.0 < 1) {
            return;
        }
        let source = describe_groups(&mut self.source.cluster, groups).await;
        let source = self
            .checked("the source's group configs", source)
            .unwrap_or_default();
        let local = describe_groups(&mut self.local.cluster, groups).await;
        let local = self
            .checked("the group configs of this cluster", local)
            .unwrap_or_default();
        for (name, source) in source {
            match (source, local.get(&name)) {
                (Ok(source), Some(Ok(local))) => {
                    for description in differing(&source, local) {
                        let description = format!("{description}; see `millrace config set group:NAME`");
                        self.add(Kind::GroupConfig, &name, &description);
                    }
                }
                (Err(code), _) => self.add_unreadable(&name, "group", "at the source", code),
                (_, Some(Err(code))) => self.add_unreadable(&name, "group", "in this cluster", *code),
                (_, None) => {}
            }
        }
    }

    fn add_unreadable(&mut self, name: &str, resource: &str, place: &str, code: ErrorCode) {
        let description =
            format!("could not check the {resource} configs {place}, which needs DescribeConfigs: {code}");
        self.add(Kind::Unchecked, name, &description);
    }
}

/// A key that only the source has is left out unless someone has set it.
fn differing(source: &Configs, local: &Configs) -> Vec<String> {
    let mut descriptions = Vec::new();
    // Each cluster's registry protects its own topic.
    for config in source
        .iter()
        .filter(|config| config.key != metadata::schema_registry::PROTECTED)
    {
        let SourceConfig { key, value, level } = config;
        match local.iter().find(|config| config.key == *key) {
            Some(ours) if is_same_value(&ours.value, value) => {}
            Some(ours) => descriptions.push(format!(
                "{key} is {value:?} at the source and {:?} here",
                ours.value
            )),
            None if *level == ConfigLevel::Default => {}
            None if config.is_supported() => {
                descriptions.push(format!("{key} is {value:?} at the source and not set here"))
            }
            None => descriptions.push(format!("Millrace does not support {key}={value}")),
        }
    }
    descriptions
}

/// Brokers normalise the spaces in lists and the case of booleans differently.
fn is_same_value(one: &str, other: &str) -> bool {
    let normalize = |value: &str| value.replace(' ', "").to_ascii_lowercase();
    normalize(one) == normalize(other)
}

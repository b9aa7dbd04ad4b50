//! Measures what retention deletes once an operator resumes it after a metadata rollback.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::{self, ConfigView, TopicView};
use cli_client::{Cluster, sizes};
use cli_io::error::CliError;
use cli_io::terminal::table::{format_bytes, format_ids, pluralize};
use serde::Serialize;

/// The maximum number of topics in a line.
const LISTED_MAX: usize = 5;

/// The records that wait for the operator.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct PausedRetention {
    /// The number of topics whose retention and compaction are paused.
    pub topics: usize,
    /// The bytes that retention would delete now, per topic and summed over all replicas and the object store.
    pub expired_bytes: BTreeMap<String, u64>,
    /// The topics that would be compacted.
    pub compacted_topics: Vec<String>,
    /// The brokers whose replicas are missing from `expired_bytes`.
    pub uncounted_brokers: BTreeSet<i32>,
}

impl PausedRetention {
    /// Queries the brokers about the paused topics.
    ///
    /// # Errors
    /// Fails if no broker describes the topics.
    pub async fn query(conn_config: &ConnectionConfig, names: &[String]) -> Result<Self, CliError> {
        let mut paused = Self {
            topics: names.len(),
            ..Self::default()
        };
        if names.is_empty() {
            return Ok(paused);
        }
        let mut cluster = Cluster::connect(conn_config).await?;
        cluster.metadata(&[]).await?;
        let topics = describe::describe_topics(cluster.any(), names).await?;
        let keys = ["cleanup.policy", "retention.ms", "retention.bytes"];
        let configs = describe::topic_configs(cluster.any(), names, Some(&keys)).await?;
        let mut by_limits: BTreeMap<(i64, i64), Vec<&TopicView>> = BTreeMap::new();
        for topic in &topics {
            let value = |key: &str| {
                let config: &ConfigView = configs.get(&topic.name)?.get(key)?;
                config.value.as_deref()
            };
            let limit = |key: &str| value(key).and_then(|text| text.parse().ok()).unwrap_or(-1);
            let policy = value("cleanup.policy").unwrap_or_default();
            let limits = (limit("retention.ms"), limit("retention.bytes"));
            if policy.contains("compact") {
                paused.compacted_topics.push(topic.name.clone());
            }
            if policy.contains("delete") && limits != (-1, -1) {
                by_limits.entry(limits).or_default().push(topic);
            }
        }
        for (limits, topics) in by_limits {
            let sizes = sizes::query(&mut cluster, &topics, Some(limits), None).await;
            let expired = sizes.by_topic.into_iter().filter(|(_, bytes)| *bytes > 0);
            paused.expired_bytes.extend(expired);
            paused.uncounted_brokers.extend(sizes.unreported_brokers);
        }
        Ok(paused)
    }

    /// Returns true if disks or the object store keep records that retention would delete.
    pub fn keeps_expired_records(&self) -> bool {
        !self.expired_bytes.is_empty()
    }

    /// Describes the pause and the next step in one line.
    pub fn describe(&self) -> String {
        let mut largest: Vec<(&String, &u64)> = self.expired_bytes.iter().collect();
        largest.sort_by_key(|(_, bytes)| std::cmp::Reverse(**bytes));
        let listed = largest.iter().take(LISTED_MAX);
        let listed: Vec<String> = listed
            .map(|(topic, bytes)| format!("{topic} {}", format_bytes(**bytes)))
            .collect();
        let topics = if listed.is_empty() {
            String::new()
        } else {
            format!(" ({})", listed.join(", "))
        };
        format!(
            "retention and compaction of {} are paused since the metadata rollback; {}{topics}. Check the retention \
             settings, then run `millrace metadata resume-retention`",
            pluralize(self.topics, "topic"),
            self.amount()
        )
    }

    /// Describes how much retention would delete.
    pub fn amount(&self) -> String {
        let mut text = format!(
            "retention would now delete {} of records across all replicas",
            format_bytes(self.expired_bytes.values().sum())
        );
        if !self.uncounted_brokers.is_empty() {
            let ids: Vec<i32> = self.uncounted_brokers.iter().copied().collect();
            text += &format!(", not counting brokers {}", format_ids(&ids));
        }
        text
    }
}

//! Computes the effect that a configuration change would have on the existing topics.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::describe::{self, TopicView};
use cli_client::reassignments::Reassignments;
use cli_client::{Cluster, sizes};
use cli_io::error::CliError;
use cli_io::terminal::list::first_lines;
use cli_io::terminal::table::{format_bytes, format_ids, pluralize};
use config::{ConfigLayers, ConfigSource, NodeConfig, NodeId, Role, TopicSettings, catalogue};
use serde::Serialize;

use super::change::ConfigChangeArgs;
use super::suggest::scope;
use super::target::{ConfigTarget, checked_result, describe_request};
use crate::report::Losses;

/// The maximum number of names per output line.
const LISTED_MAX: usize = 5;

type ConfigValues = BTreeMap<String, String>;

/// The effect of a configuration change.
#[derive(Debug, Default, Serialize)]
pub struct ConfigImpact {
    /// Partitions that would start rejecting writes with acks=all.
    under_min_in_sync: Vec<String>,
    /// Leaderless partitions that would get an unclean election.
    elected_uncleanly: Vec<String>,
    /// Additional bytes that retention would delete, per topic and summed over all replicas and the object store.
    deleted_bytes: BTreeMap<String, u64>,
    /// Brokers whose replicas are missing from `deleted_bytes`.
    uncounted_brokers: BTreeSet<i32>,
    /// The size of each topic that would start to be compacted, summed over all replicas.
    compacted_bytes: BTreeMap<String, u64>,
    /// One line for each limit of a topic that would fall.
    #[serde(skip)]
    lowered_limits: Vec<String>,
}

/// The broker-level configuration layers, below the topic overrides.
#[derive(Clone, Default)]
struct BrokerConfigLayers {
    node_dynamic: ConfigValues,
    cluster_default: ConfigValues,
    static_config: ConfigValues,
}

impl BrokerConfigLayers {
    fn effective(&self, topic: &ConfigValues) -> TopicSettings {
        let cluster: ConfigValues = self
            .static_config
            .iter()
            .chain(&self.cluster_default)
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect();
        let node = &NodeConfig::with_defaults(Role::Broker, NodeId(0));
        TopicSettings::effective(&ConfigLayers {
            topic,
            node_dynamic: &self.node_dynamic,
            cluster: &cluster,
            node,
        })
    }
}

impl ConfigImpact {
    /// Computes the effect of a change that the cluster has validated.
    ///
    /// # Errors
    /// Fails if the cluster cannot be queried.
    pub async fn compute(
        cluster: &mut Cluster,
        target: &ConfigTarget,
        change: &ConfigChangeArgs,
    ) -> Result<ConfigImpact, CliError> {
        let (topics, broker) = match target {
            ConfigTarget::Topic(name) => (
                describe::describe_topics(cluster.any(), std::slice::from_ref(name)).await?,
                None,
            ),
            ConfigTarget::Broker(id) => (describe::describe_all_topics(cluster.any()).await?, Some(*id)),
            ConfigTarget::AllBrokers => (describe::describe_all_topics(cluster.any()).await?, None),
            ConfigTarget::Group(_) | ConfigTarget::ClientMetrics(_) => return Ok(ConfigImpact::default()),
        };
        let names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
        let mut configs = describe::topic_configs(cluster.any(), &names, None).await?;
        let before = fetch_layers(cluster, broker).await?;
        let mut after = before.clone();
        match target {
            ConfigTarget::Broker(_) => apply(change, target, &mut after.node_dynamic),
            ConfigTarget::AllBrokers => apply(change, target, &mut after.cluster_default),
            _ => {}
        }
        let moving = Reassignments::fetch(cluster.any()).await.unwrap_or_default();
        let mut impact = ConfigImpact::default();
        let mut by_limits: BTreeMap<[(i64, i64); 2], Vec<&TopicView>> = BTreeMap::new();
        let mut compacted = Vec::new();
        for topic in &topics {
            let overrides = configs.remove(&topic.name).unwrap_or_default().into_iter();
            let mut overrides: ConfigValues = overrides
                .filter(|(_, entry)| entry.overridden)
                .filter_map(|(key, entry)| Some((key, entry.value?)))
                .collect();
            let old = before.effective(&overrides).without_harmful_cleanup(&topic.name);
            if matches!(target, ConfigTarget::Topic(_)) {
                apply(change, target, &mut overrides);
            }
            let new = after.effective(&overrides).without_harmful_cleanup(&topic.name);
            impact.record_partitions(topic, &moving, &old, &new, broker);
            if old.tiering.is_some() && new.tiering.is_none() {
                impact.record_remote_deletion(cluster, topic).await;
            }
            if new.cleanup.compact && !old.cleanup.compact {
                compacted.push(topic);
            }
            impact.record_lowered_limits(&topic.name, &old, &new);
            by_limits
                .entry([&old, &new].map(retention_limits))
                .or_default()
                .push(topic);
        }
        for (limits, topics) in by_limits.into_iter().filter(|([old, new], _)| old != new) {
            impact.record_expiry(cluster, &topics, limits, broker).await;
        }
        if !compacted.is_empty() {
            impact.compacted_bytes = sizes::query(cluster, &compacted, None, broker).await.by_topic;
            impact.compacted_bytes.retain(|_, bytes| *bytes > 0);
        }
        Ok(impact)
    }

    async fn record_expiry(
        &mut self,
        cluster: &mut Cluster,
        topics: &[&TopicView],
        [old, new]: [(i64, i64); 2],
        broker: Option<i32>,
    ) {
        let baseline = sizes::query(cluster, topics, Some(old), broker).await;
        let projected = sizes::query(cluster, topics, Some(new), broker).await;
        for (topic, bytes) in projected.by_topic {
            let more = bytes.saturating_sub(baseline.by_topic.get(&topic).copied().unwrap_or(0));
            if more > 0 {
                *self.deleted_bytes.entry(topic).or_default() += more;
            }
        }
        self.uncounted_brokers.extend(projected.unreported_brokers);
    }

    fn record_lowered_limits(&mut self, topic: &str, old: &TopicSettings, new: &TopicSettings) {
        let (old_ms, old_bytes) = retention_limits(old);
        let (new_ms, new_bytes) = retention_limits(new);
        for (key, from, to) in [
            ("retention.ms", old_ms, new_ms),
            ("retention.bytes", old_bytes, new_bytes),
        ] {
            if to >= 0 && (from < 0 || to < from) {
                let from = if from < 0 {
                    "unlimited".to_owned()
                } else {
                    from.to_string()
                };
                self.lowered_limits.push(format!(
                    "topic {topic} would keep fewer records: {key} falls from {from} to {to}"
                ));
            }
        }
    }

    /// Turning tiered storage off deletes the topic's remote records.
    async fn record_remote_deletion(&mut self, cluster: &mut Cluster, topic: &TopicView) {
        let sizes = sizes::query(cluster, &[topic], None, None).await;
        if let bytes @ 1.. = sizes.remote_bytes(&topic.name) {
            self.deleted_bytes.insert(topic.name.clone(), bytes);
        }
        self.uncounted_brokers.extend(sizes.unreported_brokers);
    }

    fn record_partitions(
        &mut self,
        topic: &TopicView,
        moving: &Reassignments,
        old: &TopicSettings,
        new: &TopicSettings,
        broker: Option<i32>,
    ) {
        for item in &topic.partitions {
            let name = || format!("{}-{}", topic.name, item.partition);
            let is_under_min_isr = |settings: &TopicSettings| {
                item.in_sync.len()
                    < moving
                        .full_isr_size(&topic.name, item)
                        .min(settings.min_isr as usize)
            };
            match item.leader {
                Some(leader)
                    if broker.is_none_or(|id| id == leader)
                        && is_under_min_isr(new)
                        && !is_under_min_isr(old) =>
                {
                    self.under_min_in_sync.push(name())
                }
                // Per-broker settings do not affect elections (R4.21).
                None if broker.is_none() && new.unclean_election && !old.unclean_election => {
                    self.elected_uncleanly.push(name())
                }
                _ => {}
            }
        }
    }

    /// Returns one line for each kind of effect.
    pub fn lines(&self) -> Vec<String> {
        let partitions = |names: &[String], what: &str| {
            (!names.is_empty()).then(|| {
                format!(
                    "{} would {what}: {}",
                    pluralize(names.len(), "partition"),
                    format_names(names.to_vec())
                )
            })
        };
        let mut lines = Vec::new();
        lines.extend(partitions(
            &self.under_min_in_sync,
            "fall below min.insync.replicas and reject writes with acks=all",
        ));
        lines.extend(partitions(
            &self.elected_uncleanly,
            "have an unclean leader election (preview it with `millrace partition recover`)",
        ));
        lines.extend(self.deletion_lines());
        if lines.is_empty() {
            lines.push(
                "no partition would fall below min.insync.replicas, and retention would delete no \
                 additional data now"
                    .to_owned(),
            );
        }
        lines
    }

    /// Returns the harm that the change would do.
    pub fn losses(&self) -> Losses {
        let mut losses = Losses::new();
        for (topic, bytes) in &self.deleted_bytes {
            losses.insert(format!("the records of {topic} that retention deletes"), *bytes);
        }
        for broker in &self.uncounted_brokers {
            losses.insert(
                format!("the records on broker {broker}, which does not report them"),
                0,
            );
        }
        for (topic, bytes) in &self.compacted_bytes {
            losses.insert(format!("the records of {topic} that would be compacted"), *bytes);
        }
        for partition in &self.elected_uncleanly {
            losses.insert(format!("an unclean election in {partition}"), 0);
        }
        for partition in &self.under_min_in_sync {
            losses.insert(format!("the writes to {partition}"), 0);
        }
        losses
    }

    /// Returns one line for each retention limit that would fall, whether or not records have reached it.
    pub fn lowered_limits(&self) -> &[String] {
        &self.lowered_limits
    }

    /// Returns the lines about the records that would be deleted now.
    pub fn deletion_lines(&self) -> Vec<String> {
        let sizes = |bytes_by_topic: &BTreeMap<String, u64>| {
            let topics = bytes_by_topic.iter();
            let topics = topics.map(|(topic, bytes)| format!("{topic} {}", format_bytes(*bytes)));
            let total = format_bytes(bytes_by_topic.values().sum());
            format!("{total} across all replicas: {}", format_names(topics.collect()))
        };
        let mut lines = Vec::new();
        if !self.deleted_bytes.is_empty() {
            lines.push(format!("retention would delete {}", sizes(&self.deleted_bytes)));
        }
        if !self.compacted_bytes.is_empty() {
            lines.push(format!(
                "compaction would delete all but the newest record of each key, in {}",
                sizes(&self.compacted_bytes)
            ));
        }
        if !self.uncounted_brokers.is_empty() {
            let ids: Vec<i32> = self.uncounted_brokers.iter().copied().collect();
            lines.push(format!(
                "brokers {} did not report how much retention would delete",
                format_ids(&ids)
            ));
        }
        lines
    }
}

fn format_names(names: Vec<String>) -> String {
    first_lines(names, LISTED_MAX, "").join(", ")
}

/// Returns the effective `retention.ms` and `retention.bytes`, with -1 for a limit that does not apply.
fn retention_limits(settings: &TopicSettings) -> (i64, i64) {
    let applies = settings.cleanup.delete || (settings.tiering.is_some() && !settings.cleanup.compact);
    if !applies {
        return (-1, -1);
    }
    let limit = |provided: Option<u128>| provided.and_then(|limit| limit.try_into().ok()).unwrap_or(-1);
    (
        limit(settings.retention.map(|retention| retention.as_millis())),
        limit(settings.retention_bytes.map(u128::from)),
    )
}

/// Applies the change as the controller does (R4.10).
fn apply(change: &ConfigChangeArgs, target: &ConfigTarget, values: &mut ConfigValues) {
    values.extend(change.set.iter().cloned());
    values.retain(|key, _| !change.delete.contains(key));
    let lists = change
        .append
        .iter()
        .map(|pair| (pair, true))
        .chain(change.subtract.iter().map(|pair| (pair, false)));
    for ((key, provided), is_added) in lists {
        let default = || catalogue().find(scope(target), key)?.default_value().text();
        let current = values.get(key).cloned().or_else(default).unwrap_or_default();
        let provided = || provided.split(',').map(str::trim);
        let mut items: Vec<_> = current
            .split(',')
            .map(str::trim)
            .filter(|item| !item.is_empty() && provided().all(|other| other != *item))
            .collect();
        if is_added {
            items.extend(provided());
        }
        values.insert(key.clone(), items.join(","));
    }
}

/// Fetches the layers of `broker`, or the shared layers from any broker.
async fn fetch_layers(cluster: &mut Cluster, broker: Option<i32>) -> Result<BrokerConfigLayers, CliError> {
    cluster.metadata(&[]).await?;
    let (id, mut client) = match broker {
        Some(id) => (id, cluster.checkout(id).await?),
        None => cluster.connect_to_responsive().await?,
    };
    let target = ConfigTarget::Broker(id);
    let mut request = describe_request(&target, None);
    request.include_synonyms = true;
    let (_, response) = client.call(4, &request).await?;
    let result = checked_result(&target, &response.results)?;
    let from = |source: ConfigSource| {
        let entries = result
            .configs
            .iter()
            .flat_map(|config| &config.synonyms)
            .filter(|synonym| synonym.source == source.code());
        entries
            .filter_map(|synonym| Some((synonym.name.clone(), synonym.value.clone()?)))
            .collect()
    };
    Ok(BrokerConfigLayers {
        node_dynamic: broker.map_or_else(ConfigValues::new, |_| from(ConfigSource::Broker)),
        cluster_default: from(ConfigSource::Cluster),
        static_config: from(ConfigSource::Static),
    })
}

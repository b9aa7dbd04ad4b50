//! Computes the effect that a configuration change would have on the existing topics.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::describe::{self, TopicView};
use cli_client::errors::check_error;
use cli_client::{Cluster, sizes};
use cli_io::error::CliError;
use cli_io::terminal::table::{format_bytes, format_ids, pluralize};
use metadata::config::{ConfigLayers, ConfigSource, NodeConfig, NodeId, Role, TopicSettings, catalogue};
use serde::Serialize;
use wire::messages::DescribeConfigsRequest;
use wire::messages::describe_configs::DescribeConfigsResource;

use super::change::ConfigChangeArgs;
use super::suggest::scope;
use super::target::{ConfigTarget, single_result, wire_resource};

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
        let mut impact = ConfigImpact::default();
        let mut by_limits: BTreeMap<[(i64, i64); 2], Vec<&TopicView>> = BTreeMap::new();
        for topic in &topics {
            let overrides = configs.remove(&topic.name).unwrap_or_default().into_iter();
            let mut overrides: ConfigValues = overrides
                .filter_map(|(key, it)| Some((key, it.value.filter(|_| it.overridden)?)))
                .collect();
            let old = before.effective(&overrides);
            if matches!(target, ConfigTarget::Topic(_)) {
                apply(change, target, &mut overrides);
            }
            let new = after.effective(&overrides);
            impact.record_partitions(topic, &old, &new, broker);
            if old.tiering.is_some() && new.tiering.is_none() {
                impact.record_remote_deletion(cluster, topic).await;
            }
            by_limits
                .entry([&old, &new].map(retention_limits))
                .or_default()
                .push(topic);
        }
        for ([old, new], topics) in by_limits.into_iter().filter(|([old, new], _)| old != new) {
            let baseline = sizes::query(cluster, &topics, Some(old), broker).await;
            let projected = sizes::query(cluster, &topics, Some(new), broker).await;
            let more = projected.by_topic.into_iter().map(|(topic, bytes)| {
                (
                    bytes.saturating_sub(baseline.by_topic.get(&topic).copied().unwrap_or(0)),
                    topic,
                )
            });
            for (bytes, topic) in more.filter(|(bytes, _)| 0 < *bytes) {
                *impact.deleted_bytes.entry(topic).or_default() += bytes;
            }
            impact.uncounted_brokers.extend(projected.unreported_brokers);
        }
        Ok(impact)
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
        old: &TopicSettings,
        new: &TopicSettings,
        broker: Option<i32>,
    ) {
        for item in &topic.partitions {
            let name = || format!("{}-{}", topic.name, item.partition);
            let is_under_min_isr =
                |it: &TopicSettings| item.in_sync.len() < item.replicas.len().min(it.min_isr as usize);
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
        let join_first = |names: Vec<String>| {
            let rest = (LISTED_MAX < names.len()).then(|| format!("and {} more", names.len() - LISTED_MAX));
            names
                .into_iter()
                .take(LISTED_MAX)
                .chain(rest)
                .collect::<Vec<_>>()
                .join(", ")
        };
        let partitions = |names: &[String], what: &str| {
            (!names.is_empty()).then(|| {
                format!(
                    "{} would {what}: {}",
                    pluralize(names.len(), "partition"),
                    join_first(names.to_vec())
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
        if !self.deleted_bytes.is_empty() {
            let topics = self
                .deleted_bytes
                .iter()
                .map(|(topic, bytes)| format!("{topic} {}", format_bytes(*bytes)))
                .collect();
            lines.push(format!(
                "retention would delete {} across all replicas: {}",
                format_bytes(self.deleted_bytes.values().sum()),
                join_first(topics)
            ));
        }
        if !self.uncounted_brokers.is_empty() {
            let ids: Vec<i32> = self.uncounted_brokers.iter().copied().collect();
            lines.push(format!(
                "brokers {} did not report how much retention would delete",
                format_ids(&ids)
            ));
        }
        if lines.is_empty() {
            lines.push(
                "no partition would fall below min.insync.replicas, and retention would delete no \
                 additional data now"
                    .to_owned(),
            );
        }
        lines
    }
}

/// Returns the effective `retention.ms` and `retention.bytes`, with -1 for a limit that does not apply.
fn retention_limits(settings: &TopicSettings) -> (i64, i64) {
    let limit = |provided: Option<u128>| {
        provided
            .filter(|_| settings.cleanup.delete || (settings.tiering.is_some() && !settings.cleanup.compact))
            .and_then(|it| it.try_into().ok())
            .unwrap_or(-1)
    };
    (
        limit(settings.retention.map(|it| it.as_millis())),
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
        let others = current
            .split(',')
            .map(str::trim)
            .filter(|item| !item.is_empty() && provided().all(|it| it != *item));
        values.insert(
            key.clone(),
            others
                .chain(provided().filter(|_| is_added))
                .collect::<Vec<_>>()
                .join(","),
        );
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
    let (resource_type, resource_name) = wire_resource(&target);
    let request = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type,
            resource_name,
            configuration_keys: None,
        }],
        include_synonyms: true,
        ..Default::default()
    };
    let (_, response) = client.call(4, &request).await?;
    let result = single_result(&target, &response.results)?;
    check_error(
        result.error_code,
        result.error_message.as_deref(),
        &target.to_string(),
    )?;
    let from = |source: ConfigSource| {
        let entries = result
            .configs
            .iter()
            .flat_map(|it| &it.synonyms)
            .filter(|it| it.source == source.code());
        entries
            .filter_map(|it| Some((it.name.clone(), it.value.clone()?)))
            .collect()
    };
    Ok(BrokerConfigLayers {
        node_dynamic: broker.map_or_else(ConfigValues::new, |_| from(ConfigSource::Broker)),
        cluster_default: from(ConfigSource::Cluster),
        static_config: from(ConfigSource::Static),
    })
}

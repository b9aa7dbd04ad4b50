//! What a change of configurations would do to the topics as they are now.

use std::collections::{BTreeMap, BTreeSet};

use metadata::config::{ConfigLayers, ConfigSource, NodeConfig, NodeId, Role, TopicSettings, catalogue};
use serde::Serialize;
use wire::messages::DescribeConfigsRequest;
use wire::messages::describe_configs::DescribeConfigsResource;

use super::change::Change;
use super::spelling::scope;
use super::target::{Target, client_for, only, resource};
use crate::cluster::ask::{self, TopicView};
use crate::cluster::refusal::refuse;
use crate::cluster::{Cluster, sizes};
use crate::outcome::Failure;
use crate::terminal::table::{counted, numbers, sized};

/// So many are named in a line.
const NAMED: usize = 5;

type Values = BTreeMap<String, String>;

/// What would be different.
#[derive(Debug, Default, Serialize)]
pub struct Effect {
    /// Partitions that would refuse writes with acks=all, and do not now.
    under_min_in_sync: Vec<String>,
    /// Partitions without a leader that would get an unclean election.
    elected_uncleanly: Vec<String>,
    /// By topic, all replicas together: what retention would delete beyond what it does anyway.
    deleted_bytes: BTreeMap<String, u64>,
    /// Brokers whose replicas are not counted in that.
    uncounted_brokers: BTreeSet<i32>,
}

/// What a broker goes by, below the overrides of a topic.
#[derive(Clone, Default)]
struct Levels {
    own: Values,
    all: Values,
    file: Values,
}

impl Levels {
    fn with(&self, topic: &Values) -> TopicSettings {
        let cluster: Values = self
            .file
            .iter()
            .chain(&self.all)
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect();
        let node = &NodeConfig::with_defaults(Role::Broker, NodeId(0));
        TopicSettings::effective(&ConfigLayers {
            topic,
            node_dynamic: &self.own,
            cluster: &cluster,
            node,
        })
    }
}

impl Effect {
    /// Of a change that the cluster would take.
    ///
    /// # Errors
    /// When the cluster cannot be asked.
    pub async fn of(cluster: &mut Cluster, target: &Target, change: &Change) -> Result<Effect, Failure> {
        let (topics, broker) = match target {
            Target::Topic(name) => (
                ask::topics(cluster.any(), std::slice::from_ref(name)).await?,
                None,
            ),
            Target::Broker(id) => (ask::all_topics(cluster.any()).await?, Some(*id)),
            Target::Brokers => (ask::all_topics(cluster.any()).await?, None),
            Target::Group(_) | Target::ClientMetrics(_) => return Ok(Effect::default()),
        };
        let names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
        let mut configs = ask::topic_configs(cluster.any(), &names, None).await?;
        let before = levels(cluster, broker).await?;
        let mut after = before.clone();
        match target {
            Target::Broker(_) => apply(change, target, &mut after.own),
            Target::Brokers => apply(change, target, &mut after.all),
            _ => {}
        }
        let mut effect = Effect::default();
        let mut by_limits: BTreeMap<[(i64, i64); 2], Vec<&TopicView>> = BTreeMap::new();
        for topic in &topics {
            let own = configs.remove(&topic.name).unwrap_or_default().into_iter();
            let mut own: Values = own
                .filter_map(|(key, it)| Some((key, it.value.filter(|_| it.overridden)?)))
                .collect();
            let was = before.with(&own);
            if matches!(target, Target::Topic(_)) {
                apply(change, target, &mut own);
            }
            let is = after.with(&own);
            effect.note_partitions(topic, &was, &is, broker);
            by_limits.entry([&was, &is].map(limits)).or_default().push(topic);
        }
        for ([was, is], topics) in by_limits.into_iter().filter(|([was, is], _)| was != is) {
            let anyway = sizes::of(cluster, &topics, Some(was), broker).await;
            let then = sizes::of(cluster, &topics, Some(is), broker).await;
            let more = then.by_topic.into_iter().map(|(topic, bytes)| {
                (
                    bytes.saturating_sub(anyway.by_topic.get(&topic).copied().unwrap_or(0)),
                    topic,
                )
            });
            effect.deleted_bytes.extend(
                more.filter(|(bytes, _)| 0 < *bytes)
                    .map(|(bytes, topic)| (topic, bytes)),
            );
            effect.uncounted_brokers.extend(then.untold);
        }
        Ok(effect)
    }

    fn note_partitions(
        &mut self,
        topic: &TopicView,
        was: &TopicSettings,
        is: &TopicSettings,
        broker: Option<i32>,
    ) {
        for one in &topic.partitions {
            let name = || format!("{}-{}", topic.name, one.partition);
            let is_short =
                |it: &TopicSettings| one.in_sync.len() < one.replicas.len().min(it.min_isr as usize);
            match one.leader {
                Some(leader) if broker.is_none_or(|id| id == leader) && is_short(is) && !is_short(was) => {
                    self.under_min_in_sync.push(name())
                }
                // What one broker says of elections is not asked (R4.21).
                None if broker.is_none() && is.unclean_election && !was.unclean_election => {
                    self.elected_uncleanly.push(name())
                }
                _ => {}
            }
        }
    }

    /// A line for each kind of effect.
    pub fn lines(&self) -> Vec<String> {
        let some = |names: Vec<String>| {
            let rest = (NAMED < names.len()).then(|| format!("and {} more", names.len() - NAMED));
            names
                .into_iter()
                .take(NAMED)
                .chain(rest)
                .collect::<Vec<_>>()
                .join(", ")
        };
        let partitions = |names: &[String], what: &str| {
            (!names.is_empty()).then(|| {
                format!(
                    "{} would {what}: {}",
                    counted(names.len(), "partition"),
                    some(names.to_vec())
                )
            })
        };
        let mut lines = Vec::new();
        lines.extend(partitions(
            &self.under_min_in_sync,
            "be under min.insync.replicas, and refuse writes with acks=all",
        ));
        lines.extend(partitions(
            &self.elected_uncleanly,
            "get an unclean election, which `millrace partition recover` shows",
        ));
        if !self.deleted_bytes.is_empty() {
            let topics = self
                .deleted_bytes
                .iter()
                .map(|(topic, bytes)| format!("{topic} {}", sized(*bytes)))
                .collect();
            lines.push(format!(
                "retention would delete {}, all replicas together: {}",
                sized(self.deleted_bytes.values().sum()),
                some(topics)
            ));
        }
        if !self.uncounted_brokers.is_empty() {
            let ids: Vec<i32> = self.uncounted_brokers.iter().copied().collect();
            lines.push(format!(
                "brokers {} do not say what retention would delete",
                numbers(&ids)
            ));
        }
        if lines.is_empty() {
            lines.push(
                "no partition would fall under its minimum, and retention would delete nothing more now"
                    .to_owned(),
            );
        }
        lines
    }
}

/// `retention.ms` and `retention.bytes` as far as they count.
fn limits(settings: &TopicSettings) -> (i64, i64) {
    let limit = |given: Option<u128>| {
        given
            .filter(|_| settings.cleanup.delete)
            .and_then(|it| it.try_into().ok())
            .unwrap_or(-1)
    };
    (
        limit(settings.retention.map(|it| it.as_millis())),
        limit(settings.retention_bytes.map(u128::from)),
    )
}

/// As the controller does it (R4.10).
fn apply(change: &Change, target: &Target, values: &mut Values) {
    values.extend(change.set.iter().cloned());
    values.retain(|key, _| !change.delete.contains(key));
    let lists = change
        .append
        .iter()
        .map(|pair| (pair, true))
        .chain(change.subtract.iter().map(|pair| (pair, false)));
    for ((key, given), is_added) in lists {
        let default = || catalogue().find(scope(target), key)?.default_value().text();
        let held = values.get(key).cloned().or_else(default).unwrap_or_default();
        let given = || given.split(',').map(str::trim);
        let others = held
            .split(',')
            .map(str::trim)
            .filter(|item| !item.is_empty() && given().all(|it| it != *item));
        values.insert(
            key.clone(),
            others
                .chain(given().filter(|_| is_added))
                .collect::<Vec<_>>()
                .join(","),
        );
    }
}

/// Of this broker; else of any, for all.
async fn levels(cluster: &mut Cluster, broker: Option<i32>) -> Result<Levels, Failure> {
    let any = cluster.brokers().keys().next().copied();
    let target = Target::Broker(broker.or(any).unwrap_or_default());
    let (resource_type, resource_name) = resource(&target);
    let question = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type,
            resource_name,
            configuration_keys: None,
        }],
        include_synonyms: true,
        ..Default::default()
    };
    let (_, answer) = client_for(cluster, &target).await?.ask(4, &question).await?;
    let result = only(&target, &answer.results)?;
    refuse(
        result.error_code,
        result.error_message.as_deref(),
        &target.to_string(),
    )?;
    let from = |source: ConfigSource| {
        let said = result
            .configs
            .iter()
            .flat_map(|it| &it.synonyms)
            .filter(|it| it.source == source.code());
        said.filter_map(|it| Some((it.name.clone(), it.value.clone()?)))
            .collect()
    };
    Ok(Levels {
        own: broker.map_or_else(Values::new, |_| from(ConfigSource::Broker)),
        all: from(ConfigSource::Cluster),
        file: from(ConfigSource::Static),
    })
}

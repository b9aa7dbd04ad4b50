//! Manages Kafka's replication throttles during reassignments: one cluster-wide rate, and per topic the replicas being
//! copied.
//!
//! This module must not touch a per-broker rate, or a topic that is throttled with `*`. Those belong to the operator.

use std::collections::{BTreeMap, BTreeSet};

use metadata::reassignment_keys::{ALL, FOLLOWER, LEADER};
use wire::messages::describe_configs::DescribeConfigsResource;
use wire::messages::incremental_alter_configs::{AlterConfigsResource, AlterableConfig};
use wire::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};

use super::cluster_state::ClusterState;
use super::plan::TargetAssignments;
use crate::cluster::client::Client;
use crate::cluster::describe;
use crate::cluster::errors::check_write_error;
use crate::error::CliError;

/// Kafka's resource type for broker configuration. An empty name means cluster-wide.
pub const BROKER_RESOURCE: i8 = 4;
const TOPIC_RESOURCE: i8 = 2;
const RATE_KEYS: [&str; 2] = [LEADER.rate, FOLLOWER.rate];
const REPLICA_KEYS: [&str; 2] = [LEADER.replicas, FOLLOWER.replicas];

/// The throttles of one command.
#[derive(Debug, Default)]
pub struct Throttles {
    /// The rates from before this command set its own.
    previous_rates: Option<[Option<String>; 2]>,
}

impl Throttles {
    /// Throttles the reassignments in `batch` and those in progress.
    ///
    /// # Errors
    /// Fails if the broker does not respond or rejects the request.
    pub async fn set(
        &mut self,
        client: &mut Client,
        rate: u64,
        state: &ClusterState,
        batch: &TargetAssignments,
    ) -> Result<(), CliError> {
        if self.previous_rates.is_none() {
            self.previous_rates = Some(fetch_rates(client).await?);
        } else if batch.is_empty() {
            return Ok(());
        }
        let requested = throttled_replicas(state, batch);
        let (mut changes, _) = list_changes(client, requested.keys().cloned().collect(), &requested).await?;
        changes.push(alter_resource(
            BROKER_RESOURCE,
            "",
            RATE_KEYS.map(|key| (key, Some(rate.to_string()))),
        ));
        alter(client, changes).await
    }

    /// Removes the throttles from everything that is not moving, including those left by an interrupted command.
    ///
    /// # Errors
    /// Fails if the broker does not respond or rejects the request.
    pub async fn clear(&self, client: &mut Client, state: &ClusterState) -> Result<(), CliError> {
        let requested = throttled_replicas(state, &TargetAssignments::new());
        let topics: BTreeSet<&String> = state.partitions.keys().map(|(topic, _)| topic).collect();
        let idle = topics.into_iter().filter(|topic| !requested.contains_key(*topic));
        let (mut changes, has_wildcard) = list_changes(client, idle.cloned().collect(), &requested).await?;
        let rates = match has_wildcard || !requested.is_empty() {
            true => self.previous_rates.clone(),
            false => Some([None, None]),
        };
        changes
            .extend(rates.map(|rates| alter_resource(BROKER_RESOURCE, "", RATE_KEYS.into_iter().zip(rates))));
        alter(client, changes).await
    }
}

/// The throttled leader (source) and follower (destination) replicas, by topic.
type ThrottledReplicas = BTreeMap<String, [Vec<String>; 2]>;

fn throttled_replicas(state: &ClusterState, batch: &TargetAssignments) -> ThrottledReplicas {
    let mut lists = ThrottledReplicas::new();
    for (name @ (topic, index), placement) in &state.partitions {
        let started = batch
            .get(name)
            .into_iter()
            .flatten()
            .filter(|id| !placement.target.contains(id));
        let entry = |id: &i32| format!("{index}:{id}");
        let new: Vec<String> = placement
            .adding_replicas
            .iter()
            .chain(started)
            .map(entry)
            .collect();
        if !new.is_empty() {
            let [leaders, followers] = lists.entry(topic.clone()).or_default();
            leaders.extend(
                placement
                    .target
                    .iter()
                    .chain(&placement.removing_replicas)
                    .map(entry),
            );
            followers.extend(new);
        }
    }
    lists
}

/// Returns the changes that give these topics the requested lists, and whether a topic is permanently throttled with
/// `*`.
async fn list_changes(
    client: &mut Client,
    topics: Vec<String>,
    requested: &ThrottledReplicas,
) -> Result<(Vec<AlterConfigsResource>, bool), CliError> {
    let (mut changes, mut has_wildcard) = (Vec::new(), false);
    for (topic, current) in describe::topic_configs(client, &topics, Some(&REPLICA_KEYS)).await? {
        let mut values = Vec::new();
        for (index, key) in REPLICA_KEYS.into_iter().enumerate() {
            let current = current
                .get(key)
                .filter(|current| current.overridden)
                .and_then(|current| current.value.as_deref());
            let list = requested.get(&topic).map(|lists| lists[index].join(","));
            if current == Some(ALL) {
                has_wildcard = true;
            } else if current != list.as_deref() {
                values.push((key, list));
            }
        }
        changes.extend((!values.is_empty()).then(|| alter_resource(TOPIC_RESOURCE, &topic, values)));
    }
    Ok((changes, has_wildcard))
}

async fn fetch_rates(client: &mut Client) -> Result<[Option<String>; 2], CliError> {
    let request = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type: BROKER_RESOURCE,
            resource_name: String::new(),
            configuration_keys: Some(RATE_KEYS.map(str::to_owned).into()),
        }],
        ..Default::default()
    };
    let (_, response) = client.call(4, &request).await?;
    let current = || response.results.iter().flat_map(|result| &result.configs);
    Ok(RATE_KEYS.map(|key| current().find(|config| config.name == key)?.value.clone()))
}

/// Builds the changes for one resource. Keys without a value are deleted.
pub fn alter_resource(
    kind: i8,
    name: &str,
    values: impl IntoIterator<Item = (&'static str, Option<String>)>,
) -> AlterConfigsResource {
    const SET: i8 = 0;
    const DELETE: i8 = 1;
    let configs = values.into_iter().map(|(key, value)| AlterableConfig {
        name: key.to_owned(),
        config_operation: if value.is_some() { SET } else { DELETE },
        value,
    });
    AlterConfigsResource {
        resource_type: kind,
        resource_name: name.to_owned(),
        configs: configs.collect(),
    }
}

/// Applies configuration changes.
///
/// # Errors
/// Fails if the broker does not respond or rejects a change.
pub async fn alter(client: &mut Client, changes: Vec<AlterConfigsResource>) -> Result<(), CliError> {
    /// Stays below the number of records that one request may write.
    const RESOURCES_PER_REQUEST: usize = 1_000;
    for chunk in changes.chunks(RESOURCES_PER_REQUEST) {
        let request = IncrementalAlterConfigsRequest {
            resources: chunk.to_vec(),
            validate_only: false,
        };
        for item in client.call(1, &request).await?.1.responses {
            let owner = if item.resource_type == TOPIC_RESOURCE {
                &item.resource_name
            } else {
                "brokers"
            };
            check_write_error(
                item.error_code,
                item.error_message.as_deref(),
                &format!("configuration of {owner}"),
            )?;
        }
    }
    Ok(())
}

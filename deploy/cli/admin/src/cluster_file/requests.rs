//! Reads the state of a cluster, and sends the request for each change.

use std::collections::BTreeMap;

use cli_client::client::Client;
use cli_client::describe;
use cli_client::errors::{check_write_error, collect_errors};
use cli_client::{acls, permissions, policies, quotas, reassignments, topic_requests, users};
use cli_io::error::CliError;
use config::Secret;
use host::OsEntropy;
use metadata::internal_topics::AUDIT_TOPIC;
use metadata::security::AclFilter;
use metadata::security::Operation;
use wire::messages::IncrementalAlterConfigsRequest;
use wire::messages::create_topics::{CreatableTopic, CreatableTopicConfig};

use super::model::{ClusterSpec, TopicSpec, UserSpec};
use super::plan::Change;
use crate::acl::args::exact_filter;
use crate::reassignment::configs::{KeyChange, for_topic};
use crate::reassignment::throttles;

/// The number of topics or ACLs in one request, far below the limits of brokers.
const ITEMS_PER_REQUEST: usize = 500;

/// Reads the sections that `wanted` has, or all of them. The ACLs are `None` if the cluster has no authorizer.
///
/// # Errors
/// The broker does not respond or returns an error.
pub async fn read_state(client: &mut Client, wanted: Option<&ClusterSpec>) -> Result<ClusterSpec, CliError> {
    let mut state = ClusterSpec::default();
    if wanted.is_none_or(|file| file.policies.is_some()) {
        let views = policies::describe(client).await?;
        if views.is_none() && wanted.is_some() {
            return Err(CliError::Failed(policies::NOT_REPORTED.to_owned()));
        }
        state.policies = views.map(|views| {
            views
                .into_iter()
                .map(|(name, view)| (name, view.policy))
                .collect()
        });
    }
    if wanted.is_none_or(|file| file.topics.is_some()) {
        state.topics = Some(read_topics(client, wanted).await?);
    }
    if wanted.is_none_or(|file| file.users.is_some()) {
        let specs = state.users.insert(BTreeMap::new());
        for (name, credentials) in users::describe(client).await? {
            let spec = UserSpec {
                credentials,
                password: None,
            };
            specs.insert(name, spec);
        }
    }
    if wanted.is_none_or(|file| file.acls.is_some()) {
        let found = acls::describe_if_enabled(client, &AclFilter::default()).await?;
        state.acls = found.map(|found| found.acls.into_iter().collect());
    }
    if wanted.is_none_or(|file| file.quotas.is_some()) {
        state.quotas = Some(quotas::describe(client).await?);
    }
    Ok(state)
}

async fn read_topics(
    client: &mut Client,
    wanted: Option<&ClusterSpec>,
) -> Result<BTreeMap<String, TopicSpec>, CliError> {
    let (mut topics, moving) = reassignments::describe_all_topics(client).await?;
    topics.retain(|topic| !topic.internal && topic.name != AUDIT_TOPIC);
    let mut found = BTreeMap::new();
    for chunk in topics.chunks(ITEMS_PER_REQUEST) {
        let names: Vec<String> = chunk.iter().map(|topic| topic.name.clone()).collect();
        let mut configs = describe::topic_configs(client, &names, None).await?;
        for topic in chunk {
            let own = configs
                .remove(&topic.name)
                .into_iter()
                .flatten()
                .filter(|(_, config)| config.overridden);
            // During a move, older releases exported the number of old and new replicas together. Such a file still applies.
            let in_file =
                wanted.and_then(|wanted| wanted.topics.as_ref()?.get(&topic.name)?.replication_factor);
            let listed = topic
                .partitions
                .iter()
                .map(|partition| partition.replicas.len())
                .min();
            let factor = listed
                .filter(|listed| i16::try_from(*listed).ok() == in_file)
                .or_else(|| moving.replication_factor(topic));
            let spec = TopicSpec {
                partitions: topic.partitions.len().try_into().ok(),
                replication_factor: factor.and_then(|factor| factor.try_into().ok()),
                configs: own
                    .filter_map(|(key, config)| throttles::without_marked_entries(key, config.value?))
                    .collect(),
            };
            found.insert(topic.name.clone(), spec);
        }
    }
    Ok(found)
}

/// Asks the cluster whether it would accept a change to a topic or a policy. The file's parser has validated the other changes.
///
/// # Errors
/// The broker does not respond, or would reject the change.
pub async fn validate(client: &mut Client, change: &Change) -> Result<(), CliError> {
    match change {
        Change::CreateTopic(name, topic) => create_topic(client, name, topic, true).await,
        Change::AddPartitions { topic, to, .. } => add_partitions(client, topic, *to, true).await,
        Change::AlterConfigs(name, configs) => alter_configs(client, name, configs, true).await,
        Change::AlterPolicy { name, to, .. } => policies::alter(client, name, to.as_deref(), true).await,
        _ => Ok(()),
    }
}

/// Checks the permission for a change that [`validate`] does not send to the cluster.
///
/// # Errors
/// The broker does not respond, or the permission is missing.
pub async fn check_permission(client: &mut Client, change: &Change) -> Result<(), CliError> {
    match change {
        Change::CreateTopic(..)
        | Change::AddPartitions { .. }
        | Change::AlterConfigs(..)
        | Change::AlterPolicy { .. } => Ok(()),
        Change::DeleteTopic(name) => permissions::check_topic_deletion(client, name).await,
        Change::AlterQuota { entity, key, to, .. } => {
            quotas::alter(client, entity, &[(*key, *to)], true).await
        }
        Change::SetUser(..) | Change::DeleteCredentials(..) | Change::AddAcls(_) | Change::DeleteAcls(_) => {
            permissions::check_cluster(client, Operation::Alter).await
        }
    }
}

/// Makes one change.
///
/// # Errors
/// The broker does not respond or returns an error.
pub async fn execute(
    client: &mut Client,
    change: &Change,
    passwords: &BTreeMap<String, Secret>,
) -> Result<(), CliError> {
    match change {
        Change::CreateTopic(name, topic) => create_topic(client, name, topic, false).await,
        Change::AddPartitions { topic, to, .. } => add_partitions(client, topic, *to, false).await,
        Change::AlterConfigs(name, configs) => alter_configs(client, name, configs, false).await,
        Change::AlterPolicy { name, to, .. } => policies::alter(client, name, to.as_deref(), false).await,
        Change::DeleteTopic(name) => delete_topic(client, name).await,
        Change::SetUser(name, credentials, _) => {
            let random = || Secret::new(String::from_utf8_lossy(&sasl::generate_salt(&OsEntropy)));
            let password = passwords.get(name).cloned().unwrap_or_else(random);
            users::set(client, name, credentials, &password).await
        }
        Change::DeleteCredentials(name, mechanisms) => users::delete(client, name, mechanisms).await,
        Change::AlterQuota { entity, key, to, .. } => {
            quotas::alter(client, entity, &[(*key, *to)], false).await
        }
        Change::AddAcls(all) => {
            for chunk in all.chunks(ITEMS_PER_REQUEST) {
                acls::create(client, chunk)
                    .await?
                    .into_iter()
                    .collect::<Result<(), _>>()?;
            }
            Ok(())
        }
        Change::DeleteAcls(all) => {
            for chunk in all.chunks(ITEMS_PER_REQUEST) {
                let filters: Vec<AclFilter> = chunk.iter().map(exact_filter).collect();
                acls::delete(client, &filters)
                    .await?
                    .into_iter()
                    .try_for_each(|result| result.map(drop))?;
            }
            Ok(())
        }
    }
}

async fn create_topic(
    client: &mut Client,
    name: &str,
    spec: &TopicSpec,
    validate_only: bool,
) -> Result<(), CliError> {
    let configs = spec.configs.iter().map(|(key, value)| CreatableTopicConfig {
        name: key.clone(),
        value: Some(value.clone()),
    });
    let topic = CreatableTopic {
        name: name.to_owned(),
        num_partitions: spec.partitions.unwrap_or(-1),
        replication_factor: spec.replication_factor.unwrap_or(-1),
        assignments: Vec::new(),
        configs: configs.collect(),
    };
    let request = topic_requests::create(topic, validate_only);
    let (_, response) = client.call(7, &request).await?;
    collect_errors(
        response
            .topics
            .iter()
            .map(|result| check_write_error(result.error_code, result.error_message.as_deref(), name)),
    )
}

async fn add_partitions(
    client: &mut Client,
    name: &str,
    count: i32,
    validate_only: bool,
) -> Result<(), CliError> {
    let request = topic_requests::add_partitions(name, count, validate_only);
    let (_, response) = client.call(3, &request).await?;
    collect_errors(
        response
            .results
            .iter()
            .map(|result| check_write_error(result.error_code, result.error_message.as_deref(), name)),
    )
}

async fn alter_configs(
    client: &mut Client,
    name: &str,
    configs: &BTreeMap<String, (Option<String>, Option<String>)>,
    validate_only: bool,
) -> Result<(), CliError> {
    let changes = configs.iter().map(|(key, (_, value))| {
        (
            key.clone(),
            value.clone().map_or(KeyChange::Delete, KeyChange::Set),
        )
    });
    let request = IncrementalAlterConfigsRequest {
        resources: vec![for_topic(name, changes.collect())],
        validate_only,
        ..Default::default()
    };
    let (_, response) = client.call(1, &request).await?;
    collect_errors(
        response
            .responses
            .iter()
            .map(|result| check_write_error(result.error_code, result.error_message.as_deref(), name)),
    )
}

async fn delete_topic(client: &mut Client, name: &str) -> Result<(), CliError> {
    let request = topic_requests::delete(vec![name.to_owned()]);
    let (_, response) = client.call(6, &request).await?;
    collect_errors(
        response
            .responses
            .iter()
            .map(|result| check_write_error(result.error_code, result.error_message.as_deref(), name)),
    )
}

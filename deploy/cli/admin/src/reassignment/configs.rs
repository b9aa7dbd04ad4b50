//! Reads and changes the dynamic configuration that reassignments use.

use std::collections::BTreeMap;

use cli_client::client::Client;
use cli_client::describe::{BROKER_RESOURCE, TOPIC_RESOURCE, configs_request};
use cli_client::errors::{check_error, check_write_error};
use cli_io::error::CliError;
use config::ConfigSource;
use wire::ErrorCode;
use wire::messages::IncrementalAlterConfigsRequest;
use wire::messages::incremental_alter_configs::{AlterConfigsResource, AlterableConfig};

/// Stays below the number of records that one request may write.
const RESOURCES_PER_REQUEST: usize = 1_000;

/// Configuration overrides by key. A sensitive key has an empty value.
pub type Overrides = BTreeMap<String, String>;

/// A change to one key.
#[derive(Debug, PartialEq, Eq)]
pub enum KeyChange {
    Set(String),
    Delete,
    Append(String),
    Subtract(String),
}

/// The changes to one resource, which are applied atomically.
pub type KeyChanges = BTreeMap<String, KeyChange>;

/// Builds a change to the defaults of all brokers.
pub fn for_cluster(changes: KeyChanges) -> AlterConfigsResource {
    resource(BROKER_RESOURCE, "", changes)
}

/// Builds a change to one broker. It must be sent to that broker.
pub fn for_broker(id: i32, changes: KeyChanges) -> AlterConfigsResource {
    resource(BROKER_RESOURCE, &id.to_string(), changes)
}

/// Builds a change to a topic.
pub fn for_topic(name: &str, changes: KeyChanges) -> AlterConfigsResource {
    resource(TOPIC_RESOURCE, name, changes)
}

/// Returns the overrides for all brokers.
///
/// # Errors
/// Fails if the broker does not respond or returns an error.
pub async fn cluster_overrides(client: &mut Client) -> Result<Overrides, CliError> {
    overrides(client, String::new(), ConfigSource::Cluster).await
}

/// Returns the overrides of the connected broker.
///
/// # Errors
/// Fails if the broker does not respond or returns an error.
pub async fn broker_overrides(client: &mut Client, id: i32) -> Result<Overrides, CliError> {
    overrides(client, id.to_string(), ConfigSource::Broker).await
}

/// Applies configuration changes.
///
/// # Errors
/// Fails if the broker does not respond or rejects a change.
pub async fn alter(client: &mut Client, mut resources: Vec<AlterConfigsResource>) -> Result<(), CliError> {
    resources.retain(|resource| !resource.configs.is_empty());
    send(client, &resources, false).await
}

/// Checks that configuration changes would be accepted.
///
/// # Errors
/// Fails if the broker does not respond or would reject a change.
pub async fn validate(client: &mut Client, resources: Vec<AlterConfigsResource>) -> Result<(), CliError> {
    send(client, &resources, true).await
}

fn resource(resource_type: i8, name: &str, changes: KeyChanges) -> AlterConfigsResource {
    let configs = changes.into_iter().map(|(name, change)| {
        let (config_operation, value) = match change {
            KeyChange::Set(value) => (0, Some(value)),
            KeyChange::Delete => (1, None),
            KeyChange::Append(items) => (2, Some(items)),
            KeyChange::Subtract(items) => (3, Some(items)),
        };
        AlterableConfig {
            name,
            config_operation,
            value,
        }
    });
    AlterConfigsResource {
        resource_type,
        resource_name: name.to_owned(),
        configs: configs.collect(),
    }
}

async fn overrides(
    client: &mut Client,
    resource_name: String,
    source: ConfigSource,
) -> Result<Overrides, CliError> {
    let request = configs_request(BROKER_RESOURCE, [resource_name], None);
    let mut found = Overrides::new();
    for result in client.call(4, &request).await?.1.results {
        // A caller without this permission cannot change anything, but may still list reassignments and see a plan.
        if result.error_code != ErrorCode::CLUSTER_AUTHORIZATION_FAILED {
            check_error(
                result.error_code,
                result.error_message.as_deref(),
                "configuration of brokers",
            )?;
        }
        let configs = result
            .configs
            .into_iter()
            .filter(|config| config.config_source == source.code());
        found.extend(configs.map(|config| (config.name, config.value.unwrap_or_default())));
    }
    Ok(found)
}

async fn send(
    client: &mut Client,
    resources: &[AlterConfigsResource],
    validate_only: bool,
) -> Result<(), CliError> {
    for chunk in resources.chunks(RESOURCES_PER_REQUEST) {
        let request = IncrementalAlterConfigsRequest {
            resources: chunk.to_vec(),
            validate_only,
            ..Default::default()
        };
        for item in client.call(1, &request).await?.1.responses {
            let owner = match item.resource_type {
                TOPIC_RESOURCE => &item.resource_name,
                _ => "brokers",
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

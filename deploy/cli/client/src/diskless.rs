//! Finds the topics and the brokers that use the object store, through their configuration.
//!
//! A resource that was just deleted, or that the caller may not describe, counts as classic.

use std::collections::BTreeSet;

use cli_io::error::CliError;
use metadata::diskless::DISKLESS_ENABLE;
use metadata::remote_log::REMOTE_STORAGE_ENABLE;

use super::client::Client;
use super::describe::{BROKER_RESOURCE, TOPIC_RESOURCE, configs_request};

/// Returns the diskless topics among `names`.
///
/// # Errors
/// Fails if the broker does not respond.
pub async fn diskless_topics(client: &mut Client, names: Vec<String>) -> Result<BTreeSet<String>, CliError> {
    with_enabled_key(client, TOPIC_RESOURCE, names, DISKLESS_ENABLE).await
}

/// Returns the tiered topics among `names`.
///
/// # Errors
/// Fails if the broker does not respond.
pub async fn tiered_topics(client: &mut Client, names: Vec<String>) -> Result<BTreeSet<String>, CliError> {
    with_enabled_key(client, TOPIC_RESOURCE, names, REMOTE_STORAGE_ENABLE).await
}

/// Returns true if the connected broker, which has this ID, is ephemeral.
///
/// # Errors
/// Fails if the broker does not respond.
pub async fn is_ephemeral(client: &mut Client, id: i32) -> Result<bool, CliError> {
    is_enabled_on_broker(client, id, "log.dirs.ephemeral").await
}

/// Returns true if the connected broker, which has this ID, has an object store.
///
/// # Errors
/// Fails if the broker does not respond.
pub async fn has_object_store(client: &mut Client, id: i32) -> Result<bool, CliError> {
    is_enabled_on_broker(client, id, "remote.log.storage.system.enable").await
}

async fn is_enabled_on_broker(client: &mut Client, id: i32, key: &str) -> Result<bool, CliError> {
    let found = with_enabled_key(client, BROKER_RESOURCE, vec![id.to_string()], key).await?;
    Ok(!found.is_empty())
}

async fn with_enabled_key(
    client: &mut Client,
    resource_type: i8,
    names: Vec<String>,
    key: &str,
) -> Result<BTreeSet<String>, CliError> {
    let mut found = BTreeSet::new();
    if names.is_empty() {
        return Ok(found);
    }
    let request = configs_request(resource_type, names, Some(&[key.to_owned()]));
    for result in client.call(4, &request).await?.1.results {
        let config = result.configs.into_iter().find(|config| config.name == key);
        if config
            .and_then(|config| config.value)
            .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
        {
            found.insert(result.resource_name);
        }
    }
    Ok(found)
}

//! A temporary topic for a load: created with all replicas in sync, and deleted afterwards.

use std::time::Duration;

use cli_io::error::CliError;
use cli_io::terminal::progress::WaitReporter;
use host::{Clock as _, OsClock};
use wire::messages::create_topics::{CreatableTopic, CreatableTopicConfig};

use super::client::Client;
use super::connection_config::ConnectionConfig;
use super::errors::check_error;
use super::offsets::{self, OffsetSpec};
use super::retry::{RETRY_BACKOFF, Retry};
use super::{Cluster, topic_requests};

/// Timeout for the topic's replicas to become ready. Brokers apply metadata in order, so even a small topic can
/// wait minutes behind one with thousands of partitions.
const REPLICATION_TIMEOUT: Duration = Duration::from_mins(5);

/// Creates a topic named after `command` and returns its name.
///
/// # Errors
/// Fails if the topic cannot be created, or its leaders and replicas are not ready in time.
pub async fn create(
    conn_config: &ConnectionConfig,
    command: &str,
    partitions: i32,
    replication_factor: i16,
) -> Result<String, CliError> {
    create_with_configs(conn_config, command, partitions, replication_factor, &[]).await
}

/// Checks that [`create`] would be accepted.
///
/// # Errors
/// The cluster is unreachable or would reject the topic.
pub async fn validate(
    conn_config: &ConnectionConfig,
    command: &str,
    partitions: i32,
    replication_factor: i16,
) -> Result<(), CliError> {
    let topic = CreatableTopic {
        name: topic_name(command),
        num_partitions: partitions,
        replication_factor,
        ..Default::default()
    };
    request_creation(conn_config, topic, true).await
}

fn topic_name(command: &str) -> String {
    format!("millrace-{command}-{}", OsClock::new().wall())
}

/// Like [`create`], with additional topic configs.
///
/// # Errors
/// As [`create`].
pub async fn create_with_configs(
    conn_config: &ConnectionConfig,
    command: &str,
    partitions: i32,
    replication_factor: i16,
    overrides: &[(&str, &str)],
) -> Result<String, CliError> {
    let name = topic_name(command);
    // Free the disk space promptly after deletion; the default delay is a minute.
    let config = |key: &str, value: &str| CreatableTopicConfig {
        name: key.to_owned(),
        value: Some(value.to_owned()),
    };
    let mut configs = vec![config("file.delete.delay.ms", "100")];
    if replication_factor >= 3 {
        configs.push(config("min.insync.replicas", "2"));
    }
    configs.extend(overrides.iter().map(|(key, value)| config(key, value)));
    let topic = CreatableTopic {
        name: name.clone(),
        num_partitions: partitions,
        replication_factor,
        configs,
        ..Default::default()
    };
    request_creation(conn_config, topic, false).await?;
    let mut cluster = Cluster::connect(conn_config).await?;
    let mut progress = WaitReporter::start();
    let poll = async || {
        let readiness = check_ready(&mut cluster, &name, partitions).await;
        if let Err(reason) = &readiness {
            progress.maybe_report(reason);
        }
        readiness
    };
    let retry = Retry::every(RETRY_BACKOFF).with_timeout(REPLICATION_TIMEOUT);
    match retry.poll_while(poll, Result::is_err).await {
        Ok(()) => Ok(name),
        Err(reason) => Err(CliError::Failed(format!("timed out: {reason}"))),
    }
}

async fn request_creation(
    conn_config: &ConnectionConfig,
    topic: CreatableTopic,
    validate_only: bool,
) -> Result<(), CliError> {
    let request = topic_requests::create(topic, validate_only);
    let (_, response) = Client::connect(conn_config).await?.call(7, &request).await?;
    for result in &response.topics {
        check_error(result.error_code, result.error_message.as_deref(), &result.name)?;
    }
    Ok(())
}

/// Returns the reason that a load cannot start yet. The metadata shows a full ISR before the leaders have created their logs.
async fn check_ready(cluster: &mut Cluster, name: &str, partitions: i32) -> Result<(), String> {
    if !is_fully_replicated(cluster, name, partitions).await {
        return Err(format!("the replicas of {name} are not all in the ISR"));
    }
    let topic = cluster.topic(name).await.map_err(|error| error.to_string())?;
    let all: Vec<i32> = (0..partitions).collect();
    // An error that waiting does not fix is left to the load, which reports it and deletes the topic.
    let results = offsets::try_resolve(cluster, &topic, &all, OffsetSpec::Latest)
        .await
        .unwrap_or_default();
    match results.into_values().find_map(Result::err) {
        Some(reason) => Err(format!("a leader is not ready: {reason}")),
        None => Ok(()),
    }
}

/// Returns true if every partition has a leader and a full ISR.
async fn is_fully_replicated(cluster: &mut Cluster, name: &str, partitions: i32) -> bool {
    let Ok(response) = cluster.metadata(&[name]).await else {
        return false;
    };
    let all: Vec<_> = response
        .topics
        .iter()
        .flat_map(|topic| &topic.partitions)
        .collect();
    i32::try_from(all.len()) == Ok(partitions)
        && all
            .iter()
            .all(|item| item.leader_id >= 0 && item.isr_nodes.len() == item.replica_nodes.len())
}

/// Deletes the topic.
///
/// # Errors
/// Fails if the cluster rejects the request.
pub async fn delete(conn_config: &ConnectionConfig, name: &str) -> Result<(), CliError> {
    let request = topic_requests::delete(vec![name.to_owned()]);
    let (_, response) = Client::connect(conn_config).await?.call(6, &request).await?;
    for result in &response.responses {
        check_error(result.error_code, result.error_message.as_deref(), name)?;
    }
    Ok(())
}

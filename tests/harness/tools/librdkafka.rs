//! Configures librdkafka, and gets cluster metadata through it from TLS-only clusters that the raw client cannot query.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::client::DefaultClientContext;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::metadata::Metadata;

use crate::client_config::ConnectionConfig;
use crate::wait;

const METADATA_TIMEOUT: Duration = Duration::from_secs(5);
const CREATE_TIMEOUT: Duration = Duration::from_secs(30);

fn metadata(client_config: &ConnectionConfig, topic: Option<&str>) -> Result<Metadata> {
    let mut config = config(client_config);
    // Errors are reported through the result.
    config.set("log_level", "0");
    let client: BaseConsumer = config.create()?;
    Ok(client.fetch_metadata(topic, METADATA_TIMEOUT)?)
}

/// The ids of the brokers, sorted.
pub fn brokers(client_config: &ConnectionConfig) -> Result<Vec<i32>> {
    let metadata = metadata(client_config, None)?;
    let mut brokers: Vec<i32> = metadata.brokers().iter().map(|broker| broker.id()).collect();
    brokers.sort_unstable();
    Ok(brokers)
}

/// The leader of each partition of a topic, once all replicas are in sync.
pub fn leaders(client_config: &ConnectionConfig, topic: &str, timeout: Duration) -> Result<Vec<i32>> {
    wait::until(&format!("all of {topic} in sync"), timeout, || {
        let metadata = metadata(client_config, Some(topic))?;
        let found = metadata
            .topics()
            .first()
            .context("the topic is not in the answer")?;
        ensure!(found.error().is_none(), "{topic}: {:?}", found.error());
        let partitions = found.partitions();
        let behind = partitions
            .iter()
            .find(|one| one.leader() < 0 || one.isr().len() < one.replicas().len());
        ensure!(
            !partitions.is_empty() && behind.is_none(),
            "partition {:?}",
            behind.map(|one| one.id())
        );
        Ok(partitions.iter().map(|one| one.leader()).collect())
    })
}

/// Creates a topic with three replicas of each partition, and waits until all are in sync.
pub fn create_topic(client_config: &ConnectionConfig, topic: &str, partitions: i32) -> Result<Vec<i32>> {
    let admin: AdminClient<DefaultClientContext> = config(client_config).create()?;
    let new_topic = NewTopic::new(topic, partitions, TopicReplication::Fixed(3));
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let options = AdminOptions::new().request_timeout(Some(CREATE_TIMEOUT));
    let responses = runtime.block_on(admin.create_topics([&new_topic], &options))?;
    if let Some(Err((name, error))) = responses.into_iter().next() {
        anyhow::bail!("create {name}: {error}");
    }
    leaders(client_config, topic, CREATE_TIMEOUT)
}

/// Returns a configuration of the `rdkafka` crate with these connection settings.
pub fn config(client_config: &ConnectionConfig) -> ClientConfig {
    let mut config = ClientConfig::new();
    for (key, value) in client_config.librdkafka_settings() {
        config.set(key, value);
    }
    config
}

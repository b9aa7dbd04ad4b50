//! Measures what retention deletes once an operator resumes it after a metadata rollback.

use std::collections::BTreeMap;

use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::{self, ConfigView, TopicView};
use cli_client::{Cluster, sizes};
use cli_io::error::CliError;
use findings::snapshot::PausedRetention;

/// Queries the brokers about the paused topics.
///
/// # Errors
/// Fails if no broker describes the topics.
pub async fn query(conn_config: &ConnectionConfig, names: &[String]) -> Result<PausedRetention, CliError> {
    let mut paused = PausedRetention {
        topics: names.len(),
        ..PausedRetention::default()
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

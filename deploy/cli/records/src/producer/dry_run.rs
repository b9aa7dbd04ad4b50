//! Predicts whether a topic would accept batches. It must not write.

use cli_client::describe::metadata_request;
use cli_client::errors::check_error;
use cli_client::options::Acks;
use cli_client::{Cluster, TopicLeaders, describe, unavailable};
use cli_io::error::CliError;
use metadata::security::Operation;
use wire::ErrorCode;

use super::batch::ProducerBatch;

const MAX_MESSAGE_BYTES: &str = "max.message.bytes";
const CLEANUP_POLICY: &str = "cleanup.policy";

/// A topic's rules for records.
#[derive(Debug)]
pub struct DryRun {
    is_compacted: bool,
    batch_bytes_max: usize,
}

impl DryRun {
    /// Checks the permission to write, and reads the rules if the principal may describe configurations.
    pub async fn start(cluster: &mut Cluster, topic: &str) -> Result<Self, CliError> {
        check_may_write(cluster, topic).await?;
        let keys = [MAX_MESSAGE_BYTES, CLEANUP_POLICY];
        let configs = describe::topic_configs(cluster.any(), &[topic.to_owned()], Some(&keys)).await;
        let configs = configs.unwrap_or_default();
        let value = |key: &str| configs.get(topic)?.get(key)?.value.as_deref();
        Ok(Self {
            is_compacted: value(CLEANUP_POLICY).is_some_and(|policy| policy.contains("compact")),
            batch_bytes_max: value(MAX_MESSAGE_BYTES)
                .and_then(|text| text.parse().ok())
                .unwrap_or(usize::MAX),
        })
    }

    /// Checks the keys and the size. Like the sender, it splits a batch that is too large.
    pub fn check_batch(&self, topic: &str, batch: &ProducerBatch) -> Result<(), CliError> {
        if self.is_compacted
            && let Some(keyless) = batch.records.iter().find(|record| record.key.is_none())
        {
            return Err(CliError::Failed(format!(
                "{topic} is compacted, so a record needs a key, but {} has none",
                keyless.origin
            )));
        }
        let size = batch.bytes.len();
        if size <= self.batch_bytes_max {
            return Ok(());
        }
        match batch.split() {
            Some(halves) => halves.iter().try_for_each(|half| self.check_batch(topic, half)),
            None => Err(CliError::Failed(format!(
                "{topic}: {} has {size} bytes as a batch, but {MAX_MESSAGE_BYTES} is {}",
                batch.records[0].origin, self.batch_bytes_max
            ))),
        }
    }
}

/// Checks that a partition has a leader, and enough in-sync replicas for `acks`.
pub async fn check_available(
    cluster: &mut Cluster,
    topic: &TopicLeaders,
    partition: i32,
    acks: Acks,
) -> Result<(), CliError> {
    match unavailable::diagnose(cluster, &topic.name, partition).await {
        Some(reason) if acks == Acks::All || topic.leader(partition).is_none() => {
            Err(CliError::Failed(reason))
        }
        _ => Ok(()),
    }
}

async fn check_may_write(cluster: &mut Cluster, topic: &str) -> Result<(), CliError> {
    let mut request = metadata_request(&[topic]);
    request.include_topic_authorized_operations = true;
    let (_, response) = cluster.call_any(12, &request).await?;
    let code = match response.topics.first() {
        Some(found) if found.is_internal => ErrorCode::INVALID_TOPIC_EXCEPTION,
        Some(found) if found.topic_authorized_operations & (1 << Operation::Write.number()) == 0 => {
            ErrorCode::TOPIC_AUTHORIZATION_FAILED
        }
        _ => ErrorCode::NONE,
    };
    check_error(code, None, topic)
}

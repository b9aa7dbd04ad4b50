//! `millrace produce --value`: writes one record, or checks that it could be written.

use cli_client::connection_config::ConnectionConfig;
use cli_client::errors::check_error;
use cli_client::options::Acks;
use cli_client::{Cluster, TopicLeaders, describe, unavailable};
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use host::{Clock as _, OsClock};
use metadata::security::Operation;
use serde::Serialize;
use wire::ErrorCode;
use wire::batch::{BatchBuilder, ProducerState};
use wire::messages::MetadataRequest;
use wire::messages::metadata::MetadataRequestTopic;

use super::accumulator::{IdempotentProducer, ProducerBatch};
use super::args::ProduceArgs;
use super::connect::connect;
use super::encoder::Encoders;
use super::murmur::partition_for_key;
use super::sender::Sender;

const MAX_MESSAGE_BYTES: &str = "max.message.bytes";
const CLEANUP_POLICY: &str = "cleanup.policy";

/// The record's destination.
#[derive(Debug, Serialize)]
pub struct ProducedRecord {
    pub topic: String,
    pub partition: i32,
    /// `None` after a dry run, or if the leader did not report it.
    pub offset: Option<i64>,
    /// The size of the key and the value.
    bytes: usize,
    written: bool,
}

impl ProducedRecord {
    /// Describes the result.
    pub fn line(&self) -> String {
        let verb = if self.written { "wrote" } else { "would write" };
        let at = self
            .offset
            .map_or_else(String::new, |offset| format!(" at offset {offset}"));
        let size = pluralize(self.bytes, "byte");
        format!(
            "{verb} 1 record of {size} to {}-{}{at}",
            self.topic, self.partition
        )
    }
}

/// Writes the record or, with `--dry-run`, checks it.
///
/// # Errors
/// Fails if the record is rejected, or would be.
pub async fn produce(conn_config: &ConnectionConfig, args: &ProduceArgs) -> Result<ProducedRecord, CliError> {
    let (mut cluster, topic, producer) = connect(conn_config, args).await?;
    let encoders = Encoders::fetch(cluster.any(), args).await?;
    let value = args.value.as_deref().unwrap_or_default().as_bytes();
    let (key, value) = encoders
        .encode(args.key.as_deref().map(str::as_bytes), value)
        .map_err(CliError::Failed)?;
    let partition = choose_partition(args, key.as_deref(), &topic);
    let batch = build_batch(args, key.as_deref(), &value, partition, producer);
    let mut record = ProducedRecord {
        topic: topic.name.clone(),
        partition: batch.partition,
        offset: None,
        bytes: batch.uncompressed_bytes,
        written: !args.dry_run,
    };
    if args.dry_run {
        check_may_write(&mut cluster, &topic.name).await?;
        check_against_configs(&mut cluster, args, &batch).await?;
        let is_blocking = args.acks == Acks::All || topic.leader(batch.partition).is_none();
        let unavailable = unavailable::diagnose(&mut cluster, &topic.name, batch.partition).await;
        return match unavailable {
            Some(reason) if is_blocking => Err(CliError::Failed(reason)),
            _ => Ok(record),
        };
    }
    let mut sender = Sender::new(cluster, topic, args);
    sender.send(vec![batch]).await?;
    record.offset = sender.written.values().find_map(|written| written.first_offset);
    Ok(record)
}

/// A record without a key goes to the first partition that has a leader, so that a dry run can predict it.
fn choose_partition(args: &ProduceArgs, key: Option<&[u8]>, topic: &TopicLeaders) -> i32 {
    let by_key = |key| partition_for_key(key, topic.leaders.len().max(1)) as i32;
    let first_led = || {
        topic
            .leaders
            .keys()
            .copied()
            .find(|partition| topic.leader(*partition).is_some())
    };
    args.partition.or(key.map(by_key)).or_else(first_led).unwrap_or(0)
}

fn build_batch(
    args: &ProduceArgs,
    key: Option<&[u8]>,
    value: &[u8],
    partition: i32,
    producer: Option<IdempotentProducer>,
) -> ProducerBatch {
    let headers: Vec<_> = args
        .headers
        .iter()
        .map(|(name, value)| (name.as_bytes(), Some(value.as_bytes())))
        .collect();
    let mut builder = BatchBuilder::new(args.compression);
    builder.append(OsClock::new().wall().0, key, Some(value), &headers);
    if let Some(IdempotentProducer { id, epoch, .. }) = producer {
        builder = builder.producer(ProducerState {
            id,
            epoch,
            base_sequence: 0,
        });
    }
    ProducerBatch {
        partition,
        lines: vec![1],
        uncompressed_bytes: key.map_or(0, <[u8]>::len) + value.len(),
        batch: builder.build(),
    }
}

async fn check_may_write(cluster: &mut Cluster, topic: &str) -> Result<(), CliError> {
    let request = MetadataRequest {
        topics: Some(vec![MetadataRequestTopic {
            name: Some(topic.to_owned()),
            ..Default::default()
        }]),
        allow_auto_topic_creation: false,
        include_topic_authorized_operations: true,
        ..Default::default()
    };
    let (_, response) = cluster.call_any(12, &request).await?;
    let code = match response.topics.first() {
        Some(it) if it.is_internal => ErrorCode::INVALID_TOPIC_EXCEPTION,
        Some(it) if it.topic_authorized_operations & (1 << Operation::Write.number()) == 0 => {
            ErrorCode::TOPIC_AUTHORIZATION_FAILED
        }
        _ => ErrorCode::NONE,
    };
    check_error(code, None, topic)
}

/// Best effort, because a principal that may write may lack the permission to describe configurations.
async fn check_against_configs(
    cluster: &mut Cluster,
    args: &ProduceArgs,
    batch: &ProducerBatch,
) -> Result<(), CliError> {
    let topic = &args.topic;
    let keys = [MAX_MESSAGE_BYTES, CLEANUP_POLICY];
    let configs = describe::topic_configs(cluster.any(), std::slice::from_ref(topic), Some(&keys)).await;
    let configs = configs.unwrap_or_default();
    let value = |key: &str| configs.get(topic)?.get(key)?.value.as_deref();
    if args.key.is_none() && value(CLEANUP_POLICY).is_some_and(|policy| policy.contains("compact")) {
        return Err(CliError::Failed(format!(
            "{topic} is compacted, so a record needs a key"
        )));
    }
    match (
        batch.batch.len(),
        value(MAX_MESSAGE_BYTES).and_then(|text| text.parse::<usize>().ok()),
    ) {
        (size, Some(limit)) if limit < size => Err(CliError::Failed(format!(
            "{topic}: the record has {size} bytes as a batch, but {MAX_MESSAGE_BYTES} is {limit}"
        ))),
        _ => Ok(()),
    }
}

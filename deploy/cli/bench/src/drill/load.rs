//! The drill's load and the read-back afterwards. An idempotent producer with acks=all switches leaders as soon as any
//! broker reports a new one, so that the drill measures the cluster and not client timeouts.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cli_client::client::Client;
use cli_client::errors::check_error;
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_io::error::CliError;
use tokio::time::{MissedTickBehavior, interval};
use wire::batch::{BatchBuilder, Batches, ProducerState};
use wire::codec::Codec;
use wire::messages::fetch::{FetchPartition, FetchTopic};
use wire::messages::produce::{PartitionProduceData, TopicProduceData};
use wire::messages::{FetchRequest, ProduceRequest};
use wire::{ErrorCode, Records};

use super::acks::RecordAudit;
use super::context::{DrillContext, REQUEST_TIMEOUT};

/// The interval between batches of a partition, with at most one batch in flight. No gap can be shorter.
pub const BATCH_INTERVAL: Duration = Duration::from_millis(20);
const VALUE_BYTES: usize = 100;
const FETCH_BYTES: i32 = 4 << 20;
/// The time for a leader to read from the object store. It is below the request timeout.
const FETCH_WAIT_MS: i32 = 2000;
/// Timeout for reading a partition back.
const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// A new leader exposes all committed records only after its followers have fetched. Records still missing after this
/// time are lost.
const VISIBILITY_TIMEOUT: Duration = Duration::from_secs(5);

/// Writes to one partition until a batch fails with a non-retriable error.
pub async fn write(
    ctx: Arc<DrillContext>,
    partition: usize,
    producer: (i64, i16),
    records: u32,
) -> Result<Infallible, CliError> {
    let index = i32::try_from(partition).expect("the partition index must fit in an i32");
    let mut leaders = ctx.leaders.subscribe();
    let mut ticker = interval(BATCH_INTERVAL);
    ticker.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut connection = None;
    let mut first = 0;
    loop {
        ticker.tick().await;
        let Some(leader) = ctx.leader(index) else {
            continue;
        };
        let request = produce_request(&ctx, index, build_batch(producer, first, records, ctx.wall_ms()));
        let is_replaced = |leaders: &BTreeMap<i32, (i32, i32)>| leaders[&index].1 != leader;
        let response = tokio::select! {
            response = try_produce(&ctx, leader, &mut connection, &request) => response,
            _ = leaders.wait_for(is_replaced) => None,
        };
        let what = || format!("{}-{index}", ctx.topic);
        match response {
            Some((ErrorCode::NONE, offset)) if offset != first => {
                return Err(CliError::Failed(format!(
                    "{}: record {first} was acknowledged at offset {offset}",
                    what()
                )));
            }
            Some((ErrorCode::NONE | ErrorCode::DUPLICATE_SEQUENCE_NUMBER, _)) => {
                ctx.acks.lock().record(partition, ctx.now());
                first += i64::from(records);
            }
            Some((code, _)) if !code.is_retriable() => check_error(code, None, &what())?,
            Some(_) | None => {}
        }
    }
}

/// Returns the error code and offset, or `None` without a response. Keeps the connection only after a response.
async fn try_produce(
    ctx: &DrillContext,
    leader: i32,
    connection: &mut Option<(i32, Client)>,
    request: &ProduceRequest,
) -> Option<(ErrorCode, i64)> {
    let mut client = match connection.take().filter(|(to, _)| *to == leader) {
        Some((_, client)) => client,
        None => ctx.connect(leader).await.ok()?,
    };
    let (_, response) = client.call(13, request).await.ok()?;
    *connection = Some((leader, client));
    let result = response.responses.first()?.partition_responses.first()?;
    Some((result.error_code, result.base_offset))
}

fn build_batch((id, epoch): (i64, i16), first: i64, records: u32, wall_ms: i64) -> Bytes {
    let base_sequence = i32::try_from(first % (1 << 31)).expect("a value modulo 2³¹ must fit in an i32");
    let mut builder = BatchBuilder::new(Codec::None).producer(ProducerState {
        id,
        epoch,
        base_sequence,
    });
    let mut value = [b'.'; VALUE_BYTES];
    for number in first..first + i64::from(records) {
        value[..8].copy_from_slice(&number.to_be_bytes());
        builder.append(wall_ms, None, Some(&value), &[]);
    }
    builder.build()
}

fn produce_request(ctx: &DrillContext, index: i32, batch: Bytes) -> ProduceRequest {
    ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: i32::try_from(REQUEST_TIMEOUT.as_millis()).expect("seconds"),
        topic_data: vec![TopicProduceData {
            name: ctx.topic.clone(),
            topic_id: ctx.topic_id,
            partition_data: vec![PartitionProduceData {
                index,
                records: Records::Bytes(batch),
            }],
        }],
    }
}

/// Reads every partition from its leader, after the writes have stopped.
///
/// # Errors
/// Fails if a partition cannot be read.
pub async fn read_back(ctx: &DrillContext) -> Result<RecordAudit, CliError> {
    let mut audit = RecordAudit::default();
    let mut visibility_retry = Retry::every(RETRY_BACKOFF).with_timeout(VISIBILITY_TIMEOUT);
    for (partition, index) in (0..ctx.partitions).zip(0..) {
        let acknowledged = ctx.acks.lock().acknowledged(partition);
        let mut retry = Retry::every(RETRY_BACKOFF).with_timeout(READ_TIMEOUT);
        let numbers = loop {
            match read_partition(ctx, index).await {
                Ok(numbers) if acknowledged <= numbers.len() || visibility_retry.is_exhausted() => {
                    break numbers;
                }
                Ok(_) => visibility_retry.backoff().await,
                Err(error) if retry.is_exhausted() => return Err(error),
                Err(error) => retry.backoff_with_reason(async || error.to_string()).await,
            }
        };
        ctx.acks.lock().audit(partition, &numbers, &mut audit);
    }
    Ok(audit)
}

/// Returns the number stored in each record.
async fn read_partition(ctx: &DrillContext, index: i32) -> Result<Vec<Option<u64>>, CliError> {
    let what = format!("cannot read {}-{index}", ctx.topic);
    let failed = |reason: &dyn std::fmt::Display| CliError::Failed(format!("{what}: {reason}"));
    let mut client = ctx
        .connect(
            ctx.leader(index)
                .ok_or_else(|| failed(&"the partition has no leader"))?,
        )
        .await?;
    let mut numbers = Vec::new();
    let mut offset = 0;
    loop {
        let requested = FetchPartition {
            partition: index,
            fetch_offset: offset,
            partition_max_bytes: FETCH_BYTES,
            ..Default::default()
        };
        let topics = vec![FetchTopic {
            topic: ctx.topic.clone(),
            topic_id: ctx.topic_id,
            partitions: vec![requested],
        }];
        let request = FetchRequest {
            max_wait_ms: FETCH_WAIT_MS,
            min_bytes: 1,
            max_bytes: FETCH_BYTES,
            topics,
            ..Default::default()
        };
        let (_, response) = client.call(13, &request).await?;
        let data = response
            .responses
            .first()
            .and_then(|topic| topic.partitions.first());
        let data = data.ok_or_else(|| failed(&response.error_code))?;
        check_error(data.error_code, None, &what)?;
        let fetch_offset = offset;
        for batch in Batches::new(data.records.bytes().cloned().unwrap_or_default()) {
            let batch = batch.map_err(|reason| failed(&reason))?;
            let body = batch.body(usize::MAX).map_err(|reason| failed(&reason))?;
            let values = batch
                .records(&body)
                .map(|record| record.ok()?.value?.first_chunk().copied());
            numbers.extend(values.map(|value| value.map(u64::from_be_bytes)));
            offset = batch.header.last_offset() + 1;
        }
        if data.high_watermark <= offset {
            return Ok(numbers);
        }
        // A slow object store causes an empty response, which does not mean that records are lost.
        if offset <= fetch_offset {
            return Err(failed(&format!(
                "the leader returned no records at offset {offset}"
            )));
        }
    }
}

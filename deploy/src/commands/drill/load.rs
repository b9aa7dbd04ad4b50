//! The load: one idempotent producer with acks=all that leaves a leader as soon as any broker names another, so that what is
//! measured is the cluster and not the time limits of a client. And the reading of all of it afterwards.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::{MissedTickBehavior, interval};
use wire::batch::{BatchBuilder, Batches, ProducerState};
use wire::codec::Codec;
use wire::messages::fetch::{FetchPartition, FetchTopic};
use wire::messages::produce::{PartitionProduceData, TopicProduceData};
use wire::messages::{FetchRequest, ProduceRequest};
use wire::{ErrorCode, Records};

use super::ledger::Account;
use super::stage::{PATIENCE, Stage};
use crate::cluster::again::{Again, PAUSE};
use crate::cluster::client::Client;
use crate::cluster::refusal::refuse;
use crate::outcome::Failure;

/// Each partition gets a batch so often, unless the last is not acknowledged yet. No gap is shorter.
pub const BATCH_EVERY: Duration = Duration::from_millis(20);
const VALUE_BYTES: usize = 100;
const FETCH_BYTES: i32 = 4 << 20;
/// How long a partition may refuse to be read.
const READING_MAX: Duration = Duration::from_secs(60);
/// A new leader shows all that was committed only when its followers have fetched. What is missing after this is lost.
const SHOWING_MAX: Duration = Duration::from_secs(5);

/// Writes one partition until a batch is refused for good.
pub async fn write(
    stage: Arc<Stage>,
    partition: usize,
    producer: (i64, i16),
    records: u32,
) -> Result<Infallible, Failure> {
    let index = i32::try_from(partition).expect("partitions are few");
    let mut leaders = stage.leaders.subscribe();
    let mut beat = interval(BATCH_EVERY);
    beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut line, mut first) = (None, 0);
    loop {
        beat.tick().await;
        let Some(leader) = stage.leader(index) else {
            continue;
        };
        let request = request(&stage, index, batch(producer, first, records, stage.wall_ms()));
        let is_replaced = |leaders: &BTreeMap<i32, (i32, i32)>| leaders[&index].1 != leader;
        let answer = tokio::select! {
            answer = attempt(&stage, leader, &mut line, &request) => answer,
            _ = leaders.wait_for(is_replaced) => None,
        };
        let what = || format!("{}-{index}", stage.topic);
        match answer {
            Some((ErrorCode::NONE, offset)) if offset != first => {
                return Err(Failure::Refused(format!(
                    "{}: record {first} was acknowledged at offset {offset}",
                    what()
                )));
            }
            Some((ErrorCode::NONE | ErrorCode::DUPLICATE_SEQUENCE_NUMBER, _)) => {
                stage.ledger.lock().note(partition, stage.now());
                first += i64::from(records);
            }
            Some((code, _)) if !code.is_retriable() => refuse(code, None, &what())?,
            Some(_) | None => {}
        }
    }
}

/// The error and the offset that a leader answers, if it does. Only then is the connection kept.
async fn attempt(
    stage: &Stage,
    leader: i32,
    line: &mut Option<(i32, Client)>,
    request: &ProduceRequest,
) -> Option<(ErrorCode, i64)> {
    let mut client = match line.take().filter(|(to, _)| *to == leader) {
        Some((_, client)) => client,
        None => stage.connect(leader).await.ok()?,
    };
    let (_, answer) = client.ask(13, request).await.ok()?;
    *line = Some((leader, client));
    let result = answer.responses.first()?.partition_responses.first()?;
    Some((result.error_code, result.base_offset))
}

fn batch((id, epoch): (i64, i16), first: i64, records: u32, wall_ms: i64) -> Bytes {
    let base_sequence = i32::try_from(first % (1 << 31)).expect("sequences wrap");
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

fn request(stage: &Stage, index: i32, batch: Bytes) -> ProduceRequest {
    ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: i32::try_from(PATIENCE.as_millis()).expect("seconds"),
        topic_data: vec![TopicProduceData {
            name: stage.topic.clone(),
            topic_id: stage.topic_id,
            partition_data: vec![PartitionProduceData {
                index,
                records: Records::Bytes(batch),
            }],
        }],
    }
}

/// Reads every partition from its leader, once nothing is written any more.
///
/// # Errors
/// When one cannot be read.
pub async fn read_back(stage: &Stage) -> Result<Account, Failure> {
    let mut account = Account::default();
    let mut patience = Again::every(PAUSE).within(SHOWING_MAX);
    for (partition, index) in (0..stage.partitions).zip(0..) {
        let acknowledged = stage.ledger.lock().acknowledged(partition);
        let mut again = Again::every(PAUSE).within(READING_MAX);
        let numbers = loop {
            match read(stage, index).await {
                Ok(numbers) if acknowledged <= numbers.len() || patience.is_over() => break numbers,
                Ok(_) => patience.pause().await,
                Err(failure) if again.is_over() => return Err(failure),
                Err(failure) => again.after(async || failure.to_string()).await,
            }
        };
        stage.ledger.lock().settle(partition, &numbers, &mut account);
    }
    Ok(account)
}

/// The number in each record.
async fn read(stage: &Stage, index: i32) -> Result<Vec<Option<u64>>, Failure> {
    let what = format!("{}-{index} cannot be read", stage.topic);
    let failed = |why: &dyn std::fmt::Display| Failure::Refused(format!("{what}: {why}"));
    let mut client = stage
        .connect(stage.leader(index).ok_or_else(|| failed(&"it has no leader"))?)
        .await?;
    let (mut numbers, mut offset) = (Vec::new(), 0);
    loop {
        let wanted = FetchPartition {
            partition: index,
            fetch_offset: offset,
            partition_max_bytes: FETCH_BYTES,
            ..Default::default()
        };
        let topics = vec![FetchTopic {
            topic: stage.topic.clone(),
            topic_id: stage.topic_id,
            partitions: vec![wanted],
        }];
        let question = FetchRequest {
            max_bytes: FETCH_BYTES,
            topics,
            ..Default::default()
        };
        let (_, answer) = client.ask(13, &question).await?;
        let data = answer
            .responses
            .first()
            .and_then(|topic| topic.partitions.first());
        let data = data.ok_or_else(|| failed(&answer.error_code))?;
        refuse(data.error_code, None, &what)?;
        let asked = offset;
        for batch in Batches::new(data.records.bytes().cloned().unwrap_or_default()) {
            let batch = batch.map_err(|why| failed(&why))?;
            let body = batch.body(usize::MAX).map_err(|why| failed(&why))?;
            let values = batch
                .records(&body)
                .map(|record| record.ok()?.value?.first_chunk().copied());
            numbers.extend(values.map(|value| value.map(u64::from_be_bytes)));
            offset = batch.header.last_offset() + 1;
        }
        if data.high_watermark <= offset || offset <= asked {
            return Ok(numbers);
        }
    }
}

//! Helpers to write, compact and read a compacted log.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use host::{SimDisk, WallMs};
use local_log::{
    AppendOrigin, CleanerLimits, CleanerStats, CleaningError, CleaningPass, CleaningProgress, CleanupPolicy,
    CompactionConfig, LeaderAppendParams, Log, LogConfig, OffsetMapSize, TombstonePolicy,
};
use wire::batch::{Batch, BatchBuilder, ProducerState, TimestampType};
use wire::codec::Codec;

use crate::support::{NOW, batches, build_parsed, leader_params, new_log, publish_all, sync};

/// `delete.retention.ms`.
pub const RETENTION_MS: i64 = 3_000;
/// A key, and a value unless it is a tombstone.
pub type Pair<'a> = (&'a str, Option<&'a str>);

pub fn compacted_config() -> LogConfig {
    LogConfig {
        cleanup: CleanupPolicy::Compact,
        compaction: CompactionConfig {
            min_dirty_ppm: 0,
            delete_retention_ms: RETENTION_MS as u64,
            ..CompactionConfig::default()
        },
        index_interval_bytes: 100,
        segment_bytes: 4_000,
        ..LogConfig::default()
    }
}

pub fn compacted_log() -> (SimDisk, Log) {
    new_log(compacted_config())
}

pub fn limits(key_bytes: u64) -> CleanerLimits {
    CleanerLimits {
        offset_map: OffsetMapSize {
            size_bytes: key_bytes,
            load_percent: 90,
        },
        buffer_bytes: 300,
    }
}

pub fn after(ms: i64) -> WallMs {
    WallMs(NOW.0 + ms)
}

/// Builds a batch in which each record has a distinct header and timestamp.
pub fn build_batch(mut builder: BatchBuilder, pairs: &[Pair<'_>]) -> Batch {
    for (n, (key, value)) in (0..).zip(pairs) {
        let header = format!("{key}{value:?}");
        let headers = [(&b"h"[..], Some(header.as_bytes()))];
        builder.append(
            NOW.0 - 7 * n,
            Some(key.as_bytes()),
            value.map(str::as_bytes),
            &headers,
        );
    }
    build_parsed(builder)
}

pub fn plain_batch(pairs: &[Pair<'_>]) -> Batch {
    build_batch(BatchBuilder::new(Codec::None), pairs)
}

pub fn producer_builder(id: i64, base_sequence: i32) -> BatchBuilder {
    BatchBuilder::new(Codec::None).producer(ProducerState {
        id,
        epoch: 0,
        base_sequence,
    })
}

pub fn end_transaction(log: &mut Log, id: i64, commits: bool) {
    let mut builder = producer_builder(id, -1).transactional().control();
    builder.append(NOW.0, Some(&[0, 0, 0, commits.into()]), Some(&[0; 6]), &[]);
    let append = LeaderAppendParams {
        origin: AppendOrigin::Coordinator,
        ..leader_params(0)
    };
    log.append_as_leader(None, &build_parsed(builder), append)
        .unwrap();
    publish_all(log);
}

/// Rolls the active segment, as `max.compaction.lag.ms` does, and syncs.
pub fn roll_and_sync(log: &mut Log) {
    let config = log.config().clone();
    let mut low_lag = config.clone();
    (low_lag.cleanup, low_lag.compaction.max_lag_ms) = (CleanupPolicy::Compact, Some(1));
    log.update_config(low_lag);
    log.prepare_cleaning(after(1 << 40)).unwrap();
    log.update_config(config);
    sync(log);
}

pub fn start_cleaning(log: &mut Log, now: WallMs) -> Option<CleaningPass> {
    log.start_cleaning(now, TombstonePolicy::Expire, limits(1 << 20))
        .unwrap()
}

pub fn advance(cleaning: &mut CleaningPass) -> Result<CleaningProgress, CleaningError> {
    cleaning.advance(&mut |_| ControlFlow::Continue(()))
}

pub fn finish_cleaning(log: &mut Log, mut cleaning: CleaningPass) -> Result<CleanerStats, CleaningError> {
    loop {
        match advance(&mut cleaning)? {
            CleaningProgress::Replace(mut replacement) => log.replace_segments(&mut replacement)?.remove()?,
            CleaningProgress::Done(cleaned) => {
                log.finish_cleaning(cleaning.cancel_token(), &cleaned);
                return Ok(cleaned);
            }
        }
    }
}

/// Runs one compaction pass if the log needs one.
pub fn clean(log: &mut Log, now: WallMs) -> Option<CleanerStats> {
    let cleaning = start_cleaning(log, now)?;
    Some(finish_cleaning(log, cleaning).unwrap())
}

/// A record as a consumer receives it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumedRecord {
    pub offset: i64,
    pub key: String,
    pub value: Option<String>,
    pub timestamp: i64,
    pub headers: Vec<Vec<u8>>,
}

pub fn records_of(batch: &Batch) -> Vec<ConsumedRecord> {
    let (header, body) = (&batch.header, batch.body(1 << 30).unwrap());
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let records = batch
        .records(&body)
        .map(Result::unwrap)
        .map(|record| ConsumedRecord {
            offset: header.base_offset + i64::from(record.offset_delta),
            key: record.key.map(text).unwrap_or_default(),
            value: record.value.map(text),
            timestamp: match header.attributes.timestamp_type() {
                TimestampType::CreateTime => header.base_timestamp.wrapping_add(record.timestamp_delta),
                TimestampType::LogAppendTime => header.max_timestamp,
            },
            headers: record
                .headers
                .map(|header| header.value.unwrap().to_vec())
                .collect(),
        });
    records.collect()
}

pub fn all_batches(log: &Log) -> Vec<Batch> {
    batches(&log.view(), log.log_start())
}

/// Returns the records that a `read_committed` consumer receives, applying the client-side rules.
pub fn read_committed(log: &Log) -> Vec<ConsumedRecord> {
    let bounds = log.bounds();
    let mut aborted = (log
        .view()
        .aborted_transactions(bounds.log_start, bounds.last_stable))
    .unwrap();
    let (mut skipped, mut consumed) = (Vec::new(), Vec::new());
    for batch in all_batches(log) {
        let header = batch.header;
        if bounds.last_stable.0 <= header.base_offset {
            break;
        }
        let started = aborted.extract_if(.., |transaction| {
            transaction.first_offset.0 <= header.last_offset()
        });
        skipped.extend(started.map(|transaction| transaction.producer.0));
        if header.attributes.is_control() {
            if records_of(&batch)
                .first()
                .is_some_and(|marker| marker.key.ends_with('\0'))
            {
                skipped.retain(|id| *id != header.producer_id);
            }
        } else if !(header.attributes.is_transactional() && skipped.contains(&header.producer_id)) {
            consumed.extend(records_of(&batch));
        }
    }
    consumed
}

/// Formats the committed records compactly: `0:a=1 3:b`.
pub fn render(log: &Log) -> String {
    let words = read_committed(log).into_iter().map(
        |ConsumedRecord {
             offset, key, value, ..
         }| match value {
            Some(value) => format!("{offset}:{key}={value}"),
            None => format!("{offset}:{key}"),
        },
    );
    words.collect::<Vec<_>>().join(" ")
}

/// Returns the latest record of each key, without deleted keys.
pub fn latest_by_key(records: &[ConsumedRecord]) -> BTreeMap<String, ConsumedRecord> {
    let mut state: BTreeMap<_, _> = records
        .iter()
        .map(|record| (record.key.clone(), record.clone()))
        .collect();
    state.retain(|_, record| record.value.is_some());
    state
}

/// Base offset, last offset and count of each batch.
pub fn batch_summaries(log: &Log) -> Vec<(i64, i64, i32)> {
    let headers = all_batches(log).into_iter().map(|batch| batch.header);
    headers
        .map(|item| (item.base_offset, item.last_offset(), item.record_count))
        .collect()
}

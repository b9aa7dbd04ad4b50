//! A compacted log as the tests write, clean and read it.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use host::{SimDisk, WallMs};
use partition_log::{
    Cleaned, CleanerLimits, Cleaning, CleaningStop, CleanupPolicy, Compaction, KeyRoom, LeaderAppend, Log,
    LogConfig, Origin, Progress, Tombstones,
};
use wire::batch::{Batch, BatchBuilder, ProducerState, TimestampType};
use wire::codec::Codec;

use crate::support::{NOW, batches, by_leader, fresh, parsed, publish_all, sync};

/// `delete.retention.ms`.
pub const RETENTION_MS: i64 = 3_000;
/// A key, and a value unless it is a tombstone.
pub type Pair<'a> = (&'a str, Option<&'a str>);

pub fn compacted() -> LogConfig {
    LogConfig {
        cleanup: CleanupPolicy::Compact,
        compaction: Compaction {
            dirty_ppm_min: 0,
            tombstone_retention_ms: RETENTION_MS as u64,
            ..Compaction::default()
        },
        index_interval_bytes: 100,
        segment_bytes: 4_000,
        ..LogConfig::default()
    }
}

pub fn table() -> (SimDisk, Log) {
    fresh(compacted())
}

pub fn limits(key_bytes: u64) -> CleanerLimits {
    CleanerLimits {
        keys: KeyRoom {
            size_bytes: key_bytes,
            load_percent: 90,
        },
        buffer_bytes: 300,
    }
}

pub fn after(ms: i64) -> WallMs {
    WallMs(NOW.0 + ms)
}

/// Each record has a header and a time of its own.
pub fn filled(mut builder: BatchBuilder, pairs: &[Pair<'_>]) -> Batch {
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
    parsed(builder)
}

pub fn plain(pairs: &[Pair<'_>]) -> Batch {
    filled(BatchBuilder::new(Codec::None), pairs)
}

pub fn of_producer(id: i64, base_sequence: i32) -> BatchBuilder {
    BatchBuilder::new(Codec::None).producer(ProducerState {
        id,
        epoch: 0,
        base_sequence,
    })
}

pub fn end_transaction(log: &mut Log, id: i64, commits: bool) {
    let mut builder = of_producer(id, -1).transactional().control();
    builder.append(NOW.0, Some(&[0, 0, 0, commits.into()]), Some(&[0; 6]), &[]);
    let append = LeaderAppend {
        origin: Origin::Coordinator,
        ..by_leader(0)
    };
    log.append_as_leader(None, &parsed(builder), append).unwrap();
    publish_all(log);
}

/// Ends the segment that is written, as `max.compaction.lag.ms` does, and syncs.
pub fn seal(log: &mut Log) {
    let config = log.config().clone();
    let mut impatient = config.clone();
    (impatient.cleanup, impatient.compaction.lag_max_ms) = (CleanupPolicy::Compact, Some(1));
    log.configure(impatient);
    log.prepare_cleaning(after(1 << 40)).unwrap();
    log.configure(config);
    sync(log);
}

pub fn begin(log: &mut Log, now: WallMs) -> Option<Cleaning> {
    log.begin_cleaning(now, Tombstones::Expire, limits(1 << 20))
        .unwrap()
}

pub fn advance(cleaning: &mut Cleaning) -> Result<Progress, CleaningStop> {
    cleaning.advance(&mut |_| ControlFlow::Continue(()))
}

pub fn finish(log: &mut Log, mut cleaning: Cleaning) -> Result<Cleaned, CleaningStop> {
    loop {
        match advance(&mut cleaning)? {
            Progress::Replace(mut replacement) => log.replace(&mut replacement)?.remove()?,
            Progress::Done(cleaned) => {
                log.cleaned(cleaning.wanted(), &cleaned);
                return Ok(cleaned);
            }
        }
    }
}

/// One cleaning, if one is due.
pub fn clean(log: &mut Log, now: WallMs) -> Option<Cleaned> {
    let cleaning = begin(log, now)?;
    Some(finish(log, cleaning).unwrap())
}

/// A record as a consumer gets it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seen {
    pub offset: i64,
    pub key: String,
    pub value: Option<String>,
    pub time: i64,
    pub headers: Vec<Vec<u8>>,
}

pub fn records_of(batch: &Batch) -> Vec<Seen> {
    let (header, body) = (&batch.header, batch.body(1 << 30).unwrap());
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let records = batch.records(&body).map(Result::unwrap).map(|record| Seen {
        offset: header.base_offset + i64::from(record.offset_delta),
        key: record.key.map(text).unwrap_or_default(),
        value: record.value.map(text),
        time: match header.attributes.timestamp_type() {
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

/// What a consumer gets with `read_committed`, by the rules that clients follow.
pub fn committed(log: &Log) -> Vec<Seen> {
    let bounds = log.bounds();
    let mut aborted = (log
        .view()
        .aborted_transactions(bounds.log_start, bounds.last_stable))
    .unwrap();
    let (mut skipped, mut seen) = (Vec::new(), Vec::new());
    for batch in all_batches(log) {
        let header = batch.header;
        if bounds.last_stable.0 <= header.base_offset {
            break;
        }
        let begun = aborted.extract_if(.., |transaction| transaction.first.0 <= header.last_offset());
        skipped.extend(begun.map(|transaction| transaction.producer.0));
        if header.attributes.is_control() {
            if records_of(&batch)
                .first()
                .is_some_and(|marker| marker.key.ends_with('\0'))
            {
                skipped.retain(|id| *id != header.producer_id);
            }
        } else if !(header.attributes.is_transactional() && skipped.contains(&header.producer_id)) {
            seen.extend(records_of(&batch));
        }
    }
    seen
}

/// The same in a few words: `0:a=1 3:b`.
pub fn shown(log: &Log) -> String {
    let words = committed(log).into_iter().map(
        |Seen {
             offset, key, value, ..
         }| match value {
            Some(value) => format!("{offset}:{key}={value}"),
            None => format!("{offset}:{key}"),
        },
    );
    words.collect::<Vec<_>>().join(" ")
}

/// What these records add up to.
pub fn state(records: &[Seen]) -> BTreeMap<String, Seen> {
    let mut state: BTreeMap<_, _> = records
        .iter()
        .map(|record| (record.key.clone(), record.clone()))
        .collect();
    state.retain(|_, record| record.value.is_some());
    state
}

/// Base offset, last offset and count of each batch.
pub fn outline(log: &Log) -> Vec<(i64, i64, i32)> {
    let headers = all_batches(log).into_iter().map(|batch| batch.header);
    headers
        .map(|it| (it.base_offset, it.last_offset(), it.record_count))
        .collect()
}

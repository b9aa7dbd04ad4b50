//! Builders for log tests: batches as clients send them, and logs on an in-memory disk.

#![allow(dead_code, reason = "each test file uses its part")]

pub mod failing_disk;
pub mod sequences;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use host::{Disk, SeededEntropy, SimDisk, WallMs};
use ids::{LeaderEpoch, Offset, TopicId};
use local_log::{
    AppendError, AppendInfo, AppendOrigin, AppendRefusal, FirstBatch, LeaderAppendParams, Log, LogConfig,
    LogHost, OpenOptions, OpenReport, ReadView,
};
use wire::batch::{Batch, BatchBuilder, Batches, ProducerState};
use wire::codec::Codec;

/// The fixed wall-clock time of the tests.
pub const NOW: WallMs = WallMs(1_700_000_000_000);
pub const TOPIC: TopicId = TopicId(ids::Uuid::from_bytes([7; 16]));

pub fn host_on(disk: impl Disk) -> LogHost {
    LogHost {
        disk: Arc::new(disk),
        entropy: Arc::new(SeededEntropy::new(1)),
    }
}

pub fn dir() -> PathBuf {
    PathBuf::from("/logs/orders-0")
}

/// Returns a config whose index is so dense that even small segments have entries.
pub fn indexed_segments(segment_bytes: u32) -> LogConfig {
    LogConfig {
        segment_bytes,
        index_interval_bytes: 100,
        ..LogConfig::default()
    }
}

/// Creates an in-memory disk with an empty log.
pub fn new_log(config: LogConfig) -> (SimDisk, Log) {
    let disk = SimDisk::new();
    disk.create_dir_all(Path::new("/logs")).unwrap();
    let log = Log::create(&host_on(disk.clone()), &dir(), config, TOPIC, NOW).unwrap();
    (disk, log)
}

pub fn unclean_options(from: i64) -> OpenOptions {
    OpenOptions {
        recover_from: Some(Offset(from)),
        ..OpenOptions::default()
    }
}

pub fn clean_options() -> OpenOptions {
    OpenOptions::default()
}

pub fn reopen(disk: &SimDisk, config: LogConfig, options: OpenOptions) -> (Log, OpenReport) {
    Log::open(&host_on(disk.clone()), &dir(), config, options, NOW).unwrap()
}

/// Values `v0`, `v1`, … without keys, one millisecond apart from `NOW`.
pub fn values(count: usize) -> Batch {
    sized_batch(count, 2)
}

/// `count` records with values of `size` bytes.
pub fn sized_batch(count: usize, size: usize) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None);
    for n in 0..count {
        builder.append(
            NOW.0 + n as i64,
            None,
            Some(&vec![b'a' + (n % 26) as u8; size]),
            &[],
        );
    }
    build_parsed(builder)
}

/// Returns a batch of one record with this timestamp.
pub fn batch_at(timestamp: i64) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(timestamp, None, Some(b"v"), &[]);
    build_parsed(builder)
}

/// `count` records of an idempotent producer.
pub fn idempotent_batch(id: i64, epoch: i16, base_sequence: i32, count: usize) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None).producer(ProducerState {
        id,
        epoch,
        base_sequence,
    });
    for n in 0..count {
        builder.append(NOW.0 + n as i64, None, Some(b"v"), &[]);
    }
    build_parsed(builder)
}

/// One record of a transaction.
pub fn txn_batch(id: i64, base_sequence: i32) -> Batch {
    let producer = ProducerState {
        id,
        epoch: 0,
        base_sequence,
    };
    let mut builder = BatchBuilder::new(Codec::None).producer(producer).transactional();
    builder.append(NOW.0, None, Some(b"v"), &[]);
    build_parsed(builder)
}

/// Returns a transaction marker: `kind` 0 aborts and 1 commits.
pub fn marker(id: i64, kind: u8) -> Batch {
    let producer = ProducerState {
        id,
        epoch: 0,
        base_sequence: -1,
    };
    let mut builder = BatchBuilder::new(Codec::None)
        .producer(producer)
        .transactional()
        .control();
    builder.append(NOW.0, Some(&[0, 0, 0, kind]), Some(&[0, 0, 0, 0, 0, 5]), &[]);
    build_parsed(builder)
}

pub fn append_marker(log: &mut Log, marker: &Batch) {
    let append = LeaderAppendParams {
        origin: AppendOrigin::Coordinator,
        ..leader_params(0)
    };
    log.append_as_leader(None, marker, append).unwrap();
    publish_all(log);
}

pub fn build_parsed(builder: BatchBuilder) -> Batch {
    Batch::parse(&builder.build()).unwrap()
}

pub fn leader_params(epoch: i32) -> LeaderAppendParams {
    LeaderAppendParams {
        leader_epoch: LeaderEpoch(epoch),
        now: NOW,
        origin: AppendOrigin::Client,
    }
}

pub fn append(log: &mut Log, batch: &Batch) -> AppendInfo {
    let appended = log.append_as_leader(None, batch, leader_params(0)).unwrap();
    publish_all(log);
    appended
}

/// Advances the high watermark to the log end, as if all replicas had caught up.
pub fn publish_all(log: &mut Log) {
    let end = log.log_end();
    log.publish(end, log.last_stable_offset(end));
}

pub fn refusal(result: Result<AppendInfo, AppendError>) -> AppendRefusal {
    match result {
        Err(AppendError::Rejected(refusal)) => refusal,
        other => panic!("not rejected: {other:?}"),
    }
}

pub fn sync(log: &mut Log) {
    if let Some(job) = log.sync_job().unwrap() {
        let synced = job.run().unwrap();
        log.finish_sync(synced);
    }
}

/// All bytes from `from` to the end, read slice by slice.
pub fn read_all(view: &ReadView, from: Offset) -> Bytes {
    let (mut at, mut bytes) = (from, Vec::new());
    loop {
        // Read to the current log end: compaction may have removed everything before an earlier bound.
        let end = Offset(i64::MAX);
        let Some(slice) = view.read(at, end, 64 * 1024, FirstBatch::Always).unwrap() else {
            break;
        };
        let read = Bytes::from(slice.read().unwrap());
        let mut complete_bytes = 0;
        for batch in Batches::new(read.clone()) {
            let batch = batch.unwrap();
            batch.check().unwrap();
            at = Offset(batch.header.last_offset() + 1);
            complete_bytes += batch.bytes.len();
        }
        assert!(complete_bytes > 0, "a read always makes progress");
        bytes.extend_from_slice(&read[..complete_bytes]);
    }
    Bytes::from(bytes)
}

/// The batches from `from` to the end.
pub fn batches(view: &ReadView, from: Offset) -> Vec<Batch> {
    Batches::new(read_all(view, from))
        .map(|batch| batch.unwrap())
        .collect()
}

/// First and last offsets of all batches.
pub fn offset_ranges(view: &ReadView) -> Vec<(i64, i64)> {
    batches(view, view.bounds().log_start)
        .iter()
        .map(|b| (b.header.base_offset, b.header.last_offset()))
        .collect()
}

/// The names in the log's directory with this suffix.
pub fn files(disk: &SimDisk, suffix: &str) -> Vec<String> {
    let entries = disk.list(&dir()).unwrap();
    entries
        .into_iter()
        .map(|e| e.name)
        .filter(|name| name.ends_with(suffix))
        .collect()
}

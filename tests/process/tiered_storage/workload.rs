//! The measured partition, with 2 GiB remote and 64 MiB local at full size, and the measurements on it.
//!
//! The writer repeats one encoded batch and the reader looks only at batch headers, so a debug build of the suite
//! measures the same as a release build.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use harness::cluster::{Cluster, broker};
use harness::raw::requests::FetchLimits;
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::tiered::partition::{OffsetSpec, offset, reassign, wait_for_offset};
use harness::tiered::tiered_topic;
use harness::tools::comparison::{median, millis};
use harness::{TIMEOUT, queries, wait};

use crate::report::at_least;

/// Broker keys for both systems. Their default intervals would only add waiting to the suite.
pub const BROKER_KEYS: &[(&str, &str)] = &[
    ("remote.log.manager.task.interval.ms", "500"),
    ("log.retention.check.interval.ms", "500"),
    ("log.segment.delete.delay.ms", "0"),
    ("follower.fetch.last.tiered.offset.enable", "true"),
    ("object.store.delete.delay.ms", ""),
];

const TOPIC: &str = "history";
/// An untiered topic on the same broker, for the Produce latency.
const LOCAL_TOPIC: &str = "live";
const MIB: f64 = 1_048_576.0;
const SEGMENT_BYTES: usize = 128 << 20;
const BATCH_RECORDS: i64 = 63;

/// The defaults of the Java consumer.
const LIMITS: FetchLimits = FetchLimits {
    wait_ms: 500,
    min_bytes: 1,
    max_bytes: 50 << 20,
    partition_max_bytes: 1 << 20,
};

/// The contents of the partition.
pub struct Workload {
    /// Just under 64 KiB, in records of 1 KiB.
    batch: Vec<u8>,
    remote_batches: i64,
    local_batches: i64,
}

/// The results of reading the whole remote log in order.
pub struct SequentialRead {
    pub mib_per_second: f64,
    /// The p99 of Produce to another topic during the read.
    pub produce_p99_ms: f64,
}

impl Workload {
    /// Scales the number of remote segments. Their size and the local half segment stay the same.
    pub fn new(size_percent: u32) -> Workload {
        let batch = Batch::new(&[&[b'x'; 1_024][..]; BATCH_RECORDS as usize]).bytes();
        let per_segment = (SEGMENT_BYTES / batch.len()) as i64;
        let segments = i64::from((16 * size_percent).div_ceil(100));
        Workload {
            batch,
            remote_batches: segments * per_segment,
            local_batches: per_segment / 2,
        }
    }

    /// Returns the size of the remote log.
    pub fn remote_mib(&self) -> f64 {
        self.mib(self.remote_batches)
    }

    /// Describes the sizes of both tiers.
    pub fn sizes(&self) -> String {
        format!(
            "{:.0} MiB remote, {:.0} MiB local",
            self.remote_mib(),
            self.mib(self.local_batches)
        )
    }

    fn mib(&self, batches: i64) -> f64 {
        batches as f64 * self.batch.len() as f64 / MIB
    }

    /// Creates the topics on broker 1.
    pub fn create_topics(&self, bootstrap: &str) -> Result<()> {
        let topic = tiered_topic(TOPIC, 1, &[1])
            .with("segment.bytes", &SEGMENT_BYTES.to_string())
            .with("local.retention.bytes", &(SEGMENT_BYTES / 4).to_string());
        queries::create_topic(bootstrap, topic)?;
        queries::create_topic(bootstrap, NewTopic::new(LOCAL_TOPIC, 1, 1).assigned(&[(0, &[1])]))
    }

    /// Writes the log at a limited rate, and waits until only its active segment is local. Returns the time spent
    /// writing and the rate reached.
    pub fn write(&self, bootstrap: &str, mib_per_second: f64) -> Result<(Duration, f64)> {
        let mut leader = queries::leader(bootstrap, TOPIC, 0)?;
        let (started, batches) = (Instant::now(), self.remote_batches + self.local_batches);
        for index in 0..batches {
            wait::sleep(
                Duration::from_secs_f64(self.mib(index) / mib_per_second).saturating_sub(started.elapsed()),
            );
            let error = leader.produce(TOPIC, 0, -1, &self.batch)?.error;
            ensure!(error == code::NONE, "Produce failed with error {error}");
        }
        let (elapsed, remote_end) = (started.elapsed(), self.remote_batches * BATCH_RECORDS);
        wait_for_offset(bootstrap, (TOPIC, 0), OffsetSpec::EarliestLocal, remote_end)?;
        let last = offset(bootstrap, (TOPIC, 0), OffsetSpec::LatestTiered)?;
        ensure!(
            last + 1 == remote_end,
            "the last remote offset is {last}, not just below {remote_end}"
        );
        Ok((elapsed, self.mib(batches) / elapsed.as_secs_f64()))
    }

    /// Returns the median time to the first record, at one offset in every 64 MiB. The offsets are too far apart to
    /// share an object or a read-ahead.
    pub fn first_record_ms(&self, bootstrap: &str) -> Result<f64> {
        let mut leader = queries::leader(bootstrap, TOPIC, 0)?;
        let mut samples = Vec::new();
        for batch in (100..self.remote_batches).step_by(1_024) {
            let started = Instant::now();
            self.fetch(&mut leader, batch)?;
            samples.push(millis(started.elapsed()));
        }
        Ok(median(samples.into_iter()))
    }

    /// Reads the remote log from offset 0 as fast as possible, while a producer writes to another topic.
    pub fn read(&self, bootstrap: &str) -> Result<SequentialRead> {
        let mut leader = queries::leader(bootstrap, TOPIC, 0)?;
        std::thread::scope(|scope| {
            let reader = scope.spawn(|| {
                let (started, mut next) = (Instant::now(), 0);
                while next < self.remote_batches {
                    next = self.fetch(&mut leader, next)?;
                }
                anyhow::Ok(self.mib(next) / started.elapsed().as_secs_f64())
            });
            let produce_p99_ms = produce_p99_ms(bootstrap, || reader.is_finished());
            let mib_per_second = reader.join().map_err(|_| anyhow!("the reader panicked"))??;
            Ok(SequentialRead {
                mib_per_second,
                produce_p99_ms: produce_p99_ms?,
            })
        })
    }

    /// Fetches until the batch with index `first` arrives, and returns the index of the next batch to fetch.
    fn fetch(&self, leader: &mut Connection, first: i64) -> Result<i64> {
        let (started, mut next) = (Instant::now(), first);
        while next == first {
            ensure!(started.elapsed() < TIMEOUT, "batch {first} did not arrive");
            let result = leader.fetch(TOPIC, 0, first * BATCH_RECORDS, LIMITS)?;
            ensure!(
                result.error == code::NONE,
                "Fetch failed with error {}",
                result.error
            );
            for batch in result.records.chunks_exact(self.batch.len()) {
                ensure!(
                    batch.starts_with(&(next * BATCH_RECORDS).to_be_bytes()),
                    "batch {next} has another offset"
                );
                next += 1;
            }
        }
        Ok(next)
    }
}

/// Returns the p99 of Produce over ten seconds without a reader.
pub fn idle_produce_p99_ms(bootstrap: &str) -> Result<f64> {
    let started = Instant::now();
    produce_p99_ms(bootstrap, || started.elapsed() > Duration::from_secs(10))
}

/// Adds broker 2 as a replica three times, and returns the median time from the request until it is in the ISR.
pub fn empty_follower_ms(cluster: &Cluster) -> Result<f64> {
    let (bootstrap, log) = (
        cluster.bootstrap(),
        cluster.data_dir(broker(2))?.join(format!("{TOPIC}-0")),
    );
    let mut samples = Vec::new();
    for _ in 0..3 {
        let started = Instant::now();
        reassign(&bootstrap, TOPIC, &[1, 2])?;
        samples.push(millis(started.elapsed()));
        reassign(&bootstrap, TOPIC, &[1])?;
        wait::until_equal("the removed replica exists", TIMEOUT, false, || Ok(log.exists()))?;
    }
    Ok(median(samples.into_iter()))
}

/// Produces single records of 1 KiB, 2 ms apart, until `is_done`.
fn produce_p99_ms(bootstrap: &str, is_done: impl Fn() -> bool) -> Result<f64> {
    let mut leader = queries::leader(bootstrap, LOCAL_TOPIC, 0)?;
    let (batch, mut samples) = (Batch::new(&[&[b'x'; 1_024]]).bytes(), Vec::new());
    while !is_done() {
        let started = Instant::now();
        let error = leader.produce(LOCAL_TOPIC, 0, -1, &batch)?.error;
        ensure!(error == code::NONE, "Produce failed with error {error}");
        samples.push(started.elapsed());
        wait::sleep(Duration::from_millis(2));
    }
    at_least("Produce requests", samples.len() as u64, 10)?;
    samples.sort_unstable();
    Ok(millis(samples[samples.len() * 99 / 100]))
}

//! Log cleaner scenarios: its metrics, log lines and settings.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::clients::millrace;
use harness::cluster::{Cluster, broker};
use harness::error_codes::expect_failure;
use harness::findings::Views;
use harness::raw::NewTopic;
use harness::tools::load::keyed::{
    KeyedProducer, KeyedRecord, expect_same, latest_per_key, read, round, wait_for_records,
};
use harness::{queries, wait};

use super::fixture::{TIMEOUT, fast_cleaner, file_sizes, wait_for_log_line, with_offsets_topic};

const CLEANER_IO_METRIC: &str = "kafka_utils_throttler_cleaner_io_total";
/// Twenty backoff intervals of an idle cleaner.
const IDLE_PERIOD: Duration = Duration::from_secs(1);
const COMPACT: &str = "cleanup.policy=compact max.compaction.lag.ms=300";

/// Creates an uncompacted topic with many small segments and writes `keys` keys three times.
fn create_dirty_topic(cluster: &Cluster, topic: &str, keys: usize) -> Result<Vec<KeyedRecord>> {
    let bootstrap = cluster.bootstrap();
    let new = NewTopic::new(topic, 1, 1).with("internal.segment.bytes", "16384");
    queries::create_topic(&bootstrap, new)?;
    let writer = KeyedProducer::new(&bootstrap, &[("batch.num.messages", "50")])?;
    writer.write(topic, (0..3).flat_map(|number| round(keys, number)))
}

/// BC-097: the cleaner does no I/O once the log is clean.
pub fn idles_when_clean() -> Result<String> {
    let mut cluster = fast_cleaner().start()?;
    let bootstrap = cluster.bootstrap();
    let mut written = create_dirty_topic(&cluster, "users", 1_000)?;
    millrace(&bootstrap, &format!("config set topic:users {COMPACT}"))?;
    wait_for_records(&bootstrap, ("users", 1), &latest_per_key(&written))?;
    cluster.restart(broker(1))?;
    written.extend(KeyedProducer::new(&bootstrap, &[])?.write("users", round(1, 3))?);
    wait_for_records(&bootstrap, ("users", 1), &latest_per_key(&written))?;
    let moved = wait::until("the cleaner rests", TIMEOUT, || {
        let before = cluster.metric(broker(1), CLEANER_IO_METRIC)?;
        wait::sleep(IDLE_PERIOD);
        let after = cluster.metric(broker(1), CLEANER_IO_METRIC)?;
        ensure!(after <= before, "{before} bytes, then {after}");
        Ok(after)
    })?;
    Ok(format!("{moved} bytes since the start, and no more"))
}

/// BC-101: changing the cleanup policy aborts a throttled compaction pass.
pub fn aborts_on_policy_change() -> Result<String> {
    let cluster = fast_cleaner().start()?;
    let bootstrap = cluster.bootstrap();
    let written = create_dirty_topic(&cluster, "users", 1_000)?;
    millrace(
        &bootstrap,
        "config set brokers log.cleaner.io.max.bytes.per.second=100",
    )?;
    wait_for_log_line(&cluster, broker(1), &["settings changed", "Some(100)"])?;
    millrace(&bootstrap, &format!("config set topic:users {COMPACT}"))?;
    wait::until("a compaction pass is running", TIMEOUT, || {
        ensure!(cluster.metric(broker(1), CLEANER_IO_METRIC)? > 0.0);
        Ok(())
    })?;

    millrace(&bootstrap, "config set topic:users cleanup.policy=delete")?;
    wait_for_log_line(&cluster, broker(1), &["cleaning cancelled", "users-0"])?;
    millrace(
        &bootstrap,
        "config set brokers log.cleaner.io.max.bytes.per.second=1e12",
    )?;
    let other = create_dirty_topic(&cluster, "other", 100)?;
    millrace(&bootstrap, &format!("config set topic:other {COMPACT}"))?;
    wait_for_records(&bootstrap, ("other", 1), &latest_per_key(&other))?;
    expect_same(&read(&bootstrap, "users", 1)?, &written)?;
    Ok(format!("called off, all {} records stay", written.len()))
}

/// Checks `log.cleaner.enable`, `log.cleaner.threads`, and a dedupe buffer too small for all keys.
#[test]
fn the_cleaner_respects_configured_limits() -> Result<()> {
    let mut cluster = fast_cleaner().set("log.cleaner.enable", false).start()?;
    let bootstrap = cluster.bootstrap();
    let written = create_dirty_topic(&cluster, "users", 2_000)?;
    millrace(&bootstrap, &format!("config set topic:users {COMPACT}"))?;
    wait::sleep(IDLE_PERIOD);
    expect_same(&read(&bootstrap, "users", 1)?, &written)?;

    cluster.terminate(broker(1))?;
    let keys = [
        ("log.cleaner.enable", "true"),
        ("log.cleaner.threads", "2"),
        ("log.cleaner.dedupe.buffer.size", "48000"),
        ("log.cleaner.io.buffer.load.factor", "0.5"),
    ];
    cluster.configure(broker(1), &keys)?;
    cluster.start_all()?;
    wait_for_records(&bootstrap, ("users", 1), &latest_per_key(&written))?;
    let log = cluster.log(broker(1))?;
    let cleanings = log.lines().filter(|line| line.contains("log cleaned"));
    let keys = cleanings.filter_map(|line| line.split(' ').find_map(|field| field.strip_prefix("keys=")));
    let keys: Vec<u32> = keys.map(str::parse).collect::<Result<_, _>>()?;
    // Half of one thread's share of the buffer, at 20 or more bytes per key.
    ensure!(
        keys.iter().all(|keys| *keys <= 600),
        "keys in each round: {keys:?}"
    );
    Ok(())
}

/// BC-096: an undecodable log is reported in the broker log, the metrics and `status`. It does not block other logs, and is
/// cleaned once repaired.
pub fn reports_uncleanable_log() -> Result<String> {
    let mut cluster = with_offsets_topic(fast_cleaner()).start()?;
    cluster.expect_in_logs("a log is uncleanable");
    let (bootstrap, data) = (cluster.bootstrap(), cluster.data_dir(broker(1))?);
    let (damaged, intact) = (
        create_dirty_topic(&cluster, "damaged", 1_000)?,
        create_dirty_topic(&cluster, "sound", 1_000)?,
    );
    let first = data.join("damaged-0/00000000000000000000.log");
    let flip = || -> Result<()> {
        use std::os::unix::fs::FileExt;
        let mut batch = wire::batch::Batch::parse(&fs::read(&first)?.into())?
            .bytes
            .to_vec();
        // The length of a record. A wrong checksum would be damage, which is left to a repair.
        batch[wire::batch::HEADER_SIZE] ^= 1;
        let file = fs::File::options().write(true).open(&first)?;
        Ok(file.write_all_at(&harness::raw::batch::with_length_and_crc(batch), 0)?)
    };
    flip()?;
    let before = file_sizes(&data.join("damaged-0"), ".log")?.iter().sum::<u64>();
    for topic in ["damaged", "sound"] {
        millrace(&bootstrap, &format!("config set topic:{topic} {COMPACT}"))?;
    }

    let line = wait_for_log_line(&cluster, broker(1), &["ERROR", "uncleanable", "damaged-0"])?;
    wait_for_records(&bootstrap, ("sound", 1), &latest_per_key(&intact))?;
    let series = format!(
        "kafka_log_logcleanermanager_uncleanable_partitions_count{{logDirectory=\"{}\"}}",
        data.display()
    );
    let marked = || Ok(cluster.metric(broker(1), &series)? > 0.5);
    wait::until_equal("the metric", TIMEOUT, true, marked)?;
    expect_failure(millrace(&bootstrap, "status --check"), "damaged-0 is uncleanable")?;
    Views::open(&cluster)?.agree_on("log-uncleanable")?;
    let after = file_sizes(&data.join("damaged-0"), ".log")?.iter().sum::<u64>();
    ensure!(before == after, "{before} bytes have become {after}");

    flip()?;
    wait_for_log_line(&cluster, broker(1), &["no longer uncleanable", "damaged-0"])?;
    wait_for_records(&bootstrap, ("damaged", 1), &latest_per_key(&damaged))?;
    wait::until_equal("the metric", TIMEOUT, false, marked)?;
    millrace(&bootstrap, "status --check")?;
    Ok(line.split_once("why=").context("no reason")?.1.to_owned())
}

#[test]
fn bc_097_the_cleaner_idles_when_logs_are_clean() {
    idles_when_clean().unwrap();
}

#[test]
fn bc_101_the_cleaner_stops_when_the_policy_changes() {
    aborts_on_policy_change().unwrap();
}

#[test]
fn bc_096_the_cleaner_reports_an_uncleanable_log_and_continues() {
    reports_uncleanable_log().unwrap();
}

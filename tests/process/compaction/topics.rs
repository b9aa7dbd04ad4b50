//! Scenarios that check what consumers read from a compacted topic.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::clients::millrace;
use harness::cluster::broker;
use harness::error_codes::expect;
use harness::raw::{Connection, NewTopic, code};
#[cfg(feature = "librdkafka")]
use harness::tools::load::keyed::{
    KeyedProducer, expect_same, latest_per_key, read, round, wait_for_records,
};
use harness::{queries, wait};

use super::fixture::{TIMEOUT, compacted_topic, fast_cleaner, file_sizes, with_offsets_topic};

/// The offsets topic stays small under frequent commits, and a new coordinator loads the latest commits from it.
pub fn commits_are_compacted() -> Result<String> {
    const COMMITS: i64 = 1_000;
    let mut cluster = fast_cleaner()
        .set("offsets.topic.num.partitions", 1)
        .set("offsets.topic.replication.factor", 1)
        .start()?;
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, compacted_topic("users", 2, 1))?;
    let mut coordinator = wait::until("the first commit", TIMEOUT, || {
        let mut coordinator = Connection::open(&queries::coordinator(&bootstrap, "readers")?.1)?;
        ensure!(coordinator.commit("readers", "users", &[(1, 7)])? == [code::NONE]);
        Ok(coordinator)
    })?;
    millrace(
        &bootstrap,
        "config set topic:__consumer_offsets internal.segment.bytes=4096",
    )?;
    for offset in 1..=COMMITS {
        let codes = coordinator.commit("readers", "users", &[(0, offset)])?;
        expect("a commit", codes[0], &[code::NONE])?;
    }
    let dir = cluster.data_dir(broker(1))?.join("__consumer_offsets-0");
    let size_bytes = wait::until("the offsets topic is small", TIMEOUT, || {
        let size_bytes: u64 = file_sizes(&dir, ".log")?.iter().sum();
        ensure!(size_bytes < 3 * 4_096, "{size_bytes} bytes");
        Ok(size_bytes)
    })?;
    ensure!(cluster.metric(broker(1), "millrace_log_cleaned_bytes_total")? > 0.0);

    cluster.restart(broker(1))?;
    wait::until_equal("the commits", TIMEOUT, vec![COMMITS, 7], || {
        let committed = Connection::open(&bootstrap)?.committed("readers", "users", 2)?;
        Ok(committed.iter().map(|commit| commit.offset).collect())
    })?;
    Ok(format!(
        "{COMMITS} commits in {size_bytes} bytes, the last ones there after a kill"
    ))
}

/// Compacts records of every codec on three replicas, then rebuilds one replica from the compacted log.
#[cfg(feature = "librdkafka")]
pub fn latest_values_on_every_replica() -> Result<String> {
    let mut cluster = fast_cleaner().brokers(3).start()?;
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, compacted_topic("users", 3, 3))?;
    let mut written = Vec::new();
    // Each round writes fewer keys, so part of each batch survives.
    for (number, codec) in ["none", "gzip", "snappy", "lz4", "zstd"].into_iter().enumerate() {
        let writer = KeyedProducer::new(&bootstrap, &[("compression.type", codec)])?;
        let pairs = round(600 - 100 * number, number).enumerate();
        let pairs = pairs.map(|(at, (key, value))| {
            let is_tombstone = at % 7 == number;
            if is_tombstone { (key, None) } else { (key, value) }
        });
        written.extend(writer.write("users", pairs)?);
    }
    let expected = latest_per_key(&written);
    wait_for_records(&bootstrap, ("users", 3), &expected)?;
    let printed = millrace(&bootstrap, "consume users --from-beginning --exit-at-end")?;
    ensure!(printed.lines().count() == expected.len(), "{printed}");

    cluster.kill(broker(3))?;
    cluster.wipe(broker(3))?;
    cluster.start_all()?;
    queries::wait_for_full_isr(&bootstrap, "users", TIMEOUT)?;
    for id in [1, 2].map(broker) {
        cluster.terminate(id)?;
    }
    wait_for_records(&cluster.address(broker(3))?, ("users", 3), &expected)?;
    Ok(format!(
        "{} of {} records stay, at their offsets",
        expected.len(),
        written.len()
    ))
}

/// BC-099: a replica that is offline while a key is deleted must not bring the value back.
#[cfg(feature = "librdkafka")]
pub fn tombstones_wait_for_all_replicas() -> Result<String> {
    let mut cluster = fast_cleaner().brokers(2).start()?;
    let first = cluster.address(broker(1))?;
    let keeping = |name: &str, on: &[i32], milliseconds: &str| {
        let topic = compacted_topic(name, 1, 1).assigned(&[(0, on)]);
        queries::create_topic(&first, topic.with("delete.retention.ms", milliseconds))
    };
    keeping("shared", &[1, 2], "200")?;
    keeping("alone", &[1], "1500")?;
    let writer = KeyedProducer::new(&first, &[])?;
    let values = writer.write("shared", round(2, 0))?;
    cluster.terminate(broker(2))?;
    let deletion = || [("key-0".to_owned(), None)];
    let tombstone = writer.write("shared", deletion())?;
    let with_tombstone = [&values[1..], &tombstone].concat();
    wait_for_records(&first, ("shared", 1), &with_tombstone)?;

    // Once this tombstone is removed, the other is long past its delete horizon.
    writer.write("alone", deletion())?;
    wait_for_records(&first, ("alone", 1), &[])?;
    expect_same(&read(&first, "shared", 1)?, &with_tombstone)?;
    let (_, _, end) = queries::leader(&first, "alone", 0)?.list_offset("alone", 0, -1)?;
    ensure!(end == 1, "the log ends at {end}");

    cluster.start_all()?;
    wait_for_records(&first, ("shared", 1), &values[1..])?;
    cluster.terminate(broker(1))?;
    wait_for_records(&cluster.address(broker(2))?, ("shared", 1), &values[1..])?;
    Ok("kept while a replica was away, gone on both after its return".to_owned())
}

/// BC-098: DeleteRecords on a topic with `cleanup.policy=compact,delete`.
#[cfg(feature = "librdkafka")]
pub fn delete_records_during_compaction() -> Result<String> {
    let cluster = with_offsets_topic(fast_cleaner())
        .set("log.retention.check.interval.ms", 100)
        .start()?;
    let bootstrap = cluster.bootstrap();
    let topic = NewTopic::new("users", 1, 1).with("cleanup.policy", "compact,delete");
    queries::create_topic(&bootstrap, topic)?;
    let writer = KeyedProducer::new(&bootstrap, &[])?;
    let delete = |before: i64| -> Result<()> {
        let (error, _) = queries::leader(&bootstrap, "users", 0)?.delete_records("users", 0, before)?;
        expect("DeleteRecords", error, &[code::NONE])
    };
    let mut written = writer.write("users", round(100, 0).chain(round(20, 1)))?;
    delete(50)?;
    millrace(&bootstrap, "config set topic:users max.compaction.lag.ms=300")?;
    written.extend(writer.write("users", round(60, 2))?);
    wait_for_records(&bootstrap, ("users", 1), &latest_per_key(&written[50..]))?;

    delete(180)?;
    let written = writer.write("users", round(10, 3).chain(round(10, 4)))?;
    wait_for_records(&bootstrap, ("users", 1), &latest_per_key(&written))?;

    millrace(&bootstrap, "config set topic:users retention.ms=1")?;
    wait_for_records(&bootstrap, ("users", 1), &[])?;
    millrace(&bootstrap, "status --check")?;
    Ok("cleaned from the log's start on, and deleted by age".to_owned())
}

#[test]
#[cfg(feature = "librdkafka")]
fn the_newest_value_of_each_key_stays_on_every_replica() {
    latest_values_on_every_replica().unwrap();
}

#[test]
#[cfg(feature = "librdkafka")]
fn bc_099_tombstones_go_when_every_replica_has_seen_them() {
    tombstones_wait_for_all_replicas().unwrap();
}

#[test]
#[cfg(feature = "librdkafka")]
fn bc_098_records_are_deleted_under_the_cleaner() {
    delete_records_during_compaction().unwrap();
}

#[test]
fn offset_commits_survive_compaction() {
    commits_are_compacted().unwrap();
}

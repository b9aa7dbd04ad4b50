//! What readers of a compacted topic see.

use anyhow::{Result, ensure};

use super::{LIMIT, counted, eager, sizes, table};
use crate::cases::expect;
use crate::clients::millrace;
use crate::cluster::broker;
use crate::load::keyed::{Writer, expect_same, newest, read, round, until_it_holds};
use crate::raw::Connection;
use crate::raw::requests::{NewTopic, code};
use crate::{ask, wait};

/// Every codec, three replicas, and one of them built anew from what compaction has left.
pub fn newest_values_stay_on_every_replica() -> Result<String> {
    let mut cluster = eager().brokers(3).start()?;
    let bootstrap = cluster.bootstrap();
    ask::create(&bootstrap, table("users", 3, 3))?;
    let mut written = Vec::new();
    // Each round has fewer keys, so that a part of each batch stays.
    for (number, codec) in ["none", "gzip", "snappy", "lz4", "zstd"].into_iter().enumerate() {
        let writer = Writer::new(&bootstrap, &[("compression.type", codec)])?;
        let pairs = round(600 - 100 * number, number).enumerate();
        let pairs = pairs.map(|(at, (key, value))| (key, value.filter(|_| at % 7 != number)));
        written.extend(writer.write("users", pairs)?);
    }
    let wanted = newest(&written);
    until_it_holds(&bootstrap, ("users", 3), &wanted)?;
    let printed = millrace(&bootstrap, "consume users --from-beginning --exit-at-end")?;
    ensure!(printed.lines().count() == wanted.len(), "{printed}");

    cluster.kill(broker(3))?;
    cluster.wipe(broker(3))?;
    cluster.start_all()?;
    ask::everything_in_sync(&bootstrap, "users", LIMIT)?;
    for id in [1, 2].map(broker) {
        cluster.term(id)?;
    }
    until_it_holds(&cluster.address(broker(3))?, ("users", 3), &wanted)?;
    Ok(format!(
        "{} of {} records stay, at their offsets",
        wanted.len(),
        written.len()
    ))
}

/// BC-099, and a replica that is away while a key is deleted: it must not bring the value back.
pub fn tombstones_go_when_every_replica_has_seen_them() -> Result<String> {
    let mut cluster = eager().brokers(2).start()?;
    let first = cluster.address(broker(1))?;
    let keeping = |name: &str, on: &[i32], milliseconds: &str| {
        let topic = table(name, 1, 1).on(&[(0, on)]);
        ask::create(&first, topic.with("delete.retention.ms", milliseconds))
    };
    keeping("shared", &[1, 2], "200")?;
    keeping("alone", &[1], "1500")?;
    let writer = Writer::new(&first, &[])?;
    let values = writer.write("shared", round(2, 0))?;
    cluster.term(broker(2))?;
    let deletion = || [("key-0".to_owned(), None)];
    let tombstone = writer.write("shared", deletion())?;
    let with_tombstone = [&values[1..], &tombstone].concat();
    until_it_holds(&first, ("shared", 1), &with_tombstone)?;

    // When this one has gone, the other is long past its horizon.
    writer.write("alone", deletion())?;
    until_it_holds(&first, ("alone", 1), &[])?;
    expect_same(&read(&first, "shared", 1)?, &with_tombstone)?;
    let (_, _, end) = ask::leader(&first, "alone", 0)?.list_offset("alone", 0, -1)?;
    ensure!(end == 1, "the log ends at {end}");

    cluster.start_all()?;
    until_it_holds(&first, ("shared", 1), &values[1..])?;
    cluster.term(broker(1))?;
    until_it_holds(&cluster.address(broker(2))?, ("shared", 1), &values[1..])?;
    Ok("kept while a replica was away, gone on both after its return".to_owned())
}

/// BC-098, on a topic that is compacted and deleted.
pub fn records_are_deleted_under_the_cleaner() -> Result<String> {
    let cluster = eager().set("log.retention.check.interval.ms", 100).start()?;
    let bootstrap = cluster.bootstrap();
    let topic = NewTopic::new("users", 1, 1).with("cleanup.policy", "compact,delete");
    ask::create(&bootstrap, topic)?;
    let writer = Writer::new(&bootstrap, &[])?;
    let delete = |before: i64| -> Result<()> {
        let (error, _) = ask::leader(&bootstrap, "users", 0)?.delete_records("users", 0, before)?;
        expect("DeleteRecords", error, &[code::NONE])
    };
    let mut written = writer.write("users", round(100, 0).chain(round(20, 1)))?;
    delete(50)?;
    millrace(&bootstrap, "config set topic:users max.compaction.lag.ms=300")?;
    written.extend(writer.write("users", round(60, 2))?);
    until_it_holds(&bootstrap, ("users", 1), &newest(&written[50..]))?;

    delete(180)?;
    let written = writer.write("users", round(10, 3).chain(round(10, 4)))?;
    until_it_holds(&bootstrap, ("users", 1), &newest(&written))?;

    millrace(&bootstrap, "config set topic:users retention.ms=1")?;
    until_it_holds(&bootstrap, ("users", 1), &[])?;
    millrace(&bootstrap, "status --check")?;
    Ok("cleaned from the log's start on, and deleted by age".to_owned())
}

/// The offsets topic stays small however often a group commits, and a new coordinator finds the last commits in it.
pub fn commits_are_compacted() -> Result<String> {
    const COMMITS: i64 = 1_000;
    let mut cluster = eager()
        .set("offsets.topic.num.partitions", 1)
        .set("offsets.topic.replication.factor", 1)
        .start()?;
    let bootstrap = cluster.bootstrap();
    ask::create(&bootstrap, table("users", 2, 1))?;
    let mut coordinator = wait::until("the first commit", LIMIT, || {
        let mut coordinator = Connection::open(&ask::coordinator(&bootstrap, "readers")?.1)?;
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
    let folder = cluster.data(broker(1))?.join("__consumer_offsets-0");
    let size_bytes = wait::until("the offsets topic is small", LIMIT, || {
        let size_bytes: u64 = sizes(&folder, ".log")?.iter().sum();
        ensure!(size_bytes < 3 * 4_096, "{size_bytes} bytes");
        Ok(size_bytes)
    })?;
    ensure!(0.0 < counted(&cluster, broker(1), "millrace_log_cleaned_bytes_total")?);

    cluster.restart(broker(1))?;
    wait::until_equal("the commits", LIMIT, vec![COMMITS, 7], || {
        let committed = Connection::open(&bootstrap)?.committed("readers", "users", 2)?;
        Ok(committed.iter().map(|it| it.offset).collect())
    })?;
    Ok(format!(
        "{COMMITS} commits in {size_bytes} bytes, the last ones there after a kill"
    ))
}

//! Moves a partition's files between Apache Kafka and Millrace in both directions, including those of a broker that
//! crashed during compaction.
#![cfg(feature = "nightly")]

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::clients::millrace;
use harness::cluster::{Cluster, broker};
use harness::raw::NewTopic;
use harness::tools::load::keyed::{
    KeyedProducer, KeyedRecord, expect_same, latest_per_key, read, read_with_isolation, round,
};
use harness::{queries, wait};

use super::fixture::{fast_cleaner, file_sizes};
use crate::report::Report;

const TIMEOUT: Duration = Duration::from_secs(120);
const COMPACT: &str = "cleanup.policy=compact min.cleanable.dirty.ratio=0.001";

/// The way that the broker that wrote the files stops.
#[derive(Clone, Copy)]
enum StopMode {
    /// By SIGTERM, after compaction.
    Graceful,
    /// By SIGKILL, while it writes a cleaned segment.
    Writing,
    /// By a failed rename: a non-empty directory blocks the first segment's file with this suffix.
    Renaming(&'static str),
}

const STOP_MODES: [(&str, StopMode); 4] = [
    ("stopped", StopMode::Graceful),
    ("died-writing", StopMode::Writing),
    ("died-renaming", StopMode::Renaming("timeindex.swap")),
    ("died-swapping", StopMode::Renaming("log.deleted")),
];

pub fn checks(report: &mut Report) {
    if !report.selects_any("files") {
        return;
    }
    let both = report.setup("files: both run", || {
        let mut both = [fast_cleaner().apache_kafka().start()?, fast_cleaner().start()?];
        // Some checks make a broker fail on purpose.
        both.iter_mut().for_each(|cluster| cluster.expect_in_logs(""));
        Ok((both, "one broker each".to_owned()))
    });
    let Some([mut kafka, mut ours]) = both else { return };
    for (name, mode) in STOP_MODES {
        report.check(&format!("files of Kafka, {name}"), || {
            transfer_files(&mut kafka, &mut ours, &format!("kafka-{name}"), mode)
        });
        report.check(&format!("files of ours, {name}"), || {
            transfer_files(&mut ours, &mut kafka, &format!("ours-{name}"), mode)
        });
    }
    report.check("files with transactions, there and back", || {
        transactions(&mut kafka, &mut ours)
    });
}

/// Restarts the broker with the cleaner enabled or disabled.
fn restart(cluster: &mut Cluster, cleans: bool) -> Result<()> {
    stop(cluster)?;
    cluster.configure(broker(1), &[("log.cleaner.enable", &cleans.to_string())])?;
    cluster.start_all()
}

fn stop(cluster: &mut Cluster) -> Result<()> {
    if cluster.is_running(broker(1)) {
        cluster.terminate(broker(1))?;
    }
    Ok(())
}

/// Creates a topic in both clusters and enables the cleaner in `from`.
fn prepare(from: &mut Cluster, to: &mut Cluster, topic: &str) -> Result<()> {
    restart(from, true)?;
    to.start_all()?;
    for cluster in [from, to] {
        let new = NewTopic::new(topic, 1, 1).with("segment.bytes", "1048576");
        queries::create_topic(&cluster.bootstrap(), new)?;
    }
    Ok(())
}

/// Replaces a partition's files in `to`, keeping its topic ID. Returns the file counts by suffix.
fn copy(from: &Cluster, to: &Cluster, topic: &str) -> Result<String> {
    let [from, to] = [from, to].map(|cluster| {
        cluster
            .data_dir(broker(1))
            .map(|data| data.join(format!("{topic}-0")))
    });
    let (from, to) = (from?, to?);
    let files = |dir: &Path| -> Result<Vec<_>> {
        let names = fs::read_dir(dir)?.flatten().map(|file| file.file_name());
        Ok(names.filter(|name| name != "partition.metadata").collect())
    };
    for name in files(&to)? {
        fs::remove_file(to.join(name))?;
    }
    for name in files(&from)? {
        fs::copy(from.join(&name), to.join(&name))?;
    }
    let suffixes = [".log", ".cleaned", ".swap", ".deleted"].into_iter();
    let counted = suffixes.map(|suffix| Ok(format!("{} {suffix}", file_sizes(&to, suffix)?.len())));
    Ok(counted.collect::<Result<Vec<_>>>()?.join(", "))
}

fn transfer_files(from: &mut Cluster, to: &mut Cluster, topic: &str, mode: StopMode) -> Result<String> {
    prepare(from, to, topic)?;
    let mut written = Vec::new();
    for (number, codec) in ["gzip", "snappy", "lz4", "zstd", "none"].into_iter().enumerate() {
        let writer = KeyedProducer::new(&from.bootstrap(), &[("compression.type", codec)])?;
        let pairs = round(90_000 - 10_000 * number, number).enumerate();
        let pairs = pairs.map(|(at, (key, value))| (key, value.filter(|_| at % 11 != number)));
        written.extend(writer.write(topic, pairs)?);
    }
    clean_and_stop(from, topic, mode, written.len())?;
    match mode {
        StopMode::Graceful => stop(to)?,
        _ => to.kill(broker(1))?,
    }
    let files = copy(from, to, topic)?;

    restart(to, false)?;
    restart(from, false)?;
    let [own, other] = [&from, &to].map(|cluster| read(&cluster.bootstrap(), topic, 1));
    let (own, other) = (own?, other?);
    expect_same(&other, &own)?;
    expect_same(&latest_per_key(&other), &latest_per_key(&written))?;
    millrace(
        &from.bootstrap(),
        &format!("config set topic:{topic} cleanup.policy=delete"),
    )?;
    Ok(format!(
        "both read the same {} of {} records from {files}",
        own.len(),
        written.len()
    ))
}

fn clean_and_stop(cluster: &mut Cluster, topic: &str, mode: StopMode, written: usize) -> Result<()> {
    let (bootstrap, dir) = (
        cluster.bootstrap(),
        cluster.data_dir(broker(1))?.join(format!("{topic}-0")),
    );
    let compact = || millrace(&bootstrap, &format!("config set topic:{topic} {COMPACT}"));
    let throttle = |rate: &str| {
        millrace(
            &bootstrap,
            &format!("config set brokers log.cleaner.io.max.bytes.per.second={rate}"),
        )
    };
    match mode {
        StopMode::Graceful => {
            throttle("1e12")?;
            compact()?;
            wait_for_fewer_than(cluster, topic, written / 2)?;
            stop(cluster)
        }
        StopMode::Writing => {
            throttle("1000000")?;
            compact()?;
            // Pause before checking, so that the kill leaves exactly the state that was seen.
            let is_writing = || Ok(file_sizes(&dir, ".log.cleaned")?.iter().any(|size| *size > 0));
            wait::until("a cleaned segment is written", TIMEOUT, || {
                cluster.pause(broker(1))?;
                let caught: Result<bool> = is_writing();
                if !caught? {
                    cluster.resume(broker(1))?;
                    anyhow::bail!("not now");
                }
                cluster.kill(broker(1))
            })
        }
        StopMode::Renaming(suffix) => {
            throttle("1e12")?;
            let obstacle = dir.join(format!("{:020}.{suffix}", 0));
            fs::create_dir_all(obstacle.join("in the way"))?;
            compact()?;
            cluster.wait_for_exit(broker(1))?;
            fs::remove_dir_all(obstacle)?;
            ensure!(!file_sizes(&dir, ".swap")?.is_empty(), "it has ended elsewhere");
            Ok(())
        }
    }
}

fn wait_for_fewer_than(cluster: &Cluster, topic: &str, max: usize) -> Result<()> {
    wait::until("it is cleaned", TIMEOUT, || {
        let left = read(&cluster.bootstrap(), topic, 1)?.len();
        ensure!(left < max, "{left} records");
        Ok(())
    })
}

/// Apache Kafka writes transactions, Millrace compacts them, and Kafka's consumers get the latest committed values.
fn transactions(kafka: &mut Cluster, ours: &mut Cluster) -> Result<String> {
    const TOPIC: &str = "transactions";
    prepare(kafka, ours, TOPIC)?;
    let writer = KeyedProducer::new(&kafka.bootstrap(), &[("transactional.id", "writer")])?;
    let (mut committed, mut all): (Vec<KeyedRecord>, usize) = (Vec::new(), 0);
    for number in 0..30 {
        let commits = number % 3 != 2;
        let written = writer.write_in_txn(TOPIC, round(12_000 - 300 * number, number), commits)?;
        all += written.len();
        committed.extend(written.into_iter().filter(|_| commits));
    }
    drop(writer);
    stop(kafka)?;
    stop(ours)?;
    copy(kafka, ours, TOPIC)?;
    restart(ours, true)?;
    let line = format!("config set topic:{TOPIC} {COMPACT} max.compaction.lag.ms=1000");
    millrace(&ours.bootstrap(), &line)?;
    let expected = latest_per_key(&committed);
    wait_for_fewer_than(ours, TOPIC, expected.len() + 1)?;
    stop(ours)?;
    let files = copy(ours, kafka, TOPIC)?;
    restart(kafka, false)?;
    expect_same(
        &read_with_isolation(&kafka.bootstrap(), (TOPIC, 1), "read_committed")?,
        &expected,
    )?;
    Ok(format!(
        "{} of {all} records stay, none of the aborted, in {files}",
        expected.len()
    ))
}

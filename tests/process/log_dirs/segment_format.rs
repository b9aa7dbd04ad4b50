//! Segment compatibility in both directions: Kafka's dump tool reads Millrace's segments without error, and Millrace's
//! reader prints Kafka's segments exactly as that tool does.
#![cfg(feature = "nightly")]

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::raw::NewTopic;
use harness::tools::load::{Load, LoadConfig};
use harness::tools::{kafka, kcat};
use harness::{dump, queries};

use crate::report::{Report, at_least};

const TOPIC: &str = "segments";

/// Records of the idempotent load, in addition to a thousand lines per codec.
const LOAD_RECORDS: usize = 20_000;

/// Small, so that segments roll.
const SEGMENT_BYTES: u32 = 1 << 20;

/// Words that the tool uses when something is wrong with a file.
const ERROR_MARKERS: &[&str] = &[
    "Found ",
    "mismatch",
    "isvalid: false",
    "Exception",
    "Non-consecutive",
    "out of order",
    "rror",
];

/// Runs one check per direction.
pub fn checks(report: &mut Report) {
    report.check("dump ours by Kafka's tool", ours);
    report.check("dump Kafka's by ours", theirs);
}

/// Fills a topic with every codec and an idempotent load, stops the broker gracefully, and returns the partition
/// directory.
fn write_segments(cluster: &mut Cluster) -> Result<PathBuf> {
    let bootstrap = cluster.bootstrap();
    queries::create_topic(
        &bootstrap,
        NewTopic::new(TOPIC, 1, 1).with("segment.bytes", &SEGMENT_BYTES.to_string()),
    )?;
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        let lines: String = (0..1000)
            .map(|n| format!("{codec} line {n} {}\n", "abc".repeat(20)))
            .collect();
        kcat::produce(&bootstrap, TOPIC, codec, lines.as_bytes())?;
    }
    let load = Load::start(LoadConfig {
        records_per_second: 5_000,
        ..LoadConfig::new(&bootstrap, TOPIC, 1)
    })?;
    load.wait_for_more(LOAD_RECORDS, Duration::from_secs(120))?;
    load.finish()?;
    let dir = cluster.data_dir(broker(1))?.join(format!("{TOPIC}-0"));
    cluster.terminate(broker(1))?;
    Ok(dir)
}

fn files(dir: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(dir)?.map(|entry| Ok(entry?.path()));
    let mut paths = entries.collect::<Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|found| found == extension));
    paths.sort();
    Ok(paths)
}

fn kafka_dump_log(file: &Path, contents: &str) -> Result<String> {
    let name = file.to_str().context("a path in UTF-8")?;
    kafka::run("kafka-dump-log", &["--deep-iteration", contents, "--files", name])
}

fn ours() -> Result<String> {
    let mut cluster = Cluster::builder().start()?;
    let dir = write_segments(&mut cluster)?;
    let (mut segments, mut records) = (0_u64, 0_u64);
    for kind in ["log", "index", "timeindex", "snapshot"] {
        for file in files(&dir, kind)? {
            let text = kafka_dump_log(&file, "--skip-record-metadata")?;
            let error = ERROR_MARKERS.iter().copied().find(|error| text.contains(error));
            ensure!(error.is_none(), "{}: {}", file.display(), excerpt(&text, error));
            if kind == "log" {
                segments += 1;
                let counts = text.lines().filter_map(|line| line.split("count: ").nth(1));
                records += counts
                    .filter_map(|rest| rest.split(' ').next()?.parse::<u64>().ok())
                    .sum::<u64>();
            }
        }
    }
    at_least("segments", segments, 3)?;
    at_least("records", records, 5_000 + LOAD_RECORDS as u64)?;
    Ok(format!(
        "{segments} segments, {records} records, and their indexes, no complaint"
    ))
}

fn excerpt(text: &str, error: Option<&str>) -> String {
    let line = text
        .lines()
        .find(|line| error.is_some_and(|error| line.contains(error)));
    line.unwrap_or_default().chars().take(300).collect()
}

fn theirs() -> Result<String> {
    let mut cluster = Cluster::builder().apache_kafka().start()?;
    let dir = write_segments(&mut cluster)?;
    let (mut segments, mut lines) = (0_u64, 0_u64);
    for file in files(&dir, "log")? {
        let expected = kafka_dump_log(&file, "--print-data-log")?;
        let expected = expected
            .lines()
            .filter(|line| !line.starts_with("Dumping ") && !line.starts_with("Log starting"));
        let actual = dump::dump(&file)?;
        for pair in zip_longest(expected, actual.lines()) {
            ensure!(
                pair.0 == pair.1,
                "{}:\n{:?}\n{:?}",
                file.display(),
                pair.0,
                pair.1
            );
            lines += 1;
        }
        segments += 1;
    }
    at_least("segments", segments, 3)?;
    at_least("lines", lines, 5_000 + LOAD_RECORDS as u64)?;
    Ok(format!("{segments} segments, {lines} lines, all the same"))
}

/// Zips two iterators until both have ended.
fn zip_longest<'a>(
    mut one: impl Iterator<Item = &'a str>,
    mut other: impl Iterator<Item = &'a str>,
) -> impl Iterator<Item = (Option<&'a str>, Option<&'a str>)> {
    std::iter::from_fn(move || match (one.next(), other.next()) {
        (None, None) => None,
        pair => Some(pair),
    })
}

//! Fetch size limits: BC-078.
#![cfg(feature = "ci")]

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::cluster::Cluster;
use harness::error_codes::expect;
use harness::queries;
use harness::raw::batch::decode_records;
use harness::raw::requests::FetchLimits;
use harness::raw::{Batch, Connection, NewTopic, code};

/// The size in bytes of a record that exceeds the limits.
const LARGE: usize = 500 << 10;

/// BC-078: fetch limits that overflow or are smaller than one batch.
pub fn limits(cluster: &Cluster) -> Result<String> {
    let name = "bc-078";
    let assignment: [(i32, &[i32]); 3] = [(0, &[1]), (1, &[1]), (2, &[1])];
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new(name, 3, 1).assigned(&assignment),
    )?;
    let mut leader = queries::leader(&cluster.bootstrap(), name, 0)?;
    let large = vec![b'x'; LARGE];
    for index in 0..3 {
        let actual = leader.produce(name, index, -1, &Batch::new(&[&large]).bytes())?;
        expect("a large record", actual.error, &[code::NONE])?;
    }
    let defaults = FetchLimits::default();
    for (max_bytes, partition_max_bytes) in
        [(0, 0), (1, 1), (i32::MAX, 1), (1, i32::MAX), (i32::MAX, i32::MAX)]
    {
        let limits = FetchLimits {
            max_bytes,
            partition_max_bytes,
            ..defaults
        };
        let actual = leader.fetch(name, 0, 0, limits)?;
        expect("a small limit", actual.error, &[code::NONE])?;
        let read = decode_records(&actual.records)?;
        ensure!(
            read.len() == 1 && read[0].value.len() == LARGE,
            "{limits:?}: {} records",
            read.len()
        );
    }
    let three = [(name, 0, 0), (name, 1, 0), (name, 2, 0)];
    let actual = leader.fetch_many(
        &three,
        FetchLimits {
            max_bytes: 1000,
            ..defaults
        },
    )?;
    let filled = actual.iter().filter(|part| !part.records.is_empty()).count();
    ensure!(
        filled == 1,
        "{filled} partitions were served from a budget of one batch"
    );
    // A negative limit may be rejected or treated as zero. The broker must survive.
    let mut hostile = queries::leader(&cluster.bootstrap(), name, 0)?;
    let _ = hostile.fetch(
        name,
        0,
        0,
        FetchLimits {
            max_bytes: -1,
            partition_max_bytes: -1,
            ..defaults
        },
    );
    let waited = longest_wait(&mut leader, name)?;
    Ok(format!(
        "one whole batch each time; waited {} ms of 500",
        waited.as_millis()
    ))
}

/// With `min_bytes` above `max_bytes`, the fetch returns when its wait expires and no earlier.
fn longest_wait(leader: &mut Connection, name: &str) -> Result<Duration> {
    let defaults = FetchLimits::default();
    let started = Instant::now();
    let waiting = FetchLimits {
        min_bytes: i32::MAX,
        max_bytes: 1 << 20,
        wait_ms: 500,
        ..defaults
    };
    leader.fetch(name, 0, 1, waiting)?;
    let waited = started.elapsed();
    ensure!(
        waited >= Duration::from_millis(400),
        "min_bytes over max_bytes got its response after {waited:?}"
    );
    Ok(waited)
}

/// A fetch in an older segment does not wait for its minimum bytes. The wait is longer than the connection's timeout.
#[test]
fn a_fetch_in_an_older_segment_does_not_wait_for_min_bytes() -> Result<()> {
    let cluster = &Cluster::builder().start()?;
    let name = "small-segments";
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new(name, 1, 1).with("internal.segment.bytes", "2000"),
    )?;
    let mut leader = queries::leader(&cluster.bootstrap(), name, 0)?;
    for _ in 0..4 {
        let actual = leader.produce(name, 0, -1, &Batch::new(&[&[b'x'; 1500]]).bytes())?;
        expect("a record", actual.error, &[code::NONE])?;
    }
    let limits = FetchLimits {
        wait_ms: 3_600_000,
        min_bytes: 4_000,
        ..FetchLimits::default()
    };
    for offset in 0..3 {
        let read = decode_records(&leader.fetch(name, 0, offset, limits)?.records)?;
        ensure!(read.len() == 1, "{} records at offset {offset}", read.len());
    }
    Ok(())
}

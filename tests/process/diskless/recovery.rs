//! The time until partitions are writable after a fault, on a new broker, and after a restore.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::diskless::{delete_nodes, kill_and_wipe, led_by, restore_from_bucket, wait_for_metadata_copy};
use harness::raw::Connection;
use harness::tiered::partition::{OffsetSpec, offset};
use harness::tiered::{Bucket, StoreFault, orphans};
use harness::wait;

use super::goals::{start, start_on};
use super::workload::{TOPIC, Workload, wait_until_writable, write_until_refused};
use crate::measurement::Measurement;

/// Half of the flush interval, after which the WAL has its average length.
const LOAD_TIME: Duration = Duration::from_secs(15);
const UNTIL_WRITABLE: &str = "s until writable";

/// A fault of broker 3 or of the store.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    KillAndWipe,
    Pause,
    Sigterm,
    StoreOutage,
}

/// Measures until every affected partition acknowledges a write: from a broker's fault, from the last acknowledgement of
/// a broker that shuts down, or from the end of a store outage.
pub fn failover(fault: Fault) -> Result<Measurement> {
    let (mut tiered, workload) = (
        start(Cluster::builder().brokers(3), 100, &[])?,
        Workload::moderate(100),
    );
    let (bootstrap, proxy, victim) = (tiered.bootstrap.as_str(), tiered.bucket.proxy(), broker(3));
    let load = workload.start(bootstrap)?;
    wait::sleep(LOAD_TIME);
    load.wait_for_enough_records()?;
    let mut survivors = bootstrap.rsplit_once(',').context("only one broker")?.0;
    let mut affected = led_by(bootstrap, TOPIC, victim)?;
    let mut started = Instant::now();
    match fault {
        Fault::KillAndWipe => kill_and_wipe(&mut tiered.cluster, &[victim])?,
        Fault::Pause => tiered.cluster.pause(victim)?,
        Fault::Sigterm => {
            let leader = Connection::open(&tiered.cluster.address(victim)?)?;
            tiered.cluster.send_sigterm(victim)?;
            // The partitions stay writable while their next leaders prepare.
            started = write_until_refused(leader, &affected)?;
        }
        Fault::StoreOutage => {
            proxy.inject(StoreFault::Disconnect, |_| true);
            // The brokers report the failure and reach their longest backoff in this time.
            wait::sleep(Duration::from_secs(15));
            proxy.inject(StoreFault::S3Latency, |_| true);
            affected.extend(0..workload.partitions);
            (survivors, started) = (bootstrap, Instant::now());
        }
    }
    let count = affected.len();
    wait_until_writable(survivors, affected, 0)?;
    let seconds = started.elapsed().as_secs_f64();
    if fault == Fault::Pause {
        tiered.cluster.resume(victim)?;
    }
    proxy.heal();
    let records = workload.verify(survivors, &load.finish()?)?;
    let summary = format!("{count} partitions, with all {records} records");
    Ok(Measurement::new(summary).with(UNTIL_WRITABLE, seconds))
}

/// Measures from the start of an empty third broker until it acknowledges writes to four of twelve partitions.
pub fn new_broker(stored_mib: i64) -> Result<Measurement> {
    // A small cache only saves disk space here.
    let mut tiered = start(
        Cluster::builder().brokers(3),
        12,
        &[("diskless.cache.bytes", "268435456")],
    )?;
    tiered.bucket.proxy().heal();
    tiered.cluster.terminate(broker(3))?;
    tiered.cluster.wipe(broker(3))?;
    let load = Workload::bulk(12, 64.0).start(&tiered.bootstrap)?;
    let stored = || -> Result<i64> {
        let ends = (0..12).map(|index| offset(&tiered.bootstrap, (TOPIC, index), OffsetSpec::Latest));
        Ok(ends.sum::<Result<i64>>()? / 1_024)
    };
    wait::until("the topic is filled", Duration::from_secs(900), || {
        wait::sleep(Duration::from_millis(200));
        let mib = stored()?;
        ensure!(stored_mib <= mib, "it has {mib} MiB");
        Ok(())
    })?;
    load.finish()?;
    let summary = format!("with {} MiB stored", stored()?);
    tiered.bucket.proxy().inject(StoreFault::S3Latency, |_| true);
    let started = Instant::now();
    tiered.cluster.start(broker(3))?;
    wait_until_writable(&tiered.cluster.address(broker(3))?, (0..12).collect(), 8)?;
    Ok(Measurement::new(summary).with(UNTIL_WRITABLE, started.elapsed().as_secs_f64()))
}

/// Deletes all nodes under load, and measures from the start of empty controllers until every partition is writable.
pub fn restore(bucket: Bucket) -> Result<Measurement> {
    let builder = Cluster::builder().controllers(3).brokers(3);
    let mut tiered = start_on(
        bucket,
        builder,
        1_000,
        &[
            ("object.store.delete.delay.ms", "5000"),
            ("diskless.merge.interval.ms", "30000"),
        ],
    )?;
    wait_for_metadata_copy(&tiered, 1)?;
    let workload = Workload::moderate(1_000);
    let load = workload.start(&tiered.bootstrap)?;
    // One flush falls into this time, so the records are in packs and in WALs.
    wait::sleep(3 * LOAD_TIME);
    load.wait_for_enough_records()?;
    delete_nodes(&mut tiered.cluster)?;
    let acks = load.finish()?;
    let started = Instant::now();
    restore_from_bucket(&mut tiered)?;
    wait_until_writable(&tiered.bootstrap, (0..1_000).collect(), 0)?;
    let seconds = started.elapsed().as_secs_f64();
    tiered.bucket.proxy().heal();
    let records = workload.verify(&tiered.bootstrap, &acks)?;
    tiered.cli.run("metadata resume-retention --execute")?;
    wait::until("no orphan", Duration::from_secs(180), || orphans::check(&tiered))
        .with_context(|| format!("restored in {seconds:.1} s"))?;
    let summary = format!("1,000 partitions, with all {records} records and no orphan");
    Ok(Measurement::new(summary).with(UNTIL_WRITABLE, seconds))
}

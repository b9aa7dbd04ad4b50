//! Request counts, metadata commits, cold reads and an empty follower, on MinIO with delays like S3's.
#![cfg(feature = "nightly")]

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::tiered::{Operation, StoreFault, TieredCluster};
use harness::tools::minio;

use super::workload::{BROKER_KEYS, Workload, empty_follower_ms, idle_produce_p99_ms};
use crate::report::Report;

/// What writing the log cost.
struct WriteCosts {
    puts_per_gib: f64,
    commits_per_second: f64,
    mib_per_second: f64,
}

/// Runs the checks on one cluster.
pub fn checks(report: &mut Report, workload: &Workload) {
    let written = report.setup("speed: MinIO, write the log", || {
        Ok((write(workload)?, workload.sizes()))
    });
    let Some((mut tiered, costs)) = written else {
        return;
    };
    report.check("speed: MinIO, PUT requests", || {
        within(costs.puts_per_gib, 90.0, "per GiB with segments of 128 MiB")
    });
    report.check("speed: MinIO, metadata commits", || {
        let rate = costs.mib_per_second;
        ensure!(rate >= 31.0, "the producer reached only {rate:.1} MiB/s");
        within(
            costs.commits_per_second,
            1.0,
            &format!("per second at {rate:.1} MiB/s to one partition"),
        )
    });
    report.check("speed: MinIO, first record", || {
        empty_caches(&mut tiered.cluster)?;
        within(
            workload.first_record_ms(&tiered.bootstrap)?,
            300.0,
            "ms at the median",
        )
    });
    if report.selects_any("speed: MinIO, read") {
        read_checks(report, &mut tiered, workload);
    }
    report.check("speed: MinIO, empty follower", || {
        within(
            empty_follower_ms(&tiered.cluster)? / 1e3,
            3.0,
            "s until it is in the ISR, at the median",
        )
    });
}

fn write(workload: &Workload) -> Result<(TieredCluster, WriteCosts)> {
    let tiered = TieredCluster::start(Cluster::builder().brokers(2), minio::bucket()?, BROKER_KEYS)?;
    tiered.bucket.proxy().inject(StoreFault::S3Latency, |_| true);
    workload.create_topics(&tiered.bootstrap)?;
    tiered.bucket.proxy().take_requests();
    let commits_before = remote_commits(&tiered.cluster)?;
    let (elapsed, mib_per_second) = workload.write(&tiered.bootstrap, 32.0)?;
    let costs = WriteCosts {
        puts_per_gib: take_requests_per_gib(&tiered, workload, Operation::Put),
        commits_per_second: (remote_commits(&tiered.cluster)? - commits_before) / elapsed.as_secs_f64(),
        mib_per_second,
    };
    Ok((tiered, costs))
}

fn read_checks(report: &mut Report, tiered: &mut TieredCluster, workload: &Workload) {
    let measured = report.setup("speed: MinIO, read the log", || {
        empty_caches(&mut tiered.cluster)?;
        let idle = idle_produce_p99_ms(&tiered.bootstrap)?;
        tiered.bucket.proxy().take_requests();
        Ok((
            (idle, workload.read(&tiered.bootstrap)?),
            "in order, 1 MiB per Fetch".to_owned(),
        ))
    });
    let Some((idle, read)) = measured else { return };
    report.check("speed: MinIO, read rate", || {
        let summary = format!("{:.1} MiB/s (goal at least 50)", read.mib_per_second);
        ensure!(read.mib_per_second >= 50.0, summary);
        Ok(summary)
    });
    report.check("speed: MinIO, read requests", || {
        within(
            take_requests_per_gib(tiered, workload, Operation::Get),
            220.0,
            "GET per GiB",
        )
    });
    report.check("speed: MinIO, read beside Produce", || {
        let busy = read.produce_p99_ms;
        within(
            busy / idle,
            1.2,
            &format!("× the Produce p99: {busy:.2} ms with the read, {idle:.2} ms without"),
        )
    });
}

/// Formats a measurement, and fails if it is above its goal or if nothing was measured.
fn within(value: f64, max: f64, unit: &str) -> Result<String> {
    let summary = format!("{value:.2} {unit} (goal at most {max})");
    ensure!(0.0 < value && value <= max, summary);
    Ok(summary)
}

fn empty_caches(cluster: &mut Cluster) -> Result<()> {
    cluster.terminate(broker(1))?;
    cluster.start_all()
}

fn take_requests_per_gib(tiered: &TieredCluster, workload: &Workload, operation: Operation) -> f64 {
    let requests = tiered.bucket.proxy().take_requests();
    let count = requests
        .iter()
        .filter(|request| request.operation == operation)
        .count();
    count as f64 * 1_024.0 / workload.remote_mib()
}

fn remote_commits(cluster: &Cluster) -> Result<f64> {
    cluster.metric(broker(1), "millrace_broker_remote_commits_total")
}

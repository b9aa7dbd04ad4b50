//! One broker's disk fills up and is freed again, or fails a write and later loses power.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::cluster::Cluster;
use harness::disk::Disk;
use harness::wait;

use super::fault_run::{FAULTY_BROKER, FaultRun, three_brokers};
use crate::report::Report;

const MIB: usize = 400;
/// Time for which the disk stays full.
const FULL_DURATION: Duration = Duration::from_secs(30);
/// Time for which the disk keeps failing after the first failed write.
const FAILING_DURATION: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Timeout for the first write to the failing disk.
const WRITE_FAILURE_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs one check per fault.
pub fn checks(report: &mut Report) {
    report.check("disk full, and room again", || {
        let (mut cluster, disk) = cluster_with_disk()?;
        FaultRun::run_and_verify_replica(&mut cluster, FAULTY_BROKER, |run| fill(run, &disk))
    });
    report.check("disk fails a write, later power", || {
        let (mut cluster, disk) = cluster_with_disk()?;
        FaultRun::run_and_verify_replica(&mut cluster, FAULTY_BROKER, |run| fail(run, &disk))
    });
}

/// Starts a cluster with a faultable disk. Drop the disk first, because the cluster cannot remove a mount point.
fn cluster_with_disk() -> Result<(Cluster, Disk)> {
    let mut cluster = three_brokers().prepare()?;
    let disk = Disk::mount_at(&cluster.data_dir(FAULTY_BROKER)?, MIB)?;
    cluster.expect_in_logs(" ERROR ");
    cluster.start_all()?;
    Ok((cluster, disk))
}

fn fill(run: &mut FaultRun<'_>, disk: &Disk) -> Result<String> {
    let started = Instant::now();
    while started.elapsed() < FULL_DURATION {
        // Also take any space that the broker frees.
        disk.fill()?;
        ensure!(
            run.cluster.is_running(FAULTY_BROKER),
            "the broker ended on a full disk"
        );
        wait::sleep(POLL_INTERVAL);
    }
    disk.free_space()?;
    // The operator must be notified, and a full disk that the broker never noticed proves nothing.
    let log = run.cluster.log(FAULTY_BROKER)?.to_lowercase();
    ensure!(
        log.contains("no space left"),
        "the broker does not say that its disk is full"
    );
    Ok(format!("full for {} s", FULL_DURATION.as_secs()))
}

fn fail(run: &mut FaultRun<'_>, disk: &Disk) -> Result<String> {
    disk.fail()?;
    wait::until("a write fails", WRITE_FAILURE_TIMEOUT, || {
        ensure!(disk.failed_writes()? > 0, "none yet");
        Ok(())
    })?;
    // If the broker exits, restart it while the disk still fails.
    let (started, mut starts) = (Instant::now(), 0);
    while started.elapsed() < FAILING_DURATION {
        starts += u32::from(run.cluster.restart_if_exited(FAULTY_BROKER)?.is_some());
        wait::sleep(POLL_INTERVAL);
    }
    disk.heal()?;
    starts += run.restart_until_ready(FAULTY_BROKER)?;
    run.wait_until_healthy()?;
    run.wait_for_acks(1_000)?;
    let failed = disk.failed_writes()?;
    run.cluster.kill(FAULTY_BROKER)?;
    disk.lose_power()?;
    run.cluster.start(FAULTY_BROKER)?;
    Ok(format!(
        "{failed} writes failed, the broker was started {starts} times for it; then its power failed"
    ))
}

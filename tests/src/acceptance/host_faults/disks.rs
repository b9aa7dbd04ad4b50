//! The disk of one broker fills and gets room again, or fails a write and loses its power later.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::fault_run::{FAULTY_BROKER, FaultRun, three_brokers};
use crate::acceptance::Report;
use crate::cluster::Cluster;
use crate::disk::Disk;
use crate::wait;

const MIB: usize = 400;
/// How long the disk is full.
const FULL_DURATION: Duration = Duration::from_secs(30);
/// How long the disk goes on failing after the first write that did.
const FAILING_DURATION: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long it may take until something is written to the failing disk.
const WRITE_FAILURE_TIMEOUT: Duration = Duration::from_secs(60);

/// One row for each trouble.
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

/// The disk must be dropped first: a cluster cannot remove a folder while something is mounted there.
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
        // What the broker gives back is taken as well.
        disk.fill()?;
        ensure!(
            run.cluster.is_running(FAULTY_BROKER),
            "the broker ended on a full disk"
        );
        wait::sleep(POLL_INTERVAL);
    }
    disk.free_space()?;
    // An operator must be told, and a disk that the broker did not notice proves nothing.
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
    // A broker that ends for it is started again while the disk is no better.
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

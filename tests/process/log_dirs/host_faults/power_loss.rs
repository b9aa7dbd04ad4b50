//! With `flush.messages=1`, all brokers lose power at once, several times.
#![cfg(feature = "nightly")]

use std::time::Instant;

use anyhow::{Result, ensure};
use harness::disk::{Disk, FileSystem};

use super::fault_run::{FaultRun, three_brokers};
use crate::report::Report;

const MIB: usize = 400;
const POWER_LOSSES: usize = 5;

/// Runs one check per file system.
pub fn checks(report: &mut Report) {
    for file_system in [FileSystem::Ext4, FileSystem::Xfs] {
        report.check(&format!("power of all brokers: {file_system:?}"), || {
            let mut cluster = three_brokers().set("log.flush.interval.messages", 1).prepare()?;
            let mut disks = Vec::new();
            for id in cluster.brokers() {
                disks.push(Disk::mount_as(file_system, &cluster.data_dir(id)?, MIB)?);
            }
            cluster.start_all()?;
            FaultRun::run(&mut cluster, |run| cut_power(run, &disks))
        });
    }
}

fn cut_power(run: &mut FaultRun<'_>, disks: &[Disk]) -> Result<String> {
    let started = Instant::now();
    let brokers = run.cluster.brokers();
    for _ in 0..POWER_LOSSES {
        run.wait_for_acks(3_000)?;
        run.cluster.kill_all(&brokers)?;
        for (id, disk) in brokers.iter().zip(disks) {
            disk.lose_power()?;
            let has_journal = run.cluster.data_dir(*id)?.join("0.journal").exists();
            ensure!(has_journal, "broker {id} has no journal to replay");
        }
        run.cluster.start_all()?;
        run.wait_until_healthy()?;
    }
    Ok(format!(
        "{POWER_LOSSES} power losses in {} s",
        started.elapsed().as_secs()
    ))
}

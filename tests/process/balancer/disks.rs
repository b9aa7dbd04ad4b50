//! A small disk gets more records than it can hold.
#![cfg(feature = "nightly")]

use std::path::Path;

use anyhow::{Result, ensure};
use harness::cluster::broker;
use harness::disk::Disk;
use harness::queries;

use super::fixture::{CHANGES, TIMEOUT, assigned_topic, builder, controller_metric, start_load, verify};
use crate::report::at_most;

const DISK_MIB: usize = 88;
/// More than the 20 % that the balancer keeps free.
const RESERVE_BYTES: u64 = 20 << 20;

/// Only the first log directory of the first broker is small.
pub fn fill(brokers: u32, directories: u32) -> Result<String> {
    // Evening out the bytes would relieve the disk before its limit does.
    let builder = builder("full")
        .set("log.dir.reserved.bytes", RESERVE_BYTES)
        .set("balancer.imbalance.percent", 100)
        .set("balancer.imbalance.min.bytes", 1_u64 << 40);
    let mut cluster = builder.brokers(brokers).directories(directories).prepare()?;
    let small = cluster.data_dir(broker(1))?;
    let _disk = Disk::mount_at(&small, DISK_MIB)?;
    cluster.start_all()?;
    let bootstrap = cluster.bootstrap();
    let replicas = |index| {
        if brokers > 1 {
            vec![1, 2 + index % 2]
        } else {
            vec![1]
        }
    };
    queries::create_topic(&bootstrap, assigned_topic(replicas))?;
    let load = start_load(&bootstrap, 2000 * directories)?;
    let mut peak = 0;
    while load.acknowledged() < 100_000 * directories as usize {
        load.wait_for_more(200, TIMEOUT)?;
        peak = peak.max(used_percent(&small)?);
    }
    at_most("the highest usage in percent", peak, &97)?;
    ensure!(peak >= 80, "the disk reached only {peak} %");
    let moves = controller_metric(&cluster, CHANGES)?;
    Ok(format!(
        "100 MB for a disk of {DISK_MIB} MiB: at most {peak} % full, and {} % after {moves} moves\n{}",
        used_percent(&small)?,
        verify(&bootstrap, load)?
    ))
}

/// Returns the usage of the space beside the reserve.
fn used_percent(path: &Path) -> Result<u64> {
    let stats = rustix::fs::statvfs(path)?;
    let used = stats.f_blocks - stats.f_bfree;
    let usable = stats.f_bavail.saturating_sub(RESERVE_BYTES / stats.f_frsize);
    Ok(100 * used / (used + usable))
}

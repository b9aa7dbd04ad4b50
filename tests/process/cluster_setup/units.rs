//! The package's units under systemd, on the cluster of the page on three machines.
#![cfg(feature = "nightly")]

use std::time::Duration;

use anyhow::{Result, ensure};
use harness::wait;

use super::machines::Machines;

const TIMEOUT: Duration = Duration::from_secs(120);

/// A file that passes its check, but with which the broker cannot start: its port is that of sshd.
pub fn failed_starts(machines: &Machines) -> Result<String> {
    let applied = machines
        .run("echo metrics.listener=0.0.0.0:22 >>prod/brokers.properties; millrace cluster apply prod");

    let error = format!("{applied:?}");
    ensure!(
        error.contains("metrics.listener") && error.contains("runs again with its previous file"),
        "{error}"
    );
    wait::until("all nodes serve", TIMEOUT, || {
        machines.run("millrace status --check")
    })?;
    machines.run("sed -i /metrics.listener/d prod/brokers.properties; millrace cluster apply prod")?;
    Ok("the broker has its previous file again".to_owned())
}

/// An empty file system hides the data disk.
pub fn unmounted_disk(machines: &Machines) -> Result<String> {
    let units = "millrace-broker millrace-controller";
    let hide =
        format!("systemctl stop {units}; mount -t tmpfs none /var/lib/millrace; ! systemctl start {units}");
    machines.run_on("kafka-3", &hide)?;

    machines.run_on(
        "kafka-3",
        "journalctl --sync; journalctl -p err | grep -q 'waiting for the data directory'",
    )?;
    let refused = machines.run("millrace cluster apply prod");
    ensure!(format!("{refused:?}").contains("mount its disk"), "{refused:?}");
    let created = machines.run_on(
        "kafka-3",
        "ls -A /var/lib/millrace; umount --lazy /var/lib/millrace",
    )?;
    ensure!(created.is_empty(), "the nodes have created {created}");
    wait::until("the nodes start by themselves", TIMEOUT, || {
        machines.run("millrace status --check")
    })?;
    machines.run_on("kafka-3", "! runuser -u nobody ls /var/lib/millrace")?;
    Ok("the nodes have waited, and written nothing".to_owned())
}

//! `millrace roll run` under idempotent load, alone and with a second operator.

use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::drills::hooked::{run_command_with_hook, signal_hook};
use crate::clients::millrace;
use crate::cluster::{Cluster, NodeId, broker};
use crate::wait;

/// The topic of these scenarios, with three replicas and a minimum ISR of two.
pub const TOPIC: &str = "rolled";
pub const TIMEOUT: Duration = Duration::from_secs(120);

/// The measurements of one roll.
pub struct RollTiming {
    pub total: Duration,
    pub longest_gap: Duration,
    pub steps: usize,
}

/// Starts three controllers and `brokers` brokers in three racks. Their shutdowns wait for the lease as long as it takes.
pub fn start_cluster(brokers: u32, partitions: i32) -> Result<Cluster> {
    let mut cluster = Cluster::builder()
        .controllers(3)
        .brokers(brokers)
        .set("restart.lease.wait.ms", 600_000)
        .prepare()?;
    for (id, rack) in cluster
        .brokers()
        .into_iter()
        .zip(["a", "b", "c"].into_iter().cycle())
    {
        cluster.configure(id, &[("broker.rack", rack)])?;
    }
    cluster.start_all()?;
    millrace(
        &cluster.bootstrap(),
        &format!(
            "topic create {TOPIC} --partitions {partitions} --replication-factor 3 --config min.insync.replicas=2"
        ),
    )?;
    Ok(cluster)
}

/// A second operator restarts broker 2 while the roll has stopped broker 1. Returns that operator's output.
pub fn roll_with_second_operator(cluster: &mut Cluster) -> Result<String> {
    let (mut told, mut stopped) = (None, 0);
    let output = run_command_with_hook(cluster, "roll run --only brokers", |cluster, action, id| {
        stopped += if action == "term" { 1 } else { -1 };
        if stopped > 0 || told.is_some() {
            return signal_hook(cluster, action, id);
        }
        told = Some(stop_and_expect_wait(cluster, broker(2))?);
        cluster.start(id)?;
        ensure!(cluster.wait_for_exit(broker(2))?.success());
        cluster.start(broker(2))
    })?;
    output.expect_exit(0, "restarting")?;
    told.filter(|line| line.contains("holds a restart lease for `millrace roll run`"))
        .context("the denial does not name the roll")
}

/// Sends SIGTERM, and waits until the node's log and `status` report that it waits. Returns the line of `status`.
pub fn stop_and_expect_wait(cluster: &mut Cluster, id: NodeId) -> Result<String> {
    cluster.send_sigterm(id)?;
    let line = wait::until("the node waits for its lease", TIMEOUT, || {
        ensure!(cluster.log(id)?.contains("waiting for the restart lease"));
        let status = millrace(&cluster.bootstrap(), "status")?;
        let line = status
            .lines()
            .find(|line| line.contains(&format!(" {id} waits for a restart lease")));
        line.map(|line| line.trim().to_owned())
            .with_context(|| status.clone())
    })?;
    ensure!(cluster.is_running(id), "node {id} has exited");
    Ok(line)
}

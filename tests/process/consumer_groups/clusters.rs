//! The clusters of the suites for groups, and the broker faults that their checks share.
#![cfg(feature = "nightly")]

use std::time::Duration;

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, ClusterBuilder, NodeId, broker};
use harness::orders::{OFFSETS_TOPIC, brokers};
use harness::{queries, wait};

/// Covers a failover, a session timeout and a rebalance on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// A live member that misses this timeout would count as a second owner, so it leaves room for a busy machine.
const SESSION_TIMEOUT_MS: u32 = 10_000;

/// Returns a builder for brokers that are fenced three seconds after a kill.
pub fn with_fast_failover(count: u32) -> ClusterBuilder {
    brokers(count)
        .set("broker.session.timeout.ms", 3_000)
        .set("broker.heartbeat.interval.ms", 500)
}

/// Returns a builder for one broker whose groups change only when a check sends a request, and then without delay.
pub fn without_timers() -> ClusterBuilder {
    brokers(1)
        .set("group.consumer.max.session.timeout.ms", 1_800_000)
        .set("group.consumer.session.timeout.ms", 1_800_000)
        .set("group.consumer.assignment.interval.ms", 0)
        .set("group.initial.rebalance.delay.ms", 0)
}

/// Runs a check on three brokers with short group timers.
pub fn with_replicated(check: fn(&mut Cluster) -> Result<String>) -> Result<String> {
    let mut cluster = with_fast_failover(3)
        .set("min.insync.replicas", 2)
        .set("group.initial.rebalance.delay.ms", 500)
        .set("group.consumer.min.heartbeat.interval.ms", 500)
        .set("group.consumer.heartbeat.interval.ms", 500)
        .set("group.consumer.min.session.timeout.ms", SESSION_TIMEOUT_MS)
        .set("group.consumer.session.timeout.ms", SESSION_TIMEOUT_MS)
        .start()?;
    // This creates the offsets topic, so that no fault meets a cluster without it.
    queries::loaded_coordinator(&cluster.bootstrap(), "any")?;
    check(&mut cluster).inspect_err(|_| cluster.keep_if_requested())
}

/// Kills the coordinator of `group` and returns its id.
pub fn kill_coordinator(cluster: &mut Cluster, group: &str) -> Result<NodeId> {
    let (id, _) = wait::until("a coordinator to kill", TIMEOUT, || {
        queries::coordinator(&cluster.bootstrap(), group)
    })?;
    let id = broker(id.try_into()?);
    cluster.kill(id)?;
    Ok(id)
}

/// Starts a broker, and waits until it is in the ISRs of the offsets topic and of `topics`.
pub fn start_broker(cluster: &mut Cluster, id: NodeId, topics: &[&str]) -> Result<()> {
    cluster.start(id)?;
    cluster.wait_until_serving()?;
    let mut topics = topics.iter().chain(&[OFFSETS_TOPIC]);
    topics.try_for_each(|topic| queries::wait_for_full_isr(&cluster.bootstrap(), topic, TIMEOUT))
}

/// Restarts each broker in turn with a controlled shutdown.
pub fn roll_brokers(cluster: &mut Cluster, topics: &[&str]) -> Result<()> {
    for id in cluster.brokers() {
        let status = cluster.terminate(id)?;
        ensure!(status.success(), "broker {id} ended with {status}");
        start_broker(cluster, id, topics)?;
    }
    Ok(())
}

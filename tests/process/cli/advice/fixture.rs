//! A topic whose records must survive the advice.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, NodeId};
use harness::session::{numbers, run_with_input};
use harness::{TIMEOUT, clients, wait};

use crate::cli::fixture::create_topic;

/// Creates the topic `ledger` on these brokers, with ten acknowledged records.
pub fn write_ledger(cluster: &Cluster, replicas: &[i32]) {
    create_topic(cluster, "ledger", replicas);
    run_with_input(cluster, "produce ledger", numbers(0..10)).success();
}

/// Checks that `ledger` has those records.
pub fn check_ledger(cluster: &Cluster) -> Result<()> {
    wait::until("the records", TIMEOUT, || {
        let read = clients::millrace(
            &cluster.bootstrap(),
            "consume ledger --from-beginning --exit-at-end",
        )?;
        ensure!(read == numbers(0..10), "{read}");
        Ok(())
    })
}

/// Starts the nodes that a step names after "start brokers" or "start controller".
pub fn start_named(cluster: &mut Cluster, step: &str) -> Result<()> {
    ensure!(step.starts_with("start "), "{step}");
    let ids = step.split(' ').nth(2).unwrap_or_default().split([',', ';']);
    for id in ids.filter_map(|id| id.parse().ok()) {
        cluster.start(NodeId(id))?;
    }
    Ok(())
}

/// Waits until a node's own metrics count a finding.
pub fn wait_for_metric(cluster: &Cluster, node: NodeId, code: &str, severity: &str) -> Result<()> {
    wait::until(code, TIMEOUT, || {
        ensure!(
            cluster.metric(
                node,
                &format!("millrace_findings{{code=\"{code}\",severity=\"{severity}\"}}")
            )? > 0.0
        );
        Ok(())
    })
}

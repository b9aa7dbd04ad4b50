//! Enabling the ELR never lowers the `min.insync.replicas` that a broker's file sets.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::cli::Cli;
use harness::cluster::{Cluster, ClusterBuilder, broker};

const KEY: &str = "min.insync.replicas";

/// Starts a cluster in which broker 1 has 2 in its file, broker 2 has 3, and the controller has nothing.
fn start(builder: ClusterBuilder) -> Result<(Cluster, Cli)> {
    let mut cluster = builder.brokers(2).prepare()?;
    cluster.configure(
        broker(1),
        &[(KEY, "2"), ("unclean.leader.election.enable", "true")],
    )?;
    cluster.configure(broker(2), &[(KEY, "3")])?;
    cluster.start_all()?;
    let cli = Cli::for_cluster(&cluster)?;
    Ok((cluster, cli))
}

/// The broker with the highest value is down during the upgrade.
#[test]
fn enabling_the_elr_keeps_the_highest_min_isr_and_reports_it() -> Result<()> {
    let elr_off = Cluster::builder().set("initial.feature.levels", "eligible.leader.replicas.version=0");
    let (mut cluster, cli) = start(elr_off)?;
    cluster.terminate(broker(2))?;

    cli.expect_exit(
        "features upgrade --what-if",
        0,
        &["sets min.insync.replicas=3 for all brokers"],
    )?;
    cli.expect_exit(
        "features upgrade",
        0,
        &["min.insync.replicas was set to 3 for all brokers"],
    )?;

    cluster.wait_for_log(
        broker(1),
        "min.insync.replicas=2 in this node's configuration has no effect",
    )?;
    cluster.wait_for_log(
        broker(1),
        "unclean.leader.election.enable has no effect on a broker",
    )
}

/// A new cluster starts with the ELR enabled.
#[test]
fn a_new_cluster_takes_min_isr_from_the_brokers_files() -> Result<()> {
    let (cluster, cli) = start(Cluster::builder())?;

    cli.expect_exit("metadata show /brokers", 0, &["min.insync.replicas = 3"])?;

    ensure!(
        !cluster
            .log(broker(2))?
            .contains("min.insync.replicas=3 in this node's"),
        "broker 2 warned"
    );
    Ok(())
}

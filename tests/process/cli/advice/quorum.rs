//! Controllers that are down, empty, restored or of another cluster.
#![cfg(feature = "ci")]

use anyhow::Result;
use harness::cluster::{Cluster, NodeId, broker, controller};
use harness::findings::Views;
use harness::session::{brokers, run, run_with_input};

use super::fixture::{check_ledger, start_named, write_ledger};
use crate::cli::fixture::{addresses, create_topic, wait_for};

const CLUSTER_ID: &str = "c3RhdHVzLXRlc3QtaWQtMQ";

#[test]
fn stopped_controllers_are_started_as_advised() -> Result<()> {
    let mut cluster = brokers(1).controllers(3).start()?;
    write_ledger(&cluster, &[1]);
    let views = Views::open(&cluster)?;

    cluster.kill(controller(3))?;
    wait_for(&cluster, "status", 0, &["[controller-down"]);
    start_named(&mut cluster, &views.agree_on("controller-down")?.step(0).text)?;
    views.cleared(&["controller-down"])?;

    cluster.kill_all(&[controller(1), controller(2)])?;
    let finding = views.agree_on("quorum-leaderless")?;
    assert!(finding.step(1).gives_up_data);
    start_named(&mut cluster, &finding.step(0).text)?;
    views.cleared(&["quorum-leaderless"])?;
    check_ledger(&cluster)
}

/// Makes a node start on an empty directory, as if its disk were not mounted.
fn unmount(cluster: &Cluster, id: NodeId) -> Result<()> {
    Ok(std::fs::rename(
        cluster.data_dir(id)?,
        cluster.dir().join(format!("disk-{id}")),
    )?)
}

fn mount(cluster: &mut Cluster, id: NodeId) -> Result<()> {
    cluster.kill(id)?;
    let dir = cluster.data_dir(id)?;
    std::fs::remove_dir_all(&dir)?;
    std::fs::rename(cluster.dir().join(format!("disk-{id}")), dir)?;
    cluster.start(id)
}

/// `status` once advised moving away the only metadata that had the topics.
#[test]
fn an_empty_majority_does_not_get_the_real_controller_discarded() -> Result<()> {
    let mut cluster = brokers(1).controllers(3).set("cluster.id", CLUSTER_ID).start()?;
    cluster.expect_in_logs("cluster");
    write_ledger(&cluster, &[1]);
    let nodes = [controller(1), controller(2), controller(3), broker(1)];
    cluster.kill_all(&nodes)?;
    nodes.iter().try_for_each(|id| unmount(&cluster, *id))?;
    cluster.start_all()?;
    let views = Views::open(&cluster)?;
    mount(&mut cluster, controller(1))?;

    let finding = views.agree_on("controller-foreign")?;

    assert!(
        finding
            .step(0)
            .text
            .starts_with("keep the data of controller 101"),
        "{finding:?}"
    );
    assert_eq!(finding.step(1).text, "");
    nodes[1..].iter().try_for_each(|id| mount(&mut cluster, *id))?;
    views.cleared(&["controller-foreign"])?;
    check_ledger(&cluster)
}

#[test]
fn a_controller_on_the_disk_of_another_cluster_gets_its_own_back_as_advised() -> Result<()> {
    let mut cluster = brokers(1).controllers(3).start()?;
    cluster.expect_in_logs("cluster");
    write_ledger(&cluster, &[1]);
    let views = Views::open(&cluster)?;
    let mut other = brokers(1).start()?;
    run(&other, "topic create theirs").success();
    other.terminate(broker(1))?;
    other.terminate(controller(1))?;
    cluster.kill(controller(1))?;
    unmount(&cluster, controller(1))?;
    std::fs::rename(other.data_dir(controller(1))?, cluster.data_dir(controller(1))?)?;
    cluster.start(controller(1))?;

    let finding = views.agree_on("controller-foreign")?;

    assert!(finding.step(0).text.contains("original data directory") && finding.step(1).gives_up_data);
    mount(&mut cluster, controller(1))?;
    views.cleared(&["controller-foreign"])?;
    check_ledger(&cluster)
}

/// `status` once advised emptying these controllers and restoring them again.
#[test]
fn a_restore_that_waits_for_a_retired_broker_is_finished_as_advised() -> Result<()> {
    let mut cluster = brokers(2).set("cluster.id", CLUSTER_ID).start()?;
    cluster.expect_in_logs("metadata restore");
    write_ledger(&cluster, &[1]);
    create_topic(&cluster, "logs", &[1]);
    run_with_input(&cluster, "produce logs", "expired\n").success();
    let views = Views::open(&cluster)?;
    let at = format!("--controllers {}", addresses(&cluster, &[controller(1)]));
    let backup = cluster.dir().join("backup");
    run(&cluster, &format!("metadata backup {} {at}", backup.display())).success();
    cluster.kill_all(&[broker(2), controller(1)])?;
    cluster.wipe(controller(1))?;
    cluster.start(controller(1))?;
    let restore = format!(
        "metadata restore {} --execute --timeout 10 {at}",
        backup.display()
    );
    wait_for(&cluster, &restore, 1, &["have not reported: 2"]);

    let finding = views.agree_without_controllers("restore-incomplete")?;

    views.follow(&finding.step(0), "")?;
    views.follow(&finding.step(2), "")?;
    check_ledger(&cluster)?;
    cluster.start(broker(2))?;
    views.follow(&views.agree_on("retention-paused")?.step(0), "")?;
    run(&cluster, "config set topic:logs retention.ms=1").success();
    views.follow(&views.agree_on("retention-overdue")?.step(1), "")?;
    views.cleared(&["restore-incomplete", "retention-paused", "retention-overdue"])?;
    check_ledger(&cluster)
}

#[test]
fn brokers_rejoin_an_older_copy_of_the_controller_as_advised() -> Result<()> {
    let mut cluster = brokers(1).start()?;
    cluster.expect_in_logs("metadata restore");
    write_ledger(&cluster, &[1]);
    let views = Views::open(&cluster)?;
    let (data, copy) = (
        cluster.data_dir(controller(1))?,
        cluster.dir().join(format!("disk-{}", controller(1))),
    );
    cluster.terminate(controller(1))?;
    assert!(
        std::process::Command::new("cp")
            .arg("-a")
            .args([&data, &copy])
            .status()?
            .success()
    );
    cluster.start(controller(1))?;
    wait_for(
        &cluster,
        "topic create late --partitions 40 --if-not-exists",
        0,
        &[],
    );
    mount(&mut cluster, controller(1))?;

    let finding = views.agree_on("broker-rejected")?;
    assert!(finding.step(0).text.starts_with("keep the broker's disk"));
    views.follow(&finding.step(1), "--execute")?;
    views.cleared(&["broker-rejected"])?;
    check_ledger(&cluster)
}

/// A runbook once went on after this, with brokers that were then rejected.
#[test]
fn a_restore_to_which_no_broker_reports_fails() -> Result<()> {
    let mut cluster = brokers(1).set("cluster.id", CLUSTER_ID).start()?;
    write_ledger(&cluster, &[1]);
    cluster.kill_all(&[broker(1), controller(1)])?;
    cluster.wipe(controller(1))?;
    cluster.start(controller(1))?;
    let restore = format!(
        "metadata restore --execute --controllers {}",
        addresses(&cluster, &[controller(1)])
    );

    wait_for(&cluster, &restore, 1, &["nothing was restored"]);
    Ok(())
}

//! Restart leases, `millrace roll` and maintenance mode. `cargo acceptance roll` measures the timings.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use harness::clients::millrace;
use harness::cluster::{Cluster, broker};
use harness::findings::Views;
use harness::hooks::{run_command_with_hook, signal_hook};
use harness::local_cluster::LocalCluster;
use harness::{TIMEOUT, queries, quorum, wait};

use super::roll_under_load::{expect_output, start_cluster, stop_and_expect_wait};
use crate::cli;

const PARTITIONS: i32 = 12;

#[test]
fn a_roll_stops_when_another_broker_fails_and_continues_where_it_stopped() -> Result<()> {
    let mut cluster = start_cluster(3, PARTITIONS)?;
    // Upgrades to this release roll at a level without leases.
    millrace(
        &cluster.bootstrap(),
        "features downgrade --feature millrace.version=3",
    )?;
    let command = "roll run --only brokers";
    run_command_with_hook(&mut cluster, command, |cluster, action, id| {
        if action == "start" {
            cluster.kill(broker(3))?;
        }
        signal_hook(cluster, action, id)
    })?
    .expect_exit(1, "the cluster is degraded: broker 3 is down")?;
    expect_output(
        &cluster,
        "roll plan",
        3,
        "blocked: broker 2 cannot restart: rolled-0",
    )?;
    cluster.start(broker(3))?;
    cli::fixture::wait_for(&cluster, "roll check", 0, &[]);
    millrace(&cluster.bootstrap(), "features upgrade")?;
    run_command_with_hook(&mut cluster, command, |cluster, action, id| match action {
        "start" => bail!("no power"),
        _ => signal_hook(cluster, action, id),
    })?
    .expect_exit(1, "broker 2 may still be down")?;
    let mut started = Vec::new();
    run_command_with_hook(&mut cluster, command, |cluster, action, id| {
        started.extend((action == "start").then_some(id));
        signal_hook(cluster, action, id)
    })?
    .expect_exit(0, "continuing")?;
    assert_eq!(started, [broker(2), broker(3)]);
    assert!(!cluster.dir().join("millrace-roll.json").exists());
    Ok(())
}

#[test]
fn a_roll_counts_only_new_processes_of_the_expected_release() -> Result<()> {
    let mut cluster = start_cluster(3, PARTITIONS)?;
    let command = "roll run --only brokers";
    run_command_with_hook(&mut cluster, &format!("{command} --timeout 2"), |_, _, _| Ok(()))?
        .expect_exit(1, "broker 1 still runs the process from before its restart")?;
    run_command_with_hook(&mut cluster, &format!("{command} --release 99.0.0"), signal_hook)?
        .expect_exit(1, "after its restart, and not 99.0.0")?;

    run_command_with_hook(&mut cluster, "roll run --only controllers", signal_hook)?
        .expect_exit(2, "the unfinished roll")?;
    let state = std::fs::File::open(cluster.dir().join("millrace-roll.json"))?;
    state.set_modified(state.metadata()?.modified()? - Duration::from_secs(25 * 60 * 60))?;
    run_command_with_hook(&mut cluster, command, signal_hook)?.expect_exit(2, "more than a day old")
}

#[test]
fn a_roll_continues_without_a_named_dead_broker() -> Result<()> {
    let mut cluster = Cluster::builder().brokers(3).start()?;
    millrace(
        &cluster.bootstrap(),
        "topic create orders --partitions 3 --replication-factor 3 --config min.insync.replicas=1",
    )?;
    cluster.kill(broker(3))?;
    cli::fixture::wait_for(&cluster, "roll check", 3, &["broker 3 is down"]);
    cli::fixture::wait_for(&cluster, "roll check --without 3", 0, &["every other node"]);
    expect_output(&cluster, "roll check 3", 0, "broker 3 may restart")?;

    let mut started = Vec::new();
    let command = format!(
        "roll run --only brokers --without 3 --release {}",
        env!("CARGO_PKG_VERSION")
    );
    run_command_with_hook(&mut cluster, &command, |cluster, action, id| {
        started.extend((action == "start").then_some(id));
        signal_hook(cluster, action, id)
    })?
    .expect_exit(0, "")?;

    assert_eq!(started, [broker(1), broker(2)]);
    Ok(())
}

#[test]
fn a_continued_roll_starts_a_node_that_exited_after_its_start() -> Result<()> {
    let mut cluster = Cluster::builder().brokers(2).start()?;
    let command = "roll run --only brokers";
    run_command_with_hook(
        &mut cluster,
        &format!("{command} --timeout 1"),
        |cluster, action, id| match action {
            "start" => Ok(()),
            _ => signal_hook(cluster, action, id),
        },
    )?
    .expect_exit(1, "its log has the reason")?;

    run_command_with_hook(&mut cluster, command, signal_hook)?.expect_exit(0, "continuing")?;

    ensure!(cluster.is_running(broker(1)));
    Ok(())
}

#[test]
fn a_roll_of_up_starts_the_only_controller_that_a_killed_roll_left_stopped() -> Result<()> {
    let up = LocalCluster::start("--controllers 1 --brokers 2 --secure")?;
    // This hook kills the controller and the roll.
    let is_controller = |process: &host::Process| {
        process.launch_spec().is_some_and(|spec| {
            spec.working_dir.starts_with(up.dir()) && spec.program.ends_with("millrace-controller")
        })
    };
    let pid = host::Process::all()
        .into_iter()
        .find(is_controller)
        .unwrap()
        .pid();
    let hook = up.dir().join("hook");
    std::fs::write(&hook, format!("#!/bin/sh\nkill -9 {pid} $PPID\n"))?;
    std::fs::set_permissions(&hook, std::os::unix::fs::PermissionsExt::from_mode(0o755))?;
    let config = "millrace-data/certificates/operator/client.properties";
    let killed = up.run(&format!(
        "roll run --hook hook --bootstrap {} --command-config {config}",
        up.bootstrap()?
    ));
    ensure!(
        std::fs::read_to_string(up.dir().join("millrace-roll.json"))
            .is_ok_and(|state| state.contains("stopping")),
        "{killed:?}"
    );

    up.run("roll run")?.expect_exit(0, "2 of 3 nodes done")?;
    up.stop()
}

#[test]
fn a_second_controller_waits_and_a_whole_cluster_stops_without_waiting() -> Result<()> {
    let mut cluster = start_cluster(3, PARTITIONS)?;
    let [first, second, _] = cluster.controllers()[..] else {
        bail!("three controllers were started")
    };
    cluster.terminate(first)?;
    quorum::active(&cluster)?;
    let told = stop_and_expect_wait(&mut cluster, second)?;
    assert!(told.contains("only 1 of 3 voters would be available"), "{told}");
    Views::open(&cluster)?.agree_on("restart-waiting")?;
    cluster.start(first)?;
    ensure!(cluster.wait_for_exit(second)?.success());
    cluster.start(second)?;
    wait::until("all leases are released", TIMEOUT, || {
        millrace(&cluster.bootstrap(), "roll check")
    })?;

    let all = [cluster.brokers(), cluster.controllers()].concat();
    all.iter().try_for_each(|id| cluster.send_sigterm(*id))?;
    for id in all {
        ensure!(cluster.wait_for_exit(id)?.success());
    }
    Ok(())
}

#[test]
fn maintenance_outlasts_a_restart_and_status_shows_it_with_the_lease() -> Result<()> {
    let mut cluster = start_cluster(3, PARTITIONS)?;
    expect_output(&cluster, "broker maintenance on 3", 0, "leads 0 partitions")?;
    cluster.terminate(broker(3))?;
    expect_output(
        &cluster,
        "status --check",
        1,
        "broker 3 is restarting, with a lease for a graceful shutdown",
    )?;
    expect_output(&cluster, "roll release 3", 0, "released")?;
    expect_output(&cluster, "roll check", 3, "broker 3 is down\n")?;
    cluster.start(broker(3))?;
    wait::until("the broker is in sync", TIMEOUT, || {
        millrace(&cluster.bootstrap(), "roll check")
    })?;
    expect_output(&cluster, "status", 0, "in maintenance")?;
    expect_output(&cluster, "explain broker 3", 0, "in maintenance mode")?;
    let partitions = queries::partitions(&cluster.address(broker(1))?, "rolled")?;
    let index = partitions
        .iter()
        .position(|partition| partition.replicas[0] == 3)
        .unwrap();
    expect_output(
        &cluster,
        &format!("explain partition rolled-{index}"),
        0,
        "`millrace broker maintenance off 3`",
    )?;
    expect_output(&cluster, "broker maintenance off 3", 0, "leads 4 partitions")?;
    millrace(
        &cluster.bootstrap(),
        "topic create single --partitions 1 --replication-factor 1",
    )?;
    expect_output(
        &cluster,
        "roll plan",
        0,
        "too few replicas to stay writable during a restart: single-0",
    )
}

#[test]
fn a_controller_that_is_removed_while_it_is_down_is_not_reported_as_restarting() -> Result<()> {
    let mut cluster = Cluster::builder()
        .controllers(3)
        .brokers(1)
        .set("restart.lease.wait.ms", 600_000)
        .prepare()?;
    let servers: Result<Vec<_>> = cluster
        .controllers()
        .into_iter()
        .map(|id| cluster.address(id))
        .collect();
    let servers = servers?.join(",");
    for id in cluster.controllers() {
        cluster.configure(id, &[("controller.quorum.bootstrap.servers", &servers)])?;
    }
    cluster.start_all()?;
    let active = quorum::active(&cluster)?;
    let removed = cluster
        .controllers()
        .into_iter()
        .find(|id| *id != active)
        .unwrap();
    let is_restarting =
        |cluster: &Cluster| Ok(millrace(&cluster.bootstrap(), "status")?.contains("is restarting"));
    wait::until("all voters are in sync", TIMEOUT, || {
        millrace(&cluster.bootstrap(), "roll check")
    })?;
    cluster.terminate(removed)?;
    wait::until_equal("the lease is reported", TIMEOUT, true, || is_restarting(&cluster))?;
    millrace(&cluster.bootstrap(), &format!("controller remove {removed}"))?;
    wait::until_equal("the lease is reported", TIMEOUT, false, || {
        is_restarting(&cluster)
    })
}

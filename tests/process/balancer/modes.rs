//! The balancer on real nodes, and what operators see of it. `cargo acceptance balancer` measures it under load.
#![cfg(feature = "ci")]

use std::os::unix::fs::FileExt;

use anyhow::{Result, ensure};
use harness::clients::millrace;
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::console::Console;
use harness::hooks::{run_with_hook, signal_hook};
use harness::raw::{Batch, NewTopic};
use harness::tiered::partition::reassign;
use harness::{TIMEOUT, queries, wait};

use crate::monitoring::cluster_metrics::{scrape_all, sum};
use crate::reassignments::drains::{replica_and_leader_counts, wait_for_replicas};

fn builder(brokers: u32) -> ClusterBuilder {
    Cluster::builder()
        .brokers(brokers)
        .set("balancer.interval.ms", 200)
        .set("balancer.repair.delay.ms", 1000)
        .set("balancer.disk.limit.percent", 100)
}

fn write(bootstrap: &str, partition: i32, bytes: usize) -> Result<()> {
    queries::append(bootstrap, ("big", partition), &Batch::new(&[&vec![b'x'; bytes]])).map(drop)
}

fn wait_for_output(bootstrap: &str, line: &str, part: &str) -> Result<()> {
    wait::until(part, TIMEOUT, || {
        let output = millrace(bootstrap, line)?;
        ensure!(output.contains(part), "{output}");
        Ok(())
    })
}

#[test]
fn a_repair_is_advised_and_then_runs_throttled_with_its_reason_in_every_view() -> Result<()> {
    let mut cluster = builder(3).set("balancer.throttle.bytes.per.second", 1).start()?;
    let bootstrap = cluster.address(broker(1))?;
    queries::create_topic(&bootstrap, NewTopic::new("big", 1, 2).assigned(&[(0, &[1, 2])]))?;
    (0..12).try_for_each(|_| write(&bootstrap, 0, 500_000))?;
    cluster.kill(broker(2))?;
    wait_for_output(
        &bootstrap,
        "explain balancer",
        "advised move of the balancer: big-0, replica from 2 to 3",
    )?;
    wait_for_output(&bootstrap, "explain balancer", "balancer.mode=repair")?;
    wait_for_replicas(&bootstrap, &[1, 2])?;

    millrace(&bootstrap, "config set brokers balancer.mode=repair")?;
    wait_for_replicas(&bootstrap, &[1, 3, 2])?;
    let reason = "to replace broker 2, which has stayed down";
    for line in [
        "status",
        "status --json",
        "explain",
        "explain partition big-0",
        "explain broker 3",
        "metadata log",
    ] {
        wait_for_output(&bootstrap, line, reason)?;
    }
    Console::start(&bootstrap, &[])?
        .session()?
        .wait_for("/", "replica from 2 to 3")?;
    assert_eq!(
        sum(
            &scrape_all(&cluster, &cluster.controllers())?,
            "millrace_balancer_running_moves"
        ),
        1.0
    );
    wait_for_output(&bootstrap, "partition reassignments", "copying")?;

    millrace(
        &bootstrap,
        "config set brokers balancer.throttle.bytes.per.second=50000000",
    )?;
    wait_for_replicas(&bootstrap, &[1, 3])?;
    millrace(
        &bootstrap,
        "config set brokers balancer.max.missing.brokers.percent=50",
    )?;
    cluster.kill(broker(3))?;
    wait_for_output(&bootstrap, "status", "cannot meet its repair goal for big-0")
}

#[test]
fn a_move_that_fails_on_a_damaged_batch_is_reported_and_finishes_after_the_advised_step() -> Result<()> {
    let cluster = builder(3).start()?;
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("big", 1, 2).assigned(&[(0, &[1, 2])]))?;
    // A smaller batch would be copied from the leader's memory.
    write(&bootstrap, 0, 5000)?;
    let segment = cluster
        .data_dir(broker(1))?
        .join("big-0/00000000000000000000.log");
    std::fs::File::options()
        .write(true)
        .open(segment)?
        .write_all_at(b"damage", 500)?;
    std::thread::scope(|scope| {
        let moved = scope.spawn(|| reassign(&bootstrap, "big", &[1, 2, 3]));
        wait_for_output(&bootstrap, "status", "broker 1, is corrupt or unreadable")?;
        wait_for_output(
            &bootstrap,
            "explain partition big-0",
            "`millrace broker maintenance on 1`",
        )?;
        millrace(&bootstrap, "broker maintenance on 1")?;
        moved.join().expect("the reassignment returns its errors")
    })
}

#[test]
fn the_leaders_of_a_busy_broker_move() -> Result<()> {
    let cluster = builder(2)
        .set("balancer.mode", "full")
        .set("balancer.imbalance.min.bytes.per.second", 1)
        .start()?;
    let bootstrap = cluster.bootstrap();
    queries::create_topic(
        &bootstrap,
        NewTopic::new("big", 2, 2).assigned(&[(0, &[1, 2]), (1, &[1, 2])]),
    )?;
    wait::until_equal("one leader on each broker", TIMEOUT, (2, 1), || {
        (0..2).try_for_each(|partition| write(&bootstrap, partition, 1000))?;
        replica_and_leader_counts(&bootstrap, "big", 2)
    })
}

#[test]
fn the_broker_loss_drill_needs_a_balancer_that_repairs_and_waits_for_it() -> Result<()> {
    let mut cluster = builder(4)
        .set("initial.feature.levels", "millrace.version=13")
        .start()?;
    let bootstrap = cluster.bootstrap();
    let drill = "broker-loss --partitions 4 --json";
    let mut expect_rejection =
        |reason| run_with_hook(&mut cluster, drill, signal_hook)?.expect_exit(1, reason);
    expect_rejection("below millrace.version 14")?;
    millrace(&bootstrap, "features upgrade --feature millrace.version=14")?;
    wait_for_output(&bootstrap, "explain balancer", "mode advise")?;
    expect_rejection("balancer.mode=repair")?;
    queries::create_topic(&bootstrap, NewTopic::new("wide", 1, 4))?;
    expect_rejection("topic wide cannot be repaired")?;

    millrace(&bootstrap, "topic alter wide --replication-factor 3")?;
    millrace(&bootstrap, "config set brokers balancer.mode=repair")?;
    wait_for_output(&bootstrap, "explain balancer", "mode repair")?;
    let report = run_with_hook(&mut cluster, drill, signal_hook)?.passed()?;
    assert!(
        report["summary"]["repaired"]["median_ms"].as_u64() >= Some(1000),
        "{report}"
    );
    Ok(())
}

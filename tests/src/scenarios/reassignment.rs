//! Partition reassignment, balance and drain scenarios. Each starts its own cluster.

use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::{expect, expect_failure};
use crate::clients::{millrace, millrace_command};
use crate::cluster::{Cluster, broker, controller};
use crate::process::Process;
use crate::raw::batch::Batch;
use crate::raw::requests::{NewTopic, code};
use crate::{queries, wait};

pub const TIMEOUT: Duration = Duration::from_secs(120);

/// Returns the numbers of a topic's replicas and leaders on a broker.
pub fn replica_and_leader_counts(bootstrap: &str, topic: &str, id: i32) -> Result<(i32, i32)> {
    let all = queries::partitions(bootstrap, topic)?;
    let replicas = all.iter().map(|one| i32::from(one.replicas.contains(&id))).sum();
    Ok((replicas, all.iter().map(|one| i32::from(one.leader == id)).sum()))
}

/// Waits until partition 0 of `big` has these replicas.
pub fn wait_for_replicas(bootstrap: &str, expected: &[i32]) -> Result<()> {
    wait::until_equal("the replicas", TIMEOUT, expected.to_vec(), || {
        Ok(queries::partitions(bootstrap, "big")?.remove(0).replicas)
    })
}

/// Waits until no replication throttle is left.
pub fn expect_no_throttle(bootstrap: &str, topic: &str) -> Result<()> {
    wait::until("the throttles are lifted", TIMEOUT, || {
        let output = millrace(bootstrap, "config get brokers")?
            + &millrace(bootstrap, &format!("config get topic:{topic}"))?;
        ensure!(!output.contains("throttled"), "{output}");
        Ok(())
    })
}

fn write(bootstrap: &str, bytes: usize) -> Result<()> {
    let batch = Batch::new(&[&vec![b'x'; bytes]]).bytes();
    expect(
        "a write",
        queries::leader(bootstrap, "big", 0)?
            .produce("big", 0, -1, &batch)?
            .error,
        &[code::NONE],
    )
}

/// Starts two brokers and writes 6 MB to a single-replica topic on broker 1. `min.insync.replicas` exceeds its replica
/// count.
pub fn cluster_with_big_partition() -> Result<(Cluster, String)> {
    let cluster = Cluster::builder()
        .brokers(2)
        .set("min.insync.replicas", 2)
        .start()?;
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("big", 1, 1).assigned(&[(0, &[1])]))?;
    (0..12).try_for_each(|_| write(&bootstrap, 500_000))?;
    Ok((cluster, bootstrap))
}

/// A drain is killed midway, cancelled, killed again, and completed after a full cluster restart.
pub fn drain_interrupted() -> Result<String> {
    let (mut cluster, bootstrap) = cluster_with_big_partition()?;
    let log = cluster.dir().join("drain.log");
    let interrupted = || {
        let mut drain = Process::start(millrace_command(&bootstrap, "broker drain 1 --throttle 1")?, &log)?;
        wait_for_replicas(&bootstrap, &[2, 1])?;
        drain.kill()
    };
    expect_failure(millrace(&bootstrap, "broker drain 7"), "not registered")?;
    ensure!(millrace(&bootstrap, "broker drain 1 --dry-run")?.contains("big-0: 1 -> 2"));
    interrupted()?;
    let progress = std::fs::read_to_string(&log)?;
    ensure!(progress.contains("1 partition and 5.7 MiB left"), "{progress}");
    write(&bootstrap, 10).context("while its only replica moves")?;
    queries::create_topic(&bootstrap, NewTopic::new("meanwhile", 4, 1))?;
    ensure!(
        replica_and_leader_counts(&bootstrap, "meanwhile", 1)? == (0, 0),
        "it gets new partitions"
    );
    wait_for_replicas(&bootstrap, &[2, 1])?;

    millrace(&bootstrap, "broker drain 1 --cancel")?;
    wait_for_replicas(&bootstrap, &[1])?;
    expect_no_throttle(&bootstrap, "big")?;
    queries::create_topic(&bootstrap, NewTopic::new("later", 4, 1))?;
    ensure!(
        replica_and_leader_counts(&bootstrap, "later", 1)? == (2, 2),
        "it stays cordoned"
    );

    interrupted()?;
    for id in [broker(1), broker(2), controller(1)] {
        cluster.terminate(id)?;
    }
    cluster.start_all()?;
    let output = millrace(&bootstrap, "broker drain 1 --at-once 1")?;
    cluster.terminate(broker(1))?;
    expect_no_throttle(&bootstrap, "big")?;
    ensure!(
        millrace(&bootstrap, "consume big --from-beginning --exit-at-end")?
            .lines()
            .count()
            == 13
    );
    Ok(output)
}

/// Draining moves the only replica of the offsets topic, and the group coordinator with it.
pub fn drain_coordinator() -> Result<String> {
    let mut cluster = Cluster::builder()
        .brokers(2)
        .set("offsets.topic.replication.factor", 1)
        .set("offsets.topic.num.partitions", 1)
        .set("group.initial.rebalance.delay.ms", 0)
        .start()?;
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("big", 1, 1))?;
    (1..=3).try_for_each(|bytes| write(&bootstrap, bytes))?;
    let next = || {
        millrace(
            &bootstrap,
            "consume big --group billing --from-beginning --max-messages 1",
        )
    };
    ensure!(next()?.trim() == "x");
    let coordinator = queries::partitions(&bootstrap, "__consumer_offsets")?[0].leader;
    let output = millrace(&bootstrap, &format!("broker drain {coordinator}"))?;
    cluster.terminate(broker(coordinator.try_into()?))?;
    ensure!(next()?.trim() == "xx", "the group has lost its place");
    Ok(output)
}

/// A permanently failed broker is drained by copying from the other replicas.
pub fn drain_dead_broker() -> Result<String> {
    let mut cluster = Cluster::builder().brokers(3).start()?;
    let bootstrap = cluster.address(broker(1))?;
    queries::create_topic(&bootstrap, NewTopic::new("big", 1, 2).assigned(&[(0, &[3, 1])]))?;
    write(&bootstrap, 10)?;
    cluster.kill(broker(3))?;
    let output = millrace(&bootstrap, "broker drain 3")?;
    wait_for_replicas(&bootstrap, &[2, 1])?;
    wait::until("all is well", TIMEOUT, || millrace(&bootstrap, "status --check"))?;
    Ok(output)
}

/// BC-044: a second process with a broker's id is rejected until it exits, and does not affect the first.
pub fn duplicate_id() -> Result<String> {
    let mut cluster = Cluster::builder().brokers(2).start()?;
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("big", 1, 2).assigned(&[(0, &[1, 2])]))?;
    let before = queries::partitions(&bootstrap, "big")?;
    cluster.configure(broker(1), &[("initial.broker.registration.timeout.ms", "5000")])?;
    let mut duplicate = cluster.start_duplicate(broker(1))?;
    let ended = wait::until("the twin gives up", TIMEOUT, || {
        duplicate.exit_status().context("it runs")
    })?;
    let output = std::fs::read_to_string(cluster.dir().join("twin-1.log"))?;
    ensure!(
        !ended.success() && output.contains("in use by another live process"),
        "{output}"
    );
    ensure!(
        queries::partitions(&bootstrap, "big")? == before,
        "the partition has changed"
    );
    write(&bootstrap, 10)?;
    // A graceful shutdown is released only if the broker still has its original epoch.
    ensure!(cluster.terminate(broker(1))?.success() && cluster.log(broker(1))?.contains("cause=Released"));
    Ok(format!(
        "the twin ended with {ended}; the first kept its lead, and was let go in order"
    ))
}

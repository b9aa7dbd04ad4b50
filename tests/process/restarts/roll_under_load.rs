//! `millrace roll run` under idempotent load, alone and with a second operator.
#![cfg(feature = "ci")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::client_config::ConnectionConfig;
use harness::clients::{millrace, millrace_command};
use harness::cluster::{Cluster, NodeId, broker};
use harness::hooks::{run_command_with_hook, signal_hook};
#[cfg(feature = "librdkafka")]
use harness::tools::load::{Load, LoadConfig, under_load};
use harness::{queries, quorum, wait};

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

/// A second operator restarts broker 2 while the roll has stopped the first rack. Returns that operator's output.
///
/// The whole rack must still be down: broker 2 may share all its partitions with one broker of it, and then rightly gets
/// its lease as soon as that one is back.
pub fn roll_with_second_operator(cluster: &mut Cluster) -> Result<String> {
    let mut told = None;
    let mut stopped = 0;
    let mut is_waiting = false;
    let output = run_command_with_hook(cluster, "roll run --only brokers", |cluster, action, id| {
        if action == "start" && told.is_none() {
            told = Some(stop_and_expect_wait(cluster, broker(2))?);
            is_waiting = true;
        }
        signal_hook(cluster, action, id)?;
        stopped += if action == "term" { 1 } else { -1 };
        if is_waiting && stopped == 0 {
            is_waiting = false;
            ensure!(cluster.wait_for_exit(broker(2))?.success());
            cluster.start(broker(2))?;
        }
        Ok(())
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

/// Runs `action` under load. Fails on a client error, a lost record, or an ISR under the minimum at any time.
#[cfg(feature = "librdkafka")]
pub fn with_load<T>(
    cluster: &mut Cluster,
    partitions: i32,
    action: impl FnOnce(&mut Cluster, &Load) -> Result<T>,
) -> Result<(T, String)> {
    let bootstrap = cluster.bootstrap();
    let load = Load::start(LoadConfig {
        records_per_second: 25 * partitions.unsigned_abs(),
        ..LoadConfig::new(&bootstrap, TOPIC, partitions)
    })?;
    load.wait_for_more(25 * partitions as usize, TIMEOUT)?;
    let result = action(cluster, &load)?;
    let verdict = under_load::verify(
        &ConnectionConfig::from(&bootstrap),
        TOPIC,
        partitions,
        load.finish()?,
    )?;
    let history = millrace(&bootstrap, &format!("metadata log /topics/{TOPIC}"))?;
    let isrs = history
        .lines()
        .filter_map(|line| line.split_once("/isr = ")?.1.split(" (was").next());
    let smallest = isrs.map(|isr| isr.split(',').count()).min();
    ensure!(smallest == Some(2), "the smallest ISR had {smallest:?} members");
    Ok((result, verdict))
}

/// Restarts every node, and checks that the preferred replicas lead afterwards.
#[cfg(feature = "librdkafka")]
pub fn roll(cluster: &mut Cluster, load: &Load, options: &str) -> Result<RollTiming> {
    let (from, mut started) = (Instant::now(), Vec::new());
    let output = run_command_with_hook(
        cluster,
        format!("roll run {options}").trim(),
        |cluster, action, id| {
            started.extend((action == "start").then_some(id));
            signal_hook(cluster, action, id)
        },
    )?;
    let to = Instant::now();
    output.expect_exit(0, "restarting")?;
    let (controllers, brokers) = started.split_at_mut(3);
    controllers.sort();
    brokers.sort();
    ensure!(
        started == [cluster.controllers(), cluster.brokers()].concat(),
        "{started:?}"
    );
    wait::until("the preferred replicas lead", TIMEOUT, || {
        let partitions = queries::partitions(&cluster.address(broker(1))?, TOPIC)?;
        ensure!(
            partitions
                .iter()
                .all(|partition| partition.leader == partition.replicas[0])
        );
        ensure!(load.acknowledgements().partitions_since(to) == partitions.len());
        Ok(())
    })?;
    Ok(RollTiming {
        total: to - from,
        longest_gap: load.acknowledgements().longest_gap(from, Instant::now()),
        steps: output.stderr.matches("; restarting").count(),
    })
}

const PARTITIONS: i32 = 12;

#[test]
#[cfg(feature = "librdkafka")]
fn a_roll_restarts_one_rack_at_a_time_and_a_second_operator_waits() -> Result<()> {
    let mut cluster = start_cluster(6, PARTITIONS)?;
    let last = quorum::active(&cluster)?;
    expect_output(
        &cluster,
        "roll plan",
        0,
        &format!("3. controller {last} (active)\n4. broker 1 (rack a), broker 4 (rack a)\n"),
    )?;
    expect_output(
        &cluster,
        "roll plan --only brokers --max-batch 1",
        0,
        "6. broker 6 (rack c)",
    )?;
    with_load(&mut cluster, PARTITIONS, |cluster, load| {
        roll(cluster, load, "")?;
        roll_with_second_operator(cluster)
    })?;
    Ok(())
}

/// Fails unless the command exits with `code` and prints `part`.
pub fn expect_output(cluster: &Cluster, line: &str, code: i32, part: &str) -> Result<()> {
    let output = millrace_command(&cluster.bootstrap(), line)?.output()?;
    ensure!(
        output.status.code() == Some(code) && String::from_utf8_lossy(&output.stdout).contains(part),
        "{output:?}"
    );
    Ok(())
}

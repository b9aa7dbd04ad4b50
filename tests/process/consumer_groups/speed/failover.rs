//! The time that a new coordinator takes to load 500,000 offsets from one partition of `__consumer_offsets`.
//!
//! Every round kills the same broker and then gives the leadership back to it. The other broker is never restarted, so
//! the first round warms it up.
#![cfg(feature = "nightly")]

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use harness::cluster::{Cluster, ClusterBuilder, NodeId, broker};
use harness::orders::OFFSETS_TOPIC;
use harness::raw::{Connection, NewTopic};
use harness::tools::comparison::{Goal, measure_both, median, millis, row, verdict};
use harness::{queries, wait};

use crate::consumer_groups::clusters::{TIMEOUT, start_broker, with_fast_failover};

const TOPIC: &str = "orders";
const GROUPS: i64 = 5_000;
const PARTITIONS: i32 = 100;
const ROUNDS: usize = 3;
const GOAL_MS: f64 = 1_000.0;
const PREFERRED_ELECTION: i8 = 0;

struct FailoverTimes {
    /// From the moment at which the surviving broker names itself as the coordinator.
    load: Duration,
    since_kill: Duration,
}

pub fn compare() -> Result<String> {
    let both = measure_both(builder, measure)?;
    let load = both
        .each_ref()
        .map(|rounds| median(rounds.iter().map(|round| millis(round.load))));
    let total = both
        .each_ref()
        .map(|rounds| median(rounds.iter().map(|round| millis(round.since_kill))));
    let rows = [
        format!(
            "{} offsets of {GROUPS} groups load in {:.0} ms (goal at most {GOAL_MS}: {})",
            GROUPS * i64::from(PARTITIONS),
            load[0],
            verdict(load[0], GOAL_MS)
        ),
        row("ms from the election to the first OffsetFetch", load, Goal::None),
        row("ms from the kill to the first OffsetFetch", total, Goal::None),
    ];
    Ok(rows.join("\n"))
}

fn builder() -> ClusterBuilder {
    with_fast_failover(2).set("auto.leader.rebalance.enable", false)
}

fn group_id(index: i64) -> String {
    format!("group-{index}")
}

fn measure(cluster: &mut Cluster) -> Result<Vec<FailoverTimes>> {
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new(TOPIC, PARTITIONS, 2))?;
    let mut coordinator = queries::loaded_coordinator(&bootstrap, &group_id(0))?;
    queries::wait_for_full_isr(&bootstrap, OFFSETS_TOPIC, TIMEOUT)?;
    for index in 0..GROUPS {
        let offsets: Vec<(i32, i64)> = (0..PARTITIONS).map(|partition| (partition, index)).collect();
        let codes = coordinator.commit(&group_id(index), TOPIC, &offsets)?;
        ensure!(
            codes.iter().all(|code| *code == 0),
            "the commit of group {index}: {codes:?}"
        );
    }
    let replicas = queries::partitions(&bootstrap, OFFSETS_TOPIC)?.remove(0).replicas;
    ensure!(
        replicas.len() == 2,
        "the offsets topic has the replicas {replicas:?}"
    );
    let (victim, survivor) = (broker(replicas[0].try_into()?), broker(replicas[1].try_into()?));
    let mut rounds = Vec::new();
    for round in 0..=ROUNDS {
        if round > 0 {
            start_broker(cluster, victim, &[TOPIC])?;
        }
        elect_preferred(cluster, victim)?;
        rounds.push(fail_over(cluster, victim, survivor)?);
    }
    let mut coordinator = Connection::open(&cluster.address(survivor)?)?;
    (0..GROUPS).try_for_each(|index| expect_offsets(&mut coordinator, index))?;
    Ok(rounds.split_off(1))
}

/// Makes the preferred replica the coordinator, and waits until it has loaded the offsets and both brokers know it.
fn elect_preferred(cluster: &Cluster, preferred: NodeId) -> Result<()> {
    let address = cluster.address(preferred)?;
    wait::until(&format!("broker {preferred} is the coordinator"), TIMEOUT, || {
        let mut connection = Connection::open(&address)?;
        let code = connection.elect_leader(PREFERRED_ELECTION, OFFSETS_TOPIC, 0)?;
        for other in cluster.bootstrap().split(',') {
            let (id, found) = queries::coordinator(other, &group_id(0))?;
            ensure!(
                found == address,
                "{other} names broker {id}, and the election returned error {code}"
            );
        }
        expect_offsets(&mut connection, GROUPS - 1)
    })?;
    queries::wait_for_full_isr(&cluster.bootstrap(), OFFSETS_TOPIC, TIMEOUT)
}

fn fail_over(cluster: &mut Cluster, victim: NodeId, survivor: NodeId) -> Result<FailoverTimes> {
    let mut connection = Connection::open(&cluster.address(survivor)?)?;
    let killed = Instant::now();
    cluster.kill(victim)?;
    wait::until_equal(
        "the coordinator after the kill",
        TIMEOUT,
        survivor.0.cast_signed(),
        || Ok(connection.find_coordinator(&group_id(0))?.0),
    )?;
    let elected = Instant::now();
    // The offsets of the last group are the last records in the log.
    wait::until("the offsets are loaded", TIMEOUT, || {
        expect_offsets(&mut connection, GROUPS - 1)
    })?;
    Ok(FailoverTimes {
        load: elected.elapsed(),
        since_kill: killed.elapsed(),
    })
}

/// Fails unless every offset of the group equals the group's index.
fn expect_offsets(coordinator: &mut Connection, index: i64) -> Result<()> {
    let committed = coordinator.committed(&group_id(index), TOPIC, PARTITIONS)?;
    let correct = committed
        .iter()
        .filter(|commit| commit.error == 0 && commit.offset == index)
        .count();
    ensure!(
        i32::try_from(correct)? == PARTITIONS,
        "group {index} has {correct} correct offsets; the first is {:?}",
        committed.first()
    );
    Ok(())
}

//! Adding, balancing and draining brokers.
#![cfg(feature = "ci")]

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use harness::clients::{millrace, millrace_command};
use harness::cluster::{Cluster, broker, controller};
use harness::error_codes::expect_failure;
use harness::process::Process;
use harness::raw::{Batch, NewTopic};
use harness::tools::kafka;
#[cfg(feature = "librdkafka")]
use harness::tools::load::under_load;
use harness::{needs, queries, wait};
use serde_json::json;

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
    queries::append(bootstrap, ("big", 0), &Batch::new(&[&vec![b'x'; bytes]])).map(drop)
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

/// Scales from 3 brokers to 5 and back under load.
#[cfg(feature = "librdkafka")]
pub fn scale_out_and_in(partitions: i32) -> Result<String> {
    let mut cluster = Cluster::builder()
        .brokers(5)
        .set("min.insync.replicas", 2)
        .prepare()?;
    for id in [controller(1), broker(1), broker(2), broker(3)] {
        cluster.start(id)?;
    }
    cluster.wait_until_serving()?;
    let (bootstrap, mut seen) = (cluster.address(broker(1))?, String::new());
    let verdict = under_load::run(&bootstrap.as_str().into(), "orders", partitions, || {
        expect_failure(millrace(&bootstrap, "broker drain 3"), "has 3 replicas")?;
        cluster.start_all()?;
        millrace(&bootstrap, "partition balance")?;
        ensure!(
            replica_and_leader_counts(&bootstrap, "orders", 5)? == (0, 0),
            "a proposal has moved something"
        );
        let started = Instant::now();
        millrace(&bootstrap, "partition balance --execute")?;
        let balanced = started.elapsed().as_secs_f64();
        let shares: Vec<_> = (1..=5)
            .map(|id| replica_and_leader_counts(&bootstrap, "orders", id))
            .collect::<Result<_>>()?;
        let is_fair =
            |(replicas, leaders): &(i32, i32)| 2 * partitions <= 5 * replicas && partitions <= 10 * leaders;
        ensure!(shares.iter().all(is_fair), "replicas and leaders: {shares:?}");
        queries::create_topic(&bootstrap, NewTopic::new("new", 5, 1))?;
        ensure!(
            replica_and_leader_counts(&bootstrap, "new", 5)? == (1, 1),
            "a new broker gets no new partition"
        );

        let started = Instant::now();
        millrace(&bootstrap, "broker drain 4 5")?;
        let drained = started.elapsed().as_secs_f64();
        for id in [4, 5].map(broker) {
            wait::until("its logs are deleted", TIMEOUT, || {
                let data = cluster.data_dir(id)?;
                ensure!(!(0..partitions).any(|index| data.join(format!("orders-{index}")).exists()));
                Ok(())
            })?;
            ensure!(cluster.terminate(id)?.success(), "{id} does not stop in order");
        }
        wait::until("all is well", TIMEOUT, || millrace(&bootstrap, "status --check"))?;
        seen = format!(
            "balanced in {balanced:.1} s to replicas and leaders {shares:?}, drained in {drained:.1} s"
        );
        expect_no_throttle(&bootstrap, "orders")
    })?;
    ensure!(
        !cluster.log(controller(1))?.contains("unclean"),
        "a move counts as an unclean election"
    );
    Ok(format!("{seen}\n{verdict}"))
}

/// Runs `kafka-reassign-partitions` and checks the leader and follower throttles separately.
pub fn with_kafka_tool() -> Result<String> {
    let (cluster, bootstrap) = cluster_with_big_partition()?;
    let file = cluster.dir().join("plan.json");
    let tool = |to: i32, line: &str| {
        let plan =
            json!({ "version": 1, "partitions": [{ "topic": "big", "partition": 0, "replicas": [to] }] });
        std::fs::write(&file, plan.to_string())?;
        let line = line.replace("PLAN", &format!("--reassignment-json-file {}", file.display()));
        let line = format!("--bootstrap-server {bootstrap} {line}");
        kafka::run("kafka-reassign-partitions", &line.split(' ').collect::<Vec<_>>())
    };
    tool(2, "PLAN --execute --throttle 1")?;
    let listed = tool(2, "--list")?;
    ensure!(
        listed.contains("big-0: replicas: 2,1. adding: 2. removing: 1."),
        "{listed}"
    );
    tool(2, "PLAN --cancel")?;
    wait_for_replicas(&bootstrap, &[1])?;
    let mut elapsed = Vec::new();
    for (to, end) in [(2, "leader"), (1, "follower")] {
        millrace(
            &bootstrap,
            &format!("config set topic:big {end}.replication.throttled.replicas=*"),
        )?;
        millrace(
            &bootstrap,
            &format!("config set brokers {end}.replication.throttled.rate=0"),
        )?;
        tool(to, "PLAN --execute")?;
        let started = Instant::now();
        millrace(
            &bootstrap,
            &format!("config set brokers {end}.replication.throttled.rate=1000000"),
        )?;
        wait_for_replicas(&bootstrap, &[to])?;
        // Load can only make this longer. The throttle allows a one-second burst and charges the last fetch afterwards.
        ensure!(
            started.elapsed() >= Duration::from_secs(4),
            "the {end} is not throttled"
        );
        elapsed.push(format!("{end} {:.1} s", started.elapsed().as_secs_f64()));
        millrace(
            &bootstrap,
            &format!("config set brokers --delete {end}.replication.throttled.rate"),
        )?;
    }
    let verified = tool(1, "PLAN --verify")?;
    ensure!(verified.contains("big-0 is completed"), "{verified}");
    expect_no_throttle(&bootstrap, "big")?;
    Ok(format!(
        "listed, cancelled, verified; 6 MB at 1 MB/s: {}",
        elapsed.join(", ")
    ))
}

#[test]
#[cfg(feature = "librdkafka")]
fn brokers_are_added_balanced_and_drained_without_client_errors() {
    scale_out_and_in(30).unwrap();
}

#[test]
fn kafkas_tool_moves_replicas_under_either_throttle() {
    needs!(Java);
    with_kafka_tool().unwrap();
}

#[test]
fn interrupted_drain_is_cancelled_or_finished() {
    drain_interrupted().unwrap();
}

#[test]
fn a_broker_that_is_gone_is_drained() {
    drain_dead_broker().unwrap();
}

#[test]
fn group_keeps_its_offsets_when_its_coordinator_is_drained() {
    drain_coordinator().unwrap();
}

/// BC-044.
#[test]
fn duplicate_id_does_not_disturb_the_healthy_broker() {
    duplicate_id().unwrap();
}

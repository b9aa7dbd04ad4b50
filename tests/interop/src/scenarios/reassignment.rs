//! Partition reassignment, balance and drain scenarios. Each starts its own cluster.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::json;
use tests::clients::millrace;
use tests::cluster::{Cluster, broker, controller};
use tests::raw::requests::NewTopic;
use tests::scenarios::expect_failure;
use tests::scenarios::reassignment::{
    TIMEOUT, cluster_with_big_partition, expect_no_throttle, replica_and_leader_counts, wait_for_replicas,
};
use tests::{queries, wait};

use crate::kafka;
use crate::load::under_load;

/// Scales from 3 brokers to 5 and back under load.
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

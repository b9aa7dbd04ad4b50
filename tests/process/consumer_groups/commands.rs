//! The CLI with groups of both types: `group`, `explain group`, `consume --group` and the `group.version` downgrade.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::ensure;
use harness::clients::{self, millrace, millrace_command};
use harness::cluster::{Cluster, ClusterBuilder};
use harness::process::Process;
use harness::raw::{Connection, NewTopic};
use harness::{queries, wait};
use serde_json::{Value, json};
use wire::ErrorCode;
use wire::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};

const TIMEOUT: Duration = Duration::from_secs(20);
const READ_ALL: &str = "consume t --group g --from-beginning --exit-at-end --timeout 20";

/// Starts one broker with a topic `t` of two partitions, each with one record.
fn start(builder: ClusterBuilder) -> Cluster {
    let builder = builder
        .brokers(1)
        .set("offsets.topic.num.partitions", 1)
        .set("offsets.topic.replication.factor", 1)
        .set("group.initial.rebalance.delay.ms", 0)
        .set("group.consumer.min.heartbeat.interval.ms", 100)
        .set("group.consumer.heartbeat.interval.ms", 100)
        .set("group.consumer.assignment.interval.ms", 0);
    let cluster = builder.start().unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("t", 2, 1)).unwrap();
    for partition in 0..2 {
        let command = millrace_command(
            &cluster.bootstrap(),
            &format!("produce t --partition {partition}"),
        );
        clients::run(command.unwrap(), b"x\n").unwrap();
    }
    cluster
}

#[track_caller]
fn run(cluster: &Cluster, line: &str) -> String {
    millrace(&cluster.bootstrap(), line).unwrap()
}

#[track_caller]
fn assert_fails(cluster: &Cluster, line: &str, message: &str) {
    let error = millrace(&cluster.bootstrap(), line).unwrap_err().to_string();
    assert!(error.contains(message), "{error}");
}

/// Waits until a command succeeds and prints all `parts`.
#[track_caller]
fn wait_for(cluster: &Cluster, line: &str, parts: &[&str]) {
    wait::until(line, TIMEOUT, || {
        let text = millrace(&cluster.bootstrap(), line)?;
        ensure!(parts.iter().all(|part| text.contains(part)), "{text}");
        Ok(())
    })
    .unwrap();
}

fn describe(cluster: &Cluster) -> Value {
    serde_json::from_str::<Value>(&run(cluster, "group describe g --json")).unwrap()[0].take()
}

/// Starts a member of `g`, and returns it with a function that reads its output so far.
fn spawn_member(cluster: &Cluster, name: &str, protocol: &str) -> (Process, impl Fn() -> String + use<>) {
    let line =
        format!("consume t --group g --from-beginning --format record-%p\\n --group-protocol {protocol}");
    let log = cluster.dir().join(format!("{name}.out"));
    let process = Process::start(millrace_command(&cluster.bootstrap(), &line).unwrap(), &log).unwrap();
    (process, move || std::fs::read_to_string(&log).unwrap())
}

/// Sends a full heartbeat for a member of `g` that owns nothing yet. Unlike a real client, it never sends another.
fn join(cluster: &Cluster, member: &str) -> ConsumerGroupHeartbeatResponse {
    let request = ConsumerGroupHeartbeatRequest {
        group_id: "g".to_owned(),
        member_id: member.to_owned(),
        rebalance_timeout_ms: 300_000,
        subscribed_topic_names: Some(vec!["t".to_owned()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    let attempt = || {
        let (_, address) = queries::coordinator(&cluster.bootstrap(), "g")?;
        let response = Connection::open(&address)?.call(1, &request)?;
        ensure!(response.error_code == ErrorCode::NONE, "{response:?}");
        Ok(response)
    };
    wait::until("a join", TIMEOUT, attempt).unwrap()
}

#[test]
fn member_commits_before_it_hands_a_partition_over() {
    let cluster = start(Cluster::builder());
    let (mut first, first_output) = spawn_member(&cluster, "first", "auto");
    wait::until_equal("both records", TIMEOUT, 2, || {
        Ok(first_output().matches("record-").count())
    })
    .unwrap();

    let (mut second, second_output) = spawn_member(&cluster, "second", "consumer");
    wait_for(
        &cluster,
        "group describe g",
        &["Stable", "2 members", "lag 0, type consumer", "group epoch"],
    );
    let group = describe(&cluster);
    assert_eq!(
        [0, 1].map(|index| &group["partitions"][index]["committed"]),
        [1, 1]
    );
    for member in group["members"].as_array().unwrap() {
        assert_eq!(
            (&member["protocol"], &member["epoch"]),
            (&json!("consumer"), &group["assignment_epoch"])
        );
        assert_eq!(member["partitions"]["t"].as_array().unwrap().len(), 1);
        assert_eq!(member["partitions"], member["target_partitions"]);
    }
    assert_fails(
        &cluster,
        "group reset-offsets g --to-earliest --execute",
        "stop its members",
    );

    assert!(second.interrupt(TIMEOUT).unwrap().success());
    assert!(first.interrupt(TIMEOUT).unwrap().success());
    assert!(!second_output().contains("record-"), "{}", second_output());
    assert_eq!(describe(&cluster)["state"], "Empty");
    run(&cluster, "group reset-offsets g --to-earliest --execute");
    assert_eq!(run(&cluster, READ_ALL), "x\nx\n");
}

#[test]
fn explain_names_the_member_that_has_not_revoked_and_the_one_that_waits() {
    let cluster = start(Cluster::builder());
    // These heartbeats omit the owned partitions, so they never acknowledge a revocation.
    let mut last = join(&cluster, "slow");
    let mut coordinator = Connection::open(&cluster.bootstrap()).unwrap();
    let mut heartbeat_until = |count: usize| {
        wait::until_equal("an assignment", TIMEOUT, count, || {
            let request = ConsumerGroupHeartbeatRequest {
                group_id: "g".to_owned(),
                member_id: "slow".to_owned(),
                member_epoch: last.member_epoch,
                ..Default::default()
            };
            let response = coordinator.call(1, &request)?;
            ensure!(response.error_code == ErrorCode::NONE, "{response:?}");
            last.member_epoch = response.member_epoch;
            last.assignment = response.assignment.or(last.assignment.take());
            let topics = last
                .assignment
                .iter()
                .flat_map(|assignment| &assignment.topic_partitions);
            Ok(topics.map(|topic| topic.partitions.len()).sum())
        })
        .unwrap();
    };
    heartbeat_until(2);

    join(&cluster, "new");
    wait_for(
        &cluster,
        "explain group g",
        &["member slow", "has sent no heartbeat"],
    );

    heartbeat_until(1);
    let parts = [
        "has not revoked t:",
        "rebalance timeout",
        "member new waits for t:",
        "member slow still owns",
    ];
    wait_for(&cluster, "explain group g", &parts);
    let explained: Value = serde_json::from_str(&run(&cluster, "explain group g --json")).unwrap();
    let cause = &explained["group"]["causes"][0];
    assert_eq!(
        (&cause["kind"], &cause["member"]),
        (&json!("not_revoked"), &json!("slow"))
    );
}

#[test]
fn explain_names_the_member_that_a_classic_rebalance_waits_for() {
    let cluster = start(Cluster::builder());
    run(&cluster, &format!("{READ_ALL} --group-protocol classic"));
    let [mut slow, mut new] = [(); 2].map(|()| Connection::open(&cluster.bootstrap()).unwrap());
    slow.send_join("g", "t").unwrap();
    let member = slow.receive_join("g").unwrap();
    slow.sync_alone(&member).unwrap();

    new.send_join("g", "t").unwrap();

    wait_for(
        &cluster,
        "explain group g",
        &[&member.member, "has not rejoined", "times out in"],
    );
}

#[test]
fn consume_falls_back_if_the_group_may_not_be_upgraded() {
    let cluster = start(Cluster::builder().set("group.consumer.migration.policy", "disabled"));
    let (_classic, _) = spawn_member(&cluster, "classic", "classic");
    wait_for(&cluster, "group describe g", &["Stable", "1 member"]);

    assert_fails(
        &cluster,
        &format!("{READ_ALL} --group-protocol consumer"),
        "--group-protocol classic",
    );
    let (_auto, _) = spawn_member(&cluster, "auto", "auto");

    wait_for(&cluster, "group describe g", &["2 members", "type classic"]);
}

#[test]
fn consumer_group_blocks_the_downgrade_until_it_is_deleted() {
    let cluster = start(Cluster::builder());
    let downgrade = "features downgrade --feature group.version=0";
    run(&cluster, READ_ALL);
    assert_fails(&cluster, downgrade, "an older release does not know: g");
    assert_fails(
        &cluster,
        &format!("{downgrade} --what-if"),
        "millrace group delete",
    );
    run(&cluster, &format!("{downgrade} --unsafe --dry-run"));

    run(&cluster, "group delete g");
    assert_eq!(run(&cluster, downgrade), "group.version went from 1 to 0\n");

    wait_for(
        &cluster,
        "features upgrade --what-if",
        &["turns on the consumer rebalance protocol"],
    );
    assert_eq!(run(&cluster, READ_ALL), "x\nx\n");
    assert_eq!(describe(&cluster)["type"], "classic");
}

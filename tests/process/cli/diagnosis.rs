//! `status` and `explain` against broken clusters. The commands that they advise are run as printed.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::ensure;
use harness::cli::Cli;
use harness::cluster::{broker, controller};
use harness::session::{RunningCommand, brokers, run, run_with_input};
use harness::tools::kcat;
use harness::{needs, quorum, wait};
use serde_json::{Value, json};

use super::fixture::{addresses, create_topic, wait_for};

const TIMEOUT: Duration = Duration::from_secs(90);

/// Returns the first JSON document in a command's output.
fn document(text: &str) -> Value {
    let mut documents = serde_json::Deserializer::from_str(text).into_iter();
    documents.next().unwrap().unwrap()
}

/// Returns the arguments of the first `millrace` command that an output advises.
fn advised(text: &str) -> &str {
    let (_, rest) = text.split_once("`millrace ").expect(text);
    rest.split_once('`').expect(text).0
}

#[test]
fn lost_majority_is_recovered_with_the_advised_command() {
    let mut cluster = brokers(1).controllers(3).start().unwrap();
    wait_for(&cluster, "status --check", 0, &[]);
    cluster.kill_all(&cluster.controllers()).unwrap();
    wait_for(
        &cluster,
        "status --check",
        1,
        &["no controller answers", "metadata restore FILE"],
    );

    // The survivor has restarted too, so it has committed nothing in this run.
    cluster.start(controller(1)).unwrap();
    wait_for(&cluster, "explain", 0, &["next: start controllers 102,103"]);
    for lost in [controller(2), controller(3)] {
        cluster.wipe(lost).unwrap();
        cluster.start(lost).unwrap();
    }

    let parts = ["a majority of the voters has lost its data"];
    let status = wait_for(&cluster, "status --check", 1, &parts);
    for line in [
        "explain",
        "explain controller",
        "explain controller 103",
        "explain broker 1",
    ] {
        assert_eq!(advised(&wait_for(&cluster, line, 0, &parts)), advised(&status));
    }
    run(&cluster, &format!("{} --execute", advised(&status))).success();
    wait_for(
        &cluster,
        "explain controller",
        0,
        &["is active, with 3 of 3 voters"],
    );
}

#[test]
fn controller_that_bootstrapped_the_same_cluster_id_again_is_not_believed() {
    let builder = brokers(1)
        .controllers(3)
        .set("cluster.id", "c3RhdHVzLXRlc3QtaWQtMQ");
    let mut cluster = builder.start().unwrap();
    wait_for(&cluster, "status --check", 0, &[]);
    create_topic(&cluster, "ledger", &[1]);
    let (stray, others) = (controller(3), [controller(1), controller(2)]);
    let (own, rest) = (addresses(&cluster, &[stray]), addresses(&cluster, &others));
    cluster.kill(stray).unwrap();
    cluster.wipe(stray).unwrap();
    let alone = format!("103@{own}");
    cluster
        .configure(stray, &[("controller.quorum.voters", &alone)])
        .unwrap();
    // The broker may find the stray while the others are paused, and is then rejected.
    cluster.expect_in_logs("has seen metadata that these controllers do not have");
    // A running quorum would take the controller back.
    others.iter().for_each(|id| cluster.pause(*id).unwrap());
    cluster.start(stray).unwrap();
    wait::until("the stray leads", TIMEOUT, || {
        ensure!(quorum::status(&own)?.active);
        Ok(())
    })
    .unwrap();
    others.iter().for_each(|id| cluster.resume(*id).unwrap());

    let foreign = format!("controller 103 at {own} belongs to another cluster");
    wait_for(&cluster, "status --check", 1, &[&foreign]);
    wait_for(&cluster, "explain controller 103", 0, &[&foreign]);
    cluster.kill(broker(1)).unwrap();
    for list in [format!("{own},{rest}"), format!("{rest},{own}")] {
        let ask = |line: &str, code, parts: &[&str]| {
            wait_for(&cluster, &format!("{line} --controllers {list}"), code, parts)
        };
        ask("status --check", 1, &[&foreign, "partitions: 1"]);
        ask("explain", 0, &[&foreign, "1 broker and 1 partition"]);
        ask("metadata show /topics", 0, &["ledger"]);
    }
}

#[test]
fn brokers_that_a_rolled_back_controller_rejects_fail_the_check() {
    let mut cluster = brokers(2).start().unwrap();
    cluster.expect_in_logs("metadata restore");
    let (only, copy) = (controller(1), cluster.dir().join("copy"));
    let data = cluster.data_dir(only).unwrap();
    cluster.terminate(only).unwrap();
    let copied = std::process::Command::new("cp")
        .arg("-a")
        .args([&data, &copy])
        .status();
    assert!(copied.unwrap().success());
    cluster.start(only).unwrap();
    wait_for(
        &cluster,
        "topic create late --partitions 40 --if-not-exists",
        0,
        &[],
    );
    wait_for(&cluster, "status --check", 0, &["partitions: 40"]);
    cluster.kill(only).unwrap();
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(&copy, &data).unwrap();
    cluster.start(only).unwrap();

    let rejected = [
        "the controllers reject broker 1: ",
        "the controllers reject broker 2: ",
    ];
    wait_for(&cluster, "status", 0, &rejected);
    let direct = format!(
        "status --check --json --controllers {}",
        addresses(&cluster, &[only])
    );
    let status = document(&wait_for(&cluster, &direct, 1, &rejected));
    let reason = status["quorum"]["rejected_brokers"][1]["reason"]
        .as_str()
        .unwrap();
    wait_for(
        &cluster,
        "explain broker 2",
        0,
        &[rejected[1], reason, "next: keep the broker's disk"],
    );
    wait_for(&cluster, "explain", 0, &rejected);
}

#[test]
fn observer_is_added_and_dead_voter_is_removed_as_advised() {
    let mut cluster = brokers(1).controllers(3).start().unwrap();
    let healthy = document(&wait_for(&cluster, "status --check --json", 0, &[]));
    for node in [&healthy["brokers"][0], &healthy["quorum"]["controllers"][2]] {
        assert_eq!(node["release"], env!("CARGO_PKG_VERSION"));
    }
    wait_for(&cluster, "controller remove 102", 0, &[]);
    let status = document(&wait_for(&cluster, "status --check --json", 0, &["\"observer\""]));
    assert_eq!(status["quorum"]["observers"][0]["id"], 102);
    let observer = wait_for(
        &cluster,
        "explain controller 102",
        0,
        &["is an observer", "controller add"],
    );
    run(&cluster, advised(&observer)).success();

    cluster.kill(controller(2)).unwrap();
    wait_for(
        &cluster,
        "status --check",
        1,
        &["controller 102: ", "start controller 102"],
    );
    let dead = wait_for(&cluster, "explain", 0, &["controller remove 102"]);
    run(&cluster, advised(&dead)).success();
    wait_for(&cluster, "status --check", 0, &[]);
}

#[test]
fn drain_is_advised_only_when_it_would_be_accepted() {
    let mut cluster = brokers(3).start().unwrap();
    create_topic(&cluster, "pair", &[1, 3]);
    create_topic(&cluster, "everywhere", &[1, 2, 3]);
    create_topic(&cluster, "single", &[3]);
    cluster.terminate(broker(3)).unwrap();
    let not_advised = || {
        let text = wait_for(&cluster, "explain broker 3", 0, &["is fenced", "node.id 3"]);
        assert!(!text.contains("drain"), "{text}");
        run(&cluster, "broker drain 3 --dry-run").expect_exit(1, "cannot drain");
    };
    wait_for(&cluster, "status", 0, &["under-replicated:\n", "  pair-0  "]);

    run(&cluster, "topic delete single").success();
    not_advised();
    run(&cluster, "config set broker:2 cordoned.log.dirs=*").success();
    run(&cluster, "topic delete everywhere").success();
    wait_for(&cluster, "status", 0, &["unfenced, cordoned"]);
    not_advised();
    run(&cluster, "config set broker:2 --delete cordoned.log.dirs").success();

    let drain = wait_for(&cluster, "explain broker 3", 0, &["broker drain 3"]);
    run(&cluster, advised(&drain)).success();
    wait_for(&cluster, "status --check", 0, &["brokers: 2"]);
    for line in ["explain topic single", "explain topic absent"] {
        run(&cluster, advised(&run(&cluster, line).success())).success();
    }
}

#[test]
fn interrupted_drain_is_shown_even_when_all_brokers_are_down() {
    let mut cluster = brokers(2).set("min.insync.replicas", 2).start().unwrap();
    create_topic(&cluster, "big", &[1]);
    run_with_input(
        &cluster,
        "produce big",
        format!("{}\n", "x".repeat(999)).repeat(4_000),
    )
    .success();
    let drain = RunningCommand::spawn(&cluster.bootstrap(), "broker drain 1 --throttle 2000");
    wait_for(&cluster, "explain", 0, &["1 being reassigned"]);
    drop(drain);

    let moving =
        json!([{ "topic": "big", "partition": 0, "replicas": [2, 1], "adding": [2], "removing": [1] }]);
    let status = document(&wait_for(&cluster, "status --check --json", 0, &["\"adding\""]));
    assert_eq!(status["partitions"]["reassigning"], moving);
    assert_eq!(status["partitions"]["under_replicated"], 0);

    cluster.kill_all(&cluster.brokers()).unwrap();
    let cli = Cli::for_cluster(&cluster).unwrap();
    let parts = [
        "brokers: 2",
        "cordoned",
        "being reassigned 1",
        "no broker responds",
    ];
    cli.expect_exit("status", 1, &parts).unwrap();
}

#[test]
fn broker_that_is_cut_off_from_the_controllers_fails_the_check_while_it_is_unfenced() {
    let builder = brokers(2)
        .partitionable()
        .set("broker.session.timeout.ms", 600_000);
    let cluster = builder
        .set("broker.session.witnesses.enable", false)
        .start()
        .unwrap();
    wait_for(&cluster, "status --check", 0, &[]);

    cluster.partition(broker(2), controller(1));

    let problem = "broker 2 does not follow the controllers";
    wait_for(
        &cluster,
        "status --check",
        1,
        &[problem, "unfenced, not following"],
    );
    wait_for(&cluster, "explain broker 2", 0, &[problem]);
}

#[test]
fn commands_advised_for_a_feature_and_a_group_succeed() {
    let builder = brokers(1).set("initial.feature.levels", "millrace.version=1");
    let cluster = builder.start().unwrap();
    create_topic(&cluster, "events", &[1]);
    let _consumer = RunningCommand::spawn(&cluster.bootstrap(), "consume events --group audit");

    for line in ["explain feature millrace.version", "explain group audit"] {
        run(&cluster, advised(&wait_for(&cluster, line, 0, &["`millrace "]))).success();
    }
    run(&cluster, "explain topic").expect_exit(2, "NAME");
}

#[test]
fn restore_without_any_metadata_waits_for_the_brokers_that_the_operator_names() {
    let builder = brokers(3).set("cluster.id", "c3RhdHVzLXRlc3QtaWQtMQ");
    let mut cluster = builder.start().unwrap();
    cluster.expect_in_logs("has seen metadata that these controllers do not have");
    create_topic(&cluster, "ledger", &[1, 2]);
    run_with_input(&cluster, "produce ledger", "first\n").success();
    let nodes = [controller(1), broker(1), broker(2), broker(3)];
    cluster.kill_all(&nodes).unwrap();
    cluster.wipe(controller(1)).unwrap();
    cluster.wipe(broker(3)).unwrap();
    cluster.start(controller(1)).unwrap();
    let restore = format!(
        "metadata restore --controllers {}",
        addresses(&cluster, &[controller(1)])
    );

    wait_for(
        &cluster,
        &restore,
        0,
        &["have reported: none. Start every broker"],
    );
    // A broker that has lost its disk can register, and that says nothing about the others.
    cluster.start(broker(3)).unwrap();
    cluster.wait_until_serving().unwrap();
    cluster.start(broker(1)).unwrap();
    wait_for(
        &cluster,
        &restore,
        0,
        &["have reported: 1,3. Start every broker", "ledger"],
    );
    let execute = format!("{restore} --execute");
    run(&cluster, &execute).expect_exit(1, "with --expect-brokers");
    let named = format!("{execute} --expect-brokers 1,2");
    run(&cluster, &format!("{named} --timeout 1")).expect_exit(
        1,
        "have not reported: 2. Start them, and run `millrace metadata restore --execute --expect-brokers 1,2 --controllers ",
    );

    cluster.start(broker(2)).unwrap();
    run(&cluster, &named).success();
    wait_for(
        &cluster,
        "consume ledger --from-beginning --exit-at-end",
        0,
        &["first"],
    );
}

#[test]
fn controllers_that_replaced_the_brokers_cluster_are_not_believed() {
    needs!(Kcat);
    let mut cluster = brokers(1).start().unwrap();
    cluster.expect_in_logs("has seen metadata that these controllers do not have");
    // A broker without logs has nothing to lose, and would join the new controllers.
    create_topic(&cluster, "events", &[1]);
    kcat::produce(&cluster.bootstrap(), "events", "none", b"one\n").unwrap();
    cluster.kill(controller(1)).unwrap();
    cluster.wipe(controller(1)).unwrap();
    cluster.start(controller(1)).unwrap();

    let parts = [
        "belongs to another cluster",
        "`millrace metadata restore FILE --controllers ",
    ];
    let given = format!("--controllers {}", addresses(&cluster, &[controller(1)]));
    for line in ["status --check", "explain", "metadata show"] {
        wait_for(&cluster, line, 1, &parts);
        wait_for(&cluster, &format!("{line} {given}"), 1, &parts);
    }
}

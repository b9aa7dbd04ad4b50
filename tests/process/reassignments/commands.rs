//! Moves, drains and elections, alone and while other operators act.
#![cfg(feature = "ci")]

use std::collections::BTreeSet;

use harness::cluster::{Cluster, broker};
use harness::raw::{Connection, NewTopic};
use harness::session::{RunningCommand, brokers, run, run_with_input};
use harness::{TIMEOUT, queries, wait};
use serde_json::{Value, json};
use wire::messages::AlterPartitionReassignmentsRequest;
use wire::messages::alter_partition_reassignments::{ReassignablePartition, ReassignableTopic};

fn create_topic(cluster: &Cluster, name: &str, replicas: &[i32]) {
    let topic = NewTopic::new(name, 1, 1).assigned(&[(0, replicas)]);
    queries::create_topic(&cluster.bootstrap(), topic).unwrap();
}

/// Creates a topic on broker 1 that is too large to be copied with `--throttle 1`.
fn create_large_topic(cluster: &Cluster, name: &str) {
    create_topic(cluster, name, &[1]);
    let records = format!("{}\n", "x".repeat(9_999)).repeat(400);
    run_with_input(cluster, &format!("produce {name}"), records).success();
}

fn run_json(cluster: &Cluster, line: &str) -> Value {
    run(cluster, &format!("{line} --json")).success().parse().unwrap()
}

#[track_caller]
fn expect_replicas(cluster: &Cluster, topic: &str, replicas: &[i32]) {
    wait::until_equal(topic, TIMEOUT, replicas.to_vec(), || {
        Ok(queries::partitions(&cluster.bootstrap(), topic)?
            .remove(0)
            .replicas)
    })
    .unwrap();
}

/// Starts a command that copies `logs` from broker 1 to broker 2 and cannot finish.
fn start_slowly(cluster: &Cluster, line: &str) -> RunningCommand {
    let command = RunningCommand::spawn(&cluster.bootstrap(), &format!("{line} --throttle 1"));
    expect_replicas(cluster, "logs", &[2, 1]);
    command
}

/// Reassigns `logs` without the checks of `partition move`.
fn request_reassignment(cluster: &Cluster, replicas: &[i32]) {
    let partition = ReassignablePartition {
        partition_index: 0,
        replicas: Some(replicas.to_vec()),
    };
    let request = AlterPartitionReassignmentsRequest {
        topics: vec![ReassignableTopic {
            name: "logs".to_owned(),
            partitions: vec![partition],
        }],
        ..Default::default()
    };
    let mut connection = Connection::open(&cluster.address(broker(1)).unwrap()).unwrap();
    connection.call(0, &request).unwrap();
}

fn configs(cluster: &Cluster) -> String {
    let get = |resource| run(cluster, &format!("config get {resource}")).success();
    ["brokers", "broker:1", "topic:logs"].map(get).concat()
}

#[track_caller]
fn expect_configs(cluster: &Cluster, expected: &str) {
    wait::until_equal("the configuration", TIMEOUT, expected.to_owned(), || {
        Ok(configs(cluster))
    })
    .unwrap();
}

#[test]
fn a_move_is_listed_cancelled_and_resumed_and_keeps_the_operators_throttles() {
    let cluster = brokers(2).start().unwrap();
    create_large_topic(&cluster, "logs");
    create_topic(&cluster, "small", &[2]);
    run(
        &cluster,
        "config set brokers follower.replication.throttled.rate=3MiB/s",
    )
    .success();
    run(
        &cluster,
        "config set topic:logs leader.replication.throttled.replicas=0:1",
    )
    .success();
    let original = configs(&cluster);
    assert!(original.contains("3145728"), "{original}");

    let exported = run(&cluster, "export").success();
    let mut slow = start_slowly(&cluster, "partition move logs-0 --to 2");
    let listed = &run_json(&cluster, "partition reassignments")["reassignments"][0];
    assert_eq!(
        (&listed["adding"], &listed["removing"]),
        (&json!([2]), &json!([1]))
    );
    assert!(listed["bytes_left"].as_u64() > Some(0), "{listed}");
    run(&cluster, "partition move logs-0 --to 1").expect_exit(1, "partition cancel logs-0");

    assert_eq!(run(&cluster, "export").success(), exported);
    assert_eq!(run_json(&cluster, "topic list logs")[0]["replication_factor"], 1);
    run_with_input(&cluster, "apply -f - --prune", &exported).success();
    assert!(
        run(&cluster, "topic describe logs")
            .success()
            .contains("2,1 -> 2")
    );

    let during = configs(&cluster);
    run(&cluster, "partition move small-0 --to 1 --throttle 2").success();
    expect_configs(&cluster, &during);

    run(&cluster, "partition cancel").expect_exit(2, "--all");
    run(&cluster, "partition cancel logs-1").expect_exit(1, "has no partition 1");
    assert_eq!(
        run_json(&cluster, "partition cancel --topic small")["cancelled"],
        json!([])
    );
    assert_eq!(
        run_json(&cluster, "partition cancel logs-0")["cancelled"][0]["replicas"],
        json!([1])
    );
    slow.finish().expect_exit(1, "cancelled or replaced");
    expect_configs(&cluster, &original);

    drop(start_slowly(&cluster, "partition move logs-0 --to 2"));
    run(&cluster, "partition move logs-0 --to 2 --throttle 1GB").success();
    expect_replicas(&cluster, "logs", &[2]);
    expect_configs(&cluster, &original);
}

#[test]
fn the_replication_factor_changes_and_preferred_leaders_are_elected() {
    let mut cluster = brokers(2)
        .set("auto.leader.rebalance.enable", false)
        .start()
        .unwrap();
    create_topic(&cluster, "logs", &[2]);
    run_with_input(&cluster, "produce logs", "kept\n").success();
    run(&cluster, "topic alter logs --replication-factor 3 --dry-run").expect_exit(1, "only 2 replicas");
    let planned = run_json(&cluster, "topic alter logs --replication-factor 2 --dry-run");
    let executed = run_json(&cluster, "topic alter logs --replication-factor 2");
    assert_eq!(planned["partitions"], executed["partitions"]);
    expect_replicas(&cluster, "logs", &[2, 1]);

    cluster.terminate(broker(2)).unwrap();
    run(&cluster, "partition elect").expect_exit(1, "explain partition logs-0");
    cluster.start_all().unwrap();
    queries::wait_for_full_isr(&cluster.bootstrap(), "logs", TIMEOUT).unwrap();
    let elected = run(&cluster, "partition elect --topic logs").success();
    assert_eq!(elected, "logs-0: leader 1 -> 2\n1 preferred leader elected.\n");

    cluster.terminate(broker(2)).unwrap();
    run(&cluster, "topic alter logs --replication-factor 1").expect_exit(0, "acks=all");
    expect_replicas(&cluster, "logs", &[1]);
    assert_eq!(
        run(&cluster, "consume logs --from-beginning --exit-at-end").success(),
        "kept\n"
    );
}

#[test]
fn a_move_to_a_broker_that_is_gone_gets_another_target() {
    let mut cluster = brokers(3).start().unwrap();
    create_large_topic(&cluster, "logs");
    drop(start_slowly(&cluster, "partition move logs-0 --to 2"));
    cluster.terminate(broker(2)).unwrap();

    run(&cluster, "partition move logs-0 --to 3 --throttle 1GB").success();

    expect_replicas(&cluster, "logs", &[3]);
}

#[test]
fn a_drain_redirects_a_move_that_cannot_be_cancelled() {
    let mut cluster = brokers(5).start().unwrap();
    create_topic(&cluster, "logs", &[1, 2]);
    run(&cluster, "config set topic:logs min.insync.replicas=2").success();
    let expect_isr = |cluster: &Cluster, expected: &[i32]| {
        wait::until_equal("the ISR", TIMEOUT, expected.to_vec(), || {
            let mut isr = queries::partitions(&cluster.bootstrap(), "logs")?.remove(0).isr;
            isr.sort_unstable();
            Ok(isr)
        })
        .unwrap();
    };
    cluster.kill(broker(4)).unwrap();
    request_reassignment(&cluster, &[3, 4]);
    expect_isr(&cluster, &[1, 2, 3]);
    cluster.kill(broker(2)).unwrap();
    expect_isr(&cluster, &[1, 3]);
    run(&cluster, "partition cancel logs-0").expect_exit(1, "cannot cancel the reassignment");

    run(&cluster, "broker drain 4").success();

    let replicas = queries::partitions(&cluster.bootstrap(), "logs")
        .unwrap()
        .remove(0)
        .replicas;
    assert!(replicas.contains(&3) && !replicas.contains(&4), "{replicas:?}");
}

#[test]
fn a_cancelled_drain_lifts_its_cordon_although_a_move_must_go_on() {
    let mut cluster = brokers(3).start().unwrap();
    create_topic(&cluster, "logs", &[1, 2]);
    run(&cluster, "config set topic:logs min.insync.replicas=2").success();
    cluster.terminate(broker(2)).unwrap();
    let mut drain = RunningCommand::spawn(&cluster.bootstrap(), "broker drain 1");
    run_with_input(&cluster, "produce logs", "on brokers 1 and 3\n").success();

    run(&cluster, "broker drain 1 --cancel").expect_exit(1, "that reassignment goes on");

    drain.finish().expect_exit(1, "that reassignment goes on");
    assert_eq!(run_json(&cluster, "status")["brokers"][0]["cordoned"], false);
}

#[test]
fn a_lost_broker_is_drained_once_the_operator_gives_up_its_only_copies() {
    let mut cluster = brokers(3).start().unwrap();
    create_topic(&cluster, "logs", &[1, 3]);
    let scratch = NewTopic::new("scratch", 1, 1).assigned(&[(0, &[3]), (1, &[1])]);
    queries::create_topic(&cluster.bootstrap(), scratch).unwrap();
    run_with_input(&cluster, "produce scratch --partition 0", "lost\n").success();
    run_with_input(&cluster, "produce scratch --partition 1", "kept\n").success();
    cluster.terminate(broker(3)).unwrap();
    let recover = "partition recover scratch-0 --allow-empty";

    for line in [
        "broker drain 3 --dry-run",
        "broker drain 3",
        "partition recover scratch-0 --execute",
    ] {
        run(&cluster, line).expect_exit(1, recover);
    }
    expect_replicas(&cluster, "logs", &[1, 2]);
    assert!(
        run(&cluster, "explain partition scratch-0")
            .success()
            .contains("partition recover --allow-empty scratch-0")
    );
    assert!(run(&cluster, recover).success().contains("Nothing was changed"));
    expect_replicas(&cluster, "scratch", &[3]);

    run(&cluster, &format!("{recover} --execute")).success();
    run(&cluster, "broker drain 3").success();

    run_with_input(&cluster, "produce scratch --partition 0", "new\n").success();
    let read = run(&cluster, "consume scratch --from-beginning --exit-at-end").success();
    assert_eq!(BTreeSet::from_iter(read.lines()), ["kept", "new"].into());
}

#[test]
fn a_broker_that_only_seemed_lost_keeps_the_log_that_was_given_up() {
    let mut cluster = brokers(2).start().unwrap();
    create_topic(&cluster, "scratch", &[2]);
    run_with_input(&cluster, "produce scratch", "given up\n").success();
    cluster.pause(broker(2)).unwrap();
    wait::until("the fence", TIMEOUT, || {
        let partitions = queries::partitions(&cluster.address(broker(1))?, "scratch")?;
        anyhow::ensure!(partitions[0].leader == -1, "{partitions:?}");
        Ok(())
    })
    .unwrap();
    let survivor = cluster.address(broker(1)).unwrap();
    RunningCommand::spawn(&survivor, "partition recover scratch-0 --allow-empty --execute")
        .finish()
        .success();
    wait::until("the reassignment", TIMEOUT, || {
        let partitions = queries::partitions(&survivor, "scratch")?;
        anyhow::ensure!(partitions[0].replicas == [1], "{partitions:?}");
        Ok(())
    })
    .unwrap();

    cluster.resume(broker(2)).unwrap();

    let log_dir = cluster.directories(broker(2)).unwrap().remove(0);
    let segment = wait::until("the stray log", TIMEOUT, || {
        let mut paths = std::fs::read_dir(&log_dir)?.flatten().map(|entry| entry.path());
        let stray = paths.find(|path| path.to_string_lossy().ends_with("-stray"));
        let stray = anyhow::Context::context(stray, "there is none")?;
        Ok(std::fs::read(stray.join("00000000000000000000.log"))?)
    })
    .unwrap();
    assert!(String::from_utf8_lossy(&segment).contains("given up"));
}

#[test]
fn cancelling_a_running_drain_restores_the_operators_cordon() {
    let cluster = brokers(2).directories(2).start().unwrap();
    create_large_topic(&cluster, "logs");
    let directory = cluster.directories(broker(1)).unwrap()[0].display().to_string();
    for (cordon, note) in [(directory.as_str(), ""), ("*", "stays cordoned")] {
        run(
            &cluster,
            &format!("config set broker:1 cordoned.log.dirs={cordon}"),
        )
        .success();
        let original = configs(&cluster);
        let mut drain = start_slowly(&cluster, "broker drain 1");
        run(&cluster, "broker drain 2 --dry-run").expect_exit(1, "broker 1 is being drained too");

        run(&cluster, "broker drain 1 --cancel").expect_exit(0, note);

        drain.finish().expect_exit(1, "another command cancelled");
        expect_replicas(&cluster, "logs", &[1]);
        expect_configs(&cluster, &original);
    }
}

#[test]
fn simultaneous_drains_go_ahead_as_far_as_brokers_remain() {
    let cluster = brokers(5).start().unwrap();
    create_topic(&cluster, "logs", &[4, 5]);
    let original = configs(&cluster);
    let drain_together = |ids: [i32; 2]| {
        let running =
            ids.map(|id| RunningCommand::spawn(&cluster.bootstrap(), &format!("broker drain {id}")));
        let mut outputs = running.map(|mut drain| drain.finish());
        outputs.sort_by_key(|output| output.code);
        outputs
    };
    for output in drain_together([4, 5]) {
        output.success();
    }

    let [winner, loser] = drain_together([2, 3]);

    winner.success();
    loser.expect_exit(1, "cannot drain");
    expect_configs(&cluster, &original);
    run(&cluster, "topic create after --replication-factor 2").success();
}

#[test]
fn a_drain_without_cordons_replaces_a_dead_target_and_moves_new_partitions() {
    let mut cluster = brokers(3)
        .set("initial.feature.levels", "metadata.version=4.1")
        .start()
        .unwrap();
    create_large_topic(&cluster, "logs");
    run(&cluster, "broker drain 1 --dry-run").expect_exit(0, "cordons need");
    let mut drain = start_slowly(&cluster, "broker drain 1");

    cluster.kill(broker(2)).unwrap();
    expect_replicas(&cluster, "logs", &[3, 1]);
    let late = NewTopic::new("late", 1, 1).assigned(&[(0, &[1])]);
    let mut connection = Connection::open(&cluster.address(broker(3)).unwrap()).unwrap();
    connection.create_topics(&[late]).unwrap();
    let rates = "leader.replication.throttled.rate=1GB follower.replication.throttled.rate=1GB";
    run(&cluster, &format!("config set brokers {rates}")).success();

    drain.finish().expect_exit(0, "planning again");
    cluster.terminate(broker(1)).unwrap();
    expect_replicas(&cluster, "logs", &[3]);
    expect_replicas(&cluster, "late", &[3]);
}

#[test]
fn a_dry_run_fails_like_the_real_run_without_a_permission() {
    let builder = brokers(2)
        .authorizer()
        .set("allow.everyone.if.no.acl.found", true);
    let cluster = builder.start().unwrap();
    create_topic(&cluster, "logs", &[1]);
    let original = run(&cluster, "config get brokers").success();
    for (acl, message) in [
        ("--allow User:alice --to read --topic logs", "cannot describe"),
        (
            "--allow User:ANONYMOUS --to describe --topic logs",
            "TOPIC_AUTHORIZATION_FAILED",
        ),
        (
            "--allow User:ANONYMOUS --to describe,alter-configs,cluster-action --cluster",
            "cannot reassign",
        ),
    ] {
        run(&cluster, &format!("acl add {acl}")).success();
        run(&cluster, "broker drain 1 --dry-run").expect_exit(1, message);
        run(&cluster, "broker drain 1").expect_exit(1, message);
        assert_eq!(run(&cluster, "config get brokers").success(), original);
    }
}

//! Listing, resetting and deleting the offsets of a group with `millrace group`.
#![cfg(feature = "ci")]

use harness::cluster::Cluster;
use harness::queries;
use harness::raw::NewTopic;
use harness::session::{RunningCommand, cluster_with_records, numbers, run, run_with_input};

/// Returns the committed offsets of group `g`, ordered by topic and partition.
fn committed(cluster: &Cluster) -> Vec<i64> {
    let group: serde_json::Value =
        serde_json::from_str(&run(cluster, "group describe g --json").success()).unwrap();
    group[0]["partitions"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|one| one["committed"].as_i64())
        .collect()
}

#[test]
fn listings_show_offsets_and_lag_as_records_are_deleted() {
    let cluster = cluster_with_records(&[10, 20]);
    let text = |line: &str| run(&cluster, line).success();
    let json =
        |line: &str| serde_json::from_str::<serde_json::Value>(&text(&format!("{line} --json"))).unwrap();
    let column = |field: &str| {
        [0, 1].map(|index| {
            json("topic describe t")[0]["partitions"][index][field]
                .as_i64()
                .unwrap()
        })
    };
    let delete = |options: &str| run(&cluster, &format!("topic delete-records t --before {options}"));
    text("group reset-offsets g -t t --to-offset 4 --execute");
    assert_eq!(json("group list")[0]["lag"], 22);
    assert_eq!(column("log_end"), [10, 20]);
    assert!(column("bytes")[0] > 0 && json("broker list")[0]["bytes"].as_i64() > Some(0));

    delete("15").expect_exit(1, "nothing was deleted: t-0 ends at offset 10");
    delete("end -p 0,2").expect_exit(1, "no partition 2");
    delete("2999-01-01").expect_exit(2, "in the future");
    delete("-1h").success();
    assert_eq!(
        delete("15 -p 1").success(),
        "deleted 15 records of t-1: offsets 0 to 14\n"
    );
    assert!(
        delete("end --dry-run")
            .success()
            .contains("would delete 5 records of t-1")
    );
    assert_eq!(column("log_start"), [0, 15]);
    assert!(text("topic delete t --dry-run").contains("2 partitions, 15 records"));
    delete("-0s -p 0").success();
    assert_eq!(column("log_start"), [10, 15]);
    delete("END").success();
    assert_eq!(column("log_start"), [10, 20]);

    text("topic create keyed -p 1 -r 1 -c cleanup.policy=compact -c retention.ms=7d");
    assert!(text("topic describe keyed").contains("retention.ms=604800000"));
    run(&cluster, "topic delete-records keyed --before end --dry-run").expect_exit(1, "cleanup.policy");
    assert_eq!(json("topic list EYE")[0]["topic"], "keyed");
    assert_eq!(text("topic list eye*"), "no topic matches\n");
}

#[test]
fn offsets_are_reset_only_with_execute() {
    let cluster = cluster_with_records(&[10, 20]);
    run(&cluster, "group reset-offsets g --to-earliest").expect_exit(1, "g has no committed offsets");
    run(&cluster, "group reset-offsets g --topic t --shift-by 1")
        .expect_exit(1, "no committed offset in t-0");
    run(&cluster, "group reset-offsets g --topic t:7 --to-latest").expect_exit(1, "no partition 7");
    for (how, after) in [
        ("--topic t --to-latest --execute", [10, 20]),
        ("--to-earliest", [10, 20]),
        ("--all-topics --to-earliest --execute", [0, 0]),
        ("--to-offset 15 --execute", [10, 15]),
        ("--shift-by -12 --execute", [0, 3]),
        ("--to-datetime 2200-01-01 --execute", [10, 20]),
        ("--topic t:1 --by-duration 1h --execute", [10, 0]),
    ] {
        run(&cluster, &format!("group reset-offsets g {how}")).success();
        assert_eq!(committed(&cluster), after, "{how}");
    }
    assert_eq!(
        run(&cluster, "consume t --group g --exit-at-end").success(),
        numbers(0..20)
    );
}

#[test]
fn offsets_of_an_active_group_cannot_be_reset_or_deleted() {
    let cluster = cluster_with_records(&[1]);
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("old", 1, 1)).unwrap();
    run(
        &cluster,
        "group reset-offsets g --topic t --topic old --to-earliest --execute",
    )
    .success();
    let mut member = RunningCommand::spawn(&cluster.bootstrap(), "consume t --group g --max-messages 2");
    member.lines(1);
    run(&cluster, "group reset-offsets g --to-latest --execute").expect_exit(1, "stop its members");
    run(&cluster, "group delete g").expect_exit(1, "stop its members");
    run(&cluster, "group delete-offsets g --topic t --topic old")
        .expect_exit(1, "t-0: GROUP_SUBSCRIBED_TO_TOPIC");
    run_with_input(&cluster, "produce t", "last\n").success();
    member.finish().success();
    assert_eq!(committed(&cluster), [2]);

    assert_eq!(
        run(&cluster, "group delete nobody g").expect_exit(1, "nobody: GROUP_ID_NOT_FOUND"),
        "deleted g\n"
    );
    assert_eq!(
        run(&cluster, "group delete g --if-exists").success(),
        "no such group: g\n"
    );
}

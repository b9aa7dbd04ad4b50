//! `millrace search` and `millrace topic analyze`.
#![cfg(feature = "ci")]

use harness::clients::millrace_command;
use harness::cluster::{Cluster, broker};
use harness::queries;
use harness::raw::NewTopic;
use harness::session::{RunningCommand, brokers, cluster_with_records, run, run_with_input};
use serde_json::{Value, json};

/// Returns a cluster whose topic `t` has these records in partition 1, each with its key, its value and its time in seconds.
fn cluster_with(records: &[(&str, &str, i64)]) -> Cluster {
    let cluster = cluster_with_records(&[0, 0]);
    run(&cluster, "config set topic:t retention.ms=-1").success();
    let line = |(key, value, seconds): &(&str, &str, i64)| {
        let headers = json!([{ "key": "trace", "value": format!("id-{seconds}") }]);
        json!({ "key": key, "value": value, "timestamp": seconds * 1000, "headers": headers }).to_string()
            + "\n"
    };
    let input = String::from_iter(records.iter().map(line));
    run_with_input(
        &cluster,
        "produce t --partition 1 --from-json --keep-timestamp",
        input,
    )
    .success();
    cluster
}

fn offsets(cluster: &Cluster, options: &str) -> Vec<i64> {
    let lines = run(cluster, &format!("search t --json {options}")).success();
    let offset = |line: &str| {
        serde_json::from_str::<Value>(line).unwrap()["offset"]
            .as_i64()
            .unwrap()
    };
    lines.lines().map(offset).collect()
}

#[test]
fn records_are_found_by_key_header_text_field_and_time() {
    let cluster = cluster_with(&[
        ("4", r#"{"customer":{"id":42}}"#, 10),
        ("42", "a producer's clock is wrong", 9000),
        ("42", r#"{"customer":{"id":7}}"#, 100),
        ("420", "late\nline", 20),
        ("42", "last", 300),
    ]);

    assert_eq!(offsets(&cluster, "--key 42"), [1, 2, 4]);
    assert_eq!(offsets(&cluster, "--key 42 -n 1"), [1]);
    assert_eq!(offsets(&cluster, "--header trace=id-10"), [0]);
    assert_eq!(offsets(&cluster, "--text id-10"), [0, 2]);
    assert_eq!(offsets(&cluster, "--field customer.id=42"), [0]);
    assert_eq!(offsets(&cluster, "--key 42 --offset 2 --until 4"), [2]);
    assert_eq!(
        offsets(
            &cluster,
            "--header trace --since 1970-01-01T00:01 --until 1970-01-01T00:04"
        ),
        [2]
    );
    assert_eq!(
        run(&cluster, "search t --key 420").expect_exit(0, "found 1 in 5 records"),
        "t:1:3  1970-01-01T00:00:20Z  key=420  trace=id-20  value=late\\nline\n"
    );
    run(&cluster, "search t --key 42 --partition 0").expect_exit(3, "found 0");
    let full = std::fs::File::create("/dev/full").unwrap();
    let mut command = millrace_command(&cluster.bootstrap(), "search t --key 42").unwrap();
    assert_eq!(command.stdout(full).output().unwrap().status.code(), Some(1));
    run(&cluster, "search t").expect_exit(2, "give --key");
    run(&cluster, "search missing --key 42").expect_exit(1, "missing");
}

#[test]
fn a_summary_has_the_sizes_and_the_most_frequent_keys() {
    let large = "x".repeat(5000);
    let mut records = vec![("hot", "1234567", 1); 97];
    records.extend([("warm", "", 2), ("warm", "", 3), ("big", &large, 4)]);
    let cluster = cluster_with(&records);

    let summary: Value =
        serde_json::from_str(&run(&cluster, "topic analyze t --top 2 --json").success()).unwrap();

    assert_eq!(
        (&summary["records"], &summary["sizes"]["p50"]),
        (&json!(100), &json!(19))
    );
    assert_eq!(
        summary["largest"],
        json!({ "bytes": 5012, "partition": 1, "offset": 99 })
    );
    assert_eq!(
        summary["keys"],
        json!([{ "key": "hot", "records": 97, "partition": 1 }, { "key": "warm", "records": 2, "partition": 1 }])
    );
    assert!(
        run(&cluster, "topic analyze t --offset -2")
            .success()
            .starts_with("2 records with ")
    );
}

#[test]
fn a_search_that_cannot_read_a_partition_fails_and_one_that_is_interrupted_says_how_far_it_got() {
    let mut cluster = brokers(2).start().unwrap();
    let topic = NewTopic::new("t", 2, 1).assigned(&[(0, &[1]), (1, &[2])]);
    queries::create_topic(&cluster.bootstrap(), topic).unwrap();
    run(&cluster, "produce t --partition 0 --key k --value here").success();
    cluster.kill(broker(2)).unwrap();

    let mut interrupted = RunningCommand::spawn(&cluster.bootstrap(), "search t --key k");
    assert!(interrupted.lines(1).contains("value=here"));
    interrupted.interrupt();
    interrupted
        .finish()
        .expect_exit(1, "interrupted; the result covers only");
    run(&cluster, "search t --key other").expect_exit(1, "the result covers only");
}

//! The CLI against a running cluster: producing, consuming and dumping logs.
#![cfg(feature = "ci")]

use std::process::{Command, Stdio};

use harness::binaries::binary;
use harness::cluster::{Cluster, NodeId};
use harness::raw::NewTopic;
use harness::session::{millrace_with_input, run, run_with_input};
use harness::tools::kcat;
use harness::{needs, queries};

fn sorted(text: &str) -> Vec<&str> {
    let mut lines: Vec<&str> = text.lines().collect();
    lines.sort_unstable();
    lines
}

#[test]
fn records_round_trip_with_each_codec_and_appear_in_log_dump() {
    let cluster = Cluster::builder().brokers(3).start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("orders", 4, 3)).unwrap();
    let lines: String = (0..20_000)
        .map(|n| format!("line {n} {}\n", "x".repeat(n % 90)))
        .collect();

    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        let written = run_with_input(
            &cluster,
            &format!("produce orders --compression {codec} --json"),
            &lines,
        )
        .success();
        let written: serde_json::Value = serde_json::from_str(&written).unwrap();
        assert_eq!(written["records"], 20_000);
    }

    let read = run(&cluster, "consume orders --from-beginning --max-messages 100000").success();
    let mut expected: Vec<&str> = std::iter::repeat_n(lines.lines(), 5).flatten().collect();
    expected.sort_unstable();
    assert!(
        sorted(&read) == expected,
        "{} lines came back of {}",
        read.lines().count(),
        expected.len()
    );

    let mut dumped = 0;
    for partition in 0..4 {
        let (leader, ..) = leader(&cluster, "orders", partition);
        let segment = cluster
            .data_dir(leader)
            .unwrap()
            .join(format!("orders-{partition}/00000000000000000000.log"));
        let output = millrace_with_input(
            &bootstrap,
            &["log", "dump", "--json", segment.to_str().unwrap()],
            b"",
        );
        let batches = output
            .lines()
            .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
        for batch in batches {
            assert_eq!(batch["valid"], true);
            dumped += batch["count"].as_u64().unwrap();
        }
        let text = millrace_with_input(&bootstrap, &["log", "dump", segment.to_str().unwrap()], b"");
        assert!(text.contains("isvalid: true"), "{text}");
    }
    assert_eq!(dumped, 100_000);
}

/// Regression: `millrace consume --group g | head -1` committed records that it fetched but could not print, so the
/// group never saw them.
#[test]
fn consume_does_not_commit_records_it_could_not_print() {
    let builder = Cluster::builder().set("offsets.topic.replication.factor", 1);
    let cluster = builder.start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("pages", 1, 1)).unwrap();
    let lines: String = (0..20_000).map(|n| format!("{n:0100}\n")).collect();
    run_with_input(&cluster, "produce pages", &lines).success();

    let mut command = Command::new(binary("millrace").unwrap());
    let arguments = ["consume", "pages", "--from-beginning", "--group", "readers"];
    command.args(arguments).env("MILLRACE_BOOTSTRAP", &bootstrap);
    let mut child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut first = [0; 101];
    let mut stdout = child.stdout.take().unwrap();
    std::io::Read::read_exact(&mut stdout, &mut first).unwrap();
    drop(stdout);
    assert!(child.wait().unwrap().success());

    let rest = run(
        &cluster,
        "consume pages --from-beginning --group readers --exit-at-end",
    )
    .success();
    // A pipe holds 64 KiB, so that much may count as consumed.
    assert!(
        rest.lines().count() > 19_000,
        "{} lines were left",
        rest.lines().count()
    );
}

/// Returns the partition leader as the CLI reports it.
fn leader(cluster: &Cluster, topic: &str, partition: usize) -> (NodeId, serde_json::Value) {
    let described = run(cluster, &format!("topic describe {topic} --json")).success();
    let described: serde_json::Value = serde_json::from_str(&described).unwrap();
    let leader = described[0]["partitions"][partition]["leader"].as_u64().unwrap();
    let id = cluster
        .brokers()
        .into_iter()
        .find(|id| u64::from(id.0) == leader)
        .unwrap();
    (id, described)
}

#[test]
fn keyed_records_stay_in_one_partition_and_in_order() {
    let cluster = Cluster::builder().start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("keyed", 6, 1)).unwrap();
    let lines: String = (0..600).map(|n| format!("key-{}:value {n}\n", n % 20)).collect();

    run_with_input(&cluster, "produce keyed --key-separator :", &lines).success();

    let format = r"%p %k %v\n";
    let read = millrace_with_input(
        &bootstrap,
        &[
            "consume",
            "keyed",
            "--from-beginning",
            "--exit-at-end",
            "--format",
            format,
        ],
        b"",
    );
    assert_eq!(read.lines().count(), 600);
    for key in 0..20 {
        let of_key = format!(" key-{key} ");
        let mine: Vec<&str> = read.lines().filter(|line| line.contains(&of_key)).collect();
        let values: Vec<String> = mine
            .iter()
            .map(|line| line.rsplit(' ').next().unwrap().to_owned())
            .collect();
        let expected: Vec<String> = (0..30).map(|n| (key + 20 * n).to_string()).collect();
        assert_eq!(values, expected, "key-{key}");
        assert!(
            mine.iter()
                .all(|line| line.split(' ').next() == mine[0].split(' ').next()),
            "{mine:?}"
        );
    }
}

#[test]
fn failures_exit_with_a_nonzero_code() {
    let cluster = Cluster::builder().start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("empty", 1, 1)).unwrap();

    run_with_input(&cluster, "produce nowhere", "x\n").expect_exit(1, "nowhere: UNKNOWN_TOPIC_OR_PARTITION");
    run(&cluster, "consume empty --from-beginning --timeout 0.3").expect_exit(1, "");
    run_with_input(&cluster, "produce empty --key-separator :", "no key\n")
        .expect_exit(1, "line 1 has no key");
}

#[test]
fn status_succeeds_while_the_first_bootstrap_broker_is_paused() {
    let mut cluster = Cluster::builder().controllers(3).brokers(3).start().unwrap();
    let bootstrap = cluster.bootstrap();
    let first = cluster.brokers()[0];
    let stopped = cluster.address(first).unwrap();
    assert!(
        bootstrap.starts_with(&stopped),
        "{stopped} is the first of {bootstrap}"
    );
    cluster.pause(first).unwrap();

    let output = run(&cluster, "status").success();

    cluster.resume(first).unwrap();
    assert!(output.contains("brokers: 3"), "{output}");
}

#[test]
fn bench_reports_throughput_latency_and_cpu() {
    let cluster = Cluster::builder().start().unwrap();
    let bench = |extra: &[&str]| -> serde_json::Value {
        let line = "bench --seconds 2 --warm-up 0 --record-size 100 --json";
        let output = run(&cluster, &[&[line], extra].concat().join(" ")).success();
        serde_json::from_str(&output).unwrap()
    };

    let full = bench(&[]);
    let summary = |output: &serde_json::Value, name: &str| output["figures"][name].as_f64().unwrap();
    assert!(summary(&full, "records/s acknowledged") > 1000.0, "{full}");
    assert!(summary(&full, "records/s read") > 1000.0, "{full}");
    assert!(
        summary(&full, "brokers' CPU s per million records") > 0.0,
        "{full}"
    );

    let half = bench(&["--rate", "1000"]);
    let rate = summary(&half, "records/s acknowledged");
    assert!((900.0..=1100.0).contains(&rate), "{half}");
    assert!(
        summary(&half, "ack p50 ms, from due") <= summary(&half, "end to end p99 ms"),
        "{half}"
    );
    assert!(
        summary(&half, "brokers' context switches per record") > 0.0,
        "{half}"
    );
    let stages = half["stages"].as_array().unwrap();
    let mean = |stage: &serde_json::Value| stage["mean_ms"].as_f64().unwrap();
    assert_eq!(
        (stages.len(), &stages[3]["stage"]),
        (6, &"appended".into()),
        "{half}"
    );
    assert!(mean(&stages[3]) > 0.0, "{half}");
    let inside: f64 = stages.iter().map(mean).sum();
    assert!(inside <= summary(&half, "ack max ms, from due"), "{half}");

    let unread = bench(&["--rate", "1000", "--write-only", "--acks", "0"]);
    assert!(summary(&unread, "records/s acknowledged") > 0.0, "{unread}");
    assert!(unread["figures"]["end to end p99 ms"].is_null(), "{unread}");
    let topics = run(&cluster, "topic list").success();
    assert_eq!(topics, "no topics\n", "what a bench makes it takes away");
}

#[test]
fn bench_floor_runs_and_leaves_no_files() {
    let dir = tempfile::tempdir().unwrap();
    let line = "bench floor --seconds 1 --warm-up 0 --replication-factor 3 --batch-size 2000 --json --dir";
    let mut line: Vec<&str> = line.split(' ').collect();
    line.extend(dir.path().to_str());

    let output: serde_json::Value =
        serde_json::from_str(&millrace_with_input("127.0.0.1:1", &line, b"")).unwrap();

    let summary = |name: &str| output["figures"][name].as_f64().unwrap();
    assert!(summary("records/s acknowledged") > 0.0, "{output}");
    assert!(summary("brokers' CPU s per million records") > 0.0, "{output}");
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
}

/// Regression: unused histograms in openraft and sled took 27 and 21 MB.
#[test]
fn idle_controller_uses_little_anonymous_memory() {
    let cluster = Cluster::builder().start().unwrap();
    let bytes = cluster
        .process_stats(cluster.controllers()[0])
        .unwrap()
        .anonymous_bytes;
    assert!(bytes < 20_000_000, "{bytes} bytes");
}

#[test]
fn kcat_reads_what_the_command_writes_and_the_other_way_round() {
    needs!(Kcat);
    let cluster = Cluster::builder().start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("both", 1, 1)).unwrap();
    let lines: String = (0..1000).map(|n| format!("line {n}\n")).collect();

    run_with_input(&cluster, "produce both --acks 1", &lines).success();
    assert_eq!(
        kcat::consume(&bootstrap, "both", 0, 1000).unwrap(),
        lines.as_bytes()
    );

    kcat::produce(&bootstrap, "both", "lz4", lines.as_bytes()).unwrap();
    let read = run(&cluster, "consume both --offset 1000 --max-messages 1000").success();
    assert_eq!(read, lines);
    let last = run(&cluster, "consume both --offset -1 --max-messages 1").success();
    assert_eq!(last, "line 999\n");

    kcat::produce(&bootstrap, "both", "none", b"one\ntwo\n").unwrap();
    assert_eq!(kcat::consume(&bootstrap, "both", 2000, 2).unwrap(), b"one\ntwo\n");
}

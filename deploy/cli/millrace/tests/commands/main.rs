//! Runs the CLI against a fake broker, and checks its requests, output and exit codes.

mod errors;
mod fake_broker;
mod over_tls;
mod profiles;
mod records;
mod security;
mod store_check;
mod waiting;

use std::process::{Output, Stdio};
use std::time::Duration;

use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpSocket};
use tokio::process::Command;
use tokio::time::timeout;
use wire::ApiKey;

use fake_broker::FakeBroker;

fn out(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

fn err(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

fn json(output: &Output) -> serde_json::Value {
    serde_json::from_slice(&output.stdout).unwrap()
}

const TOPICS: &[ApiKey] = &[
    ApiKey::ApiVersions,
    ApiKey::CreateTopics,
    ApiKey::DeleteTopics,
    ApiKey::Metadata,
];

#[tokio::test]
async fn topic_create_sends_only_the_given_options() {
    let broker = FakeBroker::serving(TOPICS).await;

    let plain = broker.command(&["topic", "create", "orders"]).await;
    let full = [
        "topic",
        "create",
        "orders",
        "--partitions",
        "4",
        "--replication-factor",
        "2",
        "--config",
        "a=b",
        "--json",
    ];
    let full = broker.command(&full).await;

    assert_eq!((plain.status.code(), err(&plain)), (Some(0), String::new()));
    assert!(
        out(&plain).starts_with("created orders: 4 partitions, replication factor 2, id "),
        "{}",
        out(&plain)
    );
    assert_eq!(json(&full)["partitions"], 4);
    assert_eq!(
        broker.requests(),
        ["CreateTopics orders -1 -1 0", "CreateTopics orders 4 2 1"]
    );
}

#[tokio::test]
async fn broker_rejection_is_shown_and_exits_with_1() {
    let broker = FakeBroker::serving(TOPICS).await;

    let refused = broker.command(&["topic", "create", "taken"]).await;
    let allowed = broker
        .command(&["topic", "create", "taken", "--if-not-exists"])
        .await;

    assert_eq!((refused.status.code(), out(&refused)), (Some(1), String::new()));
    assert_eq!(
        err(&refused),
        "millrace: taken: TOPIC_ALREADY_EXISTS: it is there; `millrace topic describe` shows it\n"
    );
    assert_eq!(
        (allowed.status.code(), out(&allowed)),
        (Some(0), "taken already exists\n".to_owned())
    );
}

#[tokio::test]
async fn topic_delete_reports_each_topic_and_exits_with_1_on_a_rejection() {
    let broker = FakeBroker::serving(TOPICS).await;

    let mixed = broker.command(&["topic", "delete", "orders", "gone"]).await;
    let lenient = broker
        .command(&["topic", "delete", "orders", "gone", "--if-exists"])
        .await;

    assert_eq!(
        (mixed.status.code(), out(&mixed)),
        (Some(1), "deleted orders\n".to_owned())
    );
    assert_eq!(
        err(&mixed),
        "warning: brokers 1,2 did not report how many records they delete\n\
         millrace: gone: UNKNOWN_TOPIC_OR_PARTITION: the topic or partition does not exist; `millrace \
         topic list` lists the topics\n"
    );
    assert_eq!(
        (lenient.status.code(), out(&lenient)),
        (Some(0), "no such topic: gone\ndeleted orders\n".to_owned())
    );
    assert_eq!(broker.requests()[0], "DeleteTopics gone orders");
}

#[tokio::test]
async fn key_without_effect_is_stored_with_a_warning() {
    const APIS: &[ApiKey] = &[
        ApiKey::ApiVersions,
        ApiKey::Metadata,
        ApiKey::DescribeConfigs,
        ApiKey::IncrementalAlterConfigs,
    ];
    let broker = FakeBroker::serving(APIS).await;
    let set = |topic: &'static str, pair: &'static str| {
        let broker = &broker;
        async move { broker.command(&["config", "set", topic, pair]).await }
    };

    let idle = set("topic:ours", "preallocate=true").await;
    assert!(idle.status.success(), "{idle:?}");
    assert_eq!(
        err(&idle).trim(),
        "warning: preallocate is stored, but has no effect in this cluster"
    );
    let acted_on = set("topic:theirs", "preallocate=true").await;
    assert!(
        acted_on.status.success() && err(&acted_on).is_empty(),
        "{acted_on:?}"
    );
    let served = set("topic:ours", "max.message.bytes=1000").await;
    assert!(served.status.success() && err(&served).is_empty(), "{served:?}");
}

#[tokio::test]
async fn topics_are_listed() {
    let broker = FakeBroker::serving(TOPICS).await;
    let listed = broker.command(&["topic", "list"]).await;
    let lines: Vec<String> = out(&listed).lines().map(str::to_owned).collect();
    assert_eq!(
        lines[0].split_whitespace().collect::<Vec<_>>(),
        ["topic", "partitions", "replicas", "id", "size"]
    );
    assert_eq!(
        lines[1].split_whitespace().take(3).collect::<Vec<_>>(),
        ["orders", "2", "2"]
    );
}

#[tokio::test]
async fn topic_describe_follows_pagination() {
    let broker = FakeBroker::serving(&[ApiKey::ApiVersions, ApiKey::DescribeTopicPartitions]).await;
    let described = broker.command(&["topic", "describe", "orders", "--json"]).await;
    let topics = json(&described);
    assert_eq!(topics.as_array().unwrap().len(), 1);
    assert_eq!(topics[0]["partitions"].as_array().unwrap().len(), 2);
    assert_eq!(
        topics[0]["overrides"],
        serde_json::Value::Null,
        "this broker serves no DescribeConfigs"
    );
    assert_eq!(
        broker.requests(),
        [
            "DescribeTopicPartitions from None",
            "DescribeTopicPartitions from Some(1)"
        ]
    );
}

#[tokio::test]
async fn topic_describe_falls_back_to_metadata() {
    let broker = FakeBroker::serving(TOPICS).await;
    let described = broker.command(&["topic", "describe", "orders"]).await;
    assert_eq!(described.status.code(), Some(0), "{}", err(&described));
    assert!(out(&described).contains("1          none"), "{}", out(&described));
}

#[tokio::test]
async fn status_reports_what_it_could_not_query() {
    let broker = FakeBroker::serving(&[ApiKey::ApiVersions, ApiKey::DescribeCluster, ApiKey::Metadata]).await;

    let output = broker.command(&["status"]).await;
    let checked = broker.command(&["status", "--check", "--json"]).await;

    assert_eq!(output.status.code(), Some(0), "{}", err(&output));
    let text = out(&output);
    for part in [
        "cluster c1",
        "quorum: unknown",
        "fenced",
        "without a leader 1",
        "under min.insync.replicas unknown",
        "orders-1 has no leader, because the election has not taken place yet [partition-leaderless]",
    ] {
        assert!(text.contains(part), "{part} in {text}");
    }
    assert_eq!(checked.status.code(), Some(1));
    assert_eq!(json(&checked)["partitions"]["leaderless"][0]["partition"], 1);
    assert_eq!(
        json(&checked)["partitions"]["under_min_in_sync"],
        serde_json::Value::Null
    );
    assert!(
        err(&checked).contains("orders-1 has no leader"),
        "{}",
        err(&checked)
    );
}

#[tokio::test]
async fn status_discovers_the_controllers_through_a_broker() {
    let apis = &[
        ApiKey::ApiVersions,
        ApiKey::DescribeCluster,
        ApiKey::Metadata,
        ApiKey::DescribeConfigs,
    ];
    let broker = FakeBroker::serving(apis).await;
    let output = broker.command(&["status"]).await;
    let text = out(&output);
    for part in [
        "quorum: no controller answers",
        "127.0.0.1:1",
        "not responding: ",
        "under min.insync.replicas 2",
    ] {
        assert!(text.contains(part), "{part} in {text}");
    }
}

/// A broker with a full disk still serves reads, so no other check detects the problem.
#[tokio::test]
async fn status_check_reports_full_and_offline_log_directories() {
    let apis = &[
        ApiKey::ApiVersions,
        ApiKey::DescribeCluster,
        ApiKey::DescribeLogDirs,
    ];
    let broker = FakeBroker::serving(apis).await;

    let checked = broker.command(&["status", "--check", "--json"]).await;

    assert_eq!(checked.status.code(), Some(1));
    assert_eq!(json(&checked)["log_dirs"][1]["usable_bytes"], 10_u64 << 30);
    let reason = err(&checked);
    for part in [
        "broker 1: the disk of /full is full: 4.0 KiB of 20.0 GiB free",
        "broker 1: /dead is offline: KAFKA_STORAGE_ERROR",
    ] {
        assert!(reason.contains(part), "{part} in {reason}");
    }
    assert!(
        !reason.contains("/roomy") && !reason.contains("the log directories of"),
        "{reason}"
    );
}

/// Without a quorum the broker cannot describe it, but the rest of the status must still be shown.
#[tokio::test]
async fn status_without_a_quorum_shows_what_the_broker_knows() {
    let apis = &[
        ApiKey::ApiVersions,
        ApiKey::DescribeCluster,
        ApiKey::DescribeQuorum,
        ApiKey::Metadata,
        ApiKey::DescribeConfigs,
    ];
    let broker = FakeBroker::serving(apis).await;

    let output = broker.command(&["status"]).await;
    let checked = broker.command(&["status", "--check"]).await;

    assert_eq!(output.status.code(), Some(0), "{}", err(&output));
    let text = out(&output);
    for part in [
        "cluster c1",
        "quorum: no controller answers",
        "brokers: 2",
        "partitions: 2",
        "unknown: the quorum: ",
    ] {
        assert!(text.contains(part), "{part} in {text}");
    }
    assert_eq!(checked.status.code(), Some(1));
    assert!(err(&checked).contains("the quorum: "), "{}", err(&checked));
}

/// Returns an address that refuses connections, and the socket that keeps other tests from listening on it.
fn refusing_address() -> (TcpSocket, String) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let address = socket.local_addr().unwrap().to_string();
    (socket, address)
}

#[tokio::test]
async fn status_without_brokers_or_controllers_fails_and_lists_the_addresses_tried() {
    let (_socket, gone) = refusing_address();
    let output = Command::new(env!("CARGO_BIN_EXE_millrace"))
        .args(["status", "--bootstrap", &gone, "--controllers", &gone])
        .env_clear()
        .output()
        .await
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    let text = out(&output);
    for part in [
        "quorum: no controller answers",
        "not responding: ",
        "brokers: unknown",
        "partitions: unknown",
    ] {
        assert!(text.contains(part), "{part} in {text}");
    }
}

/// A paused process still accepts connections, but never responds. Waiting for the timeout of each address in turn would
/// take longer than the test allows.
#[tokio::test]
async fn unresponsive_bootstrap_broker_is_skipped() {
    let silent: Vec<_> = (0..13)
        .map(|_| std::net::TcpListener::bind("127.0.0.1:0").unwrap())
        .collect();
    let broker = FakeBroker::serving(TOPICS).await;
    let mut addresses: Vec<String> = silent
        .iter()
        .map(|listener| listener.local_addr().unwrap().to_string())
        .collect();
    addresses.push(broker.address.clone());

    let listed = Command::new(env!("CARGO_BIN_EXE_millrace"))
        .args(["topic", "list", "--bootstrap", &addresses.join(",")])
        .env_clear()
        .output();
    let listed = timeout(Duration::from_secs(60), listed).await;

    assert_eq!(listed.unwrap().unwrap().status.code(), Some(0));
}

#[tokio::test]
async fn unsupported_api_is_reported() {
    let broker = FakeBroker::serving(&[ApiKey::ApiVersions, ApiKey::Heartbeat]).await;
    let refused = broker.command(&["topic", "create", "orders"]).await;
    assert_eq!(refused.status.code(), Some(1));
    let line = format!(
        "millrace: {} does not support any version of CreateTopics that this command can use\n",
        broker.address
    );
    assert_eq!(err(&refused), line);
}

#[tokio::test]
async fn connection_failure_names_every_address() {
    let (_socket, gone) = refusing_address();
    let output = Command::new(env!("CARGO_BIN_EXE_millrace"))
        .args(["topic", "list", "--bootstrap", &gone])
        .env_clear()
        .output()
        .await
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(
        err(&output).starts_with(&format!("millrace: no broker responds: {gone}: ")),
        "{}",
        err(&output)
    );
}

#[tokio::test]
async fn keys_output_matches_the_reference_page() {
    let output = Command::new(env!("CARGO_BIN_EXE_millrace"))
        .arg("keys")
        .output()
        .await
        .unwrap();
    assert_eq!(
        out(&output),
        include_str!("../../../../docs/reference/configuration.md")
    );
}

#[tokio::test]
async fn each_shell_gets_its_completion() {
    for (shell, part) in [
        ("bash", "complete -F"),
        ("zsh", "#compdef millrace"),
        ("fish", "complete -c millrace"),
    ] {
        let output = Command::new(env!("CARGO_BIN_EXE_millrace"))
            .args(["completion", shell])
            .output()
            .await
            .unwrap();
        assert!(out(&output).contains(part), "{shell}: {}", out(&output));
        assert!(out(&output).contains("consume"), "{shell}");
    }
}

#[tokio::test]
async fn log_dump_reports_a_corrupt_segment_and_exits_with_1() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("00000000000000000000.log");
    let mut builder = wire::batch::BatchBuilder::new(wire::codec::Codec::Zstd);
    builder.append(1000, Some(b"k"), Some(b"v"), &[]);
    let mut bytes = builder.build().to_vec();
    std::fs::write(&path, &bytes).unwrap();
    let dump = |json: bool| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_millrace"));
        command
            .args(["log", "dump", "--detail", "contents"])
            .arg(&path)
            .args(json.then_some("--json"));
        async move { command.output().await.unwrap() }
    };

    let sound = dump(true).await;
    assert_eq!(sound.status.code(), Some(0), "{}", err(&sound));
    assert_eq!(
        (&json(&sound)["codec"], &json(&sound)["records"][0]["value"]),
        (&"zstd".into(), &"v".into())
    );

    let last = bytes.len() - 1;
    bytes[last] ^= 1;
    bytes.extend(b"torn");
    std::fs::write(&path, &bytes).unwrap();
    let damaged = dump(false).await;
    assert_eq!(damaged.status.code(), Some(1));
    assert!(out(&damaged).contains("isvalid: false"), "{}", out(&damaged));
    assert!(
        err(&damaged).contains("damaged batches: 1 of 1"),
        "{}",
        err(&damaged)
    );
    assert!(
        err(&damaged).contains("trailing data that is not a batch: 4 bytes"),
        "{}",
        err(&damaged)
    );
}

/// No command may complain about the broken pipe, panic, or keep running without a reader.
#[tokio::test]
async fn closed_stdout_exits_quietly_with_141() {
    let apis = &[ApiKey::ApiVersions, ApiKey::DescribeCluster, ApiKey::Metadata];
    let broker = FakeBroker::serving(apis).await;
    let dir = tempfile::tempdir().unwrap();
    let segment = dir.path().join("00000000000000000000.log");
    let mut builder = wire::batch::BatchBuilder::new(wire::codec::Codec::None);
    builder.append(1000, Some(b"k"), Some(b"v"), &[]);
    std::fs::write(&segment, builder.build()).unwrap();
    let segment = segment.to_str().unwrap();

    for line in [
        &["log", "dump", segment][..],
        &["log", "dump", segment, "--json"],
        &["topic", "list"],
        &["topic", "list", "--json"],
        &["status"],
        &["status", "--watch"],
        &["status", "--watch", "--json"],
        &["keys"],
        &["keys", "--json"],
        &["completion", "bash"],
    ] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let output = run_with_stdout(&broker, line, writer.into()).await;
        assert_eq!(
            (output.status.code(), err(&output).as_str()),
            (Some(141), ""),
            "{line:?}"
        );
    }
}

/// Exit code 0 would hide that the output was lost.
#[tokio::test]
async fn stdout_write_error_fails_the_command() {
    let broker = FakeBroker::serving(TOPICS).await;
    for line in [&["keys"][..], &["topic", "list"]] {
        let full = std::fs::OpenOptions::new().write(true).open("/dev/full").unwrap();
        let output = run_with_stdout(&broker, line, full.into()).await;
        assert_eq!(output.status.code(), Some(1), "{line:?}");
        let reason = err(&output);
        assert!(
            reason.starts_with("millrace: standard output: "),
            "{line:?}: {reason}"
        );
    }
}

/// Runs a command with `response` as its standard output.
async fn run_with_stdout(broker: &FakeBroker, line: &[&str], stdout: Stdio) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_millrace"));
    let child = command
        .args(line)
        .env_clear()
        .env("MILLRACE_BOOTSTRAP", &broker.address)
        .stdout(stdout)
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let exited = timeout(Duration::from_secs(20), child.wait_with_output()).await;
    exited.unwrap_or_else(|_| panic!("{line:?} goes on")).unwrap()
}

#[tokio::test]
async fn log_dump_rejects_files_that_are_not_segments() {
    let dir = tempfile::tempdir().unwrap();
    for name in ["00000000000000000000.index", "db"] {
        let path = dir.path().join(name);
        std::fs::write(&path, b"").unwrap();
        let output = Command::new(env!("CARGO_BIN_EXE_millrace"))
            .args(["log", "dump"])
            .arg(&path)
            .output()
            .await
            .unwrap();
        assert_eq!(output.status.code(), Some(2), "{}", err(&output));
        assert_eq!(out(&output), "");
        assert!(
            err(&output).contains(&format!("{name}: not a segment")),
            "{}",
            err(&output)
        );
        assert!(err(&output).contains("end in .log"), "{}", err(&output));
    }
}

/// A single broker with the default replication factor can never create its offsets topic, and the consumer must say
/// so.
#[tokio::test]
async fn consumer_waiting_for_a_coordinator_prints_the_likely_cause() {
    let broker = FakeBroker::serving(&[ApiKey::ApiVersions, ApiKey::Metadata, ApiKey::FindCoordinator]).await;
    let mut reader = Command::new(env!("CARGO_BIN_EXE_millrace"))
        .args([
            "consume",
            "orders",
            "--group",
            "g",
            "--bootstrap",
            &broker.address,
        ])
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut stderr_text = BufReader::new(reader.stderr.take().unwrap()).lines();
    let line = stderr_text.next_line().await.unwrap().unwrap();
    assert!(line.contains("no coordinator for g yet"), "{line}");
    assert!(line.contains("offsets.topic.replication.factor"), "{line}");
}

/// A new cluster first responds with COORDINATOR_LOAD_IN_PROGRESS.
#[tokio::test]
async fn loading_coordinator_is_retried() {
    let apis = &[
        ApiKey::ApiVersions,
        ApiKey::FindCoordinator,
        ApiKey::DescribeGroups,
    ];
    let broker = FakeBroker::serving(apis).await;
    let described = broker.command(&["group", "describe", "nope"]).await;
    assert_eq!(described.status.code(), Some(1));
    let line = "millrace: nope: GROUP_ID_NOT_FOUND: there is no such group; `millrace group list` lists the \
     groups\n";
    assert_eq!(err(&described), line);
    assert_eq!(broker.requests(), ["DescribeGroups ", "DescribeGroups "]);
}

/// The timeout must also cover the waits before the first fetch, which can take half a minute: finding the coordinator,
/// or a leader for the offset lookup.
#[tokio::test]
async fn consume_timeout_covers_coordinator_and_leader_waits() {
    let apis = &[
        ApiKey::ApiVersions,
        ApiKey::Metadata,
        ApiKey::FindCoordinator,
        ApiKey::ListOffsets,
    ];
    let broker = FakeBroker::serving(apis).await;
    let read = |more: &'static [&'static str]| {
        let line = [&["consume", "orders", "--timeout", "3"], more].concat();
        let broker = &broker;
        async move {
            let exited = timeout(Duration::from_secs(20), broker.command(&line)).await;
            let output =
                exited.expect("it exits long before the wait for a coordinator or a leader times out");
            (output.status.code(), err(&output))
        }
    };

    let in_group = read(&["--group", "g"]).await;
    // Partition 1 has no leader.
    let alone = read(&["--from-beginning", "--partition", "1"]).await;

    let expected = |reason: &str| {
        let text = format!("millrace: no record received for 3 s; 0 records read; last status: {reason}\n");
        (Some(1), text)
    };
    let joining = "joining g: a new group waits group.initial.rebalance.delay.ms (3 s by default) for more members; \
     an existing group waits until its members have rejoined";
    assert_eq!(in_group, expected(joining));
    assert_eq!(
        alone,
        expected("orders-1 has no leader; run `millrace explain partition orders-1` for the cause")
    );
}

/// The consumer must neither give up nor wait silently, with or without an explicit offset.
#[tokio::test]
async fn consumer_reports_a_leaderless_partition_and_waits() {
    let apis = &[ApiKey::ApiVersions, ApiKey::Metadata, ApiKey::ListOffsets];
    let broker = FakeBroker::serving(apis).await;
    for start in [&["--from-beginning", "--exit-at-end"][..], &["--offset", "7"]] {
        let mut reader = Command::new(env!("CARGO_BIN_EXE_millrace"))
            .args(["consume", "orders", "--partition", "1"])
            .args(["--bootstrap", &broker.address])
            .args(start)
            .env_clear()
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let mut stderr_text = BufReader::new(reader.stderr.take().unwrap()).lines();
        let line = stderr_text.next_line().await.unwrap().unwrap();
        assert_eq!(
            line,
            "waiting: orders-1 has no leader; run `millrace explain partition orders-1` for the cause"
        );
        assert_eq!(reader.try_wait().unwrap(), None, "it waits");
    }
}

#[tokio::test]
async fn up_starts_nothing_without_the_node_binaries() {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let alone = dir.path().join("millrace");
    std::fs::hard_link(env!("CARGO_BIN_EXE_millrace"), &alone).unwrap();
    let cluster_dir = dir.path().join("cluster");
    let output = Command::new(&alone)
        .args(["up", "--dir"])
        .arg(&cluster_dir)
        .output()
        .await
        .unwrap();
    assert_eq!(output.status.code(), Some(2), "{}", err(&output));
    assert!(
        err(&output).contains("millrace-controller: missing"),
        "{}",
        err(&output)
    );
    assert!(!cluster_dir.exists(), "a mistake leaves nothing behind");
}

/// "Connection reset by peer" alone does not tell the user that the address is a controller's.
#[tokio::test]
async fn immediate_disconnect_hints_at_a_controller_address() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move { drop(listener.accept().await.unwrap()) });
    let output = Command::new(env!("CARGO_BIN_EXE_millrace"))
        .args(["topic", "list", "--bootstrap", &address])
        .env_clear()
        .output()
        .await
        .unwrap();
    assert_eq!(output.status.code(), Some(1));
    let reason = err(&output);
    assert!(
        reason.contains("this may be the address of a controller"),
        "{reason}"
    );
}

/// Otherwise the first bytes are read as a length, and the error is about a frame of 1213486160 bytes.
#[tokio::test]
async fn http_and_tls_servers_are_recognized_by_their_first_bytes() {
    for (greeting, part) in [
        (&b"HTTP/1.1 400 Bad Request\r\n\r\n"[..], "the server speaks HTTP"),
        (&[0x15, 0x03, 0x03, 0, 2, 2, 10][..], "the listener requires TLS"),
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.write_all(greeting).await.unwrap();
            // Read to the end, so that closing does not reset the connection and discard the greeting.
            let _ = stream.read_to_end(&mut Vec::new()).await;
        });
        let output = Command::new(env!("CARGO_BIN_EXE_millrace"))
            .args(["topic", "list", "--bootstrap", &address])
            .env_clear()
            .output()
            .await
            .unwrap();
        assert_eq!(output.status.code(), Some(1));
        assert!(err(&output).contains(part), "{}", err(&output));
    }
}

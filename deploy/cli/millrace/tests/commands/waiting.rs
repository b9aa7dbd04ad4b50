//! Tests of the progress messages while a command waits, and of its timeout errors.

use std::process::Stdio;

use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStderr, ChildStdout, Command};
use wire::ApiKey;

use crate::fake_broker::FakeBroker;
use crate::{err, out};

/// A running command, with its standard output and standard error as lines.
struct Running {
    child: Child,
    stdout: Lines<BufReader<ChildStdout>>,
    stderr: Lines<BufReader<ChildStderr>>,
}

impl Running {
    fn spawn(broker: &FakeBroker, line: &[&str]) -> Self {
        let mut child = Command::new(env!("CARGO_BIN_EXE_millrace"))
            .args(line)
            .args(["--bootstrap", &broker.address])
            .env_clear()
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        Self {
            stdout: BufReader::new(child.stdout.take().unwrap()).lines(),
            stderr: BufReader::new(child.stderr.take().unwrap()).lines(),
            child,
        }
    }

    async fn stderr(&mut self) -> String {
        self.stderr.next_line().await.unwrap().unwrap()
    }
}

/// The member must not retry silently.
#[tokio::test]
async fn member_that_cannot_join_names_the_unavailable_partition_and_keeps_waiting() {
    const APIS: &[ApiKey] = &[
        ApiKey::ApiVersions,
        ApiKey::Metadata,
        ApiKey::DescribeConfigs,
        ApiKey::FindCoordinator,
        ApiKey::JoinGroup,
    ];
    let broker = FakeBroker::serving(APIS).await;
    let mut member = Running::spawn(&broker, &["consume", "orders", "--group", "g"]);

    assert_eq!(
        member.stderr().await,
        "waiting: joining g: COORDINATOR_NOT_AVAILABLE: __consumer_offsets-0 rejects writes: 1 replica \
         in sync (2), min.insync.replicas is 2; bring back broker 1; run `millrace status` for details"
    );
    assert_eq!(member.child.try_wait().unwrap(), None, "it waits");
}

/// The error must say what prevented the join, not only that the member was joining.
#[tokio::test]
async fn member_that_times_out_reports_why_it_could_not_join() {
    const APIS: &[ApiKey] = &[
        ApiKey::ApiVersions,
        ApiKey::Metadata,
        ApiKey::DescribeConfigs,
        ApiKey::FindCoordinator,
        ApiKey::JoinGroup,
    ];
    let broker = FakeBroker::serving(APIS).await;
    let line = ["consume", "orders", "--group", "g", "--timeout", "5"];
    let output = broker.command(&line).await;
    assert_eq!(output.status.code(), Some(1));
    let stderr_text = err(&output);
    let reason = stderr_text.lines().last().unwrap();
    assert!(
        reason.starts_with(
            "millrace: no record received for 5 s; 0 records read; last status: joining g: \
             COORDINATOR_NOT_AVAILABLE: "
        ),
        "{stderr_text}"
    );
    assert!(
        reason.contains("__consumer_offsets-0 rejects writes: 1 replica in sync (2)"),
        "{stderr_text}"
    );
}

/// One leaderless partition must not block the others.
#[tokio::test]
async fn consumer_reads_led_partitions_and_reports_leaderless_ones() {
    const APIS: &[ApiKey] = &[
        ApiKey::ApiVersions,
        ApiKey::Metadata,
        ApiKey::ListOffsets,
        ApiKey::Fetch,
    ];
    let broker = FakeBroker::serving(APIS).await;
    let line = ["consume", "orders", "--from-beginning", "--exit-at-end"];
    let mut reader = Running::spawn(&broker, &line);

    assert_eq!(reader.stdout.next_line().await.unwrap().unwrap(), "v");
    assert_eq!(
        reader.stderr().await,
        "waiting: orders-1 has no leader; run `millrace explain partition orders-1` for the cause"
    );
    assert_eq!(reader.child.try_wait().unwrap(), None, "it waits");

    let led = [
        "consume",
        "orders",
        "--partition",
        "0",
        "--from-beginning",
        "--exit-at-end",
    ];
    let led = broker.command(&led).await;
    assert_eq!((led.status.code(), out(&led)), (Some(0), "v\n".to_owned()));
}

/// A fetch that keeps failing must not be retried silently.
#[tokio::test]
async fn consumer_reports_a_persistent_fetch_error() {
    const APIS: &[ApiKey] = &[ApiKey::ApiVersions, ApiKey::Metadata, ApiKey::Fetch];
    let broker = FakeBroker::serving(APIS).await;
    let line = ["consume", "orders", "--partition", "0", "--offset", "7"];
    let mut reader = Running::spawn(&broker, &line);
    assert_eq!(
        reader.stderr().await,
        "waiting: orders-0: KAFKA_STORAGE_ERROR; run `millrace status` for details"
    );
    assert_eq!(reader.child.try_wait().unwrap(), None, "it waits");
}

/// Without controllers, the command must not be silent until its timeout.
#[tokio::test]
async fn slow_request_is_reported_with_what_it_waits_for() {
    let broker = FakeBroker::serving(&[ApiKey::ApiVersions, ApiKey::CreateTopics]).await;
    let mut command = Running::spawn(&broker, &["topic", "create", "stuck"]);
    assert_eq!(
        command.stderr().await,
        format!(
            "waiting: {} has not answered CreateTopics yet; this request needs an active controller: \
             run `millrace status` to check that there is one",
            broker.address
        )
    );
    assert_eq!(command.child.try_wait().unwrap(), None, "it waits");
}

/// The broker's message must not replace the next step.
#[tokio::test]
async fn timed_out_change_reports_the_next_step() {
    let broker = FakeBroker::serving(&[ApiKey::ApiVersions, ApiKey::CreateTopics]).await;
    let late = broker.command(&["topic", "create", "late"]).await;
    assert_eq!(late.status.code(), Some(1));
    assert_eq!(
        err(&late),
        "millrace: late: REQUEST_TIMED_OUT: no controller took it; `millrace status` shows whether \
         controllers answer; the change may still be applied, even later, so check before you retry\n"
    );
}

/// NOT_ENOUGH_REPLICAS alone does not say which broker is missing.
#[tokio::test]
async fn produce_timeout_on_too_few_replicas_names_the_missing_broker() {
    const APIS: &[ApiKey] = &[
        ApiKey::ApiVersions,
        ApiKey::Metadata,
        ApiKey::DescribeConfigs,
        ApiKey::Produce,
    ];
    let broker = FakeBroker::serving(APIS).await;
    let line = [
        "produce",
        "orders",
        "--partition",
        "0",
        "--no-idempotence",
        "--timeout",
        "0",
    ];
    let mut producer = Command::new(env!("CARGO_BIN_EXE_millrace"));
    producer
        .args(line)
        .env_clear()
        .env("MILLRACE_BOOTSTRAP", &broker.address)
        .stdin(one_line());
    let output = producer.output().await.unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(
        err(&output),
        "millrace: records were not written within 0 s: orders-0: NOT_ENOUGH_REPLICAS: orders-0 rejects \
         writes: 1 replica in sync (2), min.insync.replicas is 2; broker 1 is up but not in the ISR yet; \
         run `millrace status` for details\n"
    );
}

/// The timeout must apply during an attempt, not only between attempts.
#[tokio::test]
async fn produce_times_out_when_the_leader_never_responds() {
    let broker = FakeBroker::serving(&[ApiKey::ApiVersions, ApiKey::Metadata, ApiKey::Produce]).await;
    let mut producer = Command::new(env!("CARGO_BIN_EXE_millrace"));
    producer
        .args("produce orders --partition 0 --acks 1 --timeout 5 --bootstrap".split(' '))
        .arg(&broker.address);
    let output = producer.env_clear().stdin(one_line()).output().await.unwrap();
    assert_eq!(output.status.code(), Some(1));
    let stderr_text = err(&output);
    assert!(
        stderr_text
            .contains("not written within 5 s: the leader of orders-0 has not responded and may still"),
        "{stderr_text}"
    );
}

/// A change that timed out may still be applied when the controllers return.
#[tokio::test]
async fn change_without_a_response_is_reported_as_indeterminate() {
    let broker = FakeBroker::serving(&[
        ApiKey::ApiVersions,
        ApiKey::Metadata,
        ApiKey::IncrementalAlterConfigs,
    ])
    .await;
    let stderr_text = err(&broker
        .command(&["config", "set", "topic:lost", "retention.ms=1"])
        .await);
    assert!(
        stderr_text.contains("did not respond") && stderr_text.contains("may still be applied"),
        "{stderr_text}"
    );
}

#[tokio::test]
async fn encode_error_is_not_retried_as_a_connection_failure() {
    let broker = FakeBroker::serving(&[ApiKey::ApiVersions, ApiKey::Metadata, ApiKey::FindCoordinator]).await;
    let stderr_text = err(&broker
        .command(&[
            "consume",
            "orders",
            "--timeout",
            "60",
            "--group",
            &"g".repeat(40_000),
        ])
        .await);
    assert!(
        stderr_text.starts_with("millrace: cannot encode the request: "),
        "{stderr_text:.200}"
    );
}

/// If the final commit used another connection, an older commit still in flight could move the offsets back.
#[tokio::test]
async fn commit_does_not_overtake_a_pending_commit() {
    use ApiKey::*;
    let broker = FakeBroker::serving(&[
        ApiVersions,
        Metadata,
        FindCoordinator,
        JoinGroup,
        SyncGroup,
        Heartbeat,
        OffsetFetch,
        OffsetCommit,
        Fetch,
    ])
    .await;
    let exited = broker
        .command(&[
            "consume",
            "orders",
            "--group",
            "g",
            "--offset",
            "0",
            "--timeout",
            "6",
        ])
        .await;
    assert!(err(&exited).contains("may not be committed"), "{exited:?}");
    assert_eq!(broker.requests(), ["OffsetCommit "]);
}

/// Returns a standard input with one line.
fn one_line() -> Stdio {
    let (reader, mut writer) = std::io::pipe().unwrap();
    std::io::Write::write_all(&mut writer, b"v\n").unwrap();
    reader.into()
}

/// A command that ran right after the creation of its topic failed if its broker had not applied the creation yet.
#[tokio::test]
async fn produce_and_consume_wait_for_a_new_topic_and_reject_a_missing_one() {
    for command in ["produce", "consume"] {
        let broker = FakeBroker::serving(&[ApiKey::ApiVersions, ApiKey::Metadata]).await;

        // The error about the partition shows that the command has found the topic.
        let late = broker.command(&[command, "late", "--partition", "9"]).await;
        let missing = broker.command(&[command, "missing"]).await;

        assert!(err(&late).contains("late has no partition 9"), "{}", err(&late));
        assert_eq!(missing.status.code(), Some(1));
        assert!(
            err(&missing).contains("missing: UNKNOWN_TOPIC_OR_PARTITION"),
            "{}",
            err(&missing)
        );
    }
}

/// The error said that no broker responds.
#[tokio::test]
async fn a_timeout_during_the_wait_for_a_topic_says_that_it_does_not_exist() {
    let run = async |command| {
        let broker = FakeBroker::serving(&[ApiKey::ApiVersions, ApiKey::Metadata]).await;
        err(&broker.command(&[command, "slow", "--timeout", "5"]).await)
    };

    let (produce, consume) = tokio::join!(run("produce"), run("consume"));

    assert!(produce.contains("the topic does not exist"), "{produce}");
    assert!(consume.contains("the topic slow does not exist"), "{consume}");
}

/// Regression: `bench compare` failed while Apache Kafka was still creating thousands of logs.
#[tokio::test]
async fn bench_waits_until_the_leaders_serve_its_new_topic() {
    const APIS: &[ApiKey] = &[
        ApiKey::ApiVersions,
        ApiKey::Metadata,
        ApiKey::CreateTopics,
        ApiKey::ListOffsets,
        ApiKey::Fetch,
    ];
    let broker = FakeBroker::serving(APIS).await;
    let mut bench = Running::spawn(&broker, &["bench", "--partitions", "1"]);

    let line = bench.stderr().await;
    assert!(line.starts_with("waiting: a leader is not ready: "), "{line}");
    assert_eq!(bench.child.try_wait().unwrap(), None, "it waits");
}

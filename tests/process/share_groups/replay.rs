//! `millrace replay`.
#![cfg(feature = "ci")]

use harness::cluster::Cluster;
use harness::session;

use super::fixture::{builder, join, run, start, wait_for};
use super::member::{ACCEPT, REJECT};

const NO_COPY: &str = r#""value":null"#;
const FORGED: &str = r#""value":"forged""#;

/// Starts a cluster in which the group `g` reads both partitions of `t`, and has the dead-letter topic `dlq`.
fn start_with_source() -> Cluster {
    let settings = builder(1).set("errors.deadletterqueue.topic.name.prefix", "dlq");
    let cluster = start(settings, "");
    run(&cluster, "topic create t --partitions 2");
    run(
        &cluster,
        "topic create dlq --partitions 1 --config errors.deadletterqueue.group.enable=true",
    );
    run(
        &cluster,
        "config set group:g errors.deadletterqueue.topic.name=dlq",
    );
    run(
        &cluster,
        "group reset-offsets g --share --topic t --to-earliest --execute",
    );
    cluster
}

/// Moves the log start offset of `t-0` to 10.
fn delete_originals(cluster: &Cluster) {
    session::run_with_input(cluster, "produce t -p 0", session::numbers(0..10)).success();
    run(cluster, "topic delete-records t --partition 0 --before end");
}

/// Appends a dead letter for `TOPIC:PARTITION:OFFSET:GROUP` to the topic `dlq`. `fields` are those of `--from-json`.
fn add_letter(cluster: &Cluster, source: &str, fields: &str) {
    let mut line = "produce dlq --from-json".to_owned();
    for (name, value) in ["topic", "partition", "offset", "group"]
        .iter()
        .zip(source.split(':'))
    {
        line += &format!(" -H __dlq.errors.{name}={value}");
    }
    if fields.contains("timestamp") {
        line += " --keep-timestamp";
    }
    session::run_with_input(cluster, &line, format!("{{{fields}}}")).success();
}

#[test]
fn rejected_records_are_read_from_their_source_and_delivered_again() {
    let cluster = start(
        builder(1).set("errors.deadletterqueue.auto.create.topics.enable", true),
        "errors.deadletterqueue.topic.name=dlq.jobs",
    );
    run(&cluster, "produce jobs -k k --value v -H trace=1");
    run(&cluster, "topic create retries --partitions 1");
    let mut member = join(&cluster, "a");
    member.wait_for_records().unwrap();
    member.fetch(&[(0..8, ACCEPT), (8..11, REJECT)]).unwrap();
    wait_for(&cluster, "group describe g", "lag 0");

    assert!(run(&cluster, "replay dlq.jobs --dry-run").starts_with("would write 3 records"));
    assert!(run(&cluster, "replay dlq.jobs --group g --offset end").starts_with("wrote no record"));
    session::run(&cluster, "replay dlq.jobs --group other").expect_exit(1, "no such share group");
    let first = run(&cluster, "replay dlq.jobs --until 1 --to retries");
    assert!(first.ends_with("--partition 0 --offset 1\n"), "{first}");
    let rest = run(&cluster, "replay dlq.jobs --group g --partition 0 --offset 1");
    assert!(rest.contains("all groups of jobs will see"), "{rest}");

    run(&cluster, "config set group:h share.auto.offset.reset=earliest");
    let read = run(
        &cluster,
        r"consume jobs retries --share-group h -n 14 --timeout 60 -f %t@%o:%k:%v:%h\n",
    );
    for line in ["retries@0::8:\n", "jobs@11::9:\n", "jobs@12:k:v:trace=1\n"] {
        assert!(read.contains(line), "{read}");
    }
    wait_for(&cluster, "group describe h", "lag 0");
}

#[test]
fn replay_writes_no_tombstone_or_wrong_record_and_continues_after_a_failure() {
    let cluster = start_with_source();
    delete_originals(&cluster);
    run(&cluster, "produce t -p 1 --value a -H h=1");
    run(&cluster, "produce t -p 1 -k k --tombstone");
    add_letter(&cluster, "t:1:0:g", r#""value":"a""#);
    add_letter(&cluster, "t:0:7:g", r#""value":"gone""#);
    add_letter(&cluster, "t:1:0:g", r#""value":"a""#);
    add_letter(&cluster, "t:0:7:g", &format!(r#""value":"{:300}""#, ""));
    add_letter(&cluster, "t:1:1:g", NO_COPY);
    add_letter(&cluster, "t:0:7:g", NO_COPY);
    add_letter(&cluster, "t:1:0:g", r#""value":null,"timestamp":5"#);
    add_letter(&cluster, "t", r#""value":"stray""#);
    add_letter(&cluster, "t:1:0:g", NO_COPY);
    run(&cluster, "config set topic:t max.message.bytes=200");

    session::run(&cluster, "replay dlq -p 1").expect_exit(1, "has no partition 1");
    session::run(&cluster, "replay dlq").expect_exit(1, "--partition 0 --offset 3\n");
    let rest = session::run(&cluster, "replay dlq -o 4").expect_exit(1, "t:1:1 is a tombstone");

    assert!(rest.contains("4 records of dlq cannot be replayed"), "{rest}");
    assert_eq!(run(&cluster, "consume t -p 0 -o 10 -e -f %v:%h;"), "gone:;");
    assert_eq!(
        run(&cluster, "consume t -p 1 -o 2 -e -f %v:%h;"),
        "a:h=1;a:h=1;a:h=1;"
    );
}

#[test]
fn only_a_copy_without_headers_is_reported_to_lack_them() {
    let cluster = start_with_source();
    delete_originals(&cluster);
    add_letter(
        &cluster,
        "t:0:7:g",
        r#""value":"whole","headers":[{"key":"h","value":"1"}]"#,
    );
    add_letter(&cluster, "t:0:8:g", r#""value":"bare""#);

    let output = run(&cluster, "replay dlq");

    assert!(
        output.contains("the headers of 1 record cannot be restored"),
        "{output}"
    );
    assert!(
        output.contains("no original confirms the contents of 2 records"),
        "{output}"
    );
    assert_eq!(
        run(&cluster, "consume t -p 0 -o 10 -e -f %v:%h;"),
        "whole:h=1;bare:;"
    );
}

#[test]
fn a_letter_is_not_written_to_a_topic_that_its_group_has_not_read() {
    let cluster = start_with_source();
    // The group `other` reads `jobs`, but has no dead-letter topic. The group `g` only subscribes to `jobs`.
    run(
        &cluster,
        "group reset-offsets other --share --topic jobs --to-earliest --execute",
    );
    let _subscriber = join(&cluster, "a");
    wait_for(&cluster, "group describe g", "jobs");
    run(&cluster, "topic delete-records jobs --before 5");
    for source in [
        "jobs:0:0:g",
        "jobs:0:0",
        "jobs:0:0:other",
        "jobs:0:0:missing",
        "jobs:0:0:",
        "t:2:0:g",
    ] {
        add_letter(&cluster, source, FORGED);
    }
    add_letter(&cluster, "jobs:0:9:g", NO_COPY);

    session::run(&cluster, "replay dlq").expect_exit(1, "7 records of dlq cannot be replayed");
    session::run(&cluster, "replay dlq --group g").expect_exit(1, "\"g\" has no offset in jobs-0");
    session::run(&cluster, "replay dlq --group missing").expect_exit(1, "has no offset in jobs-0");
    assert_eq!(run(&cluster, "consume jobs -o 5 -e -f %v"), "56789");

    // An operator who names the group vouches for it.
    assert!(run(&cluster, "replay dlq --group other").starts_with("wrote 1 record"));
}

#[test]
fn a_copy_that_the_source_contradicts_is_written_only_with_to() {
    let cluster = start_with_source();
    run(&cluster, "produce t -p 1 -k k --value real");
    add_letter(&cluster, "t:1:0:g", r#""key":"k","value":"forged""#);
    add_letter(&cluster, "t:1:0:g", r#""key":"forged","value":"real""#);
    add_letter(&cluster, "t:1:999:g", FORGED);
    add_letter(
        &cluster,
        "t:1:0:g",
        r#""value":"real","headers":[{"key":"h","value":"forged"}]"#,
    );
    let advice = "--partition 0 --offset 2 --until 3 --to t";

    session::run(&cluster, "replay dlq --group g").expect_exit(1, advice);
    assert_eq!(run(&cluster, "consume t -p 1 -o 1 -e -f %k:%v:%h;"), "k:real:;");

    run(&cluster, &format!("replay dlq {advice}"));
    assert_eq!(run(&cluster, "consume t -p 1 -o 2 -e -f %v"), "forged");
}

#[test]
fn to_does_not_pass_on_the_records_of_a_topic_that_the_group_has_not_read() {
    let cluster = start_with_source();
    run(&cluster, "produce jobs -k secret --value known -H h=secret");
    add_letter(&cluster, "jobs:0:10:g", NO_COPY);
    add_letter(&cluster, "jobs:0:10:g", r#""value":"known""#);

    session::run(&cluster, "replay dlq --to t").expect_exit(1, "has no offset in jobs-0");

    assert_eq!(run(&cluster, "consume t -o 0 -e -f %k:%v:%h;"), ":known:;");
}

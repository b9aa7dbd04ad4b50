//! `millrace replay`.

use tests::cluster::Cluster;
use tests::fixtures::session::{self, cluster_with_records};
use tests::fixtures::share_groups::{builder, join, run, start, wait_for};
use tests::share_member::{ACCEPT, REJECT};

/// Appends a dead letter for `TOPIC:PARTITION:OFFSET` to the topic `dlq`. `fields` are those of `--from-json`.
fn add_letter(cluster: &Cluster, source: &str, fields: &str) {
    let mut line = "produce dlq --from-json".to_owned();
    for (name, value) in ["topic", "partition", "offset"].iter().zip(source.split(':')) {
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
    const NO_COPY: &str = r#""value":null"#;
    let cluster = cluster_with_records(&[0, 0]);
    run(&cluster, "topic create dlq --partitions 1");
    run(&cluster, "produce t -p 1 --value a -H h=1");
    run(&cluster, "produce t -p 1 -k k --tombstone");
    add_letter(&cluster, "t:1:0", r#""value":"a""#);
    add_letter(&cluster, "t:0:7", r#""value":"gone""#);
    add_letter(&cluster, "t:1:0", r#""value":"replaced""#);
    add_letter(&cluster, "t:1:7", &format!(r#""value":"{:300}""#, ""));
    add_letter(&cluster, "t:1:1", NO_COPY);
    add_letter(&cluster, "t:0:7", NO_COPY);
    add_letter(&cluster, "t:1:0", r#""value":null,"timestamp":5"#);
    add_letter(&cluster, "t", r#""value":"stray""#);
    add_letter(&cluster, "t:1:0", NO_COPY);
    run(&cluster, "config set topic:t max.message.bytes=200");

    session::run(&cluster, "replay dlq -p 1").expect_exit(1, "has no partition 1");
    session::run(&cluster, "replay dlq").expect_exit(1, "--partition 0 --offset 3\n");
    let rest = session::run(&cluster, "replay dlq -o 4").expect_exit(1, "t:1:1 is a tombstone");

    assert!(rest.contains("4 records of dlq cannot be replayed"), "{rest}");
    assert_eq!(run(&cluster, "consume t -p 0 -o 0 -e -f %v:%h;"), "gone:;");
    assert_eq!(
        run(&cluster, "consume t -p 1 -o 2 -e -f %v:%h;"),
        "a:h=1;replaced:;a:h=1;"
    );
}

#[test]
fn only_a_copy_without_headers_is_reported_to_lack_them() {
    let cluster = cluster_with_records(&[0]);
    run(&cluster, "topic create dlq --partitions 1");
    add_letter(
        &cluster,
        "t:0:7",
        r#""value":"whole","headers":[{"key":"h","value":"1"}]"#,
    );
    add_letter(&cluster, "t:0:8", r#""value":"bare""#);

    let output = run(&cluster, "replay dlq");

    assert!(
        output.contains("the headers of 1 record cannot be restored"),
        "{output}"
    );
    assert_eq!(run(&cluster, "consume t -o 0 -e -f %v:%h;"), "whole:h=1;bare:;");
}

//! Dead-letter topics.
#![cfg(feature = "ci")]

use harness::cluster::{Cluster, broker};
use harness::queries;
use harness::raw::{Batch, NewTopic};

use super::fixture::{builder, join, run, start, wait_for};
use super::member::{ACCEPT, REJECT, RELEASE};

const TO_DEAD_LETTERS: &str = "errors.deadletterqueue.topic.name=dlq.jobs";

fn read_dead_letters(cluster: &Cluster, count: usize) -> String {
    run(
        cluster,
        &format!("consume dlq.jobs --from-beginning --max-messages {count} --timeout 30 --format %k%v|%h\\n"),
    )
}

#[test]
fn rejected_and_undeliverable_records_are_copied_to_an_auto_created_topic() {
    let config = format!(
        "{TO_DEAD_LETTERS} errors.deadletterqueue.copy.record.enable=true share.delivery.count.limit=2"
    );
    let cluster = start(
        builder(1).set("errors.deadletterqueue.auto.create.topics.enable", true),
        &config,
    );
    let mut member = join(&cluster, "a");
    member.wait_for_records().unwrap();

    assert_eq!(
        member
            .fetch(&[(0..3, ACCEPT), (3..4, REJECT), (4..9, ACCEPT), (9..10, RELEASE)])
            .unwrap(),
        [(9..10, 2)]
    );
    member.fetch(&[(9..10, RELEASE)]).unwrap();

    let letters = read_dead_letters(&cluster, 2);
    let expected = [
        [
            "3|",
            "__dlq.errors.offset=3",
            "__dlq.errors.delivery.count=1",
            "Offset rejected by client.",
        ],
        [
            "9|",
            "__dlq.errors.offset=9",
            "__dlq.errors.delivery.count=2",
            "exceeded the threshold.",
        ],
    ];
    for (letter, parts) in letters.lines().zip(expected) {
        assert!(
            parts
                .iter()
                .chain(&["__dlq.errors.topic=jobs", "__dlq.errors.group=g"])
                .all(|part| letter.contains(part)),
            "{letters}"
        );
    }
    wait_for(&cluster, "group describe g", "lag 0");
}

#[test]
fn a_record_that_is_too_large_for_the_dead_letter_topic_gets_a_letter_without_key_and_value() {
    let cluster = start(
        builder(1),
        &format!("{TO_DEAD_LETTERS} errors.deadletterqueue.copy.record.enable=true"),
    );
    let topic = NewTopic::new("dlq.jobs", 1, 1).with("errors.deadletterqueue.group.enable", "true");
    queries::create_topic(&cluster.bootstrap(), topic.with("max.message.bytes", "1000")).unwrap();
    let mut large = Batch::new(&[&[b'x'; 2_000]]);
    large.records[0].key = Some(b"key".to_vec());
    let mut leader = queries::leader(&cluster.bootstrap(), "jobs", 0).unwrap();
    assert_eq!(leader.produce("jobs", 0, -1, &large.bytes()).unwrap().error, 0);
    let mut member = join(&cluster, "a");
    member.wait_for_records().unwrap();

    member.fetch(&[(0..11, REJECT)]).unwrap();

    let letters = read_dead_letters(&cluster, 11);
    let values: Vec<_> = letters
        .lines()
        .filter_map(|line| Some(line.split_once('|')?.0))
        .collect();
    assert_eq!(values, ["0", "1", "2", "3", "4", "5", "6", "7", "8", "9", ""]);
}

#[test]
fn a_topic_that_is_not_enabled_or_lacks_the_prefix_gets_nothing_and_does_not_stall_the_group() {
    let cluster = start(builder(1), TO_DEAD_LETTERS);
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("dlq.jobs", 1, 1)).unwrap();
    let mut member = join(&cluster, "a");
    member.wait_for_records().unwrap();

    member.fetch(&[(0..5, REJECT)]).unwrap();
    wait_for(&cluster, "group describe g", "lag 5");
    run(
        &cluster,
        "config set topic:dlq.jobs errors.deadletterqueue.group.enable=true",
    );
    run(
        &cluster,
        "config set brokers errors.deadletterqueue.topic.name.prefix=dead.",
    );
    member.fetch(&[(5..9, REJECT)]).unwrap();
    wait_for(&cluster, "group describe g", "lag 1");
    run(
        &cluster,
        "config set brokers errors.deadletterqueue.topic.name.prefix=dlq",
    );
    member.fetch(&[(9..10, REJECT)]).unwrap();

    let letter = read_dead_letters(&cluster, 1);
    assert!(
        letter.starts_with('|') && letter.contains("__dlq.errors.offset=9"),
        "{letter}"
    );
    let log = cluster.log(broker(1)).unwrap();
    assert!(
        log.contains("needs errors.deadletterqueue.group.enable=true") && log.contains("must start with"),
        "{log}"
    );
}

#[test]
fn a_topic_that_cannot_be_created_does_not_stall_the_group() {
    let impossible = builder(1)
        .set("errors.deadletterqueue.auto.create.topics.enable", true)
        .set("default.replication.factor", 3);
    let cluster = start(impossible, TO_DEAD_LETTERS);
    let mut member = join(&cluster, "a");
    member.wait_for_records().unwrap();

    member.fetch(&[(0..10, REJECT)]).unwrap();

    wait_for(&cluster, "group describe g", "lag 0");
    let log = cluster.log(broker(1)).unwrap();
    assert!(log.contains("dlq.jobs"), "{log}");
}

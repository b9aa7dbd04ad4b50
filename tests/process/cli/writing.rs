//! Records that are too large, and leaders that hang or change.
#![cfg(feature = "ci")]

use harness::cluster::broker;
use harness::queries;
use harness::raw::{Batch, Connection, NewTopic};
use harness::session::{RunningCommand, brokers, numbers, run, run_with_input};

const NOT_LEADER: i16 = 6;
const OUT_OF_ORDER: i16 = 45;

#[test]
fn only_an_oversized_record_is_rejected_with_its_size_and_the_limit() {
    let cluster = brokers(1).start().unwrap();
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new("t", 1, 1).with("max.message.bytes", "1000"),
    )
    .unwrap();
    let small = numbers(0..5000);
    run_with_input(&cluster, "produce t --compression lz4", &small).success();
    let rejected = run_with_input(
        &cluster,
        "produce t",
        format!("{small}{}\nbehind\n", "x".repeat(2000)),
    );
    rejected.expect_exit(
        1,
        "MESSAGE_TOO_LARGE: line 5001 has 2000 bytes (2070 bytes as a batch), but max.message.bytes is 1000;",
    );
    assert_eq!(
        run(&cluster, "consume t --from-beginning --exit-at-end").success(),
        small.repeat(2)
    );
}

/// A connection times out after 40 s, later than both commands' timeouts.
#[test]
fn produce_and_consume_switch_from_a_hung_leader_to_the_new_one() {
    let mut cluster = brokers(2).start().unwrap();
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new("t", -1, -1).assigned(&[(0, &[1, 2])]),
    )
    .unwrap();
    let hanging = cluster.address(broker(1)).unwrap();
    let mut writer = RunningCommand::spawn(&hanging, "produce t --timeout 38");
    let mut reader = RunningCommand::spawn(
        &hanging,
        "consume t --from-beginning --max-messages 2 --timeout 38",
    );
    writer.write_stdin("first\n");
    assert_eq!(reader.lines(1), "first\n");
    cluster.pause(broker(1)).unwrap();
    writer.write_stdin("second\n");
    writer.finish().success();
    assert_eq!(reader.finish().success(), "second\n");
}

/// Regression: these batches got a sequence error, so librdkafka bumped its epoch and wrote duplicates.
#[test]
fn batches_pipelined_after_a_not_leader_error_get_the_same_error() {
    let mut cluster = brokers(2).start().unwrap();
    let next = cluster.address(broker(2)).unwrap();
    queries::create_topic(
        &cluster.bootstrap(),
        NewTopic::new("t", -1, -1).assigned(&[(0, &[1, 2])]),
    )
    .unwrap();
    let (id, epoch) = queries::producer_id(&next).unwrap();
    let send = |to: &mut Connection, sequence| {
        let batch = Batch::new(&[b"a", b"b"])
            .with_producer(id, epoch, sequence)
            .bytes();
        to.produce("t", 0, -1, &batch).unwrap().error
    };
    assert_eq!(send(&mut queries::leader(&next, "t", 0).unwrap(), 0), 0);
    let mut early = Connection::open(&next).unwrap();
    assert_eq!(send(&mut early, 2), NOT_LEADER);
    cluster.terminate(broker(1)).unwrap();
    queries::leader(&next, "t", 0).unwrap();

    let codes = [4, 6, 6, 2, 4, 6].map(|sequence| send(&mut early, sequence));
    assert_eq!(codes, [NOT_LEADER, NOT_LEADER, OUT_OF_ORDER, 0, 0, 0]);
}

/// Regression: librdkafka skipped a batch after a leader change, got a sequence error, and wrote duplicates.
#[test]
fn librdkafka_is_asked_to_retry_once_before_it_gets_a_sequence_error() {
    let cluster = brokers(1).start().unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("t", 1, 1)).unwrap();
    let codes = |software_name: &str, sequences: &[i32]| -> Vec<i16> {
        let (id, epoch) = queries::producer_id(&bootstrap).unwrap();
        let mut leader = queries::leader(&bootstrap, "t", 0).unwrap();
        leader.name_library(software_name).unwrap();
        let send = |sequence: &i32| {
            let batch = Batch::new(&[b"a"]).with_producer(id, epoch, *sequence).bytes();
            leader.produce("t", 0, -1, &batch).unwrap().error
        };
        sequences.iter().map(send).collect()
    };

    for name in ["librdkafka", "confluent-kafka-python"] {
        assert_eq!(
            codes(name, &[0, 2, 3, 1, 2, 3]),
            [0, NOT_LEADER, NOT_LEADER, 0, 0, 0]
        );
        assert_eq!(codes(name, &[0, 2, 2]), [0, NOT_LEADER, OUT_OF_ORDER]);
    }
    assert_eq!(codes("apache-kafka-java", &[0, 2]), [0, OUT_OF_ORDER]);
}

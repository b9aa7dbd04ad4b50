//! The errors of batches that follow a rejected one on the same connection.
#![cfg(feature = "ci")]

use harness::cluster::broker;
use harness::queries;
use harness::raw::{Batch, Connection, NewTopic};
use harness::session::brokers;

const NOT_LEADER: i16 = 6;
const OUT_OF_ORDER: i16 = 45;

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

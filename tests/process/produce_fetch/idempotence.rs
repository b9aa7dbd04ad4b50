//! The sequences of idempotent producers: batches that overtake, producers that return after their state has expired, and
//! sequences that a client uses twice.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::{Result, ensure};
use bytes::Bytes;
use harness::clients::millrace;
use harness::cluster::{Cluster, ClusterBuilder, broker};
use harness::error_codes::expect;
use harness::raw::batch::now_ms;
use harness::raw::{Batch, Connection, NewTopic, code};
use harness::{TIMEOUT, queries, wait};
use wire::ErrorCode;
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};

use super::fixture::{end_offset, topic_with_leader};

/// BC-063: an idempotent producer that is idle until its id expires. The cluster's `producer.id.expiration.ms` must
/// equal `expiration`.
pub fn idle_producer(cluster: &Cluster, expiration: Duration) -> Result<String> {
    let name = "bc-063";
    let mut leader = topic_with_leader(cluster, name, &[])?;
    let (id, epoch) = queries::producer_id(&cluster.address(cluster.brokers()[0])?)?;
    let from =
        |sequence: i32, values: &[&[u8]]| Batch::new(values).with_producer(id, epoch, sequence).bytes();
    let seven: [&[u8]; 7] = [b"0", b"1", b"2", b"3", b"4", b"5", b"6"];
    expect(
        "sequences 0 to 6",
        leader.produce(name, 0, -1, &from(0, &seven))?.error,
        &[code::NONE],
    )?;
    wait::sleep(expiration * 2 + Duration::from_secs(2));
    let eighth = from(7, &[b"7"]);
    let actual = leader.produce(name, 0, -1, &eighth)?;
    expect("sequence 7 after the pause", actual.error, &[code::NONE])?;
    let again = leader.produce(name, 0, -1, &eighth)?;
    expect(
        "its retry",
        again.error,
        &[code::NONE, code::DUPLICATE_SEQUENCE_NUMBER],
    )?;
    ensure!(end_offset(&mut leader, name)? == 8, "the retry was stored");
    Ok("accepted after the pause, its retry stored once".to_owned())
}

const TOPIC: &str = "orders";
const JAVA: Option<&str> = Some("apache-kafka-java");
const LIBRDKAFKA: Option<&str> = Some("librdkafka");
/// aiokafka names no library, and uses the same Produce version as the harness.
const UNNAMED: Option<&str> = None;

/// An idempotent producer with one connection.
struct Producer {
    id: i64,
    connection: Connection,
}

impl Producer {
    fn new(cluster: &Cluster, library: Option<&str>) -> Producer {
        let address = cluster.address(broker(1)).unwrap();
        let (id, _) = queries::producer_id(&address).unwrap();
        Producer::at(&address, id, library)
    }

    fn at(address: &str, id: i64, library: Option<&str>) -> Producer {
        let mut connection = Connection::open(address).unwrap();
        if let Some(name) = library {
            connection.name_library(name).unwrap();
        }
        Producer { id, connection }
    }

    fn send_bytes(&mut self, batch: &[u8]) -> i16 {
        self.connection.produce(TOPIC, 0, -1, batch).unwrap().error
    }

    fn send_batch(&mut self, sequence: i32, batch: Batch) -> i16 {
        self.send_bytes(&batch.with_producer(self.id, 0, sequence).bytes())
    }

    fn send(&mut self, sequence: i32) -> i16 {
        self.send_batch(sequence, Batch::new(&[b"a"]))
    }

    /// Sends one value to each of the first partitions in Produce v7, and returns their errors and offsets.
    fn send_as_kafkajs(&mut self, sequence: i32, values: &[&str]) -> Vec<(i16, i64)> {
        let partitions = (0..).zip(values).map(|(index, value)| {
            let batch = Batch::new(&[value.as_bytes()]).with_producer(self.id, 0, sequence);
            let records = Bytes::from(batch.bytes()).into();
            PartitionProduceData { index, records }
        });
        let request = ProduceRequest {
            acks: -1,
            timeout_ms: 30_000,
            topic_data: vec![TopicProduceData {
                name: TOPIC.to_owned(),
                partition_data: partitions.collect(),
                ..Default::default()
            }],
            ..Default::default()
        };
        let response = self.connection.call(7, &request).unwrap();
        let results = response.responses[0].partition_responses.iter();
        results
            .map(|result| (result.error_code.0, result.base_offset))
            .collect()
    }
}

fn start(builder: ClusterBuilder, topic: NewTopic) -> Cluster {
    let cluster = builder.start().unwrap();
    queries::create_topic(&cluster.bootstrap(), topic).unwrap();
    wait_for_leader(&cluster, 1);
    cluster
}

/// Waits until this broker serves the partition, and returns the number of its producers.
fn wait_for_leader(cluster: &Cluster, id: u32) -> usize {
    wait::until("the leader", TIMEOUT, || {
        let described = Connection::open(&cluster.address(broker(id))?)?.describe_producers((TOPIC, 0))?;
        anyhow::ensure!(!described.error_code.is_error(), "{described:?}");
        Ok(described.active_producers.len())
    })
    .unwrap()
}

/// Lets each producer write sequence 0 with an old timestamp, and waits until their state has expired.
fn write_and_expire(cluster: &Cluster, producers: &mut [Producer]) {
    let month_ago = now_ms() - 30 * 86_400_000;
    for producer in producers {
        let mut old = Batch::new(&[b"old"]);
        old.base_timestamp = month_ago;
        old.max_timestamp = month_ago;
        assert_eq!(producer.send_batch(0, old), code::NONE);
    }
    wait::until_equal("the expiry", TIMEOUT, 0, || Ok(wait_for_leader(cluster, 1))).unwrap();
}

fn expiring() -> ClusterBuilder {
    Cluster::builder().set("producer.id.expiration.check.interval.ms", 100)
}

#[test]
fn a_batch_does_not_overtake_one_that_was_rejected_before_its_topic_existed() {
    let cluster = Cluster::builder().start().unwrap();
    let mut producer = Producer::new(&cluster, JAVA);
    assert_eq!(producer.send(0), code::UNKNOWN_TOPIC_OR_PARTITION);
    queries::create_topic(&cluster.bootstrap(), NewTopic::new(TOPIC, 1, 1)).unwrap();
    wait_for_leader(&cluster, 1);

    assert_eq!(producer.send(1), code::NOT_LEADER_OR_FOLLOWER);

    assert_eq!([producer.send(0), producer.send(1)], [code::NONE; 2]);
}

#[test]
fn a_retry_does_not_overtake_a_batch_that_is_rejected_before_it_reaches_the_log() {
    let cluster = start(Cluster::builder(), NewTopic::new(TOPIC, 1, 1));
    let mut producer = Producer::new(&cluster, JAVA);
    assert_eq!(producer.send(8), code::NOT_LEADER_OR_FOLLOWER);
    let mut damaged = Batch::new(&[b"a"]).with_producer(producer.id, 0, 7).bytes();
    *damaged.last_mut().unwrap() ^= 1;
    assert_eq!(producer.send_bytes(&damaged), code::CORRUPT_MESSAGE);

    assert_ne!(producer.send(8), code::NONE);

    assert_eq!([producer.send(7), producer.send(8)], [code::NONE; 2]);
}

/// Regression: only one leader remembered 64 expired producers, and the others had to retry, which KafkaJS does not survive.
#[test]
fn expired_producers_continue_without_an_error_after_a_restart_and_a_leader_change() {
    let topic = NewTopic::new(TOPIC, 1, 2).assigned(&[(0, &[1, 2])]);
    let mut cluster = start(expiring().brokers(2).set("restart.lease.wait.ms", 0), topic);
    let mut producers: Vec<_> = (0..100).map(|_| Producer::new(&cluster, LIBRDKAFKA)).collect();
    write_and_expire(&cluster, &mut producers);
    cluster.restart(broker(2)).unwrap();
    queries::wait_for_full_isr(&cluster.bootstrap(), TOPIC, TIMEOUT).unwrap();
    cluster.terminate(broker(1)).unwrap();
    assert_eq!(wait_for_leader(&cluster, 2), 0);
    let address = cluster.address(broker(2)).unwrap();
    let (last, others) = producers.split_last().unwrap();

    let codes: Vec<i16> = others
        .iter()
        .map(|producer| Producer::at(&address, producer.id, LIBRDKAFKA).send(1))
        .collect();

    assert_eq!(codes, [code::NONE; 99]);
    let mut overtaking = Producer::at(&address, last.id, LIBRDKAFKA);
    let codes = [2, 1, 2].map(|sequence| overtaking.send(sequence));
    assert_eq!(codes, [code::NOT_LEADER_OR_FOLLOWER, code::NONE, code::NONE]);
}

#[test]
fn clients_that_do_not_pipeline_continue_without_an_error_in_a_recreated_topic() {
    let cluster = start(Cluster::builder(), NewTopic::new(TOPIC, 1, 1));
    let mut producers =
        [UNNAMED, Some("sarama"), Some("kgo")].map(|library| Producer::new(&cluster, library));
    assert_eq!(
        producers.each_mut().map(|producer| producer.send(0)),
        [code::NONE; 3]
    );
    millrace(&cluster.bootstrap(), "topic delete orders").unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new(TOPIC, 1, 1)).unwrap();
    assert_eq!(wait_for_leader(&cluster, 1), 0);

    assert_eq!(producers.map(|mut producer| producer.send(1)), [code::NONE; 3]);
}

/// Regression: the leader waited for a retry that never came, and aiokafka could not write for five minutes.
#[test]
fn a_first_batch_that_failed_for_good_does_not_hold_up_the_next() {
    let topic = NewTopic::new(TOPIC, 1, 1).with("max.message.bytes", "1000");
    let cluster = start(Cluster::builder(), topic);
    let large = [0; 2000];
    let mut from_the_future = Batch::new(&[b"a"]);
    from_the_future.base_timestamp += 86_400_000;
    let cases = [
        (JAVA, Batch::new(&[&large]), code::MESSAGE_TOO_LARGE),
        (JAVA, from_the_future, code::INVALID_TIMESTAMP),
        (UNNAMED, Batch::new(&[&large]), code::MESSAGE_TOO_LARGE),
        (UNNAMED, Batch::new(&[&large, &large]), code::MESSAGE_TOO_LARGE),
    ];
    for (library, batch, error) in cases {
        let mut producer = Producer::new(&cluster, library);
        let next = batch.count;
        assert_eq!(producer.send_batch(0, batch), error);

        assert_eq!(producer.send(next), code::NONE, "{library:?} after error {error}");
    }
}

#[test]
fn a_batch_does_not_overtake_the_parts_of_one_that_java_splits() {
    let topic = NewTopic::new(TOPIC, 1, 1).with("max.message.bytes", "1000");
    let cluster = start(Cluster::builder(), topic);
    let mut producer = Producer::new(&cluster, JAVA);
    let half = [0; 600];
    assert_eq!(
        producer.send_batch(0, Batch::new(&[&half, &half])),
        code::MESSAGE_TOO_LARGE
    );

    assert_eq!(producer.send(2), code::OUT_OF_ORDER_SEQUENCE_NUMBER);

    assert_eq!([0, 1, 2].map(|sequence| producer.send(sequence)), [code::NONE; 3]);
}

/// Regression: other records with the sequence of a recent batch were acknowledged, and not stored.
#[test]
fn a_reused_sequence_gets_the_error_after_which_clients_bump_their_epoch() {
    let cluster = start(Cluster::builder(), NewTopic::new(TOPIC, 1, 1));
    for library in [JAVA, LIBRDKAFKA, Some("sarama"), Some("kgo")] {
        let mut producer = Producer::new(&cluster, library);
        assert_eq!(producer.send(0), code::NONE);

        let error = producer.send_batch(0, Batch::new(&[b"other"]));

        assert_eq!(error, ErrorCode::UNKNOWN_PRODUCER_ID.0, "{library:?}");
        assert_eq!(producer.send(0), code::NONE);
    }
}

#[test]
fn kafkajs_waits_for_the_retry_of_the_batch_whose_sequence_it_reuses() {
    let cluster = start(Cluster::builder(), NewTopic::new(TOPIC, 1, 1));
    let mut producer = Producer::new(&cluster, UNNAMED);
    assert_eq!(producer.send_as_kafkajs(0, &["a"]), [(code::NONE, 0)]);

    assert_eq!(
        producer.send_as_kafkajs(0, &["b"]),
        [(code::NOT_LEADER_OR_FOLLOWER, -1)]
    );

    assert_eq!(producer.send_as_kafkajs(0, &["a"]), [(code::NONE, 0)]);
    assert_eq!(producer.send_as_kafkajs(1, &["b"]), [(code::NONE, 1)]);
}

/// KafkaJS may retry a keyless record in another partition, so that it keeps the sequence of the written batch for ever.
#[test]
fn kafkajs_continues_if_it_never_retries_the_batch_whose_sequence_it_reuses() {
    let cluster = start(Cluster::builder(), NewTopic::new(TOPIC, 1, 1));
    let mut producer = Producer::new(&cluster, UNNAMED);
    assert_eq!(producer.send_as_kafkajs(0, &["a"]), [(code::NONE, 0)]);

    wait::until_equal("the append", TIMEOUT, vec![(code::NONE, 1)], || {
        Ok(producer.send_as_kafkajs(0, &["b"]))
    })
    .unwrap();

    assert_eq!(producer.send_as_kafkajs(1, &["c"]), [(code::NONE, 2)]);
}

/// Regression: the error for one partition made KafkaJS reuse the sequence of the other, again and again.
#[test]
fn kafkajs_gets_no_error_for_a_reused_sequence_in_a_request_with_other_partitions() {
    let cluster = start(Cluster::builder(), NewTopic::new(TOPIC, 2, 1));
    let mut producer = Producer::new(&cluster, UNNAMED);
    assert_eq!(producer.send_as_kafkajs(0, &["a"]), [(code::NONE, 0)]);

    let results = producer.send_as_kafkajs(0, &["b", "c"]);

    assert_eq!(results, [(code::NONE, 1), (code::NONE, 0)]);
}

#[test]
fn records_under_a_reused_sequence_are_not_appended_below_the_minimum_isr() {
    let topic = NewTopic::new(TOPIC, 2, 2).assigned(&[(0, &[1, 2]), (1, &[1, 2])]);
    let builder = Cluster::builder().brokers(2).set("restart.lease.wait.ms", 0);
    let mut cluster = start(builder, topic.with("min.insync.replicas", "2"));
    let mut producer = Producer::new(&cluster, UNNAMED);
    assert_eq!(producer.send_as_kafkajs(0, &["a", "b"]), [(code::NONE, 0); 2]);
    cluster.terminate(broker(2)).unwrap();
    wait::until_equal("the smaller ISR", TIMEOUT, vec![1, 1], || {
        let partitions = queries::partitions(&cluster.address(broker(1))?, TOPIC)?;
        Ok(partitions.iter().map(|partition| partition.isr.len()).collect())
    })
    .unwrap();

    let results = producer.send_as_kafkajs(0, &["c", "d"]);

    assert_eq!(results, [(code::NOT_ENOUGH_REPLICAS, -1); 2]);
}

#[test]
fn idle_producer_can_continue_after_its_id_expires() {
    let expiration = Duration::from_secs(1);
    let cluster = Cluster::builder()
        .set("producer.id.expiration.ms", expiration.as_millis())
        .set("producer.id.expiration.check.interval.ms", 200)
        .start()
        .unwrap();
    idle_producer(&cluster, expiration).unwrap();
}

#[test]
fn an_idle_producer_is_removed_at_the_next_expiration_check() {
    let cluster = Cluster::builder()
        .set("producer.id.expiration.ms", 1)
        .set("producer.id.expiration.check.interval.ms", 200)
        .start()
        .unwrap();
    let bootstrap = cluster.bootstrap();
    queries::create_topic(&bootstrap, NewTopic::new("idle", 1, 1)).unwrap();
    let (id, epoch) = queries::producer_id(&bootstrap).unwrap();
    let mut leader = queries::leader(&bootstrap, "idle", 0).unwrap();
    let batch = Batch::new(&[b"0"]).with_producer(id, epoch, 0).bytes();

    assert_eq!(leader.produce("idle", 0, -1, &batch).unwrap().error, code::NONE);

    // With the default interval, the first check would come after ten minutes.
    wait::until_equal("the active producers", Duration::from_secs(60), 0, || {
        Ok(leader.describe_producers(("idle", 0))?.active_producers.len())
    })
    .unwrap();
}

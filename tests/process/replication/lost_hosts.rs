//! A broker's host is lost, so that the connections to it stay open and silent.
#![cfg(feature = "ci")]

use std::time::Duration;

use harness::cluster::{Cluster, broker};
use harness::load::transactional::{TxnProducer, TxnVersion};
use harness::raw::{NewTopic, RawResponse};
use harness::session::{RunningCommand, brokers, run};
use harness::{TIMEOUT, orders, queries, wait};
use wire::ErrorCode;
use wire::messages::ApiVersionsRequest;

use crate::{cli, mirrors, share_groups};

fn lose_and_replace_broker_1(cluster: &mut Cluster) {
    cluster.lose_host(broker(1)).unwrap();
    cluster.start_all().unwrap();
}

/// Regression: followers waited for their fetches to the lost process, and every write with acks=all waited with them.
#[test]
fn followers_fetch_from_a_leader_that_has_returned() {
    let builder = brokers(3)
        .partitionable()
        .set("replica.socket.timeout.ms", 3_600_000)
        .set("replica.lag.time.max.ms", 3_600_000);
    let mut cluster = builder.start().unwrap();
    cli::fixture::create_topic(&cluster, "t", &[1, 2, 3]);
    mirrors::fixture::write(&cluster, "t", 0..3);

    lose_and_replace_broker_1(&mut cluster);
    wait::until_equal("broker 1 leads again", TIMEOUT, 1, || {
        run(&cluster, "partition elect");
        Ok(queries::partitions(&cluster.bootstrap(), "t")?[0].leader)
    })
    .unwrap();

    run(&cluster, "produce t --value after --timeout 30").success();
}

/// The limit is below the timeout of a mirror's fetch.
#[test]
fn a_mirror_fetches_from_a_source_that_has_returned() {
    let mut source = mirrors::fixture::start_source(mirrors::fixture::builder(1).partitionable());
    let standby = mirrors::fixture::builder(1).start().unwrap();
    mirrors::fixture::create_mirror(&source, &standby, "");

    lose_and_replace_broker_1(&mut source);
    run(&source, "produce orders --value after").success();

    assert_eq!(
        run(&standby, "consume orders --offset 10 -n 1 --timeout 20").success(),
        "after\n"
    );
}

/// The consumer has a fetch in flight, and the producer's connection is idle. The limits are below the timeout of their requests.
#[test]
fn running_commands_use_a_broker_that_has_returned() {
    let mut cluster = brokers(1).partitionable().start().unwrap();
    queries::create_topic(&cluster.bootstrap(), NewTopic::new("t", 1, 1)).unwrap();
    let mut producer = RunningCommand::spawn(&cluster.bootstrap(), "produce t --timeout 30");
    let mut consumer = RunningCommand::spawn(
        &cluster.bootstrap(),
        "consume t --from-beginning -n 2 --timeout 30",
    );
    producer.write_stdin("before\n");
    assert_eq!(consumer.lines(1), "before\n");

    lose_and_replace_broker_1(&mut cluster);
    producer.write_stdin("after\n");

    producer.finish().success();
    assert_eq!(consumer.finish().success(), "after\n");
}

#[test]
fn a_share_consumer_leaves_a_leader_that_stays_lost() {
    let mut cluster = share_groups::fixture::start(share_groups::fixture::builder(3).partitionable(), "");
    let line = "consume jobs --share-group g -n 11 --timeout 30";
    let mut consumer = RunningCommand::spawn(&cluster.bootstrap(), line);
    consumer.lines(10);
    let leader = queries::partitions(&cluster.bootstrap(), "jobs").unwrap()[0].leader;

    cluster.lose_host(broker(leader.cast_unsigned())).unwrap();
    run(&cluster, "produce jobs --value after").success();

    consumer.finish().success();
}

/// librdkafka waits for a group coordinator that has left the metadata until one of its connections closes.
#[test]
fn a_silent_librdkafka_producer_is_disconnected_after_a_broker_was_fenced() {
    let (mut cluster, bootstrap) = orders::start_with_topic(orders::brokers(3)).unwrap();
    let producer = TxnProducer::start(&bootstrap, "copier", TxnVersion::First).unwrap();
    let add_offsets = |software_name: &str| {
        let mut coordinator = producer.coordinator().unwrap();
        let versions = ApiVersionsRequest {
            client_software_name: software_name.to_owned(),
            client_software_version: "2.16.0".to_owned(),
            ..Default::default()
        };
        coordinator.call(3, &versions).unwrap();
        assert_eq!(
            coordinator.add_offsets(&producer.identity, "g").unwrap(),
            ErrorCode::NONE
        );
        coordinator.set_timeout(Duration::from_secs(2)).unwrap();
        coordinator
    };
    let mut java = add_offsets("apache-kafka-java");
    let mut librdkafka = add_offsets("librdkafka");
    assert_eq!(librdkafka.receive().unwrap(), RawResponse::TimedOut);
    let coordinator = queries::partitions(&bootstrap, orders::TXN_STATE_TOPIC).unwrap()[0].leader;

    cluster
        .terminate(broker(coordinator.cast_unsigned() % 3 + 1))
        .unwrap();

    librdkafka.set_timeout(TIMEOUT).unwrap();
    assert_eq!(librdkafka.receive().unwrap(), RawResponse::Closed);
    let mut next = add_offsets("librdkafka");
    next.set_timeout(TIMEOUT).unwrap();
    assert_eq!(next.receive().unwrap(), RawResponse::Closed);
    assert_eq!(
        add_offsets("librdkafka").receive().unwrap(),
        RawResponse::TimedOut
    );
    assert_eq!(java.receive().unwrap(), RawResponse::TimedOut);
}

//! A store that is down, throttles, drops connections, refuses objects, or ignores conditional writes.
#![cfg(feature = "ci")]

use harness::cluster::broker;
use harness::diskless::{diskless_topic, kill_and_wipe};
use harness::orders::{ORDERS, brokers};
use harness::raw::{Connection, code};
use harness::session::wait_for_output;
use harness::tiered::partition::{OffsetSpec, wait_for_offset};
use harness::tiered::{Operation, StoreFault, TieredCluster};
use harness::tools::minio;
use harness::{TIMEOUT, needs, wait};
use wire::ErrorCode;

use super::fixture::{EVICTED, UNFLUSHED, leader, start_on, try_write, write};
use crate::tiered_storage::fixture::{fetch, offsets_of};
#[cfg(feature = "librdkafka")]
use crate::tiered_storage::reader::assert_reads;

#[test]
#[cfg(feature = "librdkafka")]
fn nothing_is_acknowledged_or_visible_in_an_outage_and_a_takeover_finishes_under_throttling() {
    needs!(Minio);
    let mut tiered = start_on(minio::bucket().unwrap(), brokers(2), UNFLUSHED);
    let proxy = tiered.bucket.proxy();
    write(&tiered.bootstrap, 0..10);

    proxy.inject(StoreFault::Disconnect, |_| true);
    assert_eq!(
        try_write(&mut leader(&tiered).1, 10),
        ErrorCode::REQUEST_TIMED_OUT
    );
    let cached = fetch(&tiered, "orders", 0).unwrap();
    assert_eq!((cached.high_watermark, offsets_of(&cached).len()), (10, 10));
    proxy.heal();
    write(&tiered.bootstrap, 10..50);

    // In AutoMQ, a 503 during the recovery of a WAL ended the broker (AutoMQ/automq#3177).
    let (old, _) = leader(&tiered);
    proxy.take_failed();
    proxy.inject(StoreFault::ThrottleHalf, |_| true);
    kill_and_wipe(&mut tiered.cluster, &[old]).unwrap();
    write(&tiered.bootstrap, 50..60);
    assert_ne!(proxy.take_failed(), 0);
    proxy.heal();
    assert_reads(&tiered, "orders", 0..60);
}

#[test]
fn store_check_repeats_a_read_that_fails_after_racing_writes() {
    needs!(Minio);
    let tiered = TieredCluster::start(brokers(1), minio::bucket().unwrap(), &[]).unwrap();
    let config = tiered.cluster.config_path(broker(1)).unwrap();
    let proxy = tiered.bucket.proxy();
    proxy.inject(StoreFault::ThrottleHalf, |request| {
        request.operation == Operation::Get && request.target.contains("race-")
    });

    let checked = tiered
        .cli
        .run(&format!("store check --config {}", config.display()))
        .unwrap();

    assert_ne!(proxy.take_failed(), 0);
    assert!(checked.contains("can be used for diskless topics"), "{checked}");
}

#[test]
fn a_store_that_ignores_conditional_writes_is_rejected() {
    needs!(Minio);
    let bucket = minio::bucket().unwrap();
    bucket.proxy().inject(StoreFault::FakeSuccess, |request| {
        request.operation == Operation::Put && request.target.ends_with("/probe")
    });
    let mut tiered = TieredCluster::start(brokers(1), bucket, &[]).unwrap();
    tiered.cluster.expect_in_logs("conditional writes");
    let mut connection = Connection::open(&tiered.bootstrap).unwrap();

    assert_eq!(
        connection.create_topics(&[diskless_topic("orders", 1)]).unwrap()[0].1,
        code::NONE
    );

    wait_for_output(&tiered.cluster, "status", "ignores conditional writes");
    assert_ne!(try_write(&mut connection, 0), ErrorCode::NONE);
    assert_eq!(tiered.bucket.list("wal/").unwrap().first(), None);
}

#[test]
#[cfg(feature = "librdkafka")]
fn a_refused_object_is_named_and_fails_only_its_reads() {
    needs!(Minio);
    let archived: &[u8] =
        b"HTTP/1.1 403 Forbidden\r\nContent-Length: 31\r\n\r\n<Code>InvalidObjectState</Code>";
    let broken: &[u8] = b"HTTP/1.1 500 Internal Server Error\r\nContent-Length: 0\r\n\r\n";
    let mut tiered = start_on(minio::bucket().unwrap(), brokers(1), EVICTED);
    tiered.cluster.expect_in_logs("cannot be read");
    let proxy = tiered.bucket.proxy();
    write(&tiered.bootstrap, 0..20);
    wait_for_offset(&tiered.bootstrap, ORDERS, OffsetSpec::EarliestLocal, 10).unwrap();

    for (response, cause) in [
        (archived, "the object is archived"),
        (broken, "responded with 500"),
    ] {
        proxy.inject(StoreFault::Respond(response), |request| {
            request.operation == Operation::Get && !request.target.ends_with("/identity")
        });
        wait::until("status names the object", TIMEOUT, || {
            let error = leader(&tiered).1.fetch("orders", 0, 0, Default::default())?.error;
            anyhow::ensure!(
                ErrorCode(error) == ErrorCode::KAFKA_STORAGE_ERROR,
                "error {error}"
            );
            let status = tiered.cli.run("status")?;
            anyhow::ensure!(status.contains(cause) && status.contains("orders-0"), "{status}");
            Ok(())
        })
        .unwrap();
    }
    write(&tiered.bootstrap, 20..30);
    proxy.heal();
    assert_reads(&tiered, "orders", 0..30);
}

#[test]
fn a_takeover_sends_a_request_again_instead_of_waiting_for_its_timeout() {
    needs!(Minio);
    let mut tiered = start_on(minio::bucket().unwrap(), brokers(2), UNFLUSHED);
    write(&tiered.bootstrap, 0..10);
    let (old, _) = leader(&tiered);
    let proxy = tiered.bucket.proxy();

    proxy.inject(StoreFault::Hold, |request| {
        request.operation == Operation::Get && request.target.contains("/wal/")
    });
    kill_and_wipe(&mut tiered.cluster, &[old]).unwrap();

    // The WAL has one object, and the proxy keeps a request even after its timeout.
    proxy.wait_for_held(2).unwrap();
    let log = tiered
        .cluster
        .brokers()
        .into_iter()
        .map(|id| tiered.cluster.log(id).unwrap());
    assert!(!log.collect::<String>().contains("timed out"));
    proxy.heal();
    write(&tiered.bootstrap, 10..20);
}

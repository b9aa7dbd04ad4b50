//! A store that is down, throttles, or ignores conditional writes.

use interop::minio;
use tests::diskless::{diskless_topic, kill_and_wipe};
use tests::fixtures::diskless::{UNFLUSHED, leader, start_on, try_write, write};
use tests::fixtures::tiered::{fetch, offsets_of, wait_for_output};
use tests::raw::Connection;
use tests::raw::requests::code;
use tests::scenarios::transactions::brokers;
use tests::tiered::{Operation, StoreFault, TieredCluster};
use wire::ErrorCode;

use crate::tiered::fixture::assert_reads;

#[test]
fn nothing_is_acknowledged_or_visible_in_an_outage_and_a_takeover_finishes_under_throttling() {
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
fn a_store_that_ignores_conditional_writes_is_rejected() {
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

    wait_for_output(&tiered, "status", "ignores conditional writes");
    assert_ne!(try_write(&mut connection, 0), ErrorCode::NONE);
    assert_eq!(tiered.bucket.list("wal/").unwrap().first(), None);
}

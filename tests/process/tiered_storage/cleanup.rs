//! Brokers delete the objects that nothing needs, and no others.
#![cfg(feature = "ci")]

use harness::cluster::broker;
use harness::findings::Views;
use harness::orders::{ORDERS, brokers};
use harness::session::wait_for_output;
use harness::tiered::partition::{OffsetSpec, offset};
use harness::tiered::{Operation, StoreFault, TieredCluster, orphans};
use harness::{TIMEOUT, needs, wait};

use super::fixture::{create, on_directory, set_topic_key, wait_until_remote, write, write_remote};
#[cfg(feature = "librdkafka")]
use super::reader::assert_reads;
use super::reader::on_minio;

#[test]
#[cfg(feature = "librdkafka")]
fn deleting_a_topic_or_disabling_its_tiering_deletes_its_objects() {
    let tiered = on_directory(brokers(1));
    let objects = || tiered.bucket.list("topics/");
    create(&tiered, "orders", 1, &[1]);
    write_remote(&tiered, ORDERS, 0..60);
    set_topic_key(&tiered, "orders", "local.retention.ms", "-2");
    write(&tiered, ORDERS, 60..80);
    let of_orders = orphans::wait_for_none(&tiered).unwrap();
    create(&tiered, "scratch", 1, &[1]);
    write_remote(&tiered, ("scratch", 0), 0..60);

    tiered.cli.run("topic delete scratch").unwrap();
    wait::until_equal("the objects", TIMEOUT, of_orders, objects).unwrap();

    let disable = "config set topic:orders remote.storage.enable=false remote.log.delete.on.disable=true";
    tiered.cli.run(disable).unwrap();
    wait::until_equal("the objects", TIMEOUT, [].into(), objects).unwrap();
    assert_reads(&tiered, "orders", 60..80);

    tiered
        .cli
        .run("config set topic:orders remote.storage.enable=true local.retention.ms=1")
        .unwrap();
    write_remote(&tiered, ORDERS, 80..100);
    assert_reads(&tiered, "orders", 60..100);
}

/// In Redpanda, a leader change during an upload left orphans (redpanda-data/redpanda#9072).
#[test]
#[cfg(feature = "librdkafka")]
fn a_new_leader_deletes_what_the_old_leader_uploaded_but_did_not_commit() {
    needs!(Minio);
    let mut tiered = on_minio(2);
    create(&tiered, "orders", 1, &[1, 2]);
    let proxy = tiered.bucket.proxy();
    proxy.inject(StoreFault::Hold, |request| {
        request.operation == Operation::Put && request.target.ends_with(".manifest")
    });
    write(&tiered, ORDERS, 0..60);
    proxy.wait_for_held(1).unwrap();
    let uncommitted = tiered.bucket.list("topics/").unwrap();
    assert!(!uncommitted.is_empty());
    assert!(
        orphans::check(&tiered)
            .unwrap_err()
            .to_string()
            .contains("orphans")
    );

    tiered.cluster.kill(broker(1)).unwrap();
    proxy.heal();

    wait_until_remote(&tiered, ORDERS, 60);
    assert!(orphans::wait_for_none(&tiered).unwrap().is_disjoint(&uncommitted));
    assert_reads(&tiered, "orders", 0..60);
}

#[test]
fn status_names_the_deletions_that_the_store_denies_until_they_succeed() {
    needs!(Minio);
    const DENIED: &[u8] = b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n";
    let tiered = on_minio(1);
    let proxy = tiered.bucket.proxy();
    create(&tiered, "orders", 1, &[1]);
    write_remote(&tiered, ORDERS, 0..10);
    proxy.inject(StoreFault::Respond(DENIED), |request| {
        request.operation == Operation::Delete
    });

    set_topic_key(&tiered, "orders", "retention.ms", "1");

    wait_for_output(
        &tiered.cluster,
        "explain partition orders-0",
        "remote segments of orders-0 has been stalled",
    );
    wait_for_output(&tiered.cluster, "status", "s3:DeleteObject");
    Views::open(&tiered.cluster)
        .unwrap()
        .agree_on("work-stalled")
        .unwrap();
    proxy.heal();
    orphans::wait_for_none(&tiered).unwrap();
    wait::until("a healthy cluster", TIMEOUT, || tiered.cli.run("status --check")).unwrap();
}

#[test]
#[cfg(feature = "librdkafka")]
fn the_bucket_of_another_cluster_is_neither_written_nor_deleted() {
    let mut owner = on_directory(brokers(1));
    create(&owner, "orders", 1, &[1]);
    write_remote(&owner, ORDERS, 0..60);
    owner.cluster.kill(broker(1)).unwrap();
    let contents = |tiered: &TieredCluster| {
        (
            tiered.bucket.list("").unwrap(),
            tiered.bucket.read("identity").unwrap(),
        )
    };
    let before = contents(&owner);

    let eager = [
        ("object.store.sweep.interval.ms", "100"),
        ("object.store.delete.delay.ms", "100"),
    ];
    let mut other = TieredCluster::start(brokers(1), owner.bucket, &eager).unwrap();
    other.cluster.expect_in_logs("another cluster");
    create(&other, "orders", 1, &[1]);
    write(&other, ORDERS, 0..60);
    create(&other, "scratch", 1, &[1]);
    other.cli.run("topic delete scratch").unwrap();

    wait_for_output(&other.cluster, "status", "another cluster");
    assert_reads(&other, "orders", 0..60);
    assert_eq!(
        offset(&other.bootstrap, ORDERS, OffsetSpec::EarliestLocal).unwrap(),
        0
    );
    other.cluster.terminate(broker(1)).unwrap();
    assert_eq!(contents(&other), before);
}

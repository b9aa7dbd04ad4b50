//! A store that is down or slow, or that has lost or damaged an object.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use std::path::Path;
use std::time::Duration;

use harness::cluster::broker;
use harness::orders::{ORDERS, brokers};
use harness::session::wait_for_output;
use harness::tiered::partition::{OffsetSpec, offset, wait_for_offset};
use harness::tiered::{Operation, StoreFault, orphans};
use harness::{TIMEOUT, http_probe, needs, wait};
use wire::ErrorCode;

use super::fixture::{
    create, fetch, offsets_of, on_directory, set_topic_key, wait_until_remote, write, write_remote,
};
use super::reader::{assert_reads, on_minio};

fn read_after_breaking_the_first_segment(break_file: fn(&Path)) {
    let mut tiered = on_directory(brokers(1));
    create(&tiered, "orders", 1, &[1]);
    write_remote(&tiered, ORDERS, 0..10);
    let key = tiered
        .bucket
        .list("topics/")
        .unwrap()
        .into_iter()
        .find(|key| key.ends_with(".segment"))
        .unwrap();
    write_remote(&tiered, ORDERS, 10..20);
    tiered.cluster.expect_in_logs(&key);
    let file = tiered.bucket.file(&key);
    let intact = std::fs::read(&file).unwrap();

    break_file(&file);

    wait::until_equal("the error", TIMEOUT, ErrorCode::KAFKA_STORAGE_ERROR.0, || {
        let result = fetch(&tiered, "orders", 0)?;
        assert!(result.records.is_empty(), "{result:?}");
        Ok(result.error)
    })
    .unwrap();
    wait_for_output(&tiered.cluster, "status", &key);
    let next_segment = || Ok(offsets_of(&fetch(&tiered, "orders", 10)?));
    wait::until_equal("the next segment", TIMEOUT, (10..20).collect(), next_segment).unwrap();

    std::fs::write(file, intact).unwrap();
    assert_reads(&tiered, "orders", 0..20);
}

#[test]
fn a_missing_object_is_a_storage_error_and_status_names_it() {
    read_after_breaking_the_first_segment(|file| std::fs::remove_file(file).unwrap());
}

#[test]
fn a_damaged_object_is_a_storage_error_and_status_names_it() {
    read_after_breaking_the_first_segment(|file| {
        let mut bytes = std::fs::read(file).unwrap();
        bytes[500] ^= 1;
        std::fs::write(file, bytes).unwrap();
    });
}

#[test]
fn an_outage_is_reported_and_stops_neither_produce_nor_local_reads_nor_retention() {
    needs!(Minio);
    let tiered = on_minio(1);
    let (proxy, metrics) = (
        tiered.bucket.proxy(),
        tiered.cluster.metrics_address(broker(1)).unwrap(),
    );
    let failing = || {
        http_probe::value(
            &http_probe::scrape(&metrics)?.body,
            "millrace_broker_object_store_failing",
        )
    };
    for topic in ["orders", "expiring"] {
        create(&tiered, topic, 1, &[1]);
        write_remote(&tiered, (topic, 0), 0..30);
    }
    assert_eq!(failing().unwrap(), 0.0);

    // The store never responds, so a request that waited for it would not complete.
    proxy.inject(StoreFault::Hold, |_| true);
    assert!(offsets_of(&fetch(&tiered, "orders", 0).unwrap()).is_empty());
    proxy.wait_for_held(1).unwrap();
    write(&tiered, ORDERS, 30..90);
    assert_eq!(offsets_of(&fetch(&tiered, "orders", 30).unwrap())[0], 30);

    // In Kafka, local segments outlived the total retention during an outage (apache/kafka#21049).
    proxy.inject(StoreFault::Disconnect, |_| true);
    write(&tiered, ("expiring", 0), 30..90);
    set_topic_key(&tiered, "expiring", "retention.ms", "1");
    wait_for_offset(&tiered.bootstrap, ("expiring", 0), OffsetSpec::Earliest, 90).unwrap();
    let segment = tiered
        .cluster
        .data_dir(broker(1))
        .unwrap()
        .join(format!("expiring-0/{:020}.log", 30));
    wait::until_equal("the expired segment exists", TIMEOUT, false, || {
        Ok(segment.exists())
    })
    .unwrap();

    wait::until_equal("the metric", TIMEOUT, 1.0, failing).unwrap();
    wait_for_output(&tiered.cluster, "status", "object store");
    wait_for_output(&tiered.cluster, "explain partition orders-0", "object store");
    assert!(offsets_of(&fetch(&tiered, "orders", 0).unwrap()).is_empty());
    assert_eq!(
        offset(&tiered.bootstrap, ORDERS, OffsetSpec::EarliestLocal).unwrap(),
        30
    );
    http_probe::ready(&metrics).unwrap();

    proxy.heal();
    wait_until_remote(&tiered, ORDERS, 90);
    assert_reads(&tiered, "orders", 0..90);
    wait::until_equal("the metric", TIMEOUT, 0.0, failing).unwrap();
    orphans::wait_for_none(&tiered).unwrap();
}

/// With Aiven's plugin, a Fetch that timed out dropped its download, and the next Fetch started it again
/// (Aiven-Open/tiered-storage-for-apache-kafka#404).
#[test]
fn a_consumer_advances_when_every_get_takes_longer_than_a_fetch_waits() {
    needs!(Minio);
    let tiered = on_minio(1);
    create(&tiered, "orders", 1, &[1]);
    write_remote(&tiered, ORDERS, 0..10);
    let proxy = tiered.bucket.proxy();

    proxy.inject(StoreFault::Delay(Duration::from_secs(2)), |request| {
        request.operation == Operation::Get
    });

    assert_reads(&tiered, "orders", 0..10);
    let mut downloads = proxy.take_requests();
    downloads.retain(|request| request.is_segment_download());
    assert!(
        (1..=2).contains(&downloads.len()),
        "only the index and the batches are needed: {downloads:?}"
    );
}

//! Azure Blob Storage and Google Cloud Storage as the store.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use harness::cluster::broker;
use harness::diskless::replace_brokers;
use harness::orders::brokers;
use harness::tiered::Bucket;
use harness::tools::{azurite, gcs};
use harness::{TIMEOUT, needs, wait};

use super::fixture::{EVICTED, start_on, write};
use crate::tiered_storage::reader::assert_reads;

fn passes_the_check_and_keeps_records_until_their_topic_is_deleted(bucket: Bucket) {
    let mut tiered = start_on(bucket, brokers(1), EVICTED);
    let config = tiered.cluster.config_path(broker(1)).unwrap();
    let checked = tiered
        .cli
        .run(&format!("store check --config {}", config.display()))
        .unwrap();
    assert!(checked.contains("can be used for diskless topics"), "{checked}");

    write(&tiered.bootstrap, 0..50);
    replace_brokers(&mut tiered.cluster).unwrap();
    write(&tiered.bootstrap, 50..60);
    assert_reads(&tiered, "orders", 0..60);

    wait::until_equal("the topic has objects", TIMEOUT, false, || {
        Ok(tiered.bucket.list("topics/")?.is_empty())
    })
    .unwrap();
    tiered.cli.run("topic delete orders").unwrap();
    wait::until_equal("its objects", TIMEOUT, 0, || {
        Ok(tiered.bucket.list("topics/")?.len())
    })
    .unwrap();
}

#[test]
fn azure() {
    needs!(Azurite);
    passes_the_check_and_keeps_records_until_their_topic_is_deleted(azurite::container().unwrap());
}

#[test]
fn google() {
    needs!(Curl, Minio, Openssl);
    passes_the_check_and_keeps_records_until_their_topic_is_deleted(gcs::bucket().unwrap());
}

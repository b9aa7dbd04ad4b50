//! Azure Blob Storage and Google Cloud Storage as the store.

use interop::{azurite, gcs};
use tests::cluster::broker;
use tests::diskless::replace_brokers;
use tests::fixtures::diskless::{EVICTED, start_on, write};
use tests::fixtures::tiered::TIMEOUT;
use tests::scenarios::transactions::brokers;
use tests::tiered::Bucket;
use tests::wait;

use crate::tiered::fixture::assert_reads;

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
    passes_the_check_and_keeps_records_until_their_topic_is_deleted(azurite::container().unwrap());
}

#[test]
fn google() {
    passes_the_check_and_keeps_records_until_their_topic_is_deleted(gcs::bucket().unwrap());
}

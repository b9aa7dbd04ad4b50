//! A cluster comes back after all of its controllers and brokers were deleted.
#![cfg(feature = "ci")]

use harness::cluster::broker;
use harness::diskless::{
    delete_nodes, replace_brokers, restore, restore_from_bucket, wait_for_metadata_copy,
};
use harness::load::transactional::{TxnProducer, TxnVersion, stable_offset};
use harness::orders::{ORDERS, brokers};
use harness::raw::transactions::TxnResult;
use harness::session::wait_for_values;

use super::fixture::{self, EVICTED, UNFLUSHED, start, wait_for_empty_wal, write};
use crate::tiered_storage::fixture::value_lines;
#[cfg(feature = "librdkafka")]
use crate::tiered_storage::reader::assert_reads;

#[test]
#[cfg(feature = "librdkafka")]
fn cluster_restore_brings_back_records_and_offsets_from_the_bucket_alone() {
    let mut tiered = start(brokers(2), &[("log.dirs.ephemeral", "true")]);
    let mut producer = TxnProducer::start(&tiered.bootstrap, "cashier", TxnVersion::Second).unwrap();
    producer.commit_offset("billing", ORDERS, 7).unwrap();
    wait_for_metadata_copy(&tiered, 3).unwrap();
    producer.complete(TxnResult::Commit).unwrap();
    write(&tiered.bootstrap, 0..50);

    delete_nodes(&mut tiered.cluster).unwrap();
    restore_from_bucket(&mut tiered).unwrap();

    write(&tiered.bootstrap, 50..60);
    assert_reads(&tiered, "orders", 0..60);
    assert_eq!(stable_offset(&tiered.bootstrap, "billing", ORDERS).unwrap(), 7);
}

#[test]
#[cfg(feature = "librdkafka")]
fn an_old_backup_loses_no_acknowledged_record() {
    let mut tiered = start(brokers(1), EVICTED);
    write(&tiered.bootstrap, 0..30);
    let backup = tiered.back_up_metadata().unwrap();
    // These records are only in a manifest, and the next ones only in a WAL. The backup names neither.
    write(&tiered.bootstrap, 30..60);
    wait_for_empty_wal(&tiered);
    tiered.cluster.configure(broker(1), UNFLUSHED).unwrap();
    replace_brokers(&mut tiered.cluster).unwrap();
    write(&tiered.bootstrap, 60..90);

    delete_nodes(&mut tiered.cluster).unwrap();
    restore(&mut tiered, &format!("metadata restore {}", backup.display())).unwrap();

    write(&tiered.bootstrap, 90..100);
    assert_reads(&tiered, "orders", 0..100);
}

#[test]
fn a_diskless_topic_outlives_its_brokers_and_its_controllers() {
    let mut nodes = fixture::start(brokers(1), fixture::UNFLUSHED);
    fixture::write(&nodes.bootstrap, 0..30);

    replace_brokers(&mut nodes.cluster).unwrap();
    wait_for_values(&nodes.cluster, &value_lines(0..30));

    fixture::write(&nodes.bootstrap, 30..60);
    wait_for_metadata_copy(&nodes, 1).unwrap();
    delete_nodes(&mut nodes.cluster).unwrap();
    restore_from_bucket(&mut nodes).unwrap();
    wait_for_values(&nodes.cluster, &value_lines(0..60));
}

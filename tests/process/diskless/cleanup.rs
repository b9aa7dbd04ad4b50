//! Compaction, DeleteRecords, retention, and the deletion of WAL objects.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use harness::diskless::{diskless_topic, replace_brokers};
use harness::orders::{ORDERS, brokers};
use harness::raw::code;
use harness::tiered::orphans;
use harness::tiered::partition::{OffsetSpec, wait_for_offset};
use harness::tools::load::keyed::{self, KeyedProducer};
use harness::{TIMEOUT, queries, wait};

use super::fixture::{EVICTED, FLUSHED, UNFLUSHED, leader, start, wait_for_empty_wal, write};
use crate::tiered_storage::fixture::set_topic_key;
use crate::tiered_storage::reader::assert_reads;

#[test]
fn compaction_removes_old_values_and_tombstones_also_after_a_takeover() {
    let mut tiered = start(brokers(1), FLUSHED);
    let bootstrap = tiered.bootstrap.clone();
    let topic = diskless_topic("table", 1)
        .with("cleanup.policy", "compact")
        .with("max.compaction.lag.ms", "100")
        .with("delete.retention.ms", "1");
    queries::create_topic(&bootstrap, topic).unwrap();
    let producer = KeyedProducer::new(&bootstrap, &[("reconnect.backoff.max.ms", "200")]).unwrap();
    let pairs = keyed::round(10, 0)
        .chain(keyed::round(5, 1))
        .chain([("key-9".to_owned(), None)]);
    let mut live = keyed::latest_per_key(&producer.write("table", pairs).unwrap());
    live.retain(|record| record.pair.1.is_some());
    wait::until("the first compaction pass", TIMEOUT, || {
        let mut records = keyed::read(&bootstrap, "table", 1)?;
        // Only a later pass removes the tombstone.
        records.retain(|record| record.pair.1.is_some());
        keyed::expect_same(&records, &live)
    })
    .unwrap();

    replace_brokers(&mut tiered.cluster).unwrap();
    live.extend(producer.write("table", keyed::round(3, 2)).unwrap());

    keyed::wait_for_records(&bootstrap, ("table", 1), &keyed::latest_per_key(&live)).unwrap();
    orphans::wait_for_none(&tiered).unwrap();
}

#[test]
fn deleted_and_expired_records_stay_deleted_after_a_wipe() {
    let mut tiered = start(brokers(1), UNFLUSHED);
    write(&tiered.bootstrap, 0..60);

    assert_eq!(
        leader(&tiered).1.delete_records("orders", 0, 25).unwrap(),
        (code::NONE, 25)
    );
    replace_brokers(&mut tiered.cluster).unwrap();
    assert_reads(&tiered, "orders", 25..60);

    set_topic_key(&tiered, "orders", "retention.ms", "1");
    wait_for_offset(&tiered.bootstrap, ORDERS, OffsetSpec::Earliest, 60).unwrap();
    set_topic_key(&tiered, "orders", "retention.ms", "-1");
    write(&tiered.bootstrap, 60..70);
    replace_brokers(&mut tiered.cluster).unwrap();
    assert_reads(&tiered, "orders", 60..70);
}

#[test]
fn flushed_wal_objects_are_deleted_and_seals_stay() {
    let mut tiered = start(brokers(1), EVICTED);
    write(&tiered.bootstrap, 0..50);
    replace_brokers(&mut tiered.cluster).unwrap();
    write(&tiered.bootstrap, 50..100);

    wait_for_empty_wal(&tiered);

    orphans::wait_for_none(&tiered).unwrap();
    assert_reads(&tiered, "orders", 0..100);
    assert!(
        !tiered.bucket.list("wal/").unwrap().is_empty(),
        "the seal is gone"
    );
}

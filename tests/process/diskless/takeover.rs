//! A new leader takes over records, producer state, transactions and group offsets from the bucket.
#![cfg(feature = "ci")]

use harness::cluster::{broker, controller};
use harness::diskless::{kill_and_wipe, led_by, replace_brokers};
use harness::load::transactional::{
    TxnProducer, TxnVersion, group_coordinator, retry_until_final, retry_until_ok, stable_offset,
};
use harness::orders::{ORDERS, brokers};
use harness::raw::transactions::{IsolationLevel, TxnResult};
use harness::tiered::partition::{OffsetSpec, wait_for_offset};
#[cfg(feature = "librdkafka")]
use harness::tools::load::read_all;
use harness::{TIMEOUT, wait};
use oracle::Reader;
use wire::ErrorCode;

use super::fixture::{EVICTED, UNFLUSHED, leader, start, try_write, write};
#[cfg(feature = "librdkafka")]
use crate::tiered_storage::reader::assert_reads;

#[test]
#[cfg(feature = "librdkafka")]
fn records_and_idempotence_survive_a_killed_and_wiped_leader() {
    let mut tiered = start(brokers(2), UNFLUSHED);
    write(&tiered.bootstrap, 0..50);
    let (old, _) = leader(&tiered);

    kill_and_wipe(&mut tiered.cluster, &[old]).unwrap();

    assert_reads(&tiered, "orders", 0..50);
    // The first two batches are duplicates, which must get their original offsets.
    write(&tiered.bootstrap, 30..60);
    assert_eq!(
        try_write(&mut leader(&tiered).1, 70),
        ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER
    );
    assert_reads(&tiered, "orders", 0..60);
}

#[test]
#[cfg(feature = "librdkafka")]
fn a_paused_leader_acknowledges_nothing_after_its_takeover() {
    let mut tiered = start(brokers(3).partitionable(), UNFLUSHED);
    write(&tiered.bootstrap, 0..10);
    let (old, mut connection) = leader(&tiered);
    let other = tiered.cluster.address(broker(old.0 % 3 + 1)).unwrap();

    tiered.cluster.pause(old).unwrap();
    // The old leader cannot learn of its successor from the controller, so the seal has to stop it.
    tiered.cluster.partition(old, controller(1));
    wait::until_equal("its partitions", TIMEOUT, 0, || {
        Ok(led_by(&other, "orders", old)?.len())
    })
    .unwrap();
    write(&other, 10..30);
    tiered.cluster.resume(old).unwrap();

    // Its log ends at offset 10, but it must not take the producer's next batch for a gap.
    assert_ne!(
        try_write(&mut connection, 30),
        ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER
    );
    assert_ne!(try_write(&mut connection, 10), ErrorCode::NONE);
    tiered.cluster.heal_link(old, controller(1));
    write(&other, 30..40);
    assert_reads(&tiered, "orders", 0..40);
}

#[test]
#[cfg(feature = "librdkafka")]
fn a_gap_in_the_sequence_numbers_is_rejected_and_the_check_leaves_a_readable_wal() {
    let mut tiered = start(brokers(2), UNFLUSHED);
    write(&tiered.bootstrap, 0..10);
    let (old, mut connection) = leader(&tiered);
    let other = tiered.cluster.address(broker(old.0 % 2 + 1)).unwrap();

    let (code, ()) = retry_until_final("Produce", || Ok((try_write(&mut connection, 20), ()))).unwrap();

    assert_eq!(code, ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER);
    write(&tiered.bootstrap, 10..20);
    tiered.cluster.kill(old).unwrap();
    write(&other, 20..30);
    tiered.bootstrap = other;
    assert_reads(&tiered, "orders", 0..30);
}

#[test]
#[cfg(feature = "librdkafka")]
fn read_committed_hides_an_aborted_transaction_that_spans_flushes_eviction_and_a_takeover() {
    let mut tiered = start(brokers(1).set("log.diskless.enable", true), EVICTED);
    let mut producer = TxnProducer::start(&tiered.bootstrap, "cashier", TxnVersion::Second).unwrap();
    producer.write(ORDERS, &["before"]).unwrap();
    producer.complete(TxnResult::Commit).unwrap();
    let fills_a_segment = "x".repeat(3_000);
    for offset in 2..5 {
        producer.write(ORDERS, &[fills_a_segment.as_str()]).unwrap();
        wait_for_offset(&tiered.bootstrap, ORDERS, OffsetSpec::LatestTiered, offset).unwrap();
    }
    wait_for_offset(&tiered.bootstrap, ORDERS, OffsetSpec::EarliestLocal, 3).unwrap();

    replace_brokers(&mut tiered.cluster).unwrap();

    producer.write(ORDERS, &["aborted"]).unwrap();
    assert_eq!(
        leader(&tiered)
            .1
            .offset_at(ORDERS, -1, IsolationLevel::Committed)
            .unwrap(),
        2
    );
    producer.complete(TxnResult::Abort).unwrap();
    producer.write(ORDERS, &["after"]).unwrap();
    producer.complete(TxnResult::Commit).unwrap();
    let reads = read_all(&tiered.bootstrap, "orders", 1, Reader(1), TIMEOUT).unwrap();
    assert_eq!(reads.iter().map(|read| read.offset).collect::<Vec<_>>(), [0, 7]);
}

/// The offsets topic is diskless because every broker is ephemeral.
#[test]
fn committed_offsets_survive_wiping_all_brokers() {
    let mut tiered = start(brokers(2), &[("log.dirs.ephemeral", "true")]);
    for (group, offset) in [("billing", 7), ("shipping", 9)] {
        retry_until_ok("OffsetCommit", || {
            let codes =
                group_coordinator(&tiered.bootstrap, group)?.commit(group, "orders", &[(0, offset)])?;
            Ok((ErrorCode(codes[0]), ()))
        })
        .unwrap();
        replace_brokers(&mut tiered.cluster).unwrap();
    }

    assert_eq!(stable_offset(&tiered.bootstrap, "billing", ORDERS).unwrap(), 7);
    assert_eq!(stable_offset(&tiered.bootstrap, "shipping", ORDERS).unwrap(), 9);
}

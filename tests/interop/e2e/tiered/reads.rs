//! Consumers and share groups read records whose local segments are gone.

use std::collections::BTreeSet;

use interop::kcat;
use interop::load::read_all;
use oracle::Reader;
use tests::cluster::broker;
use tests::fixtures::tiered::{
    ORDERS, TIMEOUT, create, first_local_segment, on_directory, set_topic_key, value, wait_until_remote,
    write, write_remote,
};
use tests::load::transactional::{TxnProducer, TxnVersion};
use tests::raw::transactions::TxnResult;
use tests::scenarios::transactions::brokers;
use tests::tiered::TieredCluster;
use tests::{queries, wait};

use super::fixture::{assert_reads, on_minio};

fn read_both_tiers_before_and_after_a_restart(mut tiered: TieredCluster) {
    create(&tiered, "orders", 1, &[1, 2]);
    write_remote(&tiered, ORDERS, 0..100);
    for id in tiered.cluster.brokers() {
        let first = || first_local_segment(&tiered.cluster.data_dir(id)?);
        wait::until_equal("the first segment file", TIMEOUT, 100, first).unwrap();
    }
    set_topic_key(&tiered, "orders", "local.retention.ms", "-2");
    write(&tiered, ORDERS, 100..120);

    assert_reads(&tiered, "orders", 0..120);
    let inside_a_batch = kcat::consume(&tiered.bootstrap, "orders", 45, 1).unwrap();
    assert_eq!(inside_a_batch.trim_ascii(), value(45).as_bytes());

    tiered.cluster.kill_all(&[broker(1), broker(2)]).unwrap();
    tiered.cluster.start_all().unwrap();
    assert_reads(&tiered, "orders", 0..120);
}

#[test]
fn a_consumer_reads_from_offset_0_in_a_directory() {
    read_both_tiers_before_and_after_a_restart(on_directory(brokers(2)));
}

#[test]
fn a_consumer_reads_from_offset_0_in_minio() {
    read_both_tiers_before_and_after_a_restart(on_minio(2));
}

/// Kafka downloaded the index of every later segment in search of aborted transactions (apache/kafka#17659).
#[test]
fn read_committed_skips_aborted_records_without_searching_later_segments() {
    let tiered = on_minio(1);
    create(&tiered, "orders", 1, &[1]);
    let mut producer = TxnProducer::start(&tiered.bootstrap, "cashier", TxnVersion::Second).unwrap();
    producer.write(ORDERS, &["committed"]).unwrap();
    producer.complete(TxnResult::Commit).unwrap();
    write(&tiered, ORDERS, 2..902);
    producer.write(ORDERS, &["aborted two segments later"]).unwrap();
    write(&tiered, ORDERS, 903..973);
    producer.complete(TxnResult::Abort).unwrap();
    wait_until_remote(&tiered, ORDERS, 974);
    let mut leader = queries::leader(&tiered.bootstrap, "orders", 0).unwrap();

    let is_empty = || Ok(leader.fetch_committed(ORDERS, 0, 100)?.records.size() == 0);
    wait::until_equal("the response is empty", TIMEOUT, false, is_empty).unwrap();

    let requests = tiered.bucket.proxy().take_requests();
    let downloads = requests.iter().filter(|request| request.is_segment_download());
    let segments: BTreeSet<_> = downloads.map(|request| &request.target).collect();
    // Of more than 30 segments, the broker needs the one that it returns, and may read a few ahead.
    assert!((1..=4).contains(&segments.len()), "{segments:?}");
    let reads = read_all(&tiered.bootstrap, "orders", 1, Reader(1), TIMEOUT).unwrap();
    let committed: Vec<_> = (0..1).chain(2..902).chain(903..973).collect();
    assert_eq!(
        reads.iter().map(|read| read.offset).collect::<Vec<_>>(),
        committed
    );
}

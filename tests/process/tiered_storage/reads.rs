//! Consumers and share groups read records whose local segments are gone.
#![cfg(feature = "ci")]

use std::collections::BTreeSet;

use anyhow::ensure;
use harness::cluster::broker;
use harness::load::transactional::{TxnProducer, TxnVersion};
use harness::orders::{ORDERS, brokers};
use harness::raw::code;
use harness::raw::requests::FetchLimits;
use harness::raw::transactions::TxnResult;
use harness::session::wait_for_output;
use harness::tiered::TieredCluster;
use harness::tools::kcat;
#[cfg(feature = "librdkafka")]
use harness::tools::load::read_all;
use harness::{TIMEOUT, needs, queries, wait};
use oracle::Reader;

use super::fixture::{
    batch, create, first_local_segment, offsets_of, on_directory, produce, set_topic_key, value,
    wait_until_remote, write, write_remote,
};
#[cfg(feature = "librdkafka")]
use super::reader::assert_reads;
use super::reader::on_minio;
use crate::share_groups::member::{ACCEPT, REJECT, ShareMember};

/// Kafka served one remote partition per Fetch (apache/kafka#19336), and later exceeded the limit (apache/kafka#20706).
#[test]
fn fifty_remote_partitions_advance_within_fetch_max_bytes() {
    let tiered = on_directory(brokers(1));
    create(&tiered, "orders", 50, &[1]);
    (0..50).for_each(|index| write(&tiered, ("orders", index), 0..10));
    (0..50).for_each(|index| wait_until_remote(&tiered, ("orders", index), 10));
    let mut leader = queries::leader(&tiered.bootstrap, "orders", 0).unwrap();
    let from_start: Vec<_> = (0..50).map(|index| ("orders", index, 0)).collect();
    let limits = FetchLimits {
        max_bytes: 8_000,
        ..FetchLimits::default()
    };

    let mut positions = from_start.clone();
    wait::until_equal("the partitions that were read", TIMEOUT, 50, || {
        let results = leader.fetch_many(&positions, limits)?;
        let bytes: usize = results.iter().map(|result| result.records.len()).sum();
        assert!(bytes <= 8_000, "a response has {bytes} bytes of records");
        for ((.., offset), result) in positions.iter_mut().zip(&results) {
            *offset += offsets_of(result).len() as i64;
        }
        Ok(positions.iter().filter(|(.., offset)| *offset == 10).count())
    })
    .unwrap();

    wait::until_equal("the partitions in one large response", TIMEOUT, 50, || {
        let results = leader.fetch_many(&from_start, FetchLimits::default())?;
        Ok(results
            .iter()
            .filter(|result| offsets_of(result).len() == 10)
            .count())
    })
    .unwrap();
}

#[test]
fn share_groups_start_in_the_remote_log_and_copy_dead_letters_from_it() {
    let builder = brokers(1)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("group.share.assignment.interval.ms", 0)
        .set("errors.deadletterqueue.auto.create.topics.enable", true);
    let tiered = on_directory(builder);
    create(&tiered, "orders", 1, &[1]);
    let mut two_hours_old = batch(0);
    two_hours_old.base_timestamp -= 7_200_000;
    two_hours_old.max_timestamp -= 7_200_000;
    assert_eq!(produce(&tiered, ORDERS, &two_hours_old), (code::NONE, 0));
    write_remote(&tiered, ORDERS, 10..90);
    let join = |group: &str, keys: &str| {
        tiered
            .cli
            .run(&format!("config set group:{group} {keys}"))
            .unwrap();
        ShareMember::join(&tiered.bootstrap, group, "a", "orders").unwrap()
    };

    let mut recent = join("recent", "share.auto.offset.reset=by_duration:PT1H");
    assert_eq!(recent.wait_for_records().unwrap()[0].0.start, 10);

    let mut member = join(
        "all",
        "share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.orders \
         errors.deadletterqueue.copy.record.enable=true",
    );
    let mut acquired = Vec::new();
    wait::until("all records are acquired", TIMEOUT, || {
        acquired.extend(member.fetch(&[])?.into_iter().flat_map(|(offsets, _)| offsets));
        ensure!(acquired.iter().copied().eq(0..90), "{acquired:?}");
        Ok(())
    })
    .unwrap();
    member
        .fetch(&[(0..43, ACCEPT), (43..44, REJECT), (44..90, ACCEPT)])
        .unwrap();
    wait_for_output(
        &tiered.cluster,
        "consume dlq.orders --from-beginning --max-messages 1 --timeout 30",
        &value(43),
    );
}

#[cfg(feature = "librdkafka")]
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
#[cfg(feature = "librdkafka")]
fn a_consumer_reads_from_offset_0_in_a_directory() {
    needs!(Kcat);
    read_both_tiers_before_and_after_a_restart(on_directory(brokers(2)));
}

#[test]
#[cfg(feature = "librdkafka")]
fn a_consumer_reads_from_offset_0_in_minio() {
    needs!(Kcat, Minio);
    read_both_tiers_before_and_after_a_restart(on_minio(2));
}

/// Kafka downloaded the index of every later segment in search of aborted transactions (apache/kafka#17659).
#[test]
#[cfg(feature = "librdkafka")]
fn read_committed_skips_aborted_records_without_searching_later_segments() {
    needs!(Minio);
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

//! Small flushes of many partitions share packs, which later give way to merged segments.
#![cfg(all(feature = "ci", feature = "librdkafka"))]

use harness::cluster::broker;
use harness::diskless::{delete_nodes, diskless_topic, restore};
use harness::orders::brokers;
use harness::tiered::partition::{OffsetSpec, wait_for_offset};
use harness::tiered::{TieredCluster, orphans};
use harness::{TIMEOUT, queries, wait};

use super::fixture::{EVICTED, start, wait_for_empty_wal};
use crate::tiered_storage::fixture::batch;
use crate::tiered_storage::reader::assert_reads;

const PARTITIONS: i32 = 100;

/// Writes ten records to every partition of the topic `wide` in one request, and waits for their flush.
fn write_to_all(tiered: &TieredCluster, offset: i64) {
    let bytes = batch(offset).bytes();
    let batches: Vec<_> = (0..PARTITIONS).map(|index| ("wide", index, &bytes[..])).collect();
    let results = queries::leader(&tiered.bootstrap, "wide", 0)
        .unwrap()
        .produce_many(-1, &batches)
        .unwrap();
    assert!(
        results
            .iter()
            .all(|result| (result.error, result.base_offset) == (0, offset))
    );
    for index in 0..PARTITIONS {
        wait_for_offset(
            &tiered.bootstrap,
            ("wide", index),
            OffsetSpec::LatestTiered,
            offset + 9,
        )
        .unwrap();
    }
}

#[test]
fn packs_survive_a_restore_from_an_old_backup_and_are_deleted_after_the_merge_interval() {
    let keys = [EVICTED, &[("diskless.merge.interval.ms", "3600000")]].concat();
    let mut tiered = start(brokers(1), &keys);
    queries::create_topic(&tiered.bootstrap, diskless_topic("wide", PARTITIONS)).unwrap();
    let backup = tiered.back_up_metadata().unwrap();
    write_to_all(&tiered, 0);
    write_to_all(&tiered, 10);
    wait_for_empty_wal(&tiered);
    assert_eq!(tiered.bucket.list("topics/").unwrap().first(), None);
    assert_ne!(tiered.bucket.list("packs/").unwrap().first(), None);

    delete_nodes(&mut tiered.cluster).unwrap();
    tiered
        .cluster
        .configure(broker(1), &[("diskless.merge.interval.ms", "100")])
        .unwrap();
    restore(&mut tiered, &format!("metadata restore {}", backup.display())).unwrap();
    assert_reads(&tiered, "wide", 0..20);
    assert_ne!(tiered.bucket.list("packs/").unwrap().first(), None);
    tiered.cli.run("metadata resume-retention --execute").unwrap();

    let objects = wait::until("each partition has one segment and a manifest", TIMEOUT, || {
        let objects = orphans::check(&tiered)?;
        anyhow::ensure!(
            objects.iter().filter(|key| key.ends_with(".segment")).count() == 100,
            "{objects:?}"
        );
        Ok(objects)
    });
    assert_eq!(objects.unwrap().len(), 200);
    assert_reads(&tiered, "wide", 0..20);
}

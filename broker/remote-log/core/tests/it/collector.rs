//! The store's identity, the metadata copies, and the objects of deleted topics.

use std::sync::Arc;

use bytes::Bytes;
use metadata::record::Record;
use remote_log::keys::{IDENTITY, METADATA, TOPICS, partition_prefix};

use crate::fixture::{Fixture, PARTITION, copied};

const DELETED: Record = Record::TopicDeleted {
    topic: PARTITION.topic,
};

#[test]
fn an_idle_cluster_keeps_one_metadata_copy_and_writes_no_other() {
    let mut fixture = copied();
    let copies = fixture.keys(METADATA);
    fixture.replay(&Record::NoOp);
    fixture.run(100);
    assert_eq!((copies.len(), fixture.keys(METADATA)), (1, copies));
}

/// aiven/inkless#743
#[test]
fn a_million_dead_keys_go_in_bounded_requests_and_foreign_objects_stay() {
    let (mut fixture, prefix) = (copied(), partition_prefix(PARTITION));
    let dead = (0..1_000_000).map(|n| {
        (
            format!("{prefix}00000000000000000001-{n:016x}.segment"),
            Bytes::new(),
        )
    });
    fixture.objects.append(&mut dead.collect());
    fixture.objects.insert(format!("{prefix}notes.txt"), Bytes::new());

    fixture.replay(&DELETED);
    fixture.run(10);
    assert_eq!(fixture.keys(TOPICS), [format!("{prefix}notes.txt")]);
    assert_eq!(fixture.most_keys_in_a_request, 1000);
}

#[test]
fn a_topic_that_a_rollback_did_not_adopt_keeps_its_objects() {
    let mut fixture = copied();
    let mut backup = Arc::clone(&fixture.image);
    Arc::make_mut(&mut backup).replay(&DELETED).unwrap();
    fixture.roll_back_to(backup);
    fixture.run(60);
    assert_eq!(fixture.keys(".segment").len(), 20);
}

#[test]
fn a_topic_that_is_deleted_after_a_rollback_loses_its_objects() {
    let mut fixture = copied();
    fixture.roll_back_to(Arc::clone(&fixture.image));
    fixture.run(5);
    fixture.replay(&DELETED);
    fixture.run(30);
    assert_eq!(fixture.keys(TOPICS), [""; 0]);
}

#[test]
fn a_second_cluster_with_the_same_cluster_id_does_not_touch_the_store() {
    let (first, mut second) = (copied(), Fixture::new(20));
    (second.objects, second.cluster.founding_id) = (first.objects.clone(), "second".into());
    second.run(60);
    assert!(second.collector.problem().unwrap().contains("another cluster"));
    assert_eq!(second.objects, first.objects);
}

#[test]
fn a_broker_with_an_empty_store_of_its_own_does_not_write_there() {
    let mut fixture = copied();
    fixture.objects.clear();
    fixture.restart();
    fixture.append(20);
    fixture.run(60);
    assert!(fixture.collector.problem().unwrap().contains(IDENTITY));
    assert!(fixture.objects.is_empty());
}

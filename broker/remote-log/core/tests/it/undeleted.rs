//! Objects that the store does not delete: they keep no others, are tried again, and are reported.

use std::time::Duration;

use bytes::Bytes;
use ids::{MetadataOffset, Moment, PartitionId, TopicId, Uuid};
use metadata::record::Record;
use metadata::remote_log::ObjectId;
use metadata::wal::{WalChange, WalId};
use remote_log::keys::{self, METADATA, PACKS, WAL};
use remote_log::{StalledDeletions, UndeletedObject};

use crate::fixture::{Fixture, PARTITION, copied, denied, diskless, settings};

/// More than one request lists or deletes.
const MANY: u64 = 1500;

fn at(seconds: u64) -> Moment {
    Moment::START.after(Duration::from_secs(seconds))
}

fn segment_of(topic: u128, number: u64) -> String {
    let prefix = keys::partition_prefix(PartitionId {
        topic: TopicId(Uuid(topic)),
        ..PARTITION
    });
    format!("{prefix}00000000000000000001-{number:016x}.segment")
}

/// Stores garbage, all of it protected but the last object. Only that one may go until the protection ends.
fn assert_only_the_protected_stay(fixture: &mut Fixture, garbage: &[String]) {
    let remaining = |fixture: &Fixture| {
        let remaining = garbage.iter().filter(|key| fixture.objects.contains_key(*key));
        remaining.count()
    };
    let objects = garbage.iter().map(|key| (key.clone(), Bytes::from("x")));
    fixture.objects.extend(objects);
    fixture.protected = garbage[..garbage.len() - 1].iter().cloned().collect();
    fixture.restart();
    fixture.run(30);
    assert_eq!(remaining(fixture), garbage.len() - 1);

    fixture.protected.clear();
    fixture.run(20);
    assert_eq!(remaining(fixture), 0);
}

/// An Azure blob with a snapshot once stopped all deletions.
#[test]
fn a_protected_metadata_copy_keeps_neither_later_copies_nor_a_deleted_topic() {
    let mut fixture = copied();
    let protected = fixture.keys(METADATA);
    fixture.protected.extend(protected.clone());
    fixture.append(20);
    fixture.run(30);
    fixture.replay(&Record::TopicDeleted {
        topic: PARTITION.topic,
    });
    fixture.run(30);
    assert_eq!(fixture.keys(".segment"), [""; 0]);
    assert_eq!(fixture.keys(METADATA).len(), 2);

    fixture.protected.clear();
    fixture.run(20);
    assert!(!fixture.objects.contains_key(&protected[0]));
}

#[test]
fn protected_objects_of_a_deleted_topic_keep_no_others() {
    let garbage: Vec<_> = (0..MANY).map(|number| segment_of(5, number)).collect();
    assert_only_the_protected_stay(&mut Fixture::new(0), &garbage);
}

#[test]
fn protected_orphans_that_would_fill_the_leaders_queue_keep_no_others() {
    let garbage: Vec<_> = (0..10_500).map(|number| segment_of(77, number)).collect();
    assert_only_the_protected_stay(&mut copied(), &garbage);
}

#[test]
fn protected_wal_objects_keep_no_others() {
    let wal = WalId {
        opened_at: MetadataOffset(1),
        writer: 1,
    };
    let garbage: Vec<_> = (0..MANY).map(|number| keys::wal_object(wal, number)).collect();
    let mut fixture = diskless(0);
    assert_only_the_protected_stay(&mut fixture, &garbage);
    assert_eq!(fixture.keys(WAL), [""; 0]);
}

#[test]
fn protected_packs_keep_no_others() {
    let written_at = MetadataOffset(1);
    let pack = |random| keys::pack(ObjectId { written_at, random });
    let mut fixture = diskless(0);
    fixture.replay(&Record::WalChanged(WalChange::PackCutoff(MetadataOffset(2))));
    assert_only_the_protected_stay(&mut fixture, &(0..MANY).map(pack).collect::<Vec<_>>());
    assert_eq!(fixture.keys(PACKS), [""; 0]);
}

#[test]
fn a_folder_that_cannot_be_listed_keeps_no_other() {
    let mut fixture = Fixture::new(0);
    for topic in [4, 5, 6] {
        fixture.objects.insert(segment_of(topic, 0), Bytes::new());
    }
    fixture.protected = [METADATA.to_owned(), keys::topic_prefix(TopicId(Uuid(5)))].into();
    fixture.run(30);
    assert_eq!(fixture.keys(".segment"), [segment_of(5, 0)]);
}

#[test]
fn a_denied_deletion_is_reported_until_it_succeeds_or_is_no_longer_tried() {
    let keys = ["packs/a".to_owned(), "packs/b".to_owned()];
    let mut stalled = StalledDeletions::new(&settings());
    stalled.record(&keys, &[denied("packs/a")], at(0));
    stalled.record(&keys[1..], &[], at(1));
    assert_eq!(stalled.list(at(1)).count(), 1);
    assert_eq!(stalled.list(at(60)).count(), 0);

    stalled.record(&keys, &[], at(2));
    assert_eq!(stalled.list(at(2)).count(), 0);
}

#[test]
fn a_transient_failure_is_reported_only_if_one_object_keeps_failing() {
    let mut stalled = StalledDeletions::new(&settings());
    let mut fail = |key: &str, seconds| {
        let object = UndeletedObject {
            is_transient: true,
            ..denied(key)
        };
        stalled.record(&[key.to_owned()], &[object], at(seconds));
        stalled.list(at(seconds)).count()
    };
    assert_eq!(fail("packs/a", 0), 0);
    assert_eq!(fail("packs/b", 11), 0);
    assert_eq!(fail("packs/a", 12), 1);
}

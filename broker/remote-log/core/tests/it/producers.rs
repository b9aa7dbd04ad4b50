//! A diskless partition keeps its producers when its records are deleted.

use std::time::Duration;

use ids::Offset;
use metadata::record::Record;

use crate::fixture::{Fixture, diskless};

/// Returns a partition whose offsets below 8 are flushed, with two more records in its active segment.
fn flushed() -> Fixture {
    let mut fixture = diskless(10);
    fixture.replay(&Record::FeatureLevelSet {
        name: "millrace.version".into(),
        level: 8,
    });
    fixture.run(5);
    fixture
}

/// Checks that the remote log has no record, and that a new leader gets a producer snapshot at `offset`.
fn assert_only_producers(fixture: &mut Fixture, offset: Offset) {
    let pointer = fixture.pointer();
    assert_eq!(
        (pointer.start, pointer.end, pointer.size_bytes),
        (offset, offset, 0)
    );
    assert_eq!(fixture.keys(".segment").len(), 1);
    let point = fixture.lookup(|reader| reader.restart_point(offset)).unwrap();
    assert_eq!(point.offset, offset);
    assert!(!point.producer_snapshot.is_empty());
}

#[test]
fn retention_leaves_the_last_producer_snapshot() {
    let mut fixture = flushed();
    fixture.policy.retention = Some(Duration::ZERO);
    fixture.run(30);
    assert_only_producers(&mut fixture, Offset(8));
}

#[test]
fn deleting_unflushed_records_stores_the_snapshot_after_them() {
    let mut fixture = flushed();
    fixture.log.increment_log_start(Offset(10)).unwrap();
    fixture.run(30);
    assert_only_producers(&mut fixture, Offset(10));
}

#[test]
fn deleting_some_unflushed_records_flushes_the_others() {
    let mut fixture = flushed();
    fixture.log.increment_log_start(Offset(9)).unwrap();
    fixture.run(30);
    assert_eq!(
        (fixture.pointer().start, fixture.pointer().end),
        (Offset(9), Offset(10))
    );
    assert!(fixture.read(9).is_ok());
}

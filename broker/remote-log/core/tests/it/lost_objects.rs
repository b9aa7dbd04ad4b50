//! A restore with objects missing or damaged, and the rebuild of a manifest.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use ids::{BrokerId, LeaderEpoch, Offset};
use local_log::{LogConfig, RemoteTier};
use metadata::remote_log::{ObjectId, RemoteChange, RemoteLog};
use metadata::wal::WalId;
use proptest::prelude::*;
use remote_log::format::{CopyJob, FormatError, WalObject, WalSlice};
use remote_log::keys::{PACKS, TOPICS, wal_object};
use remote_log::{
    Outcome, RebuildClient, RebuildError, RebuildPlan, StoreRequest, VerifiedSegments, remote_tier,
};

use crate::fixture::{BATCH_BYTES, Fixture, PARTITION, copied, diskless};

impl RebuildClient for Fixture {
    fn list(&mut self, prefix: &str) -> Result<Vec<(String, u64)>, RebuildError> {
        let objects = self.objects.iter().filter(|(key, _)| key.starts_with(prefix));
        Ok(objects
            .map(|(key, bytes)| (key.clone(), bytes.len() as u64))
            .collect())
    }

    fn get(&mut self, key: &str, range: Range<u64>) -> Result<Option<Bytes>, RebuildError> {
        let key = key.to_owned();
        let Outcome::Read(bytes) = self.execute(StoreRequest::Get { key, range }) else {
            unreachable!()
        };
        Ok(bytes)
    }

    fn put(&mut self, key: &str, parts: Vec<Bytes>) -> Result<(), RebuildError> {
        let key = key.to_owned();
        self.execute(StoreRequest::Put { key, parts });
        Ok(())
    }
}

fn plan(fixture: &mut Fixture) -> RebuildPlan {
    let image = Arc::clone(&fixture.image);
    RebuildPlan::new(
        fixture,
        &image,
        PARTITION,
        Offset::ZERO,
        &mut VerifiedSegments::default(),
    )
    .unwrap()
}

/// Rebuilds the manifest, and returns the gaps.
fn rebuild(fixture: &mut Fixture) -> Vec<(i64, i64)> {
    let plan = plan(fixture);
    let log = plan.write(fixture, 1, 0).unwrap();
    let change = RemoteChange::Log {
        partition: PARTITION,
        leader_epoch: LeaderEpoch(0),
        log,
    };
    assert_eq!(fixture.commit(change), Outcome::Done);
    fixture.restart();
    fixture.run(30);
    plan.gaps.iter().map(|gap| (gap.start.0, gap.end.0)).collect()
}

fn remove_all(fixture: &mut Fixture, suffix: &str) {
    fixture.objects.retain(|key, _| !key.ends_with(suffix));
}

/// Returns the offset of the first batch that a consumer gets at `offset`.
fn first_read(fixture: &mut Fixture, offset: i64) -> i64 {
    let batches = fixture.read(offset).unwrap();
    batches.buffer.headers().next().unwrap().1.base_offset
}

/// One lost segment or manifest once made the leader delete all other segments.
#[test]
fn a_restore_without_any_one_object_names_it_and_deletes_no_segment() {
    for key in copied().keys(TOPICS) {
        let mut fixture = copied();
        let object = fixture.objects.remove(&key).unwrap();
        let segments = fixture.keys(".segment");

        fixture.restore(Arc::clone(&fixture.image));
        fixture.run(60);

        assert_eq!(fixture.keys(".segment"), segments, "without {key}");
        // Only the sweep reads the older pages, and the broker reports every download that fails.
        let is_read_failure = key.ends_with(".page") && (0..80).any(|offset| fixture.read(offset).is_err());
        assert!(
            is_read_failure || fixture.task.problem().is_some_and(|object| object.key == key),
            "{key}"
        );

        fixture.objects.insert(key.clone(), object);
        fixture.run(60);
        assert_eq!(fixture.task.problem(), None, "with {key} again");
        fixture.assert_stored(0, 80);
    }
}

#[test]
fn a_restore_adds_the_segments_that_were_uploaded_after_the_last_manifest() {
    let mut fixture = copied();
    let (backup, objects) = (Arc::clone(&fixture.image), fixture.objects.clone());
    fixture.append(16);
    fixture.run(2);
    // The leader failed within its second local segment, whose first half has no producer snapshot.
    fixture.objects.retain(|key, _| key.ends_with(".segment"));
    fixture.objects.pop_last();
    fixture.objects.extend(objects);

    fixture.restore(backup);
    fixture.run(60);

    fixture.assert_stored(0, 92);
    assert_eq!(fixture.log.log_end(), Offset(92));
}

#[test]
fn remote_records_that_a_serving_leader_lacks_wait_for_an_operator() {
    let mut fixture = copied();
    let _ = fixture.log.truncate_to(Offset(50)).unwrap();

    fixture.roll_back_to(Arc::clone(&fixture.image));
    fixture.run(60);

    assert_eq!(fixture.task.problem().unwrap().reason, FormatError::NotInLocalLog);
    assert_eq!(fixture.keys(".segment").len(), 20);
}

/// The leader once emptied the remote log because it had all records itself, although its followers did not.
#[test]
fn a_leader_with_all_records_keeps_the_segments_of_an_unreadable_manifest() {
    let mut fixture = copied();
    let segments = fixture.keys(".segment");
    let manifest = fixture.keys(".manifest").remove(0);
    fixture.objects.insert(manifest, "damaged".into());

    fixture.roll_back_to(Arc::clone(&fixture.image));
    fixture.run(60);
    assert_eq!(fixture.keys(".segment"), segments);
    fixture.assert_stored(0, 80);
}

#[test]
fn after_a_rollback_only_the_leader_gives_up_records_that_neither_tier_has() {
    let mut fixture = copied();
    fixture.keep_locally(1);
    fixture.roll_back_to(Arc::clone(&fixture.image));
    let log = RemoteLog {
        version: fixture.pointer().version,
        ..RemoteLog::default()
    };
    fixture.commit(RemoteChange::Log {
        partition: PARTITION,
        leader_epoch: LeaderEpoch(0),
        log,
    });
    let mut log_start_on = |broker| {
        let remote = remote_tier(&fixture.image, PARTITION, broker, RemoteTier::default());
        fixture.log.update_config(LogConfig {
            remote,
            ..fixture.log.config().clone()
        });
        fixture.log.align_log_start().unwrap();
        fixture.log.log_start()
    };

    assert_eq!(log_start_on(BrokerId(2)), Offset(0));
    assert_eq!(log_start_on(BrokerId(1)), Offset(80));
}

#[test]
fn a_lost_manifest_and_its_pages_are_rebuilt_from_the_segments() {
    let mut fixture = copied();
    remove_all(&mut fixture, ".manifest");
    remove_all(&mut fixture, ".page");
    fixture.restore(Arc::clone(&fixture.image));
    fixture.run(30);

    assert_eq!(rebuild(&mut fixture), []);

    fixture.assert_stored(0, 80);
    assert_eq!(fixture.log.log_end(), Offset(80));
}

#[test]
fn a_rebuild_reports_each_gap_and_reuses_no_offset() {
    let mut fixture = copied();
    let segments = fixture.keys(".segment");
    for index in [0, 5, 19] {
        fixture.objects.remove(&segments[index]);
    }
    remove_all(&mut fixture, ".manifest");
    fixture.restore(Arc::clone(&fixture.image));

    assert_eq!(rebuild(&mut fixture), [(0, 4), (20, 24), (76, 80)]);

    assert_eq!(fixture.pointer().start, Offset(4));
    assert_eq!(first_read(&mut fixture, 20), 24);
    assert_eq!(fixture.log.log_end(), Offset(80));
}

#[test]
fn an_intact_manifest_needs_no_rebuild() {
    assert!(plan(&mut copied()).is_intact);
}

#[test]
fn packed_segments_are_found_without_the_pack_of_their_manifest() {
    let mut fixture = diskless(2);
    for records in [2, 0] {
        fixture.log.roll_for_flush(host::WallMs(0)).unwrap();
        fixture.run(2);
        fixture.append(records);
    }
    let newest = fixture.keys(PACKS).pop().unwrap();
    fixture.objects.remove(&newest);

    assert_eq!(rebuild(&mut fixture), []);

    assert_eq!(fixture.pointer().packs, None);
    assert_eq!([0, 3].map(|offset| first_read(&mut fixture, offset)), [0, 3]);
}

/// Uploads a segment that no manifest lists.
fn upload_segment(fixture: &mut Fixture, offsets: Range<u32>) {
    let job = CopyJob {
        partition: PARTITION,
        id: ObjectId {
            written_at: fixture.image.next_offset,
            random: offsets.start.into(),
        },
        from: Offset(offsets.start.into()),
        max_bytes: (offsets.end - offsets.start) * BATCH_BYTES as u32,
        chunk_bytes: 100,
        is_diskless: fixture.image.is_diskless(PARTITION.topic),
        is_packed: false,
    };
    let excerpt = fixture.log.view().excerpt(job.from, job.max_bytes);
    let (parts, _) = job.encode(excerpt.unwrap().unwrap());
    fixture.put(&job.key(), parts).unwrap();
}

/// Two leaders had copied the same records into segments with different bounds, and the rebuilt log had them twice.
#[test]
fn a_rebuilt_log_has_no_overlapping_segments() {
    let mut fixture = Fixture::new(9);
    upload_segment(&mut fixture, 0..5);
    upload_segment(&mut fixture, 3..8);
    fixture.restore(Arc::clone(&fixture.image));

    let log = plan(&mut fixture).write(&mut fixture, 1, 0).unwrap();

    assert_eq!((log.end, log.segments), (Offset(8), 2));
    assert_eq!(log.size_bytes, 8 * BATCH_BYTES);
}

/// A rebuilt manifest skipped records that a write-ahead log still had, to reach a segment that was never committed.
#[test]
fn a_rebuild_leaves_no_gap_where_a_write_ahead_log_has_the_records() {
    let mut fixture = diskless(9);
    let wal = WalId {
        opened_at: fixture.image.next_offset,
        writer: 1,
    };
    upload_segment(&mut fixture, 0..2);
    upload_segment(&mut fixture, 4..8);
    fixture.restore(Arc::clone(&fixture.image));
    let gap = Offset(2)..Offset(4);
    assert_eq!(plan(&mut fixture).gaps, [gap]);
    let slice = WalSlice {
        partition: PARTITION,
        leader_epoch: LeaderEpoch(0),
        epoch_start: Offset(0),
        committed: Offset(0)..Offset(2),
        offsets: Offset(2)..Offset(8),
        size_bytes: 7,
        crc: 0,
    };
    let object = WalObject::new(vec![(slice, "batches".into())]);
    fixture.objects.insert(wal_object(wal, 0), object.bytes);

    let plan = plan(&mut fixture);

    assert_eq!(plan.offsets, Offset(0)..Offset(2));
    assert_eq!(plan.gaps, []);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_damaged_segment_is_a_gap(at in any::<prop::sample::Index>(), flip in 1_u8.., is_cut: bool) {
        let mut fixture = Fixture::new(17);
        fixture.run(30);
        remove_all(&mut fixture, ".manifest");
        // This segment has no producer snapshot, without which it would be intact too.
        let key = fixture.keys(".segment").remove(2);
        let mut object = fixture.objects[&key].to_vec();
        let at = at.index(object.len());
        object[at] ^= flip;
        object.truncate(if is_cut { at } else { usize::MAX });
        fixture.objects.insert(key, object.into());

        let gap = Offset(8)..Offset(12);
        prop_assert_eq!(plan(&mut fixture).gaps, [gap]);
    }
}

//! Packs: their format, merges, their deletion, and the recovery of packed manifests.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use host::WallMs;
use ids::{BrokerId, LeaderEpoch, MetadataOffset, Moment, Offset, PartitionId, PartitionIndex};
use metadata::record::Record;
use metadata::remote_log::ObjectId;
use metadata::wal::{StoreReport, WalChange, WalId};
use proptest::prelude::*;
use remote_log::format::{FormatError, PackDirectory, PackItem, WalObject, WalSlice};
use remote_log::keys::{self, ObjectKind, PACKS};
use remote_log::{
    PackQueue, RemoteCache, RemoteError, RemoteSettings, StoreRequest, WalContext, WalManager, WalSettings,
    WalStep,
};

use crate::fixture::{Fixture, PARTITION, diskless, settings};
use crate::formats::with_valid_checksum;

const PACK: ObjectId = ObjectId {
    written_at: MetadataOffset(5),
    random: 9,
};

fn item(index: i32, kind: ObjectKind, bytes: Bytes) -> PackItem {
    PackItem {
        partition: PartitionId {
            index: PartitionIndex(index),
            ..PARTITION
        },
        name: kind.named(ObjectId { random: 6, ..PACK }),
        parts: vec![bytes],
    }
}

/// Returns a pack with a segment and a manifest, and their positions.
fn small_pack() -> (Vec<u8>, Vec<u32>) {
    let mut queue = PackQueue::new(settings());
    queue.push(item(1, ObjectKind::Segment, "segment".into()), (), Moment::START);
    queue.push(
        item(2, ObjectKind::Manifest, "manifest".into()),
        (),
        Moment::START,
    );
    let Some((StoreRequest::Put { key, parts }, senders)) = queue.take_due(Moment::START, || 9) else {
        panic!("the pack is not due");
    };
    assert_eq!(key, "packs/00000000000000000005-0000000000000009");
    (
        parts.concat(),
        senders.iter().map(|(_, sender)| sender.position).collect(),
    )
}

/// Returns a diskless partition that has flushed this many segments of one record each.
fn flushed(segments: i64) -> Fixture {
    let mut fixture = diskless(0);
    let report = StoreReport {
        is_working: true,
        checked_at: MetadataOffset(0),
    };
    fixture.replay(&Record::WalChanged(WalChange::Reported(
        BrokerId(1),
        Some(report),
    )));
    fixture.run(10);
    (0..segments).for_each(|_| flush(&mut fixture, 1));
    fixture
}

fn flush(fixture: &mut Fixture, records: i64) {
    fixture.append(records);
    fixture.log.roll_for_flush(WallMs(0)).unwrap();
    fixture.run(1);
}

#[track_caller]
fn assert_readable(fixture: &mut Fixture, end: i64) {
    assert_eq!(fixture.pointer().end, Offset(end));
    fixture.cache = RemoteCache::new(settings());
    for offset in 0..end {
        assert_eq!(
            fixture
                .read(offset)
                .unwrap()
                .buffer
                .headers()
                .next()
                .unwrap()
                .1
                .base_offset,
            offset
        );
    }
    assert!(
        !fixture
            .lookup(|reader| reader.restart_point(Offset(end)))
            .unwrap()
            .producer_snapshot
            .is_empty()
    );
}

/// Lets a broker read the directories of the packs, two keys and ten bytes at a time.
fn scan_packs(fixture: &mut Fixture) {
    let wal_settings = WalSettings {
        request_keys: 2,
        directory_bytes: 10,
        ..WalSettings::default()
    };
    let (mut manager, image) = (
        WalManager::new(BrokerId(1), wal_settings, 1),
        Arc::clone(&fixture.image),
    );
    while manager.status().packs.is_none() {
        let steps = manager.poll(WalContext {
            image: &image,
            replicas: &|_| None,
            is_store_verified: true,
            is_disk_full: false,
            now: fixture.now,
        });
        for (ticket, step) in steps {
            if let WalStep::Store(request @ (StoreRequest::List { .. } | StoreRequest::Get { .. })) = step {
                manager.complete(ticket, fixture.execute(request), fixture.now);
            }
        }
    }
    fixture.packs = manager.status().packs;
}

/// Returns a list with one item.
fn list_of(magic: &[u8; 4], index: u8, position: u8, size_bytes: u8) -> Vec<u8> {
    let entry = [
        &77_u128.to_be_bytes()[..],
        &[0, 0, 0, index],
        &5_i64.to_be_bytes(),
        &6_u64.to_be_bytes(),
        &[0, 0, 0, position, 0, 0, 0, size_bytes],
    ]
    .concat();
    let list = with_valid_checksum([&magic[..], b"\0\x01\0\0\0\x01", &entry, &[0; 4]].concat());
    [&[0, 0, 0, 58], &list[..]].concat()
}

#[test]
fn a_pack_has_the_released_layout_with_or_without_the_list_of_segments() {
    let items = b"segmentmanifest".to_vec();
    let without_list = [list_of(b"MRPK", 2, 7, 8), items.clone()].concat();
    let with_list = [list_of(b"MRPK", 2, 69, 8), list_of(b"MRPL", 1, 62, 7), items].concat();

    assert_eq!(small_pack(), (with_list.clone(), vec![124, 131]));
    for (bytes, position) in [(without_list, 69), (with_list, 131)] {
        let manifests = PackDirectory::decode(PACK, &bytes).unwrap().0;
        let found: Vec<_> = manifests
            .iter()
            .map(|manifest| {
                (
                    manifest.partition.index.0,
                    manifest.position.position,
                    manifest.object.size_bytes,
                )
            })
            .collect();
        assert_eq!(found, [(2, position, 8)]);
    }
}

#[test]
fn the_number_of_packs_grows_with_bytes_and_not_with_partitions() {
    let (mut queue, kibibyte) = (
        PackQueue::new(RemoteSettings::default()),
        Bytes::from(vec![0; 1024]),
    );
    for index in 0..20_000 {
        queue.push(
            item(index, ObjectKind::Segment, kibibyte.clone()),
            index,
            Moment::START,
        );
    }
    let mut items_in_next_pack = |millis| {
        let now = Moment::from_start(Duration::from_millis(millis));
        queue.take_due(now, || 1).map(|(_, senders)| senders.len())
    };

    assert_eq!(
        [0, 249, 250, 251].map(&mut items_in_next_pack),
        [Some(16_384), None, Some(3_616), None]
    );
}

#[test]
fn small_segments_are_read_from_packs_and_a_large_one_gets_its_own_object() {
    let mut fixture = flushed(2);
    assert_eq!(fixture.keys("topics/"), [""; 0]);
    assert_readable(&mut fixture, 2);

    flush(&mut fixture, 3);

    // The packed segments cannot grow any more, so they are merged at once.
    assert_eq!(
        (fixture.keys(".segment").len(), fixture.pointer().packs),
        (2, None)
    );
    assert_readable(&mut fixture, 5);
}

#[test]
fn an_idle_partition_merges_from_its_local_log_and_the_packs_are_deleted() {
    let mut fixture = flushed(3);
    fixture.gets = 0;
    fixture.run(50);
    assert_eq!((fixture.pointer().segments, fixture.keys(PACKS).len()), (3, 6));

    fixture.run(100);

    assert_eq!(
        (
            fixture.pointer().segments,
            fixture.keys(PACKS).len(),
            fixture.gets
        ),
        (1, 0, 0)
    );
    assert_readable(&mut fixture, 3);
}

#[test]
fn evicted_segments_are_merged_with_one_request_each() {
    let mut fixture = flushed(3);
    fixture.keep_locally(0);
    fixture.gets = 0;

    fixture.run(150);

    assert_eq!((fixture.pointer().segments, fixture.gets), (1, 3));
    assert_readable(&mut fixture, 3);
}

#[test]
fn a_merge_starts_when_a_remote_segment_is_full() {
    let mut fixture = flushed(5);
    assert_eq!(
        (fixture.pointer().segments, fixture.keys(".segment").len()),
        (2, 1)
    );
    assert_readable(&mut fixture, 5);
}

#[test]
fn a_damaged_pack_is_named_and_kept_while_flushes_continue() {
    let mut fixture = flushed(0);
    flush(&mut fixture, 1);
    fixture.keep_locally(0);
    let key = fixture.keys(PACKS).remove(0);
    let mut bytes = fixture.objects[&key].to_vec();
    // The first batch starts after an empty directory and a list with one segment.
    bytes[50 + 62] ^= 1;
    fixture.objects.insert(key.clone(), bytes.into());

    fixture.run(200);
    flush(&mut fixture, 1);

    assert_eq!(fixture.task.problem().map(|problem| &problem.key), Some(&key));
    assert!(matches!(fixture.read(0), Err(RemoteError::Unreadable(object)) if object.key == key));
    assert!(fixture.read(1).is_ok() && fixture.objects.contains_key(&key));
}

#[test]
fn a_pack_that_was_never_committed_is_deleted() {
    let mut fixture = flushed(0);
    let written_at = fixture.image.next_offset;
    fixture
        .objects
        .insert(keys::pack(ObjectId { written_at, ..PACK }), small_pack().0.into());

    fixture.run(3800);

    assert_eq!(fixture.keys(PACKS), [""; 0]);
}

#[test]
fn the_newest_packed_manifest_is_found_after_a_rollback_and_no_pack_is_deleted_meanwhile() {
    let mut fixture = flushed(0);
    let backup = Arc::clone(&fixture.image);
    (0..3).for_each(|_| flush(&mut fixture, 1));
    fixture.keep_locally(0);
    fixture.roll_back_to(backup);
    fixture.run(200);
    assert_eq!((fixture.pointer().end, fixture.keys(PACKS).len()), (Offset(0), 6));

    scan_packs(&mut fixture);
    fixture.run(2);

    assert_readable(&mut fixture, 3);
}

/// The recovery chose an uncommitted manifest whose pack was below the pack cutoff, and the controller rejected it for ever.
#[test]
fn a_recovery_ignores_a_manifest_below_the_pack_cutoff() {
    let recovered_end = |is_below_cutoff| {
        let mut fixture = flushed(0);
        let backup = Arc::clone(&fixture.image);
        flush(&mut fixture, 1);
        let cutoff = fixture.image.next_offset;
        fixture.image = backup;
        if is_below_cutoff {
            Arc::make_mut(&mut fixture.image).wal.pack_cutoff = cutoff;
        }
        fixture.restore(Arc::clone(&fixture.image));
        scan_packs(&mut fixture);
        fixture.run(5);
        assert!(!fixture.image.is_remote_log_stale(PARTITION));
        fixture.pointer().end
    };

    assert_eq!(recovered_end(false), Offset(1));
    assert_eq!(recovered_end(true), Offset(0));
}

/// The rollback had lost the pack cutoff too. The recovery committed a partly swept manifest, which released the
/// write-ahead log with the only copy of its records.
#[test]
fn a_manifest_without_its_pack_gives_way_only_to_a_write_ahead_log_with_its_records() {
    for committed in [0, 1] {
        let recovered_end = |logged| recover_without_newest_segment(committed, logged);
        assert_eq!(recovered_end(2), Offset(committed));
        assert_eq!(recovered_end(1), Offset(committed + 2));
    }
}

/// Returns the recovered end. A segment with two records is lost, and a write-ahead log has `logged` of them.
fn recover_without_newest_segment(committed: i64, logged: i64) -> Offset {
    let mut fixture = flushed(committed);
    let backup = Arc::clone(&fixture.image);
    let mut kept = fixture.keys(PACKS);
    flush(&mut fixture, 2);
    kept.push(keys::pack(fixture.pointer().packs.unwrap().manifest.pack));
    fixture
        .objects
        .retain(|key, _| !key.starts_with(PACKS) || kept.contains(key));
    let wal = WalId {
        opened_at: backup.next_offset,
        writer: 1,
    };
    let slice = WalSlice {
        partition: PARTITION,
        leader_epoch: LeaderEpoch(0),
        epoch_start: Offset(0),
        committed: Offset(0)..Offset(committed),
        offsets: Offset(committed)..Offset(committed + logged),
        size_bytes: 7,
        crc: 0,
    };
    let object = WalObject::new(vec![(slice, "batches".into())]);
    fixture.objects.insert(keys::wal_object(wal, 0), object.bytes);

    fixture.restore(backup);
    scan_packs(&mut fixture);
    fixture.run(5);

    assert!(!fixture.image.is_remote_log_stale(PARTITION));
    fixture.pointer().end
}

proptest! {
    #[test]
    fn a_damaged_pack_directory_is_detected_and_never_panics(at in 0_usize..62, flip in 1_u8..) {
        let mut bytes = small_pack().0;
        prop_assert_eq!(PackDirectory::decode(PACK, &bytes[..at]), Err(FormatError::Damaged));
        bytes[at] ^= flip;
        prop_assert_eq!(PackDirectory::decode(PACK, &bytes), Err(FormatError::Damaged));
        let _ = PackDirectory::decode(PACK, &[&bytes[..4], &with_valid_checksum(bytes[4..62].to_vec())].concat());
    }

    #[test]
    fn a_pack_key_parses_only_in_its_exact_form(at in 0_i64.., random: u64, suffix in prop::char::range('!', '~')) {
        let pack = ObjectId { written_at: MetadataOffset(at), random };
        prop_assert_eq!(keys::parse_pack(&keys::pack(pack)), Some(pack));
        prop_assert_eq!(keys::parse_pack(&format!("{}{suffix}", keys::pack(pack))), None);
    }
}

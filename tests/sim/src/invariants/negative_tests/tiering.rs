//! Histories of tiered topics.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use ids::{BrokerId, ControllerId, LeaderEpoch, MetadataOffset, Offset};
use local_log::RetentionLimits;
use metadata::image::Image;
use metadata::record::ConfigResource;
use metadata::remote_log::{
    ObjectId, ObjectRef, PackPosition, PackUsage, REMOTE_STORAGE_ENABLE, RemoteChange, RemoteLog,
};
use remote_log::RemoteSettings;
use remote_log::format::{Cleaned, Manifest, SegmentEntry, Summary};
use remote_log::keys::{ObjectKind, metadata_copy, pack};
use wire::batch::{Batch, BatchBuilder, Batches};
use wire::codec::Codec;

use super::{PARTITION, image, incarnation, rejected_by, state};
use crate::observation::Observation::{self, Tiering};
use crate::store::{RetentionCheck, TieringEvent};

const OBJECT: ObjectId = ObjectId {
    written_at: MetadataOffset(5),
    random: 1,
};
pub(super) const ACCEPTED: [&str; 0] = [];

/// Returns a batch with one record, whose timestamp is its offset in seconds.
pub(super) fn batch(offset: i64) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(offset * 1000, None, Some(b"value"), &[]);
    let bytes = [&offset.to_be_bytes(), &builder.build()[8..]].concat();
    Batches::new(bytes.into()).next().unwrap().unwrap()
}

fn size_of_batches(count: u64) -> u64 {
    count * batch(0).bytes.len() as u64
}

fn key(kind: ObjectKind) -> String {
    kind.named(OBJECT).key(PARTITION)
}

fn written(kind: ObjectKind, bytes: Bytes) -> Observation {
    Tiering(TieringEvent::Written {
        key: key(kind),
        bytes,
    })
}

fn segment(offsets: [i64; 3]) -> Observation {
    written(
        ObjectKind::Segment,
        offsets.map(|offset| batch(offset).bytes).concat().into(),
    )
}

fn deleted(kind: ObjectKind) -> Observation {
    Tiering(TieringEvent::Deleted(vec![key(kind)]))
}

/// Returns the pointer to one segment with the offsets 0 to 2.
fn pointer(version: i64) -> RemoteLog {
    RemoteLog {
        version: MetadataOffset(version),
        end: Offset(3),
        last_epoch: Some(LeaderEpoch(batch(0).header.partition_leader_epoch)),
        size_bytes: size_of_batches(3),
        manifest: Some(ObjectRef {
            id: OBJECT,
            size_bytes: 0,
        }),
        ..RemoteLog::default()
    }
}

fn tiered_image(log: RemoteLog) -> Arc<Image> {
    let mut image = Image::clone(&image(log.version.0 + 1, false, state(|_| {})));
    let overrides = [(REMOTE_STORAGE_ENABLE.to_owned(), "true".to_owned())];
    image.configs.insert(
        ConfigResource::Topic("orders".to_owned()),
        Arc::new(overrides.into()),
    );
    image.remote.logs.insert(PARTITION, log);
    Arc::new(image)
}

fn committed(image: Arc<Image>) -> Observation {
    Observation::Committed {
        controller: ControllerId(1),
        image,
    }
}

fn disabled() -> Observation {
    committed(image(30, false, state(|_| {})))
}

fn requested(epoch: i32, log: RemoteLog) -> Observation {
    Tiering(TieringEvent::CommitRequested(RemoteChange::Log {
        partition: PARTITION,
        leader_epoch: LeaderEpoch(epoch),
        log,
    }))
}

fn starts(log_start: i64, local_start: i64) -> Observation {
    Tiering(TieringEvent::StartMoved {
        broker: BrokerId(1),
        partition: PARTITION,
        log_start: Offset(log_start),
        local_start: Offset(local_start),
    })
}

/// Returns a history in which the leader of epoch 3 copies batches with these offsets, and commits version 10.
fn copy(committed_offsets: Range<i64>, copied: [i64; 3]) -> Vec<Observation> {
    copy_cleaned(committed_offsets, copied, Cleaned::default())
}

fn copy_cleaned(committed_offsets: Range<i64>, copied: [i64; 3], cleaned: Cleaned) -> Vec<Observation> {
    let summary = Summary {
        start: Offset(0),
        end: Offset(3),
        size_bytes: size_of_batches(3),
        segments: 1,
        max_timestamp: 0,
        largest_timestamp: 0,
        aborted_from: None,
    };
    let segments = vec![SegmentEntry {
        id: OBJECT,
        summary,
        index_bytes: 0,
        snapshot_bytes: 0,
        packed: None,
    }];
    vec![
        committed(tiered_image(RemoteLog::default())),
        Tiering(TieringEvent::Committed(
            PARTITION,
            committed_offsets.map(batch).collect(),
        )),
        segment(copied),
        written(
            ObjectKind::Manifest,
            Manifest {
                segments,
                cleaned,
                ..Manifest::default()
            }
            .encode(),
        ),
        requested(3, pointer(0)),
        committed(tiered_image(pointer(10))),
    ]
}

/// Continues a history in which three of five batches are copied.
fn after_copy(observations: &[Observation]) -> Vec<&'static str> {
    rejected_by(&[&copy(0..5, [0, 1, 2]), observations].concat())
}

#[test]
fn deleting_an_object_that_the_image_or_its_copy_names_is_rejected() {
    let expected = ["every pointer leads to objects that exist"];
    let metadata = Tiering(TieringEvent::MetadataCopied {
        key: metadata_copy(MetadataOffset(11)),
        image: tiered_image(pointer(10)),
    });
    assert_eq!(after_copy(&[disabled(), deleted(ObjectKind::Segment)]), ACCEPTED);
    assert_eq!(after_copy(&[deleted(ObjectKind::Segment)]), expected);
    assert_eq!(
        after_copy(&[metadata, disabled(), deleted(ObjectKind::Manifest)]),
        expected
    );
}

#[test]
fn deleting_a_pack_that_the_image_names_is_rejected() {
    let key = pack(OBJECT);
    let bytes = Manifest::default().encode();
    let packed = |version| RemoteLog {
        manifest: Some(ObjectRef {
            id: OBJECT,
            size_bytes: bytes.len() as u32,
        }),
        packs: Some(PackUsage {
            manifest: PackPosition {
                pack: OBJECT,
                position: 0,
            },
            oldest: OBJECT.written_at,
        }),
        ..pointer(version)
    };
    let mut history = vec![
        Tiering(TieringEvent::Written {
            key: key.clone(),
            bytes: bytes.clone(),
        }),
        requested(3, packed(10)),
        committed(tiered_image(packed(20))),
    ];
    assert_eq!(after_copy(&history), ACCEPTED);
    history.push(Tiering(TieringEvent::Deleted(vec![key])));
    assert_eq!(
        after_copy(&history),
        ["every pointer leads to objects that exist"]
    );
}

#[test]
fn a_remote_log_with_an_overlap_a_gap_or_an_uncommitted_batch_is_rejected() {
    let expected = ["the remote log is the committed log"];
    assert_eq!(rejected_by(&copy(0..3, [0, 1, 2])), ACCEPTED);
    assert_eq!(rejected_by(&copy(0..3, [0, 0, 1])), expected);
    assert_eq!(rejected_by(&copy(0..4, [0, 2, 3])), expected);
    assert_eq!(rejected_by(&copy(0..2, [0, 1, 2])), expected);
}

#[test]
fn a_leader_below_the_remote_end_is_rejected() {
    let leads = |end| Observation::BecameLeader {
        by: incarnation(1),
        partition: PARTITION,
        epoch: LeaderEpoch(3),
        log_end: Offset(end),
    };
    assert_eq!(after_copy(&[leads(3)]), ACCEPTED);
    assert_eq!(after_copy(&[leads(2)]), ["the remote log is the committed log"]);
}

#[test]
fn a_commit_with_an_old_epoch_or_version_is_rejected() {
    let expected = ["only the leader replaces the pointer that it has seen"];
    let commit = |epoch, version| {
        after_copy(&[
            requested(epoch, pointer(version)),
            committed(tiered_image(pointer(20))),
        ])
    };
    assert_eq!(commit(3, 10), ACCEPTED);
    assert_eq!(commit(2, 10), expected);
    assert_eq!(commit(3, 0), expected);
}

#[test]
fn a_local_start_above_the_remote_end_is_rejected() {
    assert_eq!(after_copy(&[starts(0, 3)]), ACCEPTED);
    assert_eq!(
        after_copy(&[starts(0, 4)]),
        ["only copied segments are deleted locally"]
    );
}

#[test]
fn a_log_start_within_retention_is_rejected() {
    let expected = ["no log start passes retained records"];
    let checked = |bytes, ms| {
        Tiering(TieringEvent::RetentionChecked(RetentionCheck {
            partition: PARTITION,
            limits: RetentionLimits { bytes, ms },
            high_watermark: Offset(5),
            uncommitted_bytes: 0,
            wall_ms: 5000,
        }))
    };
    let by_size = checked(Some(size_of_batches(3)), None);
    let by_time = checked(None, Some(4000));
    assert_eq!(after_copy(&[by_size, starts(2, 3), starts(3, 3)]), expected);
    assert_eq!(after_copy(&[by_time, starts(1, 3), starts(2, 3)]), expected);
    assert_eq!(after_copy(&[disabled(), starts(3, 3), starts(4, 4)]), expected);
    let trimmed = |version| RemoteLog {
        start: Offset(1),
        ..pointer(version)
    };
    assert_eq!(
        after_copy(&[requested(3, trimmed(10)), committed(tiered_image(trimmed(20)))]),
        expected
    );
}

#[test]
fn an_orphan_after_healing_is_rejected() {
    let converged = || Observation::Converged {
        live: [BrokerId(1), BrokerId(2)].into(),
        image: tiered_image(pointer(10)),
        replayed: tiered_image(pointer(10)),
    };
    assert_eq!(after_copy(&[converged()]), ACCEPTED);
    assert_eq!(
        after_copy(&[written(ObjectKind::Page, Bytes::new()), converged()]),
        ["the store has no orphaned objects"]
    );
}

#[test]
fn a_cache_a_segment_or_a_request_above_its_limit_is_rejected() {
    let expected = ["tiered storage keeps its limits"];
    let settings = RemoteSettings {
        record_cache_bytes: 100,
        index_cache_bytes: 50,
        segment_bytes: size_of_batches(3) as u32 - 1,
        request_keys: 1,
        ..RemoteSettings::default()
    };
    let check = |observation| rejected_by(&[Tiering(TieringEvent::Configured(settings)), observation]);
    let cache = |record_bytes, index_bytes, parts| {
        Tiering(TieringEvent::CacheUsed {
            record_bytes,
            record_parts: parts,
            index_bytes,
            indexed_partitions: parts,
        })
    };
    assert_eq!(check(cache(100, 50, 2)), ACCEPTED);
    assert_eq!(check(cache(101, 50, 1)), ACCEPTED);
    // A lookup needs the manifest and one index, which count 512 bytes each.
    let alone = |index_bytes| {
        after_copy(&[
            Tiering(TieringEvent::Configured(settings)),
            cache(0, index_bytes, 1),
        ])
    };
    assert_eq!(alone(50 + 1024), ACCEPTED);
    assert_eq!(alone(50 + 1025), expected);
    assert_eq!(check(cache(101, 50, 2)), expected);
    assert_eq!(check(cache(100, 51, 2)), expected);
    assert_eq!(check(segment([0, 1, 2])), expected);
    assert_eq!(
        check(Tiering(TieringEvent::Deleted(vec![String::new(); 2]))),
        expected
    );
}

#[test]
fn a_compacted_remote_log_must_not_repeat_or_invent_a_batch() {
    let cleaned = Cleaned {
        end: Offset(3),
        delete_horizon: None,
    };
    let name = ["the remote log is the committed log"];
    assert_eq!(rejected_by(&copy_cleaned(0..3, [0, 1, 2], cleaned)), ACCEPTED);
    assert_eq!(rejected_by(&copy_cleaned(0..3, [0, 2, 2], cleaned)), name);
    assert_eq!(rejected_by(&copy_cleaned(0..2, [0, 1, 2], cleaned)), name);
}

#[test]
fn deleting_the_only_copy_of_a_record_is_rejected() {
    let after_lost_pointer = |local_start| {
        let empty_pointer = committed(tiered_image(RemoteLog {
            version: MetadataOffset(20),
            ..RemoteLog::default()
        }));
        let mut history = copy(0..5, [0, 1, 2]);
        history.extend([
            starts(0, local_start),
            Observation::RolledBack(tiered_image(RemoteLog::default())),
        ]);
        history.extend([
            requested(3, RemoteLog::default()),
            empty_pointer,
            deleted(ObjectKind::Segment),
        ]);
        rejected_by(&history)
    };
    assert_eq!(after_lost_pointer(0), ACCEPTED);
    assert_eq!(
        after_lost_pointer(3),
        ["no intact committed record is deleted before its retention"]
    );
}

/// The disk of a new leader fails, so the checker does not learn of the batches that this leader commits.
#[test]
fn retention_may_pass_batches_that_the_checker_could_not_read() {
    let checked_at = |high_watermark| {
        Tiering(TieringEvent::RetentionChecked(RetentionCheck {
            partition: PARTITION,
            limits: RetentionLimits {
                bytes: Some(size_of_batches(3)),
                ms: None,
            },
            high_watermark: Offset(high_watermark),
            uncommitted_bytes: 0,
            wall_ms: 5000,
        }))
    };
    // The checker knows the batches below offset 5.
    assert_eq!(after_copy(&[checked_at(6), starts(3, 3)]), ACCEPTED);
    assert_eq!(
        after_copy(&[checked_at(5), starts(3, 3)]),
        ["no log start passes retained records"]
    );
}

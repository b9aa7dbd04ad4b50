//! Histories of diskless topics.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use ids::{BrokerId, LeaderEpoch, MetadataOffset, Offset};
use metadata::diskless::DISKLESS_ENABLE;
use metadata::image::Image;
use metadata::record::ConfigResource;
use metadata::wal::{Wal, WalId};
use remote_log::format::{WalObject, WalSlice};
use remote_log::keys::{metadata_copy, wal_object};
use remote_log::{WalSettings, WalStatus};

use super::tiering::{ACCEPTED, batch};
use super::{PARTITION, became_leader, committed, image, incarnation, rejected_by, state};
use crate::observation::Observation::{self, Tiering};
use crate::observation::StoredBatch;
use crate::store::TieringEvent;

const WAL: WalId = WalId {
    opened_at: MetadataOffset(5),
    writer: 1,
};
const EPOCH: LeaderEpoch = LeaderEpoch(3);
const STORED: [&str; 1] = ["the store has every committed diskless record"];
const FINAL_END: [&str; 1] = ["all readers of a WAL agree on its end"];
const LIMITS: [&str; 1] = ["the WAL keeps its limits"];

/// Returns an image in which broker 1 leads a diskless partition and has a WAL.
fn diskless_image(next_offset: i64, change: impl FnOnce(&mut Wal)) -> Arc<Image> {
    let mut image = Image::clone(&image(next_offset, false, state(|_| {})));
    let overrides = [(DISKLESS_ENABLE.to_owned(), "true".to_owned())];
    image.configs.insert(
        ConfigResource::Topic("orders".to_owned()),
        Arc::new(overrides.into()),
    );
    let mut wal = Wal {
        broker: BrokerId(1),
        first_live: 0,
        closed_at: None,
        pending: Default::default(),
    };
    change(&mut wal);
    image.wal.logs.insert(WAL, wal);
    Arc::new(image)
}

fn trimmed_image() -> Arc<Image> {
    diskless_image(20, |wal| wal.first_live = 1)
}

fn written(number: u64, bytes: Bytes) -> Observation {
    Tiering(TieringEvent::Written {
        key: wal_object(WAL, number),
        bytes,
    })
}

fn object(number: u64, offsets: Range<i64>) -> Observation {
    let batches: Bytes = offsets.clone().flat_map(|offset| batch(offset).bytes).collect();
    let slice = WalSlice {
        partition: PARTITION,
        leader_epoch: EPOCH,
        epoch_start: Offset::ZERO,
        committed: Offset::ZERO..Offset::ZERO,
        offsets: Offset(offsets.start)..Offset(offsets.end),
        size_bytes: batches.len() as u32,
        crc: 0,
    };
    written(number, WalObject::new(vec![(slice, batches)]).bytes)
}

fn seal(number: u64) -> Observation {
    written(number, Bytes::new())
}

fn deleted(number: u64) -> Observation {
    Tiering(TieringEvent::Deleted(vec![wal_object(WAL, number)]))
}

fn confirmed(offset: i64) -> Observation {
    let batches = vec![StoredBatch {
        base: Offset(offset),
        last: Offset(offset),
        leader_epoch: EPOCH,
        crc: 0,
    }];
    Observation::CommittedBatches {
        by: incarnation(1),
        partition: PARTITION,
        batches,
    }
}

/// Continues a history in which the first object of an open WAL has the committed offset 0.
fn after_first_object(observations: &[Observation]) -> Vec<&'static str> {
    let start = [
        committed(&diskless_image(10, |_| {})),
        object(0, 0..1),
        confirmed(0),
    ];
    rejected_by(&[&start, observations].concat())
}

#[test]
fn a_committed_record_must_be_before_the_first_gap_or_seal() {
    assert_eq!(after_first_object(&[object(1, 1..2), confirmed(1)]), ACCEPTED);
    assert_eq!(after_first_object(&[confirmed(1)]), STORED);
    assert_eq!(after_first_object(&[object(2, 1..2), confirmed(1)]), STORED);
    assert_eq!(
        after_first_object(&[seal(1), object(2, 1..2), confirmed(1)]),
        STORED
    );
}

#[test]
fn an_unflushed_record_must_not_be_deleted_trimmed_or_released() {
    let released = diskless_image(20, |wal| wal.closed_at = Some(MetadataOffset(15)));
    assert_eq!(after_first_object(&[deleted(0)]), STORED);
    assert_eq!(after_first_object(&[committed(&trimmed_image())]), STORED);
    assert_eq!(after_first_object(&[committed(&released)]), STORED);
}

#[test]
fn the_newest_metadata_copy_must_lead_to_every_committed_record() {
    let copied = |image: Arc<Image>| {
        Tiering(TieringEvent::MetadataCopied {
            key: metadata_copy(image.next_offset),
            image,
        })
    };
    assert_eq!(
        after_first_object(&[copied(diskless_image(10, |_| {}))]),
        ACCEPTED
    );
    assert_eq!(after_first_object(&[copied(trimmed_image())]), STORED);
}

#[test]
fn a_seal_must_not_be_overwritten_or_deleted() {
    assert_eq!(after_first_object(&[seal(1), object(1, 1..2)]), FINAL_END);
    assert_eq!(after_first_object(&[seal(1), deleted(1)]), FINAL_END);
}

#[test]
fn a_leader_must_seal_a_closed_wal_at_its_first_gap() {
    let closed = diskless_image(10, |wal| {
        wal.closed_at = Some(MetadataOffset(9));
        wal.pending.insert(PARTITION);
    });
    let sealed_at = |number| {
        rejected_by(&[
            committed(&closed),
            object(0, 0..1),
            seal(number),
            became_leader(1, 3, 1),
        ])
    };
    assert_eq!(sealed_at(1), ACCEPTED);
    assert_eq!(sealed_at(2), FINAL_END);
}

#[test]
fn a_takeover_must_not_end_below_an_earlier_one() {
    assert_eq!(
        after_first_object(&[became_leader(2, 4, 2), became_leader(1, 5, 1)]),
        FINAL_END
    );
}

#[test]
fn a_deposed_leader_must_not_acknowledge_what_its_successor_lacks() {
    let acknowledged = |end| Observation::Acknowledged {
        partition: PARTITION,
        epoch: EPOCH,
        end: Offset(end),
    };
    assert_eq!(
        after_first_object(&[became_leader(2, 4, 1), acknowledged(1)]),
        ACCEPTED
    );
    assert_eq!(
        after_first_object(&[became_leader(2, 4, 1), acknowledged(2)]),
        FINAL_END
    );
}

#[test]
fn only_seals_and_live_wal_objects_may_remain_after_healing() {
    let converged = || Observation::Converged {
        live: [BrokerId(1), BrokerId(2)].into(),
        image: trimmed_image(),
        replayed: trimmed_image(),
    };
    assert_eq!(rejected_by(&[seal(0), object(1, 0..1), converged()]), ACCEPTED);
    assert_eq!(
        rejected_by(&[object(0, 0..1), converged()]),
        ["the store has no orphaned objects"]
    );
}

#[test]
fn only_the_last_batch_of_a_wal_object_may_exceed_its_size() {
    let tiny = || {
        Tiering(TieringEvent::WalConfigured(WalSettings {
            object_bytes: 1,
            ..WalSettings::default()
        }))
    };
    assert_eq!(rejected_by(&[tiny(), object(0, 0..1)]), ACCEPTED);
    assert_eq!(rejected_by(&[tiny(), object(0, 0..2)]), LIMITS);
}

#[test]
fn a_writer_must_not_run_far_ahead_of_the_store() {
    let admitted = |unconfirmed_bytes, unflushed_bytes| {
        Tiering(TieringEvent::AppendAdmitted(WalStatus {
            unconfirmed_bytes,
            unflushed_bytes,
            ..WalStatus::default()
        }))
    };
    assert_eq!(after_first_object(&[object(4, 1..2)]), ACCEPTED);
    assert_eq!(after_first_object(&[object(5, 1..2)]), LIMITS);
    assert_eq!(rejected_by(&[admitted(u64::MAX, 0)]), LIMITS);
    assert_eq!(rejected_by(&[admitted(0, u64::MAX)]), LIMITS);
}

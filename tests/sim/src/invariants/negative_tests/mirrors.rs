//! Synthetic histories of mirrors that the invariants must reject.

use metadata::mirror::StopCause;

use super::*;
use crate::message::MIRRORED;
use crate::mirror_source::{BatchId, SourceEvent};

const INVARIANT: [&str; 1] = ["a mirror is one history of its source"];

fn id(base: i64, crc: u32) -> BatchId {
    BatchId {
        base: Offset(base),
        crc,
    }
}

fn written(batch: BatchId, previous: Option<BatchId>) -> Observation {
    Observation::MirrorSource(SourceEvent::Written {
        partition: PARTITION.index,
        batch,
        previous,
    })
}

fn mirrored(batch: BatchId) -> Observation {
    Observation::CommittedBatches {
        by: incarnation(1),
        partition: PARTITION,
        batches: vec![StoredBatch {
            base: batch.base,
            last: batch.base,
            leader_epoch: LeaderEpoch(3),
            crc: batch.crc,
        }],
    }
}

fn mirror_image(stop: Option<StopCause>) -> Observation {
    let mut image = Image::clone(&image(10, false, state(|_| {})));
    image.topic_names.insert(MIRRORED.to_owned(), TOPIC);
    image.mirrors.stopped.extend(stop.map(|cause| (PARTITION, cause)));
    Observation::Committed {
        controller: ControllerId(1),
        image: Arc::new(image),
    }
}

#[test]
fn records_from_before_and_after_a_truncation_are_rejected() {
    let lost = id(0, 1);
    let replacement = id(0, 2);
    let next = id(1, 3);
    let history = |first| {
        let source = [
            written(lost, None),
            written(replacement, None),
            written(next, Some(replacement)),
        ];
        [
            &source[..],
            &[mirror_image(None), mirrored(first), mirrored(next)],
        ]
        .concat()
    };
    assert_eq!(rejected_by(&history(lost)), INVARIANT);
    assert!(rejected_by(&history(replacement)).is_empty());
}

#[test]
fn a_skipped_batch_is_rejected_unless_the_source_has_deleted_it() {
    let first = id(0, 1);
    let second = id(1, 2);
    let history = |batches| {
        let deleted = SourceEvent::Deleted {
            partition: PARTITION.index,
            batches,
            log_start: Offset::ZERO,
        };
        [
            written(first, None),
            written(second, Some(first)),
            Observation::MirrorSource(deleted),
            mirror_image(None),
            mirrored(second),
        ]
    };
    assert_eq!(rejected_by(&history(Vec::new())), INVARIANT);
    assert!(rejected_by(&history(vec![first])).is_empty());
}

#[test]
fn a_stop_without_its_cause_is_rejected() {
    let history = |cause| {
        [
            Observation::MirrorSource(SourceEvent::Recreated),
            mirror_image(Some(cause)),
        ]
    };
    assert_eq!(rejected_by(&history(StopCause::Truncated(Offset(5)))), INVARIANT);
    assert!(rejected_by(&history(StopCause::Recreated)).is_empty());
}

#[test]
fn a_key_that_only_the_promoted_copy_has_is_rejected() {
    let history = |copy: &[&str]| {
        let state = |keys: &[&str]| {
            keys.iter()
                .map(|key| ((*key).to_owned(), String::new()))
                .collect()
        };
        [Observation::PromotedState {
            broker: BrokerId(1),
            partition: PARTITION,
            copy: state(copy),
            source: state(&["bob"]),
        }]
    };
    assert_eq!(
        rejected_by(&history(&["ann", "bob"])),
        ["a promoted mirror has the state of its source"]
    );
    assert!(rejected_by(&history(&["bob"])).is_empty());
}

/// The broker was killed before it stored that the source had truncated, and retention then emptied its copy.
#[test]
fn a_truncated_source_may_be_noticed_by_a_missing_marker() {
    let truncated = Observation::MirrorSource(SourceEvent::Truncated(PARTITION.index, Offset(3)));
    let stopped = || mirror_image(Some(StopCause::MissedMarker(Offset(5))));
    assert!(rejected_by(&[truncated, stopped()]).is_empty());
    assert_eq!(rejected_by(&[stopped()]), INVARIANT);
}

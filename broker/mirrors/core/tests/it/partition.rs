//! The responses of a source that the simulator's source does not give.

use std::time::Duration;

use bytes::Bytes;
use ids::{BrokerId, LeaderEpoch, Moment, Offset};
use local_log::LogBounds;
use metadata::mirror::StopCause;
use mirror::{
    Fetched, LocalEnd, MirrorPartition, Problem, SourceLeader, SourceOffsets, SourcePartition, Step, StepId,
};
use wire::batch::{Batch, BatchBuilder, Batches};
use wire::codec::Codec;

/// Returns a batch that spans three offsets, and has the records at these offset deltas.
fn batch(base: i64, value: &str, deltas: &[i32]) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None).base_offset(base).leader_epoch(4);
    for delta in deltas {
        builder.append_at(*delta, 1_000, None, Some(value.as_bytes()), &[]);
    }
    Batches::new(builder.build()).next().unwrap().unwrap()
}

fn bounds(end: i64) -> LogBounds {
    LogBounds {
        log_start: Offset::ZERO,
        last_stable: Offset(end),
        high_watermark: Offset(end),
        log_end: Offset(end),
    }
}

/// Returns a new leader whose log ends with `last` at offset 3, and which is about to fetch that batch again.
fn comparing(last: &Batch) -> (MirrorPartition, StepId) {
    let mut partition = MirrorPartition::new(None, None);
    let leader = Some(SourceLeader {
        broker: BrokerId(1),
        epoch: LeaderEpoch(4),
    });
    partition.on_metadata(
        Some(SourcePartition {
            topic_id: None,
            leader,
        }),
        Moment::START,
    );
    let (step_id, _) = partition.next_step(bounds(3), Moment::START);
    let local = LocalEnd {
        offset: Offset(3),
        last_batch: Some(last.header),
    };
    partition.on_offsets(step_id, Offset::ZERO..Offset(9), local, (Moment::START, 0));
    let (step_id, step) = partition.next_step(bounds(3), Moment::START);
    assert!(
        matches!(
            step,
            Step::Fetch {
                offset: Offset::ZERO,
                ..
            }
        ),
        "{step:?}"
    );
    (partition, step_id)
}

fn respond(partition: &mut MirrorPartition, step_id: StepId, bytes: Bytes) -> Step {
    let offsets = SourceOffsets {
        log_start: Offset::ZERO,
        last_stable: Offset::ZERO,
        high_watermark: Offset(9),
    };
    partition.on_fetched(step_id, Fetched::Batches(bytes, offsets), (Moment::START, 0));
    partition.next_step(bounds(3), Moment::START).1
}

#[test]
fn a_last_batch_that_the_source_has_compacted_is_no_truncation() {
    let whole = batch(0, "a", &[0, 1, 2]);
    let step_after = |fetched: Batch| {
        let (mut partition, step_id) = comparing(&whole);
        respond(&mut partition, step_id, fetched.bytes)
    };

    assert!(matches!(
        step_after(batch(0, "a", &[2])),
        Step::Fetch {
            offset: Offset(3),
            ..
        }
    ));
    assert_eq!(
        step_after(batch(0, "b", &[0, 1, 2])),
        Step::Stop(StopCause::Truncated(Offset(3)))
    );
}

#[test]
fn a_corrupt_or_old_batch_is_retried_and_never_written() {
    let last = batch(0, "a", &[0, 1, 2]);
    let problem_after = |position: usize, value: u8| {
        let (mut partition, step_id) = comparing(&last);
        let mut bytes = last.bytes.to_vec();
        bytes[position] = value;
        assert_eq!(respond(&mut partition, step_id, bytes.into()), Step::Wait);
        assert!(partition.needs_metadata(Moment::from_start(Duration::from_secs(1))));
        partition.progress().problem.clone().unwrap().0
    };

    assert!(
        problem_after(last.bytes.len() - 2, b'z')
            .to_string()
            .contains("offset 0 is corrupt")
    );
    // The magic byte.
    assert_eq!(problem_after(16, 1), Problem::OldFormat(Offset::ZERO));
}

#[test]
fn a_response_to_an_earlier_step_is_ignored() {
    let last = batch(0, "a", &[0, 1, 2]);
    let (mut partition, step_id) = comparing(&last);
    let step = respond(&mut partition, step_id, last.bytes);

    assert_eq!(respond(&mut partition, step_id, batch(3, "b", &[0]).bytes), step);
}

//! Gaps in a compacted source, which may have had tombstones or transaction markers.

use std::time::Duration;

use bytes::Bytes;
use ids::{BrokerId, LeaderEpoch, Moment, Offset};
use local_log::LogBounds;
use metadata::mirror::StopCause;
use mirror::{Fetched, LocalEnd, MirrorPartition, SourceLeader, SourceOffsets, SourcePartition, Step};
use wire::batch::{Batch, BatchBuilder};
use wire::codec::Codec;

const HOUR_MS: i64 = 3_600_000;
const NOW_MS: i64 = 100 * HOUR_MS;
const RETENTION: Duration = Duration::from_secs(24 * 3600);

fn batch(base: i64, timestamp: i64, deltas: &[i32]) -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None).base_offset(base);
    for delta in deltas {
        builder.append_at(*delta, timestamp, Some(b"key"), Some(b"value"), &[]);
    }
    builder.build()
}

fn response(batches: Bytes, end: i64) -> Fetched {
    let offsets = SourceOffsets {
        log_start: Offset::ZERO,
        last_stable: Offset(end),
        high_watermark: Offset(end),
    };
    Fetched::Batches(batches, offsets)
}

/// A new leader whose log has offset 0.
struct Leader {
    partition: MirrorPartition,
    bounds: LogBounds,
}

impl Leader {
    /// Returns the leader after a response with its last batch and then `next`.
    fn after_response(copy_started_ms: i64, written_ms: i64, next: &Bytes) -> Self {
        let mut partition = MirrorPartition::new(None, Some(copy_started_ms));
        let bounds = LogBounds {
            log_start: Offset::ZERO,
            last_stable: Offset(1),
            high_watermark: Offset(1),
            log_end: Offset(1),
        };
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
        let end = if next.is_empty() { 1 } else { 9 };
        let last = batch(0, written_ms, &[0]);
        let local = LocalEnd {
            offset: Offset(1),
            last_batch: Some(Batch::parse(&last).unwrap().header),
        };
        let (step_id, _) = partition.next_step(bounds, Moment::START);
        partition.on_offsets(step_id, Offset::ZERO..Offset(end), local, (Moment::START, NOW_MS));
        let response = response([&last[..], &next[..]].concat().into(), end);
        let (step_id, _) = partition.next_step(bounds, Moment::START);
        partition.on_fetched(step_id, response, (Moment::START, NOW_MS));
        Self { partition, bounds }
    }

    fn step(&mut self) -> Step {
        self.partition.next_step(self.bounds, Moment::START).1
    }

    fn step_after_retention(&mut self) -> Step {
        assert_eq!(self.step(), Step::DescribeTombstoneRetention);
        self.partition.on_tombstone_retention(RETENTION, Moment::START);
        self.step()
    }
}

#[test]
fn a_long_pause_without_a_gap_is_harmless() {
    let mut leader = Leader::after_response(0, 0, &batch(1, NOW_MS, &[0, 1]));

    assert!(matches!(leader.step(), Step::Write(_)));
}

#[test]
fn a_gap_is_harmless_after_a_short_pause_and_in_a_recent_copy_of_old_records() {
    for (copy_started_ms, written_ms) in [(0, NOW_MS - 11 * HOUR_MS), (NOW_MS - 11 * HOUR_MS, 0)] {
        let mut leader = Leader::after_response(copy_started_ms, written_ms, &batch(5, 0, &[0]));

        assert!(matches!(leader.step_after_retention(), Step::Write(_)));
    }
}

#[test]
fn nothing_is_written_behind_a_late_gap_until_the_partition_is_marked() {
    let between_batches = batch(5, NOW_MS, &[0]);
    let inside_a_batch = batch(1, NOW_MS, &[0, 2]);
    // A timestamp in the future says nothing about the time of the write.
    for (written_ms, next) in [
        (NOW_MS - 13 * HOUR_MS, between_batches),
        (NOW_MS + HOUR_MS, inside_a_batch),
    ] {
        let mut leader = Leader::after_response(0, written_ms, &next);

        assert_eq!(leader.step_after_retention(), Step::MarkStale(Offset(1)));
        assert_eq!(leader.step(), Step::MarkStale(Offset(1)));
        leader.partition.on_stale_recorded();
        assert!(matches!(leader.step(), Step::Write(_)));
    }
}

#[test]
fn a_late_gap_stops_a_partition_with_an_open_transaction() {
    let mut leader = Leader::after_response(0, 0, &batch(5, NOW_MS, &[0]));
    leader.bounds.last_stable = Offset::ZERO;

    assert_eq!(
        leader.step_after_retention(),
        Step::Stop(StopCause::MissedMarker(Offset::ZERO))
    );
}

/// The shell may report one response of a fetch session both as empty and as unchanged.
#[test]
fn a_response_that_waited_in_a_paused_process_proves_nothing_about_the_present() {
    let mut leader = Leader::after_response(NOW_MS, NOW_MS, &Bytes::new());
    let later = (Moment::START, NOW_MS + 13 * HOUR_MS);
    let (step_id, _) = leader.partition.next_step(leader.bounds, Moment::START);

    leader
        .partition
        .on_fetched(step_id, response(Bytes::new(), 1), later);
    leader.partition.on_unchanged(step_id, later);
    let (step_id, _) = leader.partition.next_step(leader.bounds, Moment::START);
    leader
        .partition
        .on_fetched(step_id, response(batch(5, NOW_MS, &[0]), 6), later);

    assert_eq!(leader.step_after_retention(), Step::MarkStale(Offset(1)));
}

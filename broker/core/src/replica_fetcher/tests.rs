//! Tests of the replica fetcher. Log convergence is tested in `tests/properties.rs`.

use super::*;
use crate::offsets::EpochEndOffset;
use crate::testing::{at, partition};
use ids::Offset;

const EPOCH: LeaderEpoch = LeaderEpoch(7);

fn fetcher() -> ReplicaFetcher {
    ReplicaFetcher::new(BrokerId(1), Duration::from_secs(1))
}

fn local(end: i64, last_epoch: Option<i32>) -> LocalLog {
    LocalLog {
        start: LogStart(Offset(0)),
        end: LogEnd(Offset(end)),
        last_epoch: last_epoch.map(LeaderEpoch),
    }
}

/// Returns a fetcher for `orders-0`, whose log ends at offset 10 in epoch 6.
fn with_partition() -> ReplicaFetcher {
    let mut fetcher = fetcher();
    let effects = fetcher.add_partition(partition(0), EPOCH, local(10, Some(6)), HighWatermark(Offset(5)));
    assert_eq!(effects, []);
    fetcher
}

fn next_plan(fetcher: &mut ReplicaFetcher, milliseconds: u64) -> FetchPlan {
    match fetcher.next_action(at(milliseconds)) {
        FetchAction::Send(plan) => plan,
        other => panic!("{other:?}"),
    }
}

fn respond(
    fetcher: &mut ReplicaFetcher,
    plan: &FetchPlan,
    response: PartitionResponse,
    milliseconds: u64,
) -> Vec<Effect> {
    fetcher.on_response(
        plan.request,
        None,
        &BTreeMap::from([(partition(0), response)]),
        at(milliseconds),
    )
}

/// Reports that the append to `orders-0` succeeded and left this log.
fn finish_append(fetcher: &mut ReplicaFetcher, log: LocalLog) {
    fetcher.on_appended(partition(0), EPOCH, LogWriteOutcome::Done(log), at(0));
}

fn records() -> PartitionResponse {
    PartitionResponse::Records {
        high_watermark: HighWatermark(Offset(12)),
        last_stable: Offset(12),
        log_start: LogStart(Offset(0)),
    }
}

fn epoch_end(epoch: i32, end: i64) -> EpochEndOffset {
    EpochEndOffset {
        epoch: LeaderEpoch(epoch),
        end: Offset(end),
    }
}

/// F-22, F-25.
#[test]
fn a_fetch_starts_at_the_log_end_and_carries_the_last_epoch() {
    let mut fetcher = with_partition();
    let plan = next_plan(&mut fetcher, 0);
    let requested = PartitionFetch {
        offset: Offset(10),
        leader_epoch: EPOCH,
        last_fetched_epoch: Some(LeaderEpoch(6)),
        log_start: LogStart(Offset(0)),
    };
    assert_eq!(plan.fetches, [(partition(0), requested)]);
    assert_eq!(
        fetcher.next_action(at(0)),
        FetchAction::Wait,
        "it is already requested"
    );

    let effects = respond(&mut fetcher, &plan, records(), 1);
    assert!(matches!(
        effects[..],
        [Effect::Append {
            at: LogEnd(Offset(10)),
            ..
        }]
    ));
    assert_eq!(fetcher.next_action(at(1)), FetchAction::Wait, "first the append");
    finish_append(&mut fetcher, local(12, Some(7)));
    assert_eq!(next_plan(&mut fetcher, 2).fetches[0].1.offset, Offset(12));
}

/// F-14: an append is reported to the leader immediately, even while other long polls are open.
#[test]
fn an_appended_partition_never_waits_for_the_long_poll_of_another() {
    let mut fetcher = with_partition();
    let _ = fetcher.add_partition(partition(1), EPOCH, local(10, Some(6)), HighWatermark(Offset(5)));
    let both = next_plan(&mut fetcher, 0);
    assert_eq!(both.fetches.len(), 2);
    let _ = fetcher.add_partition(partition(2), EPOCH, local(10, Some(6)), HighWatermark(Offset(5)));
    let long_poll = next_plan(&mut fetcher, 1);
    assert_eq!(long_poll.fetches.len(), 1);

    let effects = respond(&mut fetcher, &both, records(), 2);
    assert_eq!(effects.len(), 1, "the other partition has nothing new");
    assert_eq!(
        fetcher.next_action(at(2)),
        FetchAction::Wait,
        "the other one does not take the place"
    );
    finish_append(&mut fetcher, local(12, Some(7)));

    let next = next_plan(&mut fetcher, 3);
    assert!(
        next.fetches
            .iter()
            .any(|(id, fetch)| *id == partition(0) && fetch.offset == Offset(12))
    );
    assert_eq!(next.fetches.len(), 2);
}

/// F-26, F-27: this holds even if only the epoch is new and the fetch offset is the same.
#[test]
fn a_stale_response_is_ignored() {
    let mut fetcher = with_partition();
    let old = next_plan(&mut fetcher, 0);
    let _ = fetcher.add_partition(
        partition(0),
        LeaderEpoch(8),
        local(10, Some(6)),
        HighWatermark(Offset(5)),
    );
    assert_eq!(respond(&mut fetcher, &old, records(), 1), []);
    let new = next_plan(&mut fetcher, 1);
    fetcher.remove_partition(partition(0));
    assert_eq!(respond(&mut fetcher, &new, records(), 2), []);
    assert!(fetcher.is_idle());
}

/// F-23, three cases: the same epoch, another epoch, and no local epoch.
#[test]
fn a_diverging_log_is_truncated_at_the_divergence() {
    let log_end = LogEnd(Offset(10));
    let point = |leader_end, local_end| truncation_offset(leader_end, local_end, log_end).0.0;
    assert_eq!(
        point(epoch_end(5, 8), Some(epoch_end(5, 9))),
        8,
        "the leader's end of the common epoch"
    );
    assert_eq!(
        point(epoch_end(5, 9), Some(epoch_end(5, 8))),
        8,
        "or ours, whichever is less"
    );
    assert_eq!(
        point(epoch_end(5, 9), Some(epoch_end(4, 6))),
        6,
        "ours ends in an older epoch"
    );
    assert_eq!(point(epoch_end(5, 7), None), 7, "nothing of ours is that old");
    assert_eq!(
        point(epoch_end(5, 50), Some(epoch_end(5, 60))),
        10,
        "never beyond the log"
    );
}

/// F-23: after a truncation, the logs are compared again with the new last epoch until they match.
#[test]
fn a_truncated_log_is_compared_again() {
    let mut fetcher = with_partition();
    let plan = next_plan(&mut fetcher, 0);
    let diverging = PartitionResponse::Diverging {
        leader_end: epoch_end(5, 9),
        local_end: Some(epoch_end(4, 6)),
    };
    let cut = Effect::TruncateTo {
        partition: partition(0),
        leader_epoch: EPOCH,
        to: LogEnd(Offset(6)),
    };
    assert_eq!(respond(&mut fetcher, &plan, diverging, 1), [cut]);
    fetcher.on_truncated(
        partition(0),
        EPOCH,
        LogWriteOutcome::Done(local(6, Some(4))),
        at(0),
    );
    let again = next_plan(&mut fetcher, 2).fetches[0].1;
    assert_eq!(
        (again.offset, again.last_fetched_epoch),
        (Offset(6), Some(LeaderEpoch(4)))
    );
}

/// F-23: the high watermark is used only if the log has no leader epochs.
#[test]
fn a_log_without_epochs_is_first_truncated_to_its_high_watermark() {
    let mut fetcher = fetcher();
    let effects = fetcher.add_partition(partition(0), EPOCH, local(10, None), HighWatermark(Offset(5)));
    let cut = Effect::TruncateTo {
        partition: partition(0),
        leader_epoch: EPOCH,
        to: LogEnd(Offset(5)),
    };
    assert_eq!(effects, [cut]);
    assert_eq!(fetcher.next_action(at(0)), FetchAction::Wait);
    fetcher.on_truncated(partition(0), EPOCH, LogWriteOutcome::Done(local(5, None)), at(0));
    assert_eq!(next_plan(&mut fetcher, 0).fetches[0].1.offset, Offset(5));
}

/// F-24: the leader's log ends before the follower's.
#[test]
fn out_of_range_above_the_leaders_end_truncates_the_log() {
    let mut fetcher = with_partition();
    let plan = next_plan(&mut fetcher, 0);
    let query = Effect::FetchLatestOffset {
        partition: partition(0),
        leader_epoch: EPOCH,
    };
    assert_eq!(
        respond(
            &mut fetcher,
            &plan,
            PartitionResponse::Error(PartitionError::OutOfRange),
            1
        ),
        [query]
    );
    let cut = Effect::TruncateTo {
        partition: partition(0),
        leader_epoch: EPOCH,
        to: LogEnd(Offset(4)),
    };
    assert_eq!(
        fetcher.on_latest_offset(partition(0), EPOCH, Ok(LogEnd(Offset(4))), at(2)),
        [cut]
    );
}

/// F-24: the leader's log starts after the follower's ends.
#[test]
fn out_of_range_below_the_leaders_start_truncates_fully() {
    let mut fetcher = with_partition();
    let plan = next_plan(&mut fetcher, 0);
    let _ = respond(
        &mut fetcher,
        &plan,
        PartitionResponse::Error(PartitionError::OutOfRange),
        1,
    );
    let query = Effect::FetchEarliestOffset {
        partition: partition(0),
        leader_epoch: EPOCH,
    };
    assert_eq!(
        fetcher.on_latest_offset(partition(0), EPOCH, Ok(LogEnd(Offset(90))), at(2)),
        [query]
    );
    let start = LogStart(Offset(50));
    let restart = Effect::TruncateFullyAndStartAt {
        partition: partition(0),
        leader_epoch: EPOCH,
        start,
    };
    assert_eq!(
        fetcher.on_earliest_offset(partition(0), EPOCH, Ok(start), at(3)),
        [restart]
    );
    let restarted = LocalLog {
        start,
        end: LogEnd(Offset(50)),
        last_epoch: None,
    };
    fetcher.on_truncated(partition(0), EPOCH, LogWriteOutcome::Done(restarted), at(0));
    assert_eq!(next_plan(&mut fetcher, 4).fetches[0].1.offset, Offset(50));
}

/// F-24: the offset has come into range meanwhile.
#[test]
fn out_of_range_within_the_leaders_log_retries_from_the_local_end() {
    let mut fetcher = with_partition();
    let plan = next_plan(&mut fetcher, 0);
    let _ = respond(
        &mut fetcher,
        &plan,
        PartitionResponse::Error(PartitionError::OutOfRange),
        1,
    );
    let _ = fetcher.on_latest_offset(partition(0), EPOCH, Ok(LogEnd(Offset(90))), at(2));
    assert_eq!(
        fetcher.on_earliest_offset(partition(0), EPOCH, Ok(LogStart(Offset(0))), at(3)),
        []
    );
    assert_eq!(
        fetcher.next_action(at(3)),
        FetchAction::WaitUntil(at(23)),
        "not in a tight loop"
    );
    assert_eq!(next_plan(&mut fetcher, 23).fetches[0].1.offset, Offset(10));
}

/// F-26.
#[test]
fn a_fenced_epoch_waits_for_metadata() {
    let mut fetcher = with_partition();
    let plan = next_plan(&mut fetcher, 0);
    assert_eq!(
        respond(
            &mut fetcher,
            &plan,
            PartitionResponse::Error(PartitionError::FencedLeaderEpoch),
            1
        ),
        []
    );
    assert_eq!(fetcher.next_action(at(100_000)), FetchAction::Wait);
    let _ = fetcher.add_partition(
        partition(0),
        LeaderEpoch(8),
        local(10, Some(6)),
        HighWatermark(Offset(5)),
    );
    assert_eq!(
        next_plan(&mut fetcher, 100_001).fetches[0].1.leader_epoch,
        LeaderEpoch(8)
    );
}

/// A leader that has not learned of its election yet is retried soon, and then less and less often.
#[test]
fn a_retriable_error_backs_off_exponentially_up_to_the_maximum() {
    let mut fetcher = with_partition();
    let mut now = 0;
    let mut pauses = Vec::new();
    for _ in 0..8 {
        let plan = next_plan(&mut fetcher, now);
        let _ = respond(
            &mut fetcher,
            &plan,
            PartitionResponse::Error(PartitionError::Retriable),
            now,
        );
        let FetchAction::WaitUntil(until) = fetcher.next_action(at(now)) else {
            panic!("no back-off")
        };
        pauses.push(until.since(at(now)).as_millis());
        now = u64::try_from(until.since_start().as_millis()).unwrap();
    }
    assert_eq!(pauses, [20, 40, 80, 160, 320, 640, 1000, 1000]);
    let plan = next_plan(&mut fetcher, now);
    let _ = respond(&mut fetcher, &plan, records(), now);
    finish_append(&mut fetcher, local(12, Some(7)));
    let plan = next_plan(&mut fetcher, now);
    let _ = respond(
        &mut fetcher,
        &plan,
        PartitionResponse::Error(PartitionError::Retriable),
        now,
    );
    assert_eq!(
        fetcher.next_action(at(now)),
        FetchAction::WaitUntil(at(now + 20)),
        "a good response ends the series"
    );
}

#[test]
fn the_fetcher_backs_off_from_an_unreachable_leader() {
    let mut fetcher = with_partition();
    let plan = next_plan(&mut fetcher, 0);
    fetcher.unreachable(plan.request, at(5));
    assert_eq!(fetcher.next_action(at(5)), FetchAction::WaitUntil(at(25)));
    let plan = next_plan(&mut fetcher, 25);
    fetcher.unreachable(plan.request, at(25));
    assert_eq!(fetcher.next_action(at(25)), FetchAction::WaitUntil(at(65)));
}

/// A newly added partition must not wait for the end of a long poll.
#[test]
fn a_new_partition_is_fetched_alongside_the_long_poll() {
    let mut fetcher = with_partition();
    let long_poll = next_plan(&mut fetcher, 0);
    let _ = fetcher.add_partition(partition(1), EPOCH, local(0, None), HighWatermark(Offset(0)));
    let second = next_plan(&mut fetcher, 1);
    assert_ne!(second.request, long_poll.request);
    assert_eq!(second.fetches.len(), 1);
    assert_eq!(second.fetches[0].0, partition(1));
    let _ = fetcher.add_partition(partition(2), EPOCH, local(0, None), HighWatermark(Offset(0)));
    assert_eq!(
        fetcher.next_action(at(2)),
        FetchAction::Wait,
        "two requests at most"
    );
}

/// The leader reads in request order and may reach its byte limit early.
#[test]
fn each_request_begins_one_partition_later() {
    let mut fetcher = fetcher();
    for index in 0..3 {
        let _ = fetcher.add_partition(partition(index), EPOCH, local(0, None), HighWatermark(Offset(0)));
    }
    let mut firsts = Vec::new();
    for _ in 0..4 {
        let plan = next_plan(&mut fetcher, 0);
        firsts.push(plan.fetches[0].0.index.0);
        let _ = fetcher.on_response(plan.request, None, &BTreeMap::new(), at(0));
    }
    assert_eq!(firsts, [0, 1, 2, 0]);
}

/// F-26, F-25.
#[test]
fn a_failed_append_is_retried_marked_failed_or_resumed_from_the_log_end() {
    for (failure, next) in [
        (LogWriteOutcome::CorruptRecords, FetchAction::WaitUntil(at(21))),
        (LogWriteOutcome::Failed, FetchAction::Wait),
        (LogWriteOutcome::DiskFull, FetchAction::WaitUntil(at(1001))),
    ] {
        let mut fetcher = with_partition();
        let plan = next_plan(&mut fetcher, 0);
        let _ = respond(&mut fetcher, &plan, records(), 1);
        fetcher.on_appended(partition(0), EPOCH, failure, at(1));
        assert_eq!(fetcher.next_action(at(1)), next, "{failure:?}");
        let failed = fetcher.failed_partitions().count();
        assert_eq!(failed, usize::from(failure == LogWriteOutcome::Failed));
    }
    let mut fetcher = with_partition();
    let plan = next_plan(&mut fetcher, 0);
    let _ = respond(&mut fetcher, &plan, records(), 1);
    fetcher.on_appended(
        partition(0),
        EPOCH,
        LogWriteOutcome::OffsetMismatch(local(3, Some(2))),
        at(1),
    );
    assert_eq!(next_plan(&mut fetcher, 1).fetches[0].1.offset, Offset(3));
}

/// L-55: a log that cannot be truncated is not fetched until the partition is added again.
#[test]
fn a_failed_truncation_is_retried_only_when_the_disk_is_full() {
    for (outcome, next, failed) in [
        (LogWriteOutcome::DiskFull, FetchAction::WaitUntil(at(1001)), 0),
        (LogWriteOutcome::Failed, FetchAction::Wait, 1),
    ] {
        let mut fetcher = fetcher();
        let _ = fetcher.add_partition(partition(0), EPOCH, local(10, None), HighWatermark(Offset(5)));
        fetcher.on_truncated(partition(0), EPOCH, outcome, at(1));
        assert_eq!(fetcher.next_action(at(1)), next, "{outcome:?}");
        assert_eq!(fetcher.failed_partitions().count(), failed);
    }
}

/// The leader deleted the epochs in which the logs diverged, so it could not tell that the follower's last batch was wrong.
#[test]
fn an_uncommitted_tail_that_the_leader_has_deleted_resets_the_log() {
    let deleted = PartitionResponse::Records {
        high_watermark: HighWatermark(Offset(12)),
        last_stable: Offset(12),
        log_start: LogStart(Offset(10)),
    };
    let resets = |high_watermark, responses: &[PartitionResponse]| {
        let mut fetcher = fetcher();
        let _ = fetcher.add_partition(
            partition(0),
            EPOCH,
            local(10, Some(6)),
            HighWatermark(Offset(high_watermark)),
        );
        responses.iter().any(|response| {
            let plan = next_plan(&mut fetcher, 0);
            let effects = respond(&mut fetcher, &plan, *response, 0);
            finish_append(&mut fetcher, local(10, Some(6)));
            matches!(
                effects[..],
                [Effect::TruncateFullyAndStartAt {
                    start: LogStart(Offset(10)),
                    ..
                }]
            )
        })
    };

    assert!(resets(9, &[deleted]));
    assert!(!resets(10, &[deleted]), "committed records match the leader's");
    assert!(
        !resets(9, &[records(), deleted]),
        "the leader compared the tail before it deleted it"
    );
}

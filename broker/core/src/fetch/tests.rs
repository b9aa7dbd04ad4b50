//! Tests of fetch validation, budgets and delayed fetches.

use std::time::Duration;

use ids::Uuid;
use proptest::prelude::*;

use super::*;
use crate::replica::Replica;
use crate::testing::{TOPIC, assignment, at, log};

const CONSUMER: FetchClient = FetchClient::Consumer {
    client_metadata: ClientMetadata::Present,
    isolation: IsolationLevel::ReadUncommitted,
};
const OLD_CONSUMER: FetchClient = FetchClient::Consumer {
    client_metadata: ClientMetadata::Absent,
    isolation: IsolationLevel::ReadUncommitted,
};
const NO_EXPECTATION: ExpectedPartition = ExpectedPartition {
    leader_epoch: None,
    topic: None,
};
/// The current leader and leader epoch.
const HINT: LeaderHint = LeaderHint {
    leader: Some(BrokerId(1)),
    epoch: LeaderEpoch(5),
};

fn follower(id: i32) -> FetchClient {
    FetchClient::Follower {
        id: BrokerId(id),
        epoch: Some(BrokerEpoch(100 + i64::from(id))),
    }
}

fn expecting_epoch(epoch: i32) -> ExpectedPartition {
    ExpectedPartition {
        leader_epoch: Some(LeaderEpoch(epoch)),
        topic: None,
    }
}

/// Validates a fetch at broker `me`. Broker 1 leads replicas 1, 2 and 3 in epoch 5.
fn validate_at(
    me: i32,
    reader: FetchClient,
    expected: ExpectedPartition,
) -> Result<FetchIsolation, FetchRefusal> {
    let seen = assignment(me, Some(1), &[1, 2, 3], 1);
    let (replica, _) = Replica::open(seen, log(10, 5), Duration::from_secs(30), at(0));
    validate_fetch(&replica.view(), replica.assignment(), reader, expected)
}

/// F-7.
#[test]
fn followers_read_to_the_log_end_and_consumers_read_committed_records() {
    assert_eq!(
        validate_at(1, follower(2), NO_EXPECTATION),
        Ok(FetchIsolation::LogEnd)
    );
    assert_eq!(
        validate_at(1, CONSUMER, NO_EXPECTATION),
        Ok(FetchIsolation::HighWatermark)
    );
    let committed = FetchClient::Consumer {
        client_metadata: ClientMetadata::Present,
        isolation: IsolationLevel::ReadCommitted,
    };
    assert_eq!(
        validate_at(1, committed, NO_EXPECTATION),
        Ok(FetchIsolation::LastStable)
    );
}

/// F-2.
#[test]
fn a_different_topic_id_is_rejected() {
    let given = TopicId(Uuid(9));
    let other = ExpectedPartition {
        leader_epoch: None,
        topic: Some(given),
    };
    assert_eq!(
        validate_at(1, CONSUMER, other),
        Err(FetchRefusal::InconsistentTopicId {
            current: TOPIC,
            given
        })
    );
}

/// F-3: the leader epoch is checked before leadership.
#[test]
fn the_leader_epoch_is_checked_before_leadership() {
    for me in [1, 2] {
        assert_eq!(
            validate_at(me, follower(3), expecting_epoch(4)),
            Err(FetchRefusal::FencedLeaderEpoch {
                given: LeaderEpoch(4),
                hint: HINT
            })
        );
        let unknown = FetchRefusal::UnknownLeaderEpoch {
            given: LeaderEpoch(6),
            current: LeaderEpoch(5),
        };
        assert_eq!(validate_at(me, follower(3), expecting_epoch(6)), Err(unknown));
    }
    assert_eq!(
        validate_at(1, CONSUMER, expecting_epoch(5)),
        Ok(FetchIsolation::HighWatermark)
    );
}

/// F-4.
#[test]
fn a_follower_serves_only_consumers_with_client_metadata() {
    assert_eq!(
        validate_at(2, CONSUMER, NO_EXPECTATION),
        Ok(FetchIsolation::HighWatermark)
    );
    assert_eq!(
        validate_at(2, OLD_CONSUMER, NO_EXPECTATION),
        Err(FetchRefusal::NotLeader { hint: HINT })
    );
    assert_eq!(
        validate_at(2, follower(3), NO_EXPECTATION),
        Err(FetchRefusal::NotLeader { hint: HINT })
    );
}

/// F-5, F-29.
#[test]
fn a_non_replica_and_a_stale_broker_epoch_are_rejected() {
    let refusal = FetchRefusal::NotAReplica {
        reader: BrokerId(9),
        given: Some(LeaderEpoch(5)),
        hint: HINT,
    };
    assert_eq!(validate_at(1, follower(9), expecting_epoch(5)), Err(refusal));
    let former = FetchClient::Follower {
        id: BrokerId(2),
        epoch: Some(BrokerEpoch(7)),
    };
    let (current, given) = (BrokerEpoch(102), BrokerEpoch(7));
    assert_eq!(
        validate_at(1, former, NO_EXPECTATION),
        Err(FetchRefusal::StaleBrokerEpoch {
            current,
            given,
            hint: HINT
        })
    );
}

#[test]
fn an_offline_log_rejects_fetches() {
    let seen = assignment(1, Some(1), &[1], 1);
    let replica = Replica::offline(seen, Duration::from_secs(30));
    assert_eq!(
        validate_fetch(&replica.view(), replica.assignment(), CONSUMER, NO_EXPECTATION),
        Err(FetchRefusal::LogOffline)
    );
}

/// L-44: both ends of the log are in range. A read between the high watermark and the log end is empty, not an error.
#[test]
fn only_offsets_outside_of_the_log_are_out_of_range() {
    let (start, end) = (LogStart(Offset(5)), LogEnd(Offset(9)));
    for (requested, fine) in [(4, false), (5, true), (9, true), (10, false)] {
        assert_eq!(
            check_offset_range(Offset(requested), start, end).is_ok(),
            fine,
            "{requested}"
        );
    }
}

/// F-22.
#[test]
fn a_diverging_fetch_gets_the_diverging_epoch() {
    let (start, end) = (LogStart(Offset(2)), LogEnd(Offset(9)));
    let found = |epoch, end| {
        Some(EpochEndOffset {
            epoch: LeaderEpoch(epoch),
            end: Offset(end),
        })
    };
    let compare = |requested, found| diverging_epoch(LeaderEpoch(4), Offset(requested), found, start, end);
    assert_eq!(compare(6, found(4, 6)), Ok(None), "it ends where ours does");
    assert_eq!(compare(5, found(4, 6)), Ok(None), "it is behind");
    assert_eq!(
        compare(7, found(4, 6)),
        Ok(found(4, 6)),
        "it has more of that epoch than we do"
    );
    assert_eq!(
        compare(6, found(3, 6)),
        Ok(found(3, 6)),
        "we never had that epoch"
    );
    assert!(compare(6, None).is_err(), "our history has no such epoch");
    assert!(
        compare(1, found(3, 6)).is_err(),
        "before the log: checked before the histories"
    );
}

fn sizes(request_max: u64, min: u64) -> FetchLimits {
    FetchLimits {
        request_max: Some(request_max),
        broker_max: 1000,
        quota_max: u64::MAX,
        min_bytes: min,
    }
}

/// F-10, F-11.
#[test]
fn the_first_partition_with_records_may_exceed_the_budget_and_no_other() {
    let mut budget = FetchBudget::new(sizes(100, 1));
    assert_eq!(budget.next_partition(60), Ok(PartitionLimit::OneBatchOrUpTo(60)));
    budget.consume(0);
    assert_eq!(
        budget.next_partition(60),
        Ok(PartitionLimit::OneBatchOrUpTo(60)),
        "nothing so far"
    );
    budget.consume(70);
    assert_eq!(budget.next_partition(60), Ok(PartitionLimit::UpTo(30)));
    budget.consume(30);
    assert_eq!(budget.next_partition(60), Ok(PartitionLimit::UpTo(0)));
    assert_eq!(budget.next_partition(-1), Err(NegativeSize(-1)), "F-10 [L]");
}

/// F-10: the minimum of the request, broker and quota limits.
#[test]
fn the_smallest_limit_applies_and_caps_min_bytes() {
    let sizes = FetchLimits {
        request_max: Some(5000),
        broker_max: 1000,
        quota_max: 300,
        min_bytes: 700,
    };
    let budget = FetchBudget::new(sizes);
    assert_eq!(
        budget.next_partition(i32::MAX),
        Ok(PartitionLimit::OneBatchOrUpTo(300))
    );
    assert_eq!(budget.min_bytes(), 300);
}

/// F-12.
#[test]
fn a_fetch_responds_immediately_when_it_has_no_reason_to_wait() {
    let wait = Duration::from_millis(500);
    let mut budget = FetchBudget::new(sizes(100, 50));
    assert!(!budget.should_respond_now(wait, ReadOutcome::Normal));
    assert!(budget.should_respond_now(Duration::ZERO, ReadOutcome::Normal));
    assert!(budget.should_respond_now(wait, ReadOutcome::RespondImmediately));
    budget.consume(50);
    assert!(budget.should_respond_now(wait, ReadOutcome::Normal));
}

proptest! {
    /// F-11: a response stays within the budget, except for the first batch of the first non-empty partition. It
    /// contains some records if any exist and the budget is not zero.
    #[test]
    fn a_response_stays_within_its_budget(
        max in 1..500u64,
        partitions in prop::collection::vec((1..300i32, prop::collection::vec(1..200u64, 0..6)), 1..8),
    ) {
        let mut budget = FetchBudget::new(sizes(max, 1));
        let mut first = None;
        for (partition_max, batches) in &partitions {
            let (at_least_one, limit) = match budget.next_partition(*partition_max).unwrap() {
                PartitionLimit::OneBatchOrUpTo(limit) => (true, limit),
                PartitionLimit::UpTo(limit) => (false, limit),
            };
            let mut bytes = 0;
            for (n, batch) in batches.iter().enumerate() {
                if limit < bytes + batch && !(n == 0 && at_least_one) { break; }
                bytes += batch;
            }
            budget.consume(bytes);
            if first.is_none() && bytes > 0 { first = Some(batches[0]); }
        }
        let any = partitions.iter().any(|(_, batches)| !batches.is_empty());
        prop_assert_eq!(any, budget.bytes_read() > 0);
        prop_assert!(budget.bytes_read() <= max.max(first.unwrap_or(0)));
    }
}

// --- delayed fetches ---

/// F-14.
#[test]
fn followers_wake_on_appends_and_consumers_on_the_watermark() {
    assert!(should_wake(WakeReason::Appended, FetchIsolation::LogEnd));
    assert!(!should_wake(WakeReason::Appended, FetchIsolation::HighWatermark));
    assert!(!should_wake(
        WakeReason::HighWatermarkMoved,
        FetchIsolation::LogEnd
    ));
    assert!(should_wake(
        WakeReason::HighWatermarkMoved,
        FetchIsolation::HighWatermark
    ));
    assert!(should_wake(
        WakeReason::HighWatermarkMoved,
        FetchIsolation::LastStable
    ));
    assert!(should_wake(WakeReason::RoleChanged, FetchIsolation::LogEnd));
}

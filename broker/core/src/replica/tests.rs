//! Tests of one replica. Property tests are in `tests/properties.rs`.

use ids::{BrokerEpoch, PartitionEpoch};

use super::*;
use crate::testing::{assignment, at, brokers, log, partition};

const LAG_MAX: Duration = Duration::from_secs(30);
const ONE: WaiterId = WaiterId(1);

/// Returns broker 1 as the leader, with these replicas, log offsets and minimum ISR size.
fn leader(replicas: &[i32], offsets: LogOffsets, min: usize) -> (Replica, Vec<Effect>) {
    Replica::open(assignment(1, Some(1), replicas, min), offsets, LAG_MAX, at(0))
}

/// Returns broker 2 as a follower of broker 1.
fn follower(offsets: LogOffsets) -> Replica {
    Replica::open(assignment(2, Some(1), &[1, 2, 3], 1), offsets, LAG_MAX, at(0)).0
}

/// Returns a fetch at `offset` by a follower's registered incarnation.
pub fn fetch(follower: i32, offset: i64, leader_end: i64, ms: u64) -> (BrokerId, FollowerFetch) {
    let fetch = FollowerFetch {
        leader_epoch: LeaderEpoch(5),
        broker_epoch: Some(BrokerEpoch(100 + i64::from(follower))),
        fetch_offset: end(offset),
        log_start: LogStart(Offset(0)),
        leader_end: end(leader_end),
        at: at(ms),
    };
    (BrokerId(follower), fetch)
}

pub fn fetched(replica: &mut Replica, follower: i32, offset: i64, leader_end: i64, ms: u64) -> Vec<Effect> {
    let (follower, fetch) = fetch(follower, offset, leader_end, ms);
    replica.on_follower_fetch(follower, fetch).unwrap()
}

pub fn end(offset: i64) -> LogEnd {
    LogEnd(Offset(offset))
}

pub fn high_watermark_moved(to: i64) -> Effect {
    Effect::HighWatermarkMoved {
        to: HighWatermark(Offset(to)),
    }
}

fn completed(outcome: WaitOutcome) -> Effect {
    Effect::Completed { waiter: ONE, outcome }
}

pub fn proposal(effects: &[Effect]) -> (Vec<i32>, PartitionEpoch) {
    let proposed = effects.iter().find_map(|effect| match effect {
        Effect::ProposeIsr(proposal) => Some(proposal),
        _ => None,
    });
    let proposed = proposed.unwrap();
    (
        proposed.isr.iter().map(|member| member.broker.0).collect(),
        proposed.partition_epoch,
    )
}

fn accepted(isr: &[i32], epoch: i32) -> AlterPartitionResult {
    let state = LeaderAndIsr {
        leader: Some(BrokerId(1)),
        leader_epoch: LeaderEpoch(5),
        isr: brokers(isr),
        epoch: PartitionEpoch(epoch),
    };
    AlterPartitionResult {
        leader_epoch: LeaderEpoch(5),
        partition_epoch: PartitionEpoch(epoch - 1),
        outcome: Ok(state),
    }
}

fn rejected(refusal: IsrRefusal) -> AlterPartitionResult {
    let (leader_epoch, partition_epoch) = (LeaderEpoch(5), PartitionEpoch(9));
    AlterPartitionResult {
        leader_epoch,
        partition_epoch,
        outcome: Err(refusal),
    }
}

fn isr(replica: &Replica) -> Vec<i32> {
    let Role::Leader(leader_state) = replica.role() else {
        panic!("not leading")
    };
    leader_state
        .isr()
        .members()
        .iter()
        .map(|broker| broker.0)
        .collect()
}

fn high_watermark(replica: &Replica) -> i64 {
    match replica.role() {
        Role::Leader(leader_state) => leader_state.log().high_watermark.0.0,
        Role::Follower(follower_state) => follower_state.log().high_watermark.0.0,
        Role::Offline(_) => panic!("offline"),
    }
}

/// Returns a leader whose ISR is brokers 1 and 2. Broker 3 is out of sync.
pub fn two_of_three(offsets: LogOffsets, min: usize) -> Replica {
    let at_start = assignment(1, Some(1), &[1, 2, 3], min).with_state(|state| {
        state.isr = brokers(&[1, 2]);
        state.epoch = PartitionEpoch(9);
    });
    Replica::open(at_start, offsets, LAG_MAX, at(0)).0
}

// --- becoming a leader ---

/// F-37, L-54: the epoch starts at the log end offset, and the high watermark comes from the checkpoint.
#[test]
fn a_new_leader_writes_its_epoch_at_the_logs_end() {
    let (replica, effects) = leader(&[1, 2, 3], log(40, 30), 1);
    let started = Effect::EpochStarted {
        leader_epoch: LeaderEpoch(5),
        at: end(40),
    };
    assert_eq!(effects, [started, Effect::RoleChanged]);
    assert_eq!(
        high_watermark(&replica),
        30,
        "nothing is known of the followers yet"
    );
}

/// F-37: the only ISR member commits everything it has.
#[test]
fn a_single_replica_commits_at_once() {
    let (_, effects) = leader(&[1], log(40, 30), 1);
    assert_eq!(effects.last(), Some(&high_watermark_moved(40)));
}

/// F-35: one replica works with `min.insync.replicas=2`, because the effective minimum is 1.
#[test]
fn the_minimum_is_never_above_the_number_of_replicas() {
    let image = crate::testing::with_orders(crate::testing::cluster(1), &[&[1]]);
    let seen = ReplicaAssignment::from_image(&image, partition(0), BrokerId(1), MinIsr(2)).unwrap();
    assert_eq!(seen.min_isr, MinIsr(1));
}

#[test]
fn a_checkpointed_high_watermark_is_clamped_to_the_log() {
    let offsets = LogOffsets::recovered(LogStart(Offset(10)), end(20), HighWatermark(Offset(25)));
    assert_eq!(offsets.high_watermark, HighWatermark(Offset(20)));
    let offsets = LogOffsets::recovered(LogStart(Offset(10)), end(20), HighWatermark(Offset(5)));
    assert_eq!(offsets.high_watermark, HighWatermark(Offset(10)));
}

// --- the high watermark ---

/// F-34: the smallest log end offset in the ISR.
#[test]
fn the_high_watermark_is_the_smallest_log_end_in_the_isr() {
    let (mut replica, _) = leader(&[1, 2, 3], log(10, 0), 1);
    assert_eq!(
        fetched(&mut replica, 2, 10, 10, 1),
        [],
        "nothing is known of broker 3"
    );
    assert_eq!(fetched(&mut replica, 3, 7, 10, 2), [high_watermark_moved(7)]);
    assert_eq!(fetched(&mut replica, 3, 10, 10, 3), [high_watermark_moved(10)]);
}

/// F-35: below the minimum ISR size, consumers stall and the data stays in the log.
#[test]
fn the_high_watermark_does_not_advance_below_min_isr() {
    let mut replica = two_of_three(log(10, 4), 3);
    assert_eq!(fetched(&mut replica, 2, 10, 10, 1), []);
    assert_eq!(replica.on_appended(end(12), at(2)), []);
    assert_eq!(high_watermark(&replica), 4);
}

/// F-34: a caught-up follower holds the high watermark back, so that it can join the ISR.
#[test]
fn the_watermark_waits_for_a_caught_up_follower_that_may_join() {
    let mut replica = two_of_three(log(10, 4), 1);
    let _ = fetched(&mut replica, 2, 10, 10, 1);
    assert_eq!(high_watermark(&replica), 10);
    let _ = fetched(&mut replica, 3, 10, 10, 2);
    let _ = replica.on_alter_partition_response(rejected(IsrRefusal::Ineligible), at(2));
    let _ = replica.on_appended(end(20), at(3));
    assert_eq!(
        fetched(&mut replica, 2, 20, 20, 4),
        [],
        "broker 3 was caught up just now"
    );
    let late = 1_100;
    assert_eq!(
        fetched(&mut replica, 2, 20, 20, late),
        [high_watermark_moved(20)],
        "it no longer is"
    );
}

/// BC-024, F-34: a member whose removal is pending still counts, because the controller may keep it.
#[test]
fn a_member_counts_until_its_removal_is_confirmed() {
    let (mut replica, _) = leader(&[1, 2], log(10, 0), 1);
    let effects = replica.tick(at(31_000));
    assert_eq!(proposal(&effects), (vec![1], PartitionEpoch(9)));
    assert_eq!(
        replica.on_appended(end(11), at(31_001)),
        [],
        "broker 2 is unknown and still in"
    );
    let effects = replica.on_alter_partition_response(accepted(&[1], 10), at(31_002));
    assert_eq!(
        effects,
        [
            Effect::IsrChanged { isr: brokers(&[1]) },
            high_watermark_moved(11)
        ]
    );
}

// --- follower progress ---

/// F-29: a follower that reaches the leader's log end offset of the previous fetch was caught up at that fetch.
#[test]
fn a_follower_under_load_is_caught_up_as_of_its_last_fetch() {
    let mut progress = FollowerProgress::default();
    progress.update_fetch_state(fetch(2, 5, 10, 1000).1);
    assert!(!progress.is_caught_up(end(20), Duration::from_secs(1), at(1000)));
    progress.update_fetch_state(fetch(2, 10, 20, 2000).1);
    assert!(
        progress.is_caught_up(end(20), Duration::from_secs(1), at(2000)),
        "as of 1000"
    );
    assert!(!progress.is_caught_up(end(20), Duration::from_secs(1), at(2001)));
}

/// F-29, F-5.
#[test]
fn a_stale_broker_epoch_or_a_non_replica_is_rejected() {
    let (mut replica, _) = leader(&[1, 2], log(10, 0), 1);
    let (id, mut stale) = fetch(2, 10, 10, 1);
    stale.broker_epoch = Some(BrokerEpoch(50));
    let refusal = FollowerRefusal::StaleBrokerEpoch {
        current: BrokerEpoch(102),
        given: BrokerEpoch(50),
    };
    assert_eq!(replica.on_follower_fetch(id, stale), Err(refusal));
    let (unknown, known) = fetch(7, 10, 10, 1);
    assert_eq!(
        replica.on_follower_fetch(unknown, known),
        Err(FollowerRefusal::NotAReplica(unknown))
    );
    assert_eq!(high_watermark(&replica), 0);
}

/// A follower may have truncated what it had in an earlier leader epoch.
#[test]
fn a_fetch_read_in_another_leader_epoch_is_rejected() {
    let (mut replica, _) = leader(&[1, 2], log(10, 0), 1);
    let (id, read_before) = fetch(2, 10, 10, 1);
    let again = assignment(1, Some(1), &[1, 2], 1).with_state(|state| state.leader_epoch = LeaderEpoch(6));
    let _ = replica.apply_assignment(again, at(2));
    let refusal = FollowerRefusal::LeaderEpochMismatch {
        current: LeaderEpoch(6),
        given: LeaderEpoch(5),
    };
    assert_eq!(replica.on_follower_fetch(id, read_before), Err(refusal));
    assert_eq!(high_watermark(&replica), 0);
}

// --- the ISR ---

/// F-31, F-32, R3.50: the proposal carries the broker epochs of the fetches.
#[test]
fn a_caught_up_follower_is_proposed_for_the_isr() {
    let mut replica = two_of_three(log(10, 10), 1);
    let effects = fetched(&mut replica, 3, 10, 10, 1);
    let member = |broker: i32, epoch: Option<i64>| IsrMember {
        broker: BrokerId(broker),
        epoch: epoch.map(BrokerEpoch),
    };
    let Effect::ProposeIsr(proposal) = &effects[0] else {
        panic!("{effects:?}")
    };
    assert_eq!(
        proposal.isr,
        [member(1, Some(101)), member(2, None), member(3, Some(103))]
    );
    assert_eq!(
        (proposal.leader_epoch, proposal.partition_epoch),
        (LeaderEpoch(5), PartitionEpoch(9))
    );
    assert_eq!(fetched(&mut replica, 3, 10, 10, 2), [], "one proposal at a time");
}

/// F-31: a follower below the high watermark or the epoch start offset may lack committed records.
#[test]
fn a_follower_below_watermark_or_epoch_start_is_not_proposed() {
    let mut replica = two_of_three(log(10, 8), 1);
    assert_eq!(fetched(&mut replica, 3, 7, 10, 1), [], "below the watermark");
    assert_eq!(
        fetched(&mut replica, 3, 9, 10, 2),
        [],
        "below the start of the epoch, which is 10"
    );
    assert_eq!(proposal(&fetched(&mut replica, 3, 10, 10, 3)).0, [1, 2, 3]);
}

/// R3.57.
#[test]
fn an_ineligible_or_unregistered_follower_is_not_proposed() {
    for eligibility in [
        IsrEligibility::Fenced,
        IsrEligibility::ShuttingDown,
        IsrEligibility::DirectoryFailed,
    ] {
        let mut replica = two_of_three(log(10, 10), 1);
        let seen = replica.assignment().clone().with_eligibility(3, eligibility);
        let _ = replica.apply_assignment(seen, at(1));
        assert_eq!(fetched(&mut replica, 3, 10, 10, 2), [], "{eligibility:?}");
    }
    let mut replica = two_of_three(log(10, 10), 1);
    let (id, mut newer) = fetch(3, 10, 10, 1);
    newer.broker_epoch = Some(BrokerEpoch(500));
    assert_eq!(
        replica.on_follower_fetch(id, newer),
        Ok(vec![]),
        "the image does not know it yet"
    );
}

/// F-32: a follower whose addition is pending counts as an ISR member.
#[test]
fn a_joining_follower_counts_at_once() {
    let mut replica = two_of_three(log(10, 10), 1);
    let _ = fetched(&mut replica, 3, 10, 10, 1);
    let _ = replica.on_appended(end(20), at(2));
    let late = 60_000; // No longer caught up, so only ISR membership can hold the high watermark back.
    assert_eq!(fetched(&mut replica, 2, 20, 20, late), []);
    assert_eq!(
        replica.on_alter_partition_response(accepted(&[1, 2, 3], 10), at(late)),
        [Effect::IsrChanged {
            isr: brokers(&[1, 2, 3])
        }]
    );
    assert_eq!(high_watermark(&replica), 10);
}

/// F-30: the check runs at half the lag time.
#[test]
fn a_lagging_follower_is_proposed_for_removal_from_the_isr() {
    let (mut replica, _) = leader(&[1, 2, 3], log(10, 0), 1);
    assert_eq!(replica.next_tick(), Some(at(15_000)));
    let _ = fetched(&mut replica, 2, 10, 10, 14_000);
    let _ = fetched(&mut replica, 3, 4, 10, 14_000);
    assert_eq!(replica.tick(at(15_000)), [], "30 s are not over");
    let effects = replica.tick(at(30_001));
    assert_eq!(proposal(&effects).0, [1, 2], "broker 2 is at the end of the log");
}

/// F-33, R3.56.
#[test]
fn a_definite_rejection_reverts_the_change_and_allows_a_new_proposal() {
    let mut replica = two_of_three(log(10, 10), 1);
    let _ = fetched(&mut replica, 3, 10, 10, 1);
    assert_eq!(
        replica.on_alter_partition_response(rejected(IsrRefusal::Ineligible), at(2)),
        []
    );
    assert_eq!(isr(&replica), [1, 2]);
    assert_eq!(proposal(&fetched(&mut replica, 3, 10, 10, 3)).0, [1, 2, 3]);
}

/// F-33: the change may have been applied, and only newer metadata can tell.
#[test]
fn an_ambiguous_rejection_waits_for_metadata() {
    for refusal in [
        IsrRefusal::UnknownTopic,
        IsrRefusal::UnknownPartition,
        IsrRefusal::FencedLeaderEpoch,
        IsrRefusal::StalePartitionEpoch,
        IsrRefusal::Invalid,
        IsrRefusal::NewLeaderElected,
    ] {
        let mut replica = two_of_three(log(10, 10), 1);
        let _ = fetched(&mut replica, 3, 10, 10, 1);
        assert_eq!(replica.on_alter_partition_response(rejected(refusal), at(2)), []);
        let Role::Leader(leader_state) = replica.role() else {
            panic!()
        };
        assert!(leader_state.isr().maximal_contains(BrokerId(3)), "{refusal:?}");
        assert_eq!(
            fetched(&mut replica, 3, 10, 10, 3),
            [],
            "nothing more is proposed"
        );
        // An update with the same partition epoch, caused by a peer's change, does not resolve it either.
        let same = replica.assignment().clone();
        let _ = replica.apply_assignment(same.clone(), at(4));
        let Role::Leader(leader_state) = replica.role() else {
            panic!()
        };
        assert!(leader_state.isr().maximal_contains(BrokerId(3)), "{refusal:?}");

        let newer = same.with_state(|state| state.isr = brokers(&[1, 2, 3]));
        assert_eq!(
            replica.apply_assignment(newer, at(5)),
            [Effect::IsrChanged {
                isr: brokers(&[1, 2, 3])
            }]
        );
    }
}

/// F-33: any other error is retried.
#[test]
fn an_unexpected_error_retries_the_same_proposal() {
    let mut replica = two_of_three(log(10, 10), 1);
    let first = fetched(&mut replica, 3, 10, 10, 1);
    assert_eq!(
        replica.on_alter_partition_response(rejected(IsrRefusal::Unexpected), at(2)),
        first
    );
}

/// R5.54: a response may be ahead of the image.
#[test]
fn an_image_older_than_the_last_response_is_ignored() {
    let mut replica = two_of_three(log(10, 10), 1);
    let seen = replica.assignment().clone();
    let _ = fetched(&mut replica, 3, 10, 10, 1);
    let _ = replica.on_alter_partition_response(accepted(&[1, 2, 3], 10), at(2));
    assert_eq!(replica.apply_assignment(seen, at(3)), []);
    assert_eq!(isr(&replica), [1, 2, 3]);
}

/// F-33: the image that arrived meanwhile is newer.
#[test]
fn a_response_older_than_the_image_is_ignored() {
    let mut replica = two_of_three(log(10, 10), 1);
    let _ = fetched(&mut replica, 3, 10, 10, 1);
    let newer = replica
        .assignment()
        .clone()
        .with_state(|state| state.isr = brokers(&[1]));
    let _ = replica.apply_assignment(newer, at(2));
    assert_eq!(
        replica.on_alter_partition_response(accepted(&[1, 2, 3], 10), at(3)),
        []
    );
    assert_eq!(isr(&replica), [1]);
}

// --- acks=all ---

/// R-13, F-40: the minimum ISR size applies only to acks=all.
#[test]
fn acks_all_needs_enough_in_sync_replicas() {
    let replica = two_of_three(log(10, 4), 3);
    let refusal = ProduceRefusal::NotEnoughReplicas { isr: 2, required: 3 };
    assert_eq!(replica.validate_append(Acks::All, || false), Err(refusal));
    assert_eq!(replica.validate_append(Acks::All, || true), Ok(LeaderEpoch(5)));
    assert_eq!(
        replica.validate_append(Acks::Leader, || false),
        Ok(LeaderEpoch(5))
    );
    assert_eq!(replica.validate_append(Acks::None, || false), Ok(LeaderEpoch(5)));
}

/// F-41.
#[test]
fn acks_all_completes_when_the_high_watermark_covers_it() {
    let (mut replica, _) = leader(&[1, 2], log(10, 10), 2);
    let _ = replica.on_appended(end(12), at(1));
    assert_eq!(replica.await_replication(ONE, Offset(12)), []);
    assert_eq!(fetched(&mut replica, 2, 11, 12, 2), [high_watermark_moved(11)]);
    assert_eq!(
        fetched(&mut replica, 2, 12, 12, 3),
        [high_watermark_moved(12), completed(WaitOutcome::Replicated)]
    );
}

#[test]
fn acks_all_of_a_single_replica_never_waits() {
    let (mut replica, _) = leader(&[1], log(10, 10), 1);
    assert_eq!(replica.on_appended(end(12), at(1)), [high_watermark_moved(12)]);
    assert_eq!(
        replica.await_replication(ONE, Offset(12)),
        [completed(WaitOutcome::Replicated)]
    );
}

/// F-41, F-35: once the ISR is too small, the waiter times out instead of failing.
#[test]
fn a_waiter_keeps_waiting_when_the_isr_shrinks() {
    let (mut replica, _) = leader(&[1, 2], log(10, 10), 2);
    let _ = replica.on_appended(end(12), at(1));
    let _ = replica.await_replication(ONE, Offset(12));
    let shrunk = replica
        .assignment()
        .clone()
        .with_state(|state| state.isr = brokers(&[1]));
    assert_eq!(
        replica.apply_assignment(shrunk, at(2)),
        [Effect::IsrChanged { isr: brokers(&[1]) }]
    );
    replica.cancel_waiter(ONE);
    assert_eq!(
        replica.remove(None),
        [Effect::RoleChanged],
        "forgotten: no client is notified"
    );
}

/// The controller removes a follower on a full disk that was caught up a moment ago. The high watermark does not wait
/// for it.
#[test]
fn the_high_watermark_does_not_wait_for_a_follower_the_controller_removed() {
    let (mut replica, _) = leader(&[1, 2, 3], log(10, 10), 2);
    let _ = fetched(&mut replica, 2, 10, 10, 1);
    let _ = fetched(&mut replica, 3, 10, 10, 1);
    let _ = replica.on_appended(end(12), at(2));
    assert_eq!(fetched(&mut replica, 2, 12, 12, 3), []);
    let out = replica
        .assignment()
        .clone()
        .with_state(|state| state.isr = brokers(&[1, 2]));
    assert!(
        replica
            .apply_assignment(out, at(4))
            .contains(&high_watermark_moved(12))
    );
}

/// F-41: the ISR shrank after the high watermark advanced and before the wait started.
#[test]
fn a_committed_wait_below_min_isr_fails_with_not_enough_replicas_after_append() {
    let (mut replica, _) = leader(&[1, 2], log(10, 10), 2);
    let shrunk = replica
        .assignment()
        .clone()
        .with_state(|state| state.isr = brokers(&[1]));
    let _ = replica.apply_assignment(shrunk, at(2));
    assert_eq!(
        replica.await_replication(ONE, Offset(10)),
        [completed(WaitOutcome::NotEnoughReplicasAfterAppend)]
    );
}

#[test]
fn a_committed_duplicate_succeeds_below_min_isr() {
    let (mut replica, _) = leader(&[1, 2], log(12, 10), 2);
    let shrunk = replica
        .assignment()
        .clone()
        .with_state(|state| state.isr = brokers(&[1]));
    let _ = replica.apply_assignment(shrunk, at(2));

    let committed = replica.await_duplicate_replication(ONE, Offset(10));
    let not_yet = replica.await_duplicate_replication(ONE, Offset(12));

    assert_eq!(committed, [completed(WaitOutcome::Replicated)]);
    assert_eq!(not_yet, []);
}

/// F-38.
#[test]
fn a_former_leader_fails_its_waiters_and_starts_fetching() {
    let (mut replica, _) = leader(&[1, 2], log(10, 10), 2);
    let _ = replica.on_appended(end(12), at(1));
    let _ = replica.await_replication(ONE, Offset(12));
    let new_assignment = replica.assignment().clone().with_state(|state| {
        state.leader = Some(BrokerId(2));
        state.leader_epoch = LeaderEpoch(6);
    });
    let (leader, epoch) = (Some(BrokerId(2)), LeaderEpoch(6));
    assert_eq!(
        replica.apply_assignment(new_assignment, at(2)),
        [
            Effect::RoleChanged,
            completed(WaitOutcome::NotLeader { leader, epoch }),
            Effect::StartFetching {
                leader: BrokerId(2),
                leader_epoch: epoch,
                from: end(12)
            },
        ]
    );
    assert_eq!(
        replica.validate_append(Acks::Leader, || true),
        Err(ProduceRefusal::NotLeader { leader, epoch })
    );
}

/// No other broker changed the log between the two epochs, so the awaited offsets are still valid.
#[test]
fn waiters_survive_a_leader_epoch_bump() {
    let (mut replica, _) = leader(&[1, 2], log(10, 10), 2);
    let _ = replica.on_appended(end(12), at(1));
    let _ = replica.await_replication(ONE, Offset(12));
    let again = replica
        .assignment()
        .clone()
        .with_state(|state| state.leader_epoch = LeaderEpoch(6));
    let started = Effect::EpochStarted {
        leader_epoch: LeaderEpoch(6),
        at: end(12),
    };
    assert_eq!(
        replica.apply_assignment(again, at(2)),
        [started, Effect::RoleChanged]
    );
    let (id, mut in_new_epoch) = fetch(2, 12, 12, 3);
    in_new_epoch.leader_epoch = LeaderEpoch(6);
    assert_eq!(
        replica.on_follower_fetch(id, in_new_epoch),
        Ok(vec![high_watermark_moved(12), completed(WaitOutcome::Replicated)])
    );
}

// --- the follower role ---

/// F-27: fetching restarts even if only the epoch is new.
#[test]
fn a_new_leader_epoch_restarts_fetching() {
    let mut replica = follower(log(10, 4));
    let again = replica
        .assignment()
        .clone()
        .with_state(|state| state.leader_epoch = LeaderEpoch(6));
    let start = Effect::StartFetching {
        leader: BrokerId(1),
        leader_epoch: LeaderEpoch(6),
        from: end(10),
    };
    assert_eq!(
        replica.apply_assignment(again.clone(), at(1)),
        [start, Effect::RoleChanged]
    );
    let shrunk = again.with_state(|state| state.isr = brokers(&[1]));
    assert_eq!(
        replica.apply_assignment(shrunk.clone(), at(2)),
        [],
        "same leadership"
    );
    let leaderless = shrunk.with_state(|state| state.leader = None);
    assert_eq!(
        replica.apply_assignment(leaderless, at(3)),
        [Effect::StopFetching, Effect::RoleChanged]
    );
}

/// F-25: the leader's high watermark applies up to the local log end offset, and never decreases.
#[test]
fn a_follower_adopts_the_leaders_high_watermark_and_log_start() {
    let mut replica = follower(log(10, 4));
    let _ = replica.on_appended(end(20), at(1));
    let apply_offsets = |replica: &mut Replica, high_watermark, start| {
        replica.apply_leader_offsets(HighWatermark(Offset(high_watermark)), LogStart(Offset(start)))
    };
    assert_eq!(apply_offsets(&mut replica, 15, 0), [high_watermark_moved(15)]);
    assert_eq!(apply_offsets(&mut replica, 12, 0), [], "an older response");
    let dropped = Effect::LogStartMoved {
        to: LogStart(Offset(6)),
    };
    assert_eq!(
        apply_offsets(&mut replica, 50, 6),
        [high_watermark_moved(20), dropped]
    );
}

#[test]
fn truncation_lowers_the_high_watermark() {
    let mut replica = follower(log(10, 8));
    replica.on_truncated(end(5));
    assert_eq!(high_watermark(&replica), 5);
}

/// A fetcher may have decided before the role changed.
#[test]
fn data_fetched_in_another_leader_epoch_is_rejected() {
    let mut replica = follower(log(10, 4));
    assert_eq!(replica.check_follower_epoch(LeaderEpoch(5)), Ok(()));
    let elected = replica.assignment().clone().with_state(|state| {
        state.leader = Some(BrokerId(2));
        state.leader_epoch = LeaderEpoch(6);
    });
    let effects = replica.apply_assignment(elected, at(1));
    assert_eq!(effects[0], Effect::StopFetching);
    assert!(replica.check_follower_epoch(LeaderEpoch(5)).is_err());
    assert!(replica.check_follower_epoch(LeaderEpoch(6)).is_err(), "it leads");
}

#[test]
fn a_failed_log_serves_nothing_until_it_is_opened_again() {
    let (mut replica, _) = leader(&[1, 2], log(10, 10), 1);
    let _ = replica.on_appended(end(12), at(1));
    let _ = replica.await_replication(ONE, Offset(12));
    assert_eq!(
        replica.on_log_failed(),
        [Effect::RoleChanged, completed(WaitOutcome::LogOffline)]
    );
    assert_eq!(
        replica.validate_append(Acks::Leader, || true),
        Err(ProduceRefusal::LogOffline)
    );
    assert_eq!(replica.view().serving, ServingState::Offline);
    let effects = replica.on_log_opened(log(12, 10), at(5));
    assert_eq!(
        effects[0],
        Effect::EpochStarted {
            leader_epoch: LeaderEpoch(5),
            at: end(12)
        }
    );
}

/// Records a fetch by `follower` at the leader's log end offset, with this log start offset.
fn fetched_from(replica: &mut Replica, follower: i32, log_start: i64) -> Vec<Effect> {
    let (follower, fetch) = fetch(follower, 10, 10, 1);
    let fetch = FollowerFetch {
        log_start: LogStart(Offset(log_start)),
        ..fetch
    };
    replica.on_follower_fetch(follower, fetch).unwrap()
}

#[test]
fn delete_records_waits_for_every_live_replica() {
    let (mut replica, _) = leader(&[1, 2, 3], log(10, 10), 1);
    let start = replica.validate_delete_records(4).unwrap();
    assert_eq!(replica.on_log_start_moved(start), []);
    assert_eq!(replica.await_low_watermark(ONE, start), []);
    assert_eq!(replica.low_watermark(), None, "nothing is known of the followers");
    fetched_from(&mut replica, 2, 4);
    fetched_from(&mut replica, 3, 0);
    assert_eq!(replica.low_watermark(), Some(LogStart(Offset(0))));
    let effects = fetched_from(&mut replica, 3, 5);
    assert_eq!(effects, [completed(WaitOutcome::Replicated)]);
    assert_eq!(replica.low_watermark(), Some(start));
}

#[test]
fn a_deletion_does_not_wait_for_a_replica_that_is_fenced() {
    let assignment = assignment(1, Some(1), &[1, 2], 1).with_eligibility(2, IsrEligibility::Fenced);
    let (mut replica, _) = Replica::open(assignment, log(10, 10), LAG_MAX, at(0));
    let start = replica.validate_delete_records(-1).unwrap();
    assert_eq!(start, LogStart(Offset(10)));
    assert_eq!(replica.on_log_start_moved(start), []);
    assert_eq!(
        replica.await_low_watermark(ONE, start),
        [completed(WaitOutcome::Replicated)]
    );
}

#[test]
fn delete_records_requires_the_leader_and_a_committed_offset() {
    let (replica, _) = leader(&[1, 2], log(10, 6), 1);
    for given in [7, 10, -2] {
        let refusal = replica.validate_delete_records(given).unwrap_err();
        assert!(
            matches!(refusal, DeleteRecordsRefusal::OutOfRange { .. }),
            "{given}: {refusal}"
        );
    }
    let refusal = follower(log(10, 10)).validate_delete_records(1).unwrap_err();
    assert!(
        matches!(refusal, DeleteRecordsRefusal::NotLeader { .. }),
        "{refusal}"
    );
}

#[test]
fn a_resigning_leader_fails_delete_records_waiters() {
    let (mut replica, _) = leader(&[1, 2], log(10, 10), 1);
    let start = replica.validate_delete_records(4).unwrap();
    assert_eq!(replica.on_log_start_moved(start), []);
    assert_eq!(replica.await_low_watermark(ONE, start), []);
    assert!(
        replica
            .on_log_failed()
            .contains(&completed(WaitOutcome::LogOffline))
    );
}

#[test]
fn an_isr_confirmed_before_the_image_appears_in_the_assignment() {
    let mut replica = two_of_three(log(40, 40), 2);
    fetched(&mut replica, 3, 40, 40, 1);
    let _ = replica.on_alter_partition_response(accepted(&[1, 2, 3], 10), at(2));
    assert_eq!(replica.assignment().state.isr, brokers(&[1, 2, 3]));
}

//! Tests of a consumer group whose writes are pending, fail, time out or are too large.

use coordinator_shard::{BatchLimit, WriteError, WriteOutcome};

use super::consumer_fixture::{ack, beat, compact, full, joining, pair, revoking, shard};
use crate::testing::fixture::Fixture;
use crate::{ConsumerRecord, Record, Refusal};

const REJECTED: WriteOutcome = WriteOutcome::Failed(WriteError::NotEnoughReplicas);
const TOO_LARGE: WriteOutcome = WriteOutcome::Failed(WriteError::Invalid);
const UNAVAILABLE: Refusal = Refusal::WriteFailed(WriteError::NotEnoughReplicas);

/// Commits all writes, except that the log rejects those with a matching record as too large.
fn commit_unless(fixture: &mut Fixture, is_too_large: impl Fn(&ConsumerRecord) -> bool) {
    while let Some((_, records)) = fixture.pending.first() {
        let is_rejected = records
            .iter()
            .any(|written| matches!(written, Record::Consumer { record, .. } if is_too_large(record)));
        fixture.complete_write(
            0,
            if is_rejected {
                TOO_LARGE
            } else {
                WriteOutcome::Committed
            },
        );
    }
}

fn is_metadata_of_c(record: &ConsumerRecord) -> bool {
    matches!(record, ConsumerRecord::Member(id, Some(_)) if id.as_str() == "c")
}

/// G-2
#[test]
fn a_response_waits_for_all_records_of_its_heartbeat() {
    let mut fixture = shard();
    fixture.shard.set_batch_limit(BatchLimit::for_log(0));

    let joined = fixture.start(joining("a"));
    assert_eq!(fixture.consumer_group(), None);
    while !fixture.pending.is_empty() {
        assert_eq!(
            (
                fixture.pending.len(),
                fixture.pending[0].1.len(),
                fixture.outcome(joined)
            ),
            (1, 1, None)
        );
        fixture.complete_write(0, WriteOutcome::Committed);
    }

    assert!(fixture.outcome(joined).unwrap().is_ok());
}

#[test]
fn a_response_times_out_behind_many_writes_that_each_finish_in_time() {
    let mut fixture = shard();
    fixture.shard.set_batch_limit(BatchLimit::for_log(0));
    let joined = fixture.start(joining("a"));

    fixture.advance(3);
    fixture.complete_write(0, WriteOutcome::Committed);
    assert_eq!(fixture.outcome(joined), None);
    fixture.advance(2);
    assert_eq!(fixture.outcome(joined), Some(Err(UNAVAILABLE)));

    fixture.commit_writes();
    assert!(fixture.call(joining("a")).is_ok());
}

#[test]
fn a_failed_write_is_retried_and_the_member_continues_with_its_old_epoch() {
    let mut fixture = revoking();
    let acked = fixture.start(ack("a", 2, &[0, 1]));
    let waiting = fixture.start(beat("b", 3));

    fixture.complete_write(0, REJECTED);
    assert_eq!(
        [acked, waiting].map(|to| fixture.outcome(to)),
        [Some(Err(UNAVAILABLE)), Some(Err(UNAVAILABLE))]
    );
    assert_eq!(fixture.call(full("b", 3, &[])), Err(UNAVAILABLE));
    fixture.advance(1);
    fixture.commit_writes();

    assert_eq!(fixture.progress(full("a", 2, &[0, 1])), (3, Some(vec![0, 1])));
    assert_eq!(fixture.progress(full("b", 3, &[])), (3, Some(vec![2, 3])));
    assert_eq!(fixture.fail_over().summary(), ("Stable", 3, 2));
}

#[test]
fn a_timed_out_write_is_not_repeated_and_counts_once_it_is_committed() {
    let mut fixture = shard();
    let joined = fixture.start(joining("a"));

    fixture.complete_write(0, WriteOutcome::TimedOut);
    fixture.advance(5);
    assert_eq!(
        (fixture.outcome(joined), fixture.pending.len()),
        (Some(Err(UNAVAILABLE)), 1)
    );
    fixture.commit_writes();

    assert_eq!(fixture.progress(joining("a")), (2, Some(vec![0, 1, 2, 3])));
}

#[test]
fn members_that_need_no_record_keep_their_partitions_while_writes_fail() {
    let mut fixture = pair();
    fixture.start(joining("c"));
    fixture.complete_write(0, WriteOutcome::TimedOut);
    let mut at_once = |request| {
        let to = fixture.start(request);
        fixture.outcome(to).unwrap().map(|result| result.epoch.0)
    };

    assert_eq!(at_once(beat("a", 3)), Ok(3));
    assert_eq!(at_once(beat("a", 3).topics(&["u"])), Err(UNAVAILABLE));
    assert_eq!(at_once(beat("a", -1)), Err(UNAVAILABLE));
    assert_eq!(at_once(joining("d")), Err(UNAVAILABLE));
}

/// A client reports its partitions once, and again only after an error. If a report that cannot be stored succeeded,
/// the member would be fenced at its rebalance timeout.
#[test]
fn a_revocation_that_cannot_be_stored_fails_and_does_not_cost_the_membership() {
    let mut fixture = revoking();
    fixture.start(joining("c").topics(&["u"]));
    fixture.complete_write(0, WriteOutcome::TimedOut);

    for _ in 0..3 {
        let acked = fixture.start(ack("a", 2, &[0, 1]));
        assert_eq!(fixture.outcome(acked), Some(Err(UNAVAILABLE)));
        fixture.advance(10);
    }
    fixture.commit_writes();

    assert_eq!(fixture.progress(full("a", 2, &[0, 1])), (4, Some(vec![0, 1])));
}

#[test]
fn a_member_whose_record_is_too_large_is_removed() {
    let mut fixture = pair();
    fixture.shard.set_batch_limit(BatchLimit::for_log(0));

    let joined = fixture.start(joining("c"));
    commit_unless(&mut fixture, is_metadata_of_c);

    assert!(matches!(
        fixture.outcome(joined),
        Some(Err(Refusal::MemberTooLarge(1..)))
    ));
    assert_eq!(fixture.summary(), ("Reconciling", 5, 2));
    assert_eq!(fixture.fail_over().summary(), ("Reconciling", 5, 2));
}

/// Clients treat the error for an invalid record as fatal.
#[test]
fn a_record_that_is_too_large_gives_other_members_a_retriable_error() {
    let mut fixture = pair();
    fixture.shard.set_batch_limit(BatchLimit::for_log(0));

    fixture.start(joining("c"));
    let other = fixture.start(beat("a", 3));
    commit_unless(&mut fixture, is_metadata_of_c);

    assert_eq!(fixture.outcome(other), Some(Err(UNAVAILABLE)));
}

/// The log rejects a write of several records if `max.message.bytes` was lowered after the write was put together.
#[test]
fn a_rejected_write_of_several_records_loses_none_of_them() {
    let (mut fixture, mut undisturbed) = (pair(), pair());
    undisturbed.call(joining("c")).unwrap();

    fixture.start(joining("c"));
    fixture.complete_write(0, TOO_LARGE);
    fixture.commit_writes();

    assert_eq!(compact(&fixture.log), compact(&undisturbed.log));
}

/// Later records give away the partitions that the dropped record released.
#[test]
fn a_dropped_assignment_record_leaves_no_partition_with_two_owners() {
    let mut fixture = revoking();
    fixture.shard.set_batch_limit(BatchLimit::for_log(0));

    fixture.start(ack("a", 2, &[0, 1]));
    fixture.start(beat("b", 3));
    commit_unless(
        &mut fixture,
        |record| matches!(record, ConsumerRecord::Current(id, Some(_)) if id.as_str() == "a"),
    );

    for end in 1..=fixture.log.len() {
        let members = fixture
            .load(&fixture.log[..end])
            .consumer_group()
            .unwrap()
            .members;
        assert!(
            members.iter().flat_map(|member| member.current.owned()).count() <= 4,
            "{members:?}"
        );
    }
}

/// The replacement of a static member bumps no epoch, and its records may take several writes.
#[test]
fn a_static_member_gets_its_partitions_after_a_partly_written_replacement() {
    let mut before = shard();
    before.call(joining("a").instance("i")).unwrap();
    before.call(beat("a", -2).instance("i")).unwrap();
    let start = before.log.len();
    before.call(joining("b").instance("i")).unwrap();

    for end in start..=before.log.len() {
        let mut retried = before.load(&before.log[..end]);
        assert_eq!(
            retried.progress(joining("b").instance("i")).1,
            Some(vec![0, 1, 2, 3]),
            "{end} records"
        );
    }
}

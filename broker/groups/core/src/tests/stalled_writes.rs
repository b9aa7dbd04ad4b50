//! Tests of requests that arrive while an earlier write is in the log but cannot be committed.

use coordinator_shard::{ReplyId, WriteError, WriteOutcome};

use crate::testing::fixture::{Fixture, GROUP, commit, fetch, settings};
use crate::{LeaveGroup, OffsetStability, Refusal, Reply, Request};

const REJECTED: WriteOutcome = WriteOutcome::Failed(WriteError::NotEnoughReplicas);
const UNAVAILABLE: Refusal = Refusal::WriteFailed(WriteError::NotEnoughReplicas);

/// Returns a shard with committed offsets for partitions 0 and 1, and a timed-out commit for partition 0.
fn stalled() -> Fixture {
    let mut fixture = Fixture::new(settings());
    fixture.send(Request::Commit(commit(0, 1)));
    fixture.send(Request::Commit(commit(1, 5)));
    fixture.commit_writes();
    fixture.send(Request::Commit(commit(0, 2)));
    fixture.complete_write(0, WriteOutcome::TimedOut);
    fixture
}

fn stable_fetch(fixture: &mut Fixture, partition: i32) -> ReplyId {
    fixture.send(Request::Fetch(fetch(partition, OffsetStability::RequireStable)))
}

fn is_unstable(fixture: &Fixture, to: ReplyId) -> bool {
    matches!(fixture.response(to), Some(Reply::Fetch(Ok(topics))) if !topics[0].unstable.is_empty())
}

#[test]
fn a_rejected_write_fails_its_request_at_once_and_never_applies() {
    let mut fixture = stalled();

    let committed = fixture.send(Request::Commit(commit(1, 6)));
    fixture.complete_write(1, REJECTED);
    let deleted = fixture.send(Request::Delete(GROUP.into()));
    fixture.complete_write(1, REJECTED);

    assert_eq!(
        fixture.response(committed),
        Some(&Reply::Commit(Err(UNAVAILABLE)))
    );
    assert_eq!(fixture.response(deleted), Some(&Reply::Delete(Err(UNAVAILABLE))));
    fixture.commit_writes();
    assert_eq!(
        (fixture.fetch_offset(0), fixture.fetch_offset(1)),
        (Some(2), Some(5))
    );
}

#[test]
fn the_last_member_gets_a_response_when_it_leaves() {
    let mut fixture = Fixture::new(settings());
    let member = fixture.stable_group("a");
    let mut other = commit(0, 1);
    other.group = "other".into();
    fixture.send(Request::Commit(other));
    fixture.complete_write(0, WriteOutcome::TimedOut);

    let left = fixture.send(Request::Leave(LeaveGroup {
        reason: String::new(),
        group: GROUP.into(),
        members: vec![(member.as_str().into(), None)],
    }));
    fixture.complete_write(1, REJECTED);

    assert_eq!(fixture.response(left), Some(&Reply::Leave(Err(UNAVAILABLE))));
}

#[test]
fn a_stable_fetch_reports_only_the_stalled_offsets_as_unstable() {
    let mut fixture = stalled();

    let (changing, unchanged) = (stable_fetch(&mut fixture, 0), stable_fetch(&mut fixture, 1));

    assert!(is_unstable(&fixture, changing));
    assert_eq!(fixture.offset_in(unchanged), Some(Some(5)));
}

#[test]
fn a_waiting_stable_fetch_gets_its_response_when_the_write_fails_or_times_out() {
    for outcome in [REJECTED, WriteOutcome::TimedOut] {
        let mut fixture = stalled();
        fixture.send(Request::Commit(commit(2, 9)));
        let (changing, unchanged) = (stable_fetch(&mut fixture, 0), stable_fetch(&mut fixture, 1));
        assert_eq!(fixture.response(changing), None);

        fixture.complete_write(1, outcome);

        assert!(is_unstable(&fixture, changing));
        assert_eq!(fixture.offset_in(unchanged), Some(Some(5)));
    }
}

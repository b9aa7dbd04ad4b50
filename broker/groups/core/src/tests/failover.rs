//! Tests of coordinator failover: committed state survives, and members continue undisturbed.

use crate::testing::fixture::{Fixture, GROUP, commit, join, settings};
use crate::{Generation, OffsetCommit, Record, Refusal, Request};

#[test]
fn members_generation_and_offsets_survive_failover() {
    let mut fixture = Fixture::new(settings());
    let (leader, follower) = fixture.stable_pair();
    fixture.send(Request::Commit(OffsetCommit {
        member: leader.as_str().into(),
        generation: Generation(2),
        ..commit(0, 42)
    }));
    fixture.commit_writes();

    let mut next = fixture.fail_over();

    assert_eq!(next.describe(), fixture.describe());
    assert_eq!(next.fetch_offset(0), Some(42));
    assert_eq!(
        (next.heartbeat(&leader, 2), next.heartbeat(&follower, 2)),
        (Ok(()), Ok(()))
    );
    assert_eq!(next.heartbeat(&leader, 1), Err(Refusal::IllegalGeneration));
}

#[test]
fn uncommitted_writes_do_not_survive_failover() {
    let mut fixture = Fixture::new(settings());
    fixture.send(Request::Commit(commit(0, 1)));
    fixture.commit_writes();
    fixture.send(Request::Commit(commit(0, 2)));

    assert_eq!(fixture.fail_over().fetch_offset(0), Some(1));
}

#[test]
fn members_get_a_full_session_timeout_after_failover() {
    let mut fixture = Fixture::new(settings());
    let member = fixture.stable_group("a");
    fixture.advance(9);

    let mut next = fixture.fail_over();
    next.advance(9);
    assert_eq!(next.heartbeat(&member, 1), Ok(()));
    next.advance(10);
    next.commit_writes();

    assert_eq!(next.state(), "Empty");
}

#[test]
fn a_rejoin_after_failover_rebalances_the_existing_group() {
    let mut fixture = Fixture::new(settings());
    let (leader, follower) = fixture.stable_pair();
    let mut next = fixture.fail_over();

    let again = next.send(Request::Join(join("a", &leader)));
    assert_eq!(next.heartbeat(&follower, 2), Err(Refusal::RebalanceInProgress));
    next.send(Request::Join(join("b", &follower)));

    assert_eq!(next.joined(again).generation, Generation(3));
    assert_eq!(next.joined(again).members.len(), 2);
}

#[test]
fn a_group_tombstone_keeps_later_offsets() {
    let mut fixture = Fixture::new(settings());
    let tombstone = Record::Group {
        group: GROUP.into(),
        value: None,
    };
    fixture.send(Request::Commit(commit(0, 1)));
    fixture.commit_writes();

    fixture.shard.replay(tombstone);

    assert_eq!((fixture.fetch_offset(0), fixture.state()), (Some(1), "Empty"));
}

#[test]
fn a_join_during_a_group_deletion_succeeds() {
    let mut fixture = Fixture::new(settings());
    let member = fixture.stable_group("a");
    fixture.leave(&[&member]);
    fixture.send(Request::Delete(GROUP.into()));

    let (to, _) = fixture.join_member("b");
    fixture.commit_writes();
    fixture.advance(3);

    assert_eq!(fixture.joined(to).members.len(), 1);
}

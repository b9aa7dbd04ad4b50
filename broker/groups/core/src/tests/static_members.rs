//! Tests of static members, which keep their place while away and reclaim it under a new member ID.

use coordinator_shard::{WriteError, WriteOutcome};

use crate::testing::fixture::{Fixture, LATEST_JOIN, LEGACY_JOIN, join, settings, sync};
use crate::{Generation, GroupHeartbeat, JoinCapabilities, JoinGroup, Refusal, Reply, Request, Settings};

fn static_join(member: &str, capabilities: JoinCapabilities, member_id_suffix: &str) -> Request {
    Request::Join(JoinGroup {
        instance: Some("i".into()),
        capabilities,
        member_id_suffix: member_id_suffix.to_owned(),
        ..join("a", member)
    })
}

/// Creates a stable group with one static member.
fn stable(fixture: &mut Fixture) -> String {
    let to = fixture.send(static_join("", LATEST_JOIN, "1"));
    fixture.advance(3);
    let member = fixture.joined(to).member.as_str().to_owned();
    fixture.send(Request::Sync(sync(&member, Generation(1), &[(&member, "all")])));
    fixture.commit_writes();
    member
}

#[test]
fn a_replacement_keeps_the_assignment_without_a_rebalance_and_fences_the_old_id() {
    let mut fixture = Fixture::new(settings());
    let old = stable(&mut fixture);

    let to = fixture.send(static_join("", LATEST_JOIN, "2"));
    assert!(fixture.response(to).is_none(), "the change must be written first");
    fixture.commit_writes();

    let joined = fixture.joined(to).clone();
    assert_eq!((joined.generation, joined.skip_assignment), (Generation(1), true));
    assert_eq!(joined.members.len(), 1, "it leads now");
    let heartbeat = |member: &str| {
        Request::Heartbeat(GroupHeartbeat {
            group: crate::testing::fixture::GROUP.into(),
            member: member.into(),
            instance: Some("i".into()),
            generation: Generation(1),
        })
    };
    let (before, now) = (
        fixture.send(heartbeat(&old)),
        fixture.send(heartbeat(joined.member.as_str())),
    );
    assert_eq!(
        fixture.response(before),
        Some(&Reply::Heartbeat(Err(Refusal::FencedInstance)))
    );
    assert_eq!(fixture.response(now), Some(&Reply::Heartbeat(Ok(()))));
    let part = fixture.send(Request::Sync(sync(joined.member.as_str(), Generation(1), &[])));
    assert!(matches!(fixture.response(part), Some(Reply::Sync(Ok(part))) if &part.assignment[..] == b"all"));
}

#[test]
fn a_replacement_that_cannot_skip_assignment_sees_the_old_leader_id() {
    let mut fixture = Fixture::new(settings());
    let old = stable(&mut fixture);

    let to = fixture.send(static_join("", LEGACY_JOIN, "2"));
    fixture.commit_writes();

    let joined = fixture.joined(to);
    assert_eq!((joined.leader.as_str(), joined.members.len()), (old.as_str(), 0));
}

#[test]
fn a_failed_replacement_write_restores_the_old_member() {
    let mut fixture = Fixture::new(settings());
    let old = stable(&mut fixture);

    let to = fixture.send(static_join("", LATEST_JOIN, "2"));
    fixture.complete_write(0, WriteOutcome::Failed(WriteError::NotEnoughReplicas));

    assert_eq!(
        fixture.join_error(to).0,
        Refusal::WriteFailed(WriteError::NotEnoughReplicas)
    );
    assert_eq!(fixture.heartbeat(&old, 1), Ok(()));
    assert_eq!(fixture.describe().unwrap().members[0].assignment, "all");
}

#[test]
fn a_static_member_stays_when_it_does_not_join_again_in_time() {
    let mut fixture = Fixture::new(settings());
    let to = fixture.send(Request::Join(JoinGroup {
        instance: Some("i".into()),
        session_timeout_ms: 600_000,
        ..join("a", "")
    }));
    fixture.advance(3);
    let member = fixture.joined(to).member.as_str().to_owned();
    fixture.send(Request::Sync(sync(&member, Generation(1), &[])));
    fixture.commit_writes();

    let (new_member, id) = fixture.join_member("b");
    fixture.advance(60);

    let joined = fixture.joined(new_member);
    assert_eq!((joined.leader.as_str(), joined.members.len()), (id.as_str(), 2));
}

/// The join timer used to be due again at once, so the tick never returned.
#[test]
fn an_absent_static_member_with_a_rebalance_timeout_of_zero_expires() {
    let mut fixture = Fixture::new(settings());
    let to = fixture.send(Request::Join(JoinGroup {
        instance: Some("i".into()),
        rebalance_timeout_ms: 0,
        ..join("a", "")
    }));
    let (_, other) = fixture.join_member("b");
    fixture.advance(6);
    let member = fixture.joined(to).member.as_str().to_owned();
    fixture.send(Request::Sync(sync(&member, Generation(1), &[])));
    fixture.commit_writes();

    fixture.leave(&[&other]);
    fixture.advance(5);
    assert_eq!(fixture.state(), "PreparingRebalance");
    fixture.advance(6);

    assert_eq!(fixture.state(), "Empty");
}

#[test]
fn a_static_member_gets_its_place_in_a_full_group_back() {
    let mut fixture = Fixture::new(Settings {
        members_max: 1,
        ..settings()
    });
    stable(&mut fixture);

    let back = fixture.send(static_join("", LATEST_JOIN, "2"));
    fixture.commit_writes();

    assert_eq!(fixture.joined(back).generation, Generation(1));
}

#[test]
fn a_new_member_does_not_take_the_place_of_a_static_one_during_a_rebalance() {
    let mut fixture = Fixture::new(Settings {
        members_max: 2,
        ..settings()
    });
    stable(&mut fixture);
    fixture.join_member("b");

    let third = fixture.send(Request::Join(join("c", "")));
    let back = fixture.send(static_join("", LATEST_JOIN, "2"));

    assert_eq!(fixture.join_error(third), (Refusal::GroupMaxSizeReached, ""));
    assert_eq!(fixture.joined(back).members.len(), 2);
}

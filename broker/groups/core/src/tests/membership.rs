//! Tests of dynamic members: joining, assignment, leaving and session timeouts.

use std::time::Duration;

use coordinator_shard::{WriteError, WriteOutcome};

use crate::testing::fixture::{Fixture, LEGACY_JOIN, join, protocol, settings, sync};
use crate::{Generation, Protocol, Refusal, Reply, Request, Settings};

#[test]
fn the_first_member_gets_an_id_waits_the_initial_delay_and_leads() {
    let mut fixture = Fixture::new(settings());

    let (to, member) = fixture.join_member("a");
    assert_eq!(member, "a-of-a");
    fixture.advance(2);
    assert!(fixture.response(to).is_none(), "others may still come");
    fixture.advance(1);

    let joined = fixture.joined(to);
    assert_eq!(
        (joined.generation, joined.leader.as_str()),
        (Generation(1), "a-of-a")
    );
    assert_eq!(joined.members.len(), 1);
}

#[test]
fn new_members_extend_the_initial_delay_up_to_the_rebalance_timeout() {
    let mut fixture = Fixture::new(settings());
    let short_timeout = |name: &str, member: &str| {
        Request::Join(crate::JoinGroup {
            rebalance_timeout_ms: 5_000,
            capabilities: LEGACY_JOIN,
            ..join(name, member)
        })
    };

    let first = fixture.send(short_timeout("a", ""));
    fixture.advance(2);
    fixture.send(short_timeout("b", ""));
    fixture.advance(2);
    assert!(fixture.response(first).is_none(), "b has come in the first part");
    fixture.send(short_timeout("c", ""));
    fixture.advance(1);

    assert_eq!(fixture.joined(first).members.len(), 3, "five seconds are over");
}

#[test]
fn sync_responds_once_the_assignment_is_written() {
    let mut fixture = Fixture::new(settings());
    let (to, member) = fixture.join_member("a");
    fixture.advance(3);
    fixture.commit_writes();
    let generation = fixture.joined(to).generation;

    let synced = fixture.send(Request::Sync(sync(&member, generation, &[(&member, "all")])));
    assert!(fixture.response(synced).is_none());
    assert_eq!(fixture.state(), "CompletingRebalance");
    fixture.commit_writes();

    assert!(
        matches!(fixture.response(synced), Some(Reply::Sync(Ok(part))) if &part.assignment[..] == b"all")
    );
    assert_eq!(fixture.state(), "Stable");
}

#[test]
fn a_failed_assignment_write_starts_a_rebalance() {
    let mut fixture = Fixture::new(settings());
    let (to, member) = fixture.join_member("a");
    fixture.advance(3);
    fixture.commit_writes();
    let generation = fixture.joined(to).generation;
    let synced = fixture.send(Request::Sync(sync(&member, generation, &[])));

    fixture.complete_write(0, WriteOutcome::Failed(WriteError::NotEnoughReplicas));

    assert_eq!(
        fixture.response(synced),
        Some(&Reply::Sync(Err(Refusal::WriteFailed(
            WriteError::NotEnoughReplicas
        ))))
    );
    assert_eq!(
        fixture.heartbeat(&member, generation.0),
        Err(Refusal::RebalanceInProgress)
    );
    let again = fixture.send(Request::Join(join("a", &member)));
    assert_eq!(fixture.joined(again).generation, Generation(2));
}

#[test]
fn a_new_member_starts_a_rebalance_and_the_leader_stays() {
    let mut fixture = Fixture::new(settings());
    let leader = fixture.stable_group("a");

    let (new_member, _) = fixture.join_member("b");
    assert_eq!(fixture.heartbeat(&leader, 1), Err(Refusal::RebalanceInProgress));
    assert!(fixture.response(new_member).is_none());
    let again = fixture.send(Request::Join(join("a", &leader)));

    let (result, also) = (fixture.joined(again), fixture.joined(new_member));
    assert_eq!(
        (result.generation, also.generation),
        (Generation(2), Generation(2))
    );
    assert_eq!(
        (result.members.len(), also.members.len()),
        (2, 0),
        "only the leader sees all"
    );
    assert_eq!(also.leader.as_str(), leader);
}

#[test]
fn a_member_that_does_not_rejoin_in_time_is_removed() {
    let mut fixture = Fixture::new(settings());
    let leader = fixture.stable_group("a");
    let (new_member, id) = fixture.join_member("b");
    let heartbeats = 6;
    for _ in 0..heartbeats {
        fixture.advance(9);
        assert_eq!(fixture.heartbeat(&leader, 1), Err(Refusal::RebalanceInProgress));
    }
    assert!(fixture.response(new_member).is_none());

    fixture.advance(6);

    assert_eq!(fixture.joined(new_member).leader.as_str(), id);
    assert_eq!(fixture.heartbeat(&leader, 1), Err(Refusal::UnknownMember));
}

#[test]
fn a_member_without_heartbeats_is_removed_after_its_session_timeout() {
    let mut fixture = Fixture::new(settings());
    let member = fixture.stable_group("a");
    for _ in 0..3 {
        fixture.advance(9);
        assert_eq!(fixture.heartbeat(&member, 1), Ok(()));
    }

    fixture.advance(10);
    fixture.commit_writes();

    assert_eq!(fixture.state(), "Empty");
    assert_eq!(fixture.heartbeat(&member, 1), Err(Refusal::UnknownMember));
}

#[test]
fn a_coordinator_pause_does_not_expire_sessions() {
    let mut fixture = Fixture::new(settings());
    let member = fixture.stable_group("a");

    fixture.shard.postpone_timers(Duration::from_secs(30));
    fixture.advance(35);

    assert_eq!(fixture.heartbeat(&member, 1), Ok(()));
}

#[test]
fn an_unused_member_id_expires() {
    let mut fixture = Fixture::new(settings());
    let first = fixture.send(Request::Join(join("a", "")));
    let member = fixture.join_error(first).1.to_owned();
    fixture.commit_writes();
    assert_eq!(fixture.state(), "Empty");

    fixture.advance(10);

    let late = fixture.send(Request::Join(join("a", &member)));
    assert_eq!(
        fixture.join_error(late),
        (Refusal::UnknownMember, member.as_str())
    );
}

#[test]
fn members_that_never_sync_are_removed() {
    let mut fixture = Fixture::new(settings());
    let (to, member) = fixture.join_member("a");
    fixture.advance(3);
    fixture.joined(to);
    for _ in 0..6 {
        fixture.advance(9);
        assert_eq!(fixture.heartbeat(&member, 1), Ok(()));
    }

    fixture.advance(6);
    fixture.commit_writes();

    assert_eq!(fixture.state(), "Empty");
}

#[test]
fn the_common_protocol_with_the_most_votes_wins() {
    let mut fixture = Fixture::new(settings());
    let knows = |name: &str, protocols: &[&str]| {
        Request::Join(crate::JoinGroup {
            protocols: protocols
                .iter()
                .map(|protocol| crate::testing::fixture::protocol(protocol, name))
                .collect(),
            capabilities: LEGACY_JOIN,
            ..join(name, "")
        })
    };

    let first = fixture.send(knows("a", &["x", "a", "b"]));
    fixture.send(knows("b", &["b", "a"]));
    fixture.send(knows("c", &["b", "y", "a"]));
    fixture.advance(6);

    let joined = fixture.joined(first);
    assert_eq!(joined.protocol, "b");
    assert_eq!(
        &joined.members[0].metadata[..],
        b"a",
        "what a says of itself for b"
    );
    let rejected = fixture.send(knows("d", &["y"]));
    assert_eq!(fixture.join_error(rejected).0, Refusal::InconsistentProtocol);
}

#[test]
fn a_duplicate_protocol_counts_once() {
    let mut fixture = Fixture::new(settings());
    let twice = fixture.send(Request::Join(crate::JoinGroup {
        protocols: vec![protocol("range", "1"), protocol("range", "2")],
        capabilities: LEGACY_JOIN,
        ..join("a", "")
    }));
    fixture.advance(3);
    assert_eq!(&fixture.joined(twice).members[0].metadata[..], b"1");
}

#[test]
fn a_full_group_rejects_new_members() {
    let mut fixture = Fixture::new(Settings {
        members_max: 1,
        ..settings()
    });
    let leader = fixture.stable_group("a");

    let second = fixture.send(Request::Join(join("b", "")));

    assert_eq!(fixture.join_error(second), (Refusal::GroupMaxSizeReached, ""));
    assert_eq!(fixture.heartbeat(&leader, 1), Ok(()));
}

#[test]
fn the_rebalance_of_a_full_group_ends_when_the_last_member_is_rejected() {
    let mut fixture = Fixture::new(Settings {
        members_max: 2,
        ..settings()
    });
    let (leader, follower) = fixture.stable_pair();
    let rejoined = fixture.send(Request::Join(join("a", &leader)));
    fixture.join_member("c");

    let last = fixture.send(Request::Join(join("b", &follower)));

    assert_eq!(fixture.join_error(last), (Refusal::GroupMaxSizeReached, ""));
    assert_eq!(fixture.joined(rejoined).members.len(), 2);
}

#[test]
fn the_generation_advances_when_the_last_member_leaves() {
    let mut fixture = Fixture::new(settings());
    let member = fixture.stable_group("a");

    assert_eq!(
        fixture.leave(&[&member, &member]),
        [Ok(()), Err(Refusal::UnknownMember)]
    );

    assert_eq!(fixture.state(), "Empty");
    let (to, _) = fixture.join_member("a");
    fixture.advance(3);
    assert_eq!(
        fixture.joined(to).generation,
        Generation(3),
        "being empty was the second"
    );
}

#[test]
fn a_repeated_join_rebalances_only_if_it_comes_from_the_leader() {
    let mut fixture = Fixture::new(settings());
    let (leader, follower) = fixture.stable_pair();

    let same = fixture.send(Request::Join(join("b", &follower)));
    assert_eq!(
        fixture.joined(same).generation,
        Generation(2),
        "nothing has changed"
    );
    let again = fixture.send(Request::Join(join("a", &leader)));

    assert!(
        fixture.response(again).is_none(),
        "a leader that joins again wants to assign again"
    );
    assert_eq!(fixture.heartbeat(&follower, 2), Err(Refusal::RebalanceInProgress));
}

#[test]
fn join_errors_are_reported_in_order() {
    let mut fixture = Fixture::new(settings());
    let nameless = fixture.send(Request::Join(crate::JoinGroup {
        group: "".into(),
        session_timeout_ms: 1,
        ..join("a", "")
    }));
    assert_eq!(fixture.join_error(nameless).0, Refusal::InvalidGroupId);
    for (timeout, allowed) in [
        (5_999, false),
        (6_000, true),
        (1_800_000, true),
        (1_800_001, false),
    ] {
        let to = fixture.send(Request::Join(crate::JoinGroup {
            session_timeout_ms: timeout,
            ..join(&timeout.to_string(), "")
        }));
        assert_eq!(
            fixture.join_error(to).0 != Refusal::InvalidSessionTimeout,
            allowed,
            "{timeout}"
        );
    }
    let unknown = fixture.send(Request::Join(join("a", "stranger")));
    assert_eq!(fixture.join_error(unknown), (Refusal::UnknownMember, "stranger"));
}

#[test]
fn a_failed_group_write_removes_all_members() {
    let mut fixture = Fixture::new(settings());
    let to = fixture.send(Request::Join(crate::JoinGroup {
        capabilities: LEGACY_JOIN,
        ..join("a", "")
    }));

    fixture.complete_write(0, WriteOutcome::Failed(WriteError::NotEnoughReplicas));

    assert_eq!(
        fixture.join_error(to).0,
        Refusal::WriteFailed(WriteError::NotEnoughReplicas)
    );
    assert_eq!(fixture.shard.group_count(), 0);
}

/// A quadratic comparison of protocol names would block every group of the lane for minutes.
#[test]
fn comparing_100_000_protocols_is_fast() {
    let mut fixture = Fixture::new(settings());
    let many = |first: &'static str| (0..100_000).map(move |n| protocol(&format!("{first}{n}"), "m"));
    let joins = |name: &str, protocols: Vec<Protocol>| {
        Request::Join(crate::JoinGroup {
            protocols,
            capabilities: LEGACY_JOIN,
            ..join(name, "")
        })
    };
    let first = fixture.send(joins("a", many("a").collect()));

    let rejected = fixture.send(joins("b", many("b").collect()));
    let other = fixture.send(joins("c", many("c").chain([protocol("a99999", "m")]).collect()));
    fixture.advance(60);

    assert_eq!(fixture.join_error(rejected).0, Refusal::InconsistentProtocol);
    assert_eq!(fixture.joined(other).protocol, "a99999");
    assert_eq!(fixture.joined(first).protocol, "a99999");
}

#[test]
fn a_member_id_fits_even_with_the_longest_client_id() {
    let mut fixture = Fixture::new(settings());
    let name = "ü".repeat(16_383) + "x";

    let first = fixture.send(Request::Join(crate::JoinGroup {
        member_id_suffix: "0123".repeat(9),
        ..join(&name, "")
    }));

    let (reason, member) = fixture.join_error(first);
    assert_eq!(
        (reason, member.len() <= 32_767),
        (Refusal::MemberIdRequired, true)
    );
}

//! Synthetic histories of a consumer group with one partition that the invariants must reject.

use groups_core::Partitions;

use super::*;

const REJECTED: [&str; 1] = ["one owner per partition"];
const ACCEPTED: [&str; 0] = [];

fn loaded(epoch: i32, members: &[&str]) -> Observation {
    Observation::MembersLoaded {
        epoch: LeaderEpoch(epoch),
        members: members.iter().map(|id| (*id).into()).collect(),
    }
}

fn stored(epoch: i32, members: &[&str]) -> Observation {
    Observation::MembersStored {
        epoch: LeaderEpoch(epoch),
        members: members.iter().map(|id| (*id).into()).collect(),
    }
}

fn assigned(epoch: i32, member: &str) -> Observation {
    Observation::PartitionsAssigned {
        epoch: LeaderEpoch(epoch),
        member: member.into(),
        partitions: [PARTITION].into(),
    }
}

fn received(member: &str) -> Observation {
    Observation::PartitionsOwned {
        member: member.into(),
        partitions: [PARTITION].into(),
    }
}

fn revoked(member: &str) -> Observation {
    Observation::PartitionsOwned {
        member: member.into(),
        partitions: Partitions::new(),
    }
}

/// Checks a history that follows after `a` has received the partition in a group with `b`, in leader epoch 1.
fn while_a_owns(history: &[Observation]) -> Vec<&'static str> {
    let start = [
        loaded(1, &[]),
        stored(1, &["a", "b"]),
        assigned(1, "a"),
        received("a"),
    ];
    rejected_by(&[&start, history].concat())
}

#[test]
fn a_partition_that_is_assigned_before_its_revocation_is_rejected() {
    assert_eq!(while_a_owns(&[revoked("a"), assigned(1, "b")]), ACCEPTED);
    assert_eq!(while_a_owns(&[assigned(1, "b")]), REJECTED);
}

#[test]
fn a_partition_in_two_responses_in_flight_is_rejected() {
    let both = [
        revoked("a"),
        assigned(1, "a"),
        assigned(1, "b"),
        received("b"),
        received("a"),
    ];
    assert_eq!(while_a_owns(&both), REJECTED);
}

#[test]
fn a_member_that_a_new_coordinator_forgets_is_still_the_owner() {
    assert_eq!(
        while_a_owns(&[stored(1, &["b"]), loaded(2, &["b"]), assigned(2, "b")]),
        ACCEPTED
    );
    assert_eq!(while_a_owns(&[loaded(2, &["b"]), assigned(2, "b")]), REJECTED);
}

#[test]
fn a_removal_that_is_lost_in_a_failover_releases_nothing() {
    assert_eq!(
        while_a_owns(&[stored(1, &["b"]), loaded(2, &["a", "b"]), assigned(2, "b")]),
        REJECTED
    );
    assert_eq!(
        while_a_owns(&[loaded(2, &["a", "b"]), stored(1, &["b"]), assigned(2, "b")]),
        REJECTED
    );
}

#[test]
fn a_lost_removal_that_returns_in_a_later_failover_releases_the_partitions() {
    let history = [
        stored(1, &["b"]),
        loaded(2, &["a", "b"]),
        loaded(3, &["b"]),
        assigned(3, "b"),
    ];
    assert_eq!(while_a_owns(&history), ACCEPTED);
}

#[test]
fn only_a_replaced_coordinator_may_repeat_an_old_assignment() {
    let repeated_in = |epoch| {
        let moved = [
            loaded(2, &["a", "b"]),
            revoked("a"),
            assigned(2, "b"),
            received("b"),
        ];
        while_a_owns(&[&moved[..], &[assigned(epoch, "a")]].concat())
    };
    assert_eq!(repeated_in(1), ACCEPTED);
    assert_eq!(repeated_in(2), REJECTED);
}

#[test]
fn a_removed_member_that_rejoins_must_wait_for_the_new_owner() {
    let history = [
        stored(1, &["b"]),
        stored(1, &["a", "b"]),
        assigned(1, "b"),
        received("b"),
        assigned(1, "a"),
    ];
    assert_eq!(while_a_owns(&history), REJECTED);
}

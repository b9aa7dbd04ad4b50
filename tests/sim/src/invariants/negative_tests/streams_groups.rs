//! Synthetic histories of a streams group with one task that the invariants must reject.

use groups_core::task_ids;

use super::*;
use crate::streams_event::StreamsEvent::{self, Assigned, Loaded, Running, Stored};

/// Checks a history that follows after `a` has started the task in a group with `b`, in leader epoch 1.
fn while_a_runs(history: &[StreamsEvent]) -> Vec<&'static str> {
    let start = [
        Loaded(LeaderEpoch(1), [].into()),
        Stored(LeaderEpoch(1), ["a".into(), "b".into()].into()),
        assigned(1, "a"),
        Running("a".into(), task_ids("0", &[0]).collect()),
    ];
    rejected_by(&Vec::from_iter(
        start.iter().chain(history).cloned().map(Observation::Streams),
    ))
}

fn assigned(epoch: i32, member: &str) -> StreamsEvent {
    Assigned(LeaderEpoch(epoch), member.into(), task_ids("0", &[0]).collect())
}

#[test]
fn a_second_active_owner_is_rejected_unless_the_first_has_revoked_or_was_removed() {
    const REJECTED: [&str; 1] = ["one active owner per task"];
    let only_b = || ["b".into()].into();
    assert_eq!(while_a_runs(&[assigned(1, "b")]), REJECTED);
    assert_eq!(
        while_a_runs(&[Loaded(LeaderEpoch(2), only_b()), assigned(2, "b")]),
        REJECTED
    );
    assert!(while_a_runs(&[Running("a".into(), [].into()), assigned(1, "b")]).is_empty());
    assert!(while_a_runs(&[Stored(LeaderEpoch(1), only_b()), assigned(1, "b")]).is_empty());
}

#[test]
fn a_removal_by_a_replaced_coordinator_counts_once_its_log_is_loaded() {
    let only_b = || ["b".into()].into();
    let failover = Loaded(LeaderEpoch(2), ["a".into(), "b".into()].into());
    let removal = Stored(LeaderEpoch(1), only_b());
    assert_eq!(
        while_a_runs(&[failover.clone(), removal.clone(), assigned(2, "b")]),
        ["one active owner per task"]
    );
    let reload = Loaded(LeaderEpoch(3), only_b());
    assert!(while_a_runs(&[failover, removal, reload, assigned(3, "b")]).is_empty());
}

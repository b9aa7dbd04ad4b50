//! Tests of the events that groups report.

use super::consumer_fixture::{beat, joining, shard};
use crate::EventKind::{Joined, Left, PollTimeout, Rebalanced, Removed, SessionTimeout};
use crate::testing::fixture::{Fixture, LEGACY_JOIN, join, settings, sync};
use crate::{ConsumerHeartbeat, Generation, GroupNotice, JoinGroup, LeaveGroup, Request};

#[test]
fn a_classic_member_leaves_with_its_own_reason_or_times_out() {
    let mut fixture = Fixture::new(settings());
    let (one, other) = fixture.stable_pair();
    assert!(fixture.events().contains(&(Joined, &one)) && fixture.failures().is_empty());
    fixture.notices.clear();

    let reason = "consumer poll timeout has expired.";
    fixture.send(Request::Leave(LeaveGroup {
        group: "g".into(),
        members: vec![(one.as_str().into(), None)],
        reason: reason.to_owned(),
    }));
    for _ in 0..60 {
        fixture.advance(1);
    }

    assert_eq!(
        fixture.events(),
        [
            (PollTimeout, one.as_str()),
            (SessionTimeout, &other),
            (Rebalanced, "")
        ]
    );
    assert!(matches!(&fixture.notices[0], GroupNotice::Event(_, event) if event.reason == reason));
}

#[test]
fn a_static_member_that_has_left_in_good_order_does_not_time_out() {
    let mut fixture = shard();
    let as_static = |heartbeat| ConsumerHeartbeat {
        instance: Some("i".into()),
        ..heartbeat
    };
    fixture.call(as_static(joining("a"))).unwrap();
    fixture.call(as_static(beat("a", -2))).unwrap();
    fixture.call(as_static(joining("b"))).unwrap();
    fixture.call(as_static(beat("b", -2))).unwrap();
    fixture.advance(3600);

    let mut events = fixture.events();
    events.retain(|(kind, _)| *kind != Rebalanced);
    assert_eq!(
        events,
        [
            (Joined, "a"),
            (Left, "a"),
            (Joined, "b"),
            (Left, "b"),
            (Removed, "b")
        ]
    );
}

#[test]
fn a_member_that_misses_a_rebalance_has_a_poll_timeout_only_if_it_is_alive() {
    for (is_alive, expected) in [(true, PollTimeout), (false, SessionTimeout)] {
        let mut fixture = Fixture::new(settings());
        let with_timeouts = |name, member| JoinGroup {
            session_timeout_ms: 45_000,
            rebalance_timeout_ms: 20_000,
            capabilities: LEGACY_JOIN,
            ..join(name, member)
        };
        let to = fixture.send(Request::Join(with_timeouts("a", "")));
        fixture.advance(3);
        let member = fixture.joined(to).member.as_str().to_owned();
        fixture.send(Request::Sync(sync(&member, Generation(1), &[])));
        fixture.commit_writes();
        fixture.advance(1);
        fixture.send(Request::Join(with_timeouts("b", "")));
        for _ in 0..20 {
            fixture.advance(1);
            if is_alive {
                let _ = fixture.heartbeat(&member, 1);
            }
        }
        assert_eq!(fixture.failures(), [(expected, member.as_str())]);
    }
}

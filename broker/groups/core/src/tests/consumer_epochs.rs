//! Tests of a consumer group's heartbeats: validation, epochs, reconciliation, static members and timeouts.

use std::time::Duration;

use super::consumer_fixture::{ack, beat, full, joining, pair, revoking, shard};
use crate::{ConsumerHeartbeat, EventKind, Refusal};

/// G-28
#[test]
fn an_invalid_heartbeat_creates_no_group() {
    let mut fixture = shard();
    let invalid = [
        joining(" "),
        joining("a").instance(""),
        full("a", 0, &[1]),
        beat("a", -2),
        beat("a", -3),
        ConsumerHeartbeat {
            group: "".into(),
            ..joining("a")
        },
        ConsumerHeartbeat {
            rack: Some(String::new()),
            ..joining("a")
        },
        ConsumerHeartbeat {
            rebalance_timeout_ms: None,
            ..joining("a")
        },
        ConsumerHeartbeat {
            owned: None,
            ..joining("a")
        },
        ConsumerHeartbeat {
            topic_names: None,
            ..joining("a")
        },
    ];

    for request in invalid {
        assert!(
            matches!(fixture.call(request.clone()), Err(Refusal::InvalidRequest(_))),
            "{request:?}"
        );
    }
    assert_eq!(fixture.shard.group_count(), 0);
}

/// G-28, G-30
#[test]
fn the_assignor_is_checked_first_then_the_group_and_the_member_then_the_regex() {
    let bad_regex = |request| ConsumerHeartbeat {
        has_invalid_regex: true,
        ..request
    };
    let bad_assignor = ConsumerHeartbeat {
        assignor: Some("sticky".to_owned()),
        ..beat("a", 1)
    };

    assert_eq!(
        shard().call(bad_regex(bad_assignor)),
        Err(Refusal::UnsupportedAssignor)
    );
    assert_eq!(shard().call(bad_regex(beat("a", 1))), Err(Refusal::GroupNotFound));
    assert_eq!(pair().call(bad_regex(beat("c", 3))), Err(Refusal::UnknownMember));
    assert_eq!(pair().call(bad_regex(beat("a", 3))), Err(Refusal::InvalidRegex));
    assert_eq!(shard().call(bad_regex(joining("a"))), Err(Refusal::InvalidRegex));
}

/// G-33
#[test]
fn the_first_member_gets_epoch_2_or_epoch_1_without_topics() {
    assert_eq!(shard().progress(joining("a")), (2, Some(vec![0, 1, 2, 3])));
    assert_eq!(shard().progress(joining("a").topics(&[])), (1, Some(vec![])));
    assert_eq!(
        shard().progress(joining("a").topics(&["unknown"])),
        (2, Some(vec![]))
    );
}

/// G-35
#[test]
fn a_partition_is_assigned_only_after_its_owner_has_revoked_it() {
    let mut fixture = revoking();
    assert_eq!(fixture.progress(beat("a", 2)), (2, None));
    assert_eq!(fixture.progress(ack("a", 2, &[0, 1, 2])), (2, None));
    assert_eq!(fixture.progress(beat("b", 3)), (3, None));
    assert_eq!(fixture.summary(), ("Reconciling", 3, 2));

    assert_eq!(fixture.progress(ack("a", 2, &[0, 1])), (3, None));

    assert_eq!(fixture.progress(beat("b", 3)), (3, Some(vec![2, 3])));
    assert_eq!(fixture.summary(), ("Stable", 3, 2));
}

#[test]
fn a_member_gets_back_what_it_revoked_for_a_member_that_has_left() {
    let mut fixture = revoking();
    fixture.call(beat("b", -1)).unwrap();

    assert_eq!(
        fixture.progress(ack("a", 2, &[0, 1])),
        (4, Some(vec![0, 1, 2, 3]))
    );
}

#[test]
fn only_a_member_that_waits_for_partitions_gets_a_short_heartbeat_interval() {
    let mut fixture = revoking();

    assert_eq!(
        fixture.call(beat("b", 3)).unwrap().interval,
        Duration::from_millis(500)
    );
    assert_eq!(
        fixture.call(beat("a", 2)).unwrap().interval,
        Duration::from_secs(5)
    );
}

/// G-36
#[test]
fn an_unchanged_assignment_is_sent_only_for_a_full_request_and_writes_nothing() {
    let mut fixture = pair();
    let written = fixture.log.len();

    assert_eq!(fixture.progress(ack("a", 3, &[0, 1])), (3, None));
    assert_eq!(fixture.progress(full("a", 3, &[0, 1])), (3, Some(vec![0, 1])));
    assert_eq!(fixture.log.len(), written);
}

/// G-31
#[test]
fn the_previous_epoch_is_accepted_only_with_a_subset_of_the_assignment() {
    let mut fixture = pair();

    assert_eq!(fixture.progress(ack("a", 2, &[0, 1])), (3, None));
    assert_eq!(fixture.progress(ack("a", 2, &[])), (3, None));
    for fenced in [
        ack("a", 2, &[0, 2]),
        beat("a", 2),
        ack("a", 1, &[0]),
        ack("a", 4, &[0]),
    ] {
        assert_eq!(fixture.call(fenced), Err(Refusal::FencedMemberEpoch));
    }
}

/// G-29
#[test]
fn a_known_member_that_rejoins_has_nothing_left_to_revoke() {
    let mut fixture = revoking();

    assert_eq!(fixture.progress(joining("a")), (3, Some(vec![0, 1])));
    assert_eq!(fixture.progress(beat("b", 3)), (3, Some(vec![2, 3])));
}

/// G-39
#[test]
fn each_leave_bumps_the_epoch_and_the_empty_group_remains() {
    let mut fixture = pair();

    assert_eq!(fixture.progress(beat("a", -1)), (-1, None));
    assert_eq!(fixture.progress(beat("b", 3)), (4, Some(vec![0, 1, 2, 3])));
    fixture.call(beat("b", -1)).unwrap();

    assert_eq!(fixture.summary(), ("Empty", 5, 0));
    assert_eq!(fixture.fail_over().summary(), ("Empty", 5, 0));
}

/// G-32
#[test]
fn a_static_member_is_replaced_only_after_it_has_left_and_without_a_rebalance() {
    let mut fixture = shard();
    fixture.call(joining("a").instance("i")).unwrap();
    assert_eq!(
        fixture.call(joining("b").instance("i")),
        Err(Refusal::UnreleasedInstance)
    );

    assert_eq!(fixture.progress(beat("a", -2).instance("i")), (-2, None));
    assert_eq!(
        fixture.call(beat("a", 2).instance("i")),
        Err(Refusal::FencedMemberEpoch)
    );
    assert_eq!(
        fixture.progress(joining("b").instance("i")),
        (2, Some(vec![0, 1, 2, 3]))
    );

    assert_eq!(
        fixture.call(beat("a", 2).instance("i")),
        Err(Refusal::FencedInstance)
    );
    assert_eq!(fixture.call(beat("a", 2)), Err(Refusal::UnknownMember));
    assert_eq!(fixture.fail_over().summary(), ("Stable", 2, 1));
}

#[test]
fn a_member_cannot_rejoin_with_another_instance_id() {
    let mut fixture = shard();
    fixture.call(joining("a").instance("i")).unwrap();
    fixture.call(joining("b")).unwrap();

    for member in ["a", "b"] {
        let rejoined = fixture.call(joining(member).instance("j"));
        assert!(
            matches!(rejoined, Err(Refusal::InvalidRequest(_))),
            "{rejoined:?}"
        );
    }
    assert!(fixture.call(joining("a").instance("i")).is_ok());
}

#[test]
fn a_static_member_that_returns_with_other_topics_causes_a_rebalance() {
    let mut fixture = shard();
    fixture.call(joining("a").instance("i")).unwrap();
    fixture.call(beat("a", -2).instance("i")).unwrap();

    assert_eq!(
        fixture.progress(joining("b").instance("i").topics(&["u"])),
        (3, Some(vec![0, 1]))
    );
}

#[test]
fn a_static_member_that_has_left_keeps_its_partitions_until_its_session_expires() {
    let mut fixture = shard();
    fixture.call(joining("a").instance("i")).unwrap();
    fixture.call(beat("a", -2).instance("i")).unwrap();

    fixture.advance(44);
    assert_eq!(fixture.progress(joining("b")), (3, Some(vec![])));
    fixture.advance(1);
    assert_eq!(fixture.progress(beat("b", 3)), (4, Some(vec![0, 1, 2, 3])));
}

/// G-37
#[test]
fn a_member_without_heartbeats_is_removed_at_its_session_timeout() {
    let mut fixture = pair();
    fixture.advance(44);
    assert_eq!(fixture.progress(beat("b", 3)), (3, None));

    fixture.advance(1);

    assert_eq!(fixture.call(beat("a", 3)), Err(Refusal::UnknownMember));
    assert_eq!(fixture.progress(beat("b", 3)), (4, Some(vec![0, 1, 2, 3])));
    assert_eq!(fixture.failures(), [(EventKind::SessionTimeout, "a")]);
}

/// G-37
#[test]
fn a_member_that_does_not_revoke_is_removed_at_its_rebalance_timeout() {
    for mut fixture in [revoking(), revoking().fail_over()] {
        fixture.advance(19);
        assert_eq!(fixture.progress(beat("a", 2)), (2, None));

        fixture.advance(1);

        assert_eq!(fixture.call(beat("a", 2)), Err(Refusal::UnknownMember));
    }
}

#[test]
fn revoking_stops_the_rebalance_timeout() {
    let mut fixture = pair();

    fixture.advance(44);

    assert_eq!(fixture.summary(), ("Stable", 3, 2));
}

#[test]
fn a_new_coordinator_continues_without_a_rebalance_and_with_full_sessions() {
    let mut fixture = pair();
    fixture.advance(44);

    let mut fixture = fixture.fail_over();
    fixture.advance(44);

    assert_eq!(fixture.progress(beat("a", 3)), (3, None));
    assert_eq!(fixture.log, []);
}

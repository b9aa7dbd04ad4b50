//! Explanations of fake group descriptions.

use wire::messages::consumer_group_describe::{Assignment, DescribedGroup, Member, TopicPartitions};
use wire::messages::describe_groups;

use super::*;

fn orders(partitions: &[i32]) -> Vec<TopicPartitions> {
    vec![TopicPartitions {
        topic_name: "orders".to_owned(),
        partitions: partitions.to_vec(),
        ..Default::default()
    }]
}

/// Returns a member with 40 s of its session left.
fn member(id: &str, epoch: i32, current: &[i32], target: &[i32]) -> Member {
    let assignment = |partitions| Assignment {
        topic_partitions: orders(partitions),
    };
    Member {
        member_id: id.to_owned(),
        member_epoch: epoch,
        member_type: 1,
        client_id: "app".to_owned(),
        client_host: "/h".to_owned(),
        assignment: assignment(current),
        target_assignment: assignment(target),
        session_timeout_left_ms: 40_000,
        ..Default::default()
    }
}

/// Returns a group whose target assignment is current, at epoch 5.
fn group(members: Vec<Member>) -> DescribedGroup {
    DescribedGroup {
        group_state: "Reconciling".to_owned(),
        group_epoch: 5,
        assignment_epoch: 5,
        members,
        ..Default::default()
    }
}

fn explain(description: &GroupDescription) -> (Vec<String>, Option<String>) {
    let mut explanation = Explanation::new(Health::Healthy, Fact::new(""));
    add_description(&mut explanation, description);
    (
        explanation.facts.into_iter().map(|cause| cause.text).collect(),
        explanation.hint,
    )
}

/// Returns the sentences after the one about the state.
fn cause_lines(group: DescribedGroup) -> Vec<String> {
    explain(&GroupDescription::Consumer(group)).0.split_off(1)
}

#[test]
fn reconciled_members_are_no_cause() {
    let members = vec![member("a", 5, &[0], &[0]), member("b", 5, &[], &[])];
    assert!(cause_lines(group(members)).is_empty());
}

#[test]
fn member_that_does_not_revoke_comes_first_with_its_timers_and_who_waits() {
    let stuck = Member {
        pending_revocation: orders(&[1, 2]),
        revoking_for_ms: 12_000,
        rebalance_timeout_left_ms: 288_000,
        ..member("b", 4, &[0, 1, 2], &[0])
    };
    let members = vec![member("a", 4, &[3], &[3]), stuck, member("c", 5, &[], &[1, 2, 4])];
    assert_eq!(
        cause_lines(group(members)),
        [
            "member b (client app at /h) has not revoked orders:1,2 for 12 s; the rebalance timeout ends the wait in \
             4 min 48 s, or the session timeout in 40 s if it sends no heartbeat",
            "member a (client app at /h) is at epoch 4 and has sent no heartbeat since the target assignment of \
             epoch 5; the session timeout removes it in 40 s",
            "member c waits for orders:4",
            "member c waits for orders:1,2, which member b still owns",
        ]
    );
}

#[test]
fn static_member_that_left_should_be_started_again() {
    let left = Member {
        instance_id: Some("pod-0".to_owned()),
        ..member("a", -2, &[0], &[0])
    };
    let (lines, next) = explain(&GroupDescription::Consumer(group(vec![left])));
    assert_eq!(
        lines[1],
        "member a (instance pod-0, client app at /h) has left as a static member (epoch -2), and nobody reads \
         orders:0 until it returns; the session timeout removes it in 40 s"
    );
    assert!(next.unwrap().contains("group.instance.id=pod-0"));
}

#[test]
fn delayed_target_assignment_names_the_interval() {
    let delayed = DescribedGroup {
        group_epoch: 6,
        assignment_delay_ms: 800,
        ..group(vec![member("a", 5, &[0], &[0])])
    };
    assert_eq!(
        cause_lines(delayed),
        [
            "the group is at epoch 6 and its target assignment at epoch 5: the assignment interval delays the next one \
          for another 800 ms"
        ]
    );
}

#[test]
fn empty_group_needs_no_target_assignment() {
    let empty = DescribedGroup {
        group_epoch: 6,
        ..group(Vec::new())
    };
    assert!(cause_lines(empty).is_empty());
}

#[test]
fn without_tagged_fields_nothing_is_claimed_about_heartbeats_or_timers() {
    let behind = Member {
        session_timeout_left_ms: -1,
        ..member("a", 4, &[0], &[0])
    };
    assert_eq!(
        cause_lines(group(vec![behind])),
        [
            "member a (client app at /h) is at epoch 4, not 5: it is revoking partitions or has not sent a heartbeat yet"
        ]
    );
}

#[test]
fn classic_member_of_a_consumer_group_must_rejoin() {
    let classic = Member {
        member_type: 0,
        rebalance_timeout_left_ms: 9_000,
        ..member("a", 4, &[0], &[0])
    };
    assert_eq!(
        cause_lines(group(vec![classic])),
        ["member a (client app at /h) has not rejoined; the rebalance timeout ends the wait in 9 s"]
    );
}

#[test]
fn classic_rebalance_names_only_the_members_that_it_waits_for() {
    let blocking = describe_groups::DescribedGroupMember {
        member_id: "a".to_owned(),
        client_id: "app".to_owned(),
        client_host: "/h".to_owned(),
        blocks_rebalance: true,
        ..Default::default()
    };
    let group = describe_groups::DescribedGroup {
        group_state: "PreparingRebalance".to_owned(),
        members: vec![blocking, Default::default()],
        in_state_for_ms: 5_000,
        rebalance_timeout_left_ms: 55_000,
        ..Default::default()
    };
    assert_eq!(
        explain(&GroupDescription::Classic(group)).0,
        [
            "the group is rebalancing and waiting for its 2 members to rejoin; this phase began 5 s ago; it times \
             out in 55 s",
            "member a (client app at /h) has not rejoined; the rebalance timeout ends the wait in 55 s",
        ]
    );
}

#[test]
fn large_group_is_summarized() {
    let members = (0..25).map(|number| member(&format!("m{number}"), 4, &[], &[]));
    let lines = cause_lines(group(members.collect()));
    assert_eq!(lines[SENTENCES_MAX..], ["and 5 more; --json lists all causes"]);
}

//! A member's state between heartbeats.

use wire::messages::consumer_group_describe::Member;
use wire::messages::consumer_group_heartbeat::Assignment;

use super::*;

fn topic(partitions: &[i32]) -> Vec<TopicPartitions> {
    vec![TopicPartitions {
        topic_id: Uuid(7),
        partitions: partitions.to_vec(),
    }]
}

/// Returns a member at epoch 3 that reads partitions 0 and 1.
fn reading_member() -> ConsumerMember {
    let partitions = BTreeSet::from([(Uuid(7), 0), (Uuid(7), 1)]);
    ConsumerMember {
        epoch: 3,
        assigned: partitions.clone(),
        owned: partitions,
        ..ConsumerMember::new(StartWith::AnyPartition)
    }
}

#[test]
fn heartbeats_report_a_revoked_partition_until_the_member_has_stopped_reading() {
    let mut member = reading_member();
    member.accept(&ConsumerGroupHeartbeatResponse {
        member_epoch: 3,
        assignment: Some(Assignment {
            topic_partitions: topic(&[0]),
        }),
        ..Default::default()
    });
    assert_eq!(member.outcome(), HeartbeatOutcome::Rebalancing);
    assert_eq!(member.request("g", &[]).topic_partitions, Some(topic(&[0, 1])));
}

#[test]
fn fenced_member_joins_with_its_id_and_no_partitions() {
    let mut member = reading_member();
    let id = member.id.clone();
    member.reset();
    let request = member.request("g", &[]);
    assert_eq!((request.member_id, request.member_epoch), (id, 0));
    assert_eq!(request.topic_partitions, Some(Vec::new()));
}

#[test]
fn empty_assignment_is_final_only_at_the_group_epoch() {
    let at_epoch = |member_epoch| DescribedGroup {
        group_epoch: 4,
        members: vec![Member {
            member_id: "m".to_owned(),
            member_epoch,
            ..Default::default()
        }],
        ..Default::default()
    };
    assert!(!is_reconciled(&at_epoch(3), "m"));
    assert!(is_reconciled(&at_epoch(4), "m"));
}

//! The members of a group as `millrace group describe` shows them.

use std::collections::BTreeMap;

use serde::Serialize;
use wire::messages::{consumer_group_describe, describe_groups, share_group_describe};

use crate::cluster::groups::{
    self, CLASSIC, GroupDescription, PartitionSet, SHARE, format_partitions, partition_set,
};
use crate::commands::consume::protocol;
use crate::terminal::table::table;

/// One member of a group of any type.
#[derive(Debug, Default, Serialize)]
pub struct MemberView {
    pub id: String,
    pub client: String,
    pub host: String,
    /// The current assignment.
    pub partitions: BTreeMap<String, Vec<i32>>,
    /// The `group.instance.id` of a static member.
    pub instance: Option<String>,
    pub protocol: Option<&'static str>,
    /// `None` in a classic group.
    pub epoch: Option<i32>,
    /// `None` unless the group is a consumer group.
    pub target_partitions: Option<PartitionSet>,
}

/// Returns the members of a group.
pub fn views(description: &GroupDescription) -> Vec<MemberView> {
    match description {
        GroupDescription::Classic(group) => group.members.iter().map(from_classic).collect(),
        GroupDescription::Consumer(group) => group.members.iter().map(from_consumer).collect(),
        GroupDescription::Share(group) => group.members.iter().map(from_share).collect(),
    }
}

/// Formats the members of a consumer group with their current and target assignments.
pub fn assignment_table(members: &[MemberView]) -> Vec<String> {
    let dash = || "-".to_owned();
    let row = |member: &MemberView| {
        let current = member.partitions.iter();
        let current = current.map(|(topic, list)| (topic.clone(), list.iter().copied().collect()));
        vec![
            member.id.clone(),
            member.instance.clone().unwrap_or_else(dash),
            member.protocol.map_or_else(dash, str::to_owned),
            member.epoch.map_or_else(dash, |epoch| epoch.to_string()),
            format_partitions(&current.collect()),
            member
                .target_partitions
                .as_ref()
                .map_or_else(dash, format_partitions),
        ]
    };
    let rows: Vec<_> = members.iter().map(row).collect();
    table(
        &["member", "instance", "protocol", "epoch", "current", "target"],
        &rows,
    )
}

fn from_classic(member: &describe_groups::DescribedGroupMember) -> MemberView {
    MemberView {
        id: member.member_id.clone(),
        client: member.client_id.clone(),
        host: member.client_host.clone(),
        partitions: protocol::decode_assignment(&member.member_assignment),
        instance: member.group_instance_id.clone(),
        protocol: Some(CLASSIC),
        epoch: None,
        target_partitions: None,
    }
}

fn from_consumer(member: &consumer_group_describe::Member) -> MemberView {
    let current = partition_set(&member.assignment.topic_partitions).into_iter();
    MemberView {
        id: member.member_id.clone(),
        client: member.client_id.clone(),
        host: member.client_host.clone(),
        partitions: current.map(|(topic, set)| (topic, Vec::from_iter(set))).collect(),
        instance: member.instance_id.clone(),
        protocol: groups::member_protocol(member),
        epoch: Some(member.member_epoch),
        target_partitions: Some(partition_set(&member.target_assignment.topic_partitions)),
    }
}

fn from_share(member: &share_group_describe::Member) -> MemberView {
    let topics = member.assignment.topic_partitions.iter();
    MemberView {
        id: member.member_id.clone(),
        client: member.client_id.clone(),
        host: member.client_host.clone(),
        partitions: topics
            .map(|topic| (topic.topic_name.clone(), topic.partitions.clone()))
            .collect(),
        instance: None,
        protocol: Some(SHARE),
        epoch: Some(member.member_epoch),
        target_partitions: None,
    }
}

#[cfg(test)]
mod tests {
    use consumer_group_describe::{Assignment, Member, TopicPartitions};

    use super::*;

    #[test]
    fn table_shows_the_current_and_the_target_assignment() {
        let orders = |partitions: &[i32]| Assignment {
            topic_partitions: vec![TopicPartitions {
                topic_name: "orders".to_owned(),
                partitions: partitions.to_vec(),
                ..Default::default()
            }],
        };
        let member = Member {
            member_id: "m1".to_owned(),
            member_epoch: 4,
            member_type: 1,
            assignment: orders(&[1, 0]),
            target_assignment: orders(&[]),
            ..Default::default()
        };
        assert_eq!(
            assignment_table(&[from_consumer(&member)]),
            [
                "member  instance  protocol  epoch  current     target",
                "m1      -         consumer  4      orders:0,1  -",
            ]
        );
    }
}

//! The members of a group as `millrace group describe` shows them.

use std::collections::BTreeMap;

use cli_client::groups::{
    self, CLASSIC, GroupDescription, PartitionSet, SHARE, STREAMS, format_partitions, partition_set,
};
use cli_client::streams_groups::{as_consumer_group, task_names};
use cli_io::terminal::table::{or_dash, table};
use cli_records::consume::protocol;
use serde::Serialize;
use wire::messages::{
    consumer_group_describe, describe_groups, share_group_describe, streams_group_describe,
};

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
    /// `None` unless the group is a consumer group or a streams group.
    pub target_partitions: Option<PartitionSet>,
    /// Present in a streams group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub streams: Option<StreamsMemberView>,
}

/// What a member of a streams group has in addition.
#[derive(Debug, Serialize)]
pub struct StreamsMemberView {
    pub process: String,
    /// The address for interactive queries.
    pub endpoint: Option<String>,
    pub tasks: TasksView,
    pub target_tasks: TasksView,
}

/// The names of a member's tasks, by role.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct TasksView {
    pub active: Vec<String>,
    pub standby: Vec<String>,
    pub warmup: Vec<String>,
}

impl TasksView {
    fn new(assignment: &streams_group_describe::Assignment) -> Self {
        Self {
            active: task_names(&assignment.active_tasks),
            standby: task_names(&assignment.standby_tasks),
            warmup: task_names(&assignment.warmup_tasks),
        }
    }

    /// Formats the tasks, such as `active 0_0 0_1, standby 0_2`, or a dash for none.
    pub fn format(&self) -> String {
        let roles = [
            ("active", &self.active),
            ("standby", &self.standby),
            ("warm-up", &self.warmup),
        ];
        let parts = roles
            .iter()
            .filter(|(_, tasks)| !tasks.is_empty())
            .map(|(role, tasks)| format!("{role} {}", tasks.join(" ")));
        parts
            .reduce(|all, part| format!("{all}, {part}"))
            .unwrap_or_else(|| "-".to_owned())
    }
}

impl MemberView {
    /// Formats the current and the target assignment: tasks in a streams group, and else partitions.
    pub fn format_assignments(&self) -> (String, Option<String>) {
        if let Some(streams) = &self.streams {
            return (streams.tasks.format(), Some(streams.target_tasks.format()));
        }
        let current = self
            .partitions
            .iter()
            .map(|(topic, list)| (topic.clone(), list.iter().copied().collect()));
        (
            format_partitions(&current.collect()),
            self.target_partitions.as_ref().map(format_partitions),
        )
    }
}

/// Returns the members of a group.
pub fn views(description: &GroupDescription) -> Vec<MemberView> {
    match description {
        GroupDescription::Classic(group) => group.members.iter().map(from_classic).collect(),
        GroupDescription::Consumer(group) => group.members.iter().map(from_consumer).collect(),
        GroupDescription::Share(group) => group.members.iter().map(from_share).collect(),
        GroupDescription::Streams(group) => {
            let as_consumers = as_consumer_group(group).members;
            group
                .members
                .iter()
                .zip(&as_consumers)
                .map(from_streams)
                .collect()
        }
    }
}

/// Formats the members of a group with their current and target assignments.
pub fn assignment_table(members: &[MemberView]) -> Vec<String> {
    let row = |member: &MemberView| {
        let (current, target) = member.format_assignments();
        vec![
            member.id.clone(),
            or_dash(member.instance.as_ref()),
            or_dash(member.protocol),
            or_dash(member.epoch),
            current,
            or_dash(target),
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
        streams: None,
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
        streams: None,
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
        streams: None,
    }
}

fn from_streams(
    (member, as_consumer): (&streams_group_describe::Member, &consumer_group_describe::Member),
) -> MemberView {
    MemberView {
        protocol: Some(STREAMS),
        streams: Some(StreamsMemberView {
            process: member.process_id.clone(),
            endpoint: member
                .user_endpoint
                .as_ref()
                .map(|endpoint| format!("{}:{}", endpoint.host, endpoint.port)),
            tasks: TasksView::new(&member.assignment),
            target_tasks: TasksView::new(&member.target_assignment),
        }),
        ..from_consumer(as_consumer)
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

//! Derives from a group's description why the group is not stable. Does no I/O.
//!
//! The timers and the partitions pending revocation are Millrace's tagged fields. Apache Kafka omits them, so every
//! cause must make sense without them.

use std::collections::BTreeMap;

use cli_client::groups::{CLASSIC, GroupDescription, PartitionSet, member_protocol, partition_set};
use cli_client::streams_groups::as_consumer_group;
use serde::Serialize;
use wire::messages::{consumer_group_describe, describe_groups};

use super::streams::{self, StreamsCause};

/// The epoch of a static member that has left and is expected back.
const STATIC_LEAVE_EPOCH: i32 = -2;

/// A member that the group waits for, and the timers that end the wait by removing it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct AwaitedMember {
    pub member: String,
    pub instance: Option<String>,
    pub client: String,
    pub host: String,
    pub rebalance_timeout_left_ms: Option<i64>,
    pub session_timeout_left_ms: Option<i64>,
}

/// One reason why a group is not stable.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum RebalanceCause {
    /// The target assignment is older than the group epoch.
    AssignmentPending {
        group_epoch: i32,
        assignment_epoch: i32,
        delay_ms: Option<i64>,
    },
    /// A member was instructed to revoke partitions and has not confirmed it.
    NotRevoked {
        #[serde(flatten)]
        awaited: AwaitedMember,
        partitions: PartitionSet,
        for_ms: Option<i64>,
    },
    /// A static member has left, and keeps its partitions.
    StaticMemberLeft {
        #[serde(flatten)]
        awaited: AwaitedMember,
        partitions: PartitionSet,
    },
    /// A member has not learned of the target assignment.
    NoHeartbeat {
        #[serde(flatten)]
        awaited: AwaitedMember,
        member_epoch: i32,
        assignment_epoch: i32,
    },
    /// A member has an old epoch, and the coordinator does not report why.
    EpochBehind {
        #[serde(flatten)]
        awaited: AwaitedMember,
        member_epoch: i32,
        assignment_epoch: i32,
    },
    /// A member of the classic protocol has not sent JoinGroup.
    NotRejoined {
        #[serde(flatten)]
        awaited: AwaitedMember,
    },
    /// The leader of a classic group has not sent SyncGroup.
    NotSynced {
        #[serde(flatten)]
        awaited: AwaitedMember,
    },
    /// A member lacks partitions of its target assignment.
    AwaitsPartitions {
        member: String,
        partitions: PartitionSet,
        /// `None` if the description shows no owner.
        owner: Option<String>,
    },
    /// A condition that only a streams group can have.
    #[serde(untagged)]
    Streams(StreamsCause),
}

/// Returns the causes, with those that hold the group up before their consequences.
pub fn causes(description: &GroupDescription) -> Vec<RebalanceCause> {
    match description {
        GroupDescription::Classic(group) => classic_causes(group),
        GroupDescription::Consumer(group) => consumer_causes(group),
        GroupDescription::Streams(group) => {
            let own = streams::causes(group).into_iter().map(RebalanceCause::Streams);
            own.chain(consumer_causes(&as_consumer_group(group))).collect()
        }
        // Members of a share group never wait for each other.
        GroupDescription::Share(_) => Vec::new(),
    }
}

/// Converts a duration for which -1 means that it does not apply, or is not reported.
pub fn reported(millis: i64) -> Option<i64> {
    (millis >= 0).then_some(millis)
}

fn classic_causes(group: &describe_groups::DescribedGroup) -> Vec<RebalanceCause> {
    let cause = |member: &describe_groups::DescribedGroupMember| {
        let awaited = AwaitedMember {
            member: member.member_id.clone(),
            instance: member.group_instance_id.clone(),
            client: member.client_id.clone(),
            host: member.client_host.clone(),
            rebalance_timeout_left_ms: reported(group.rebalance_timeout_left_ms),
            session_timeout_left_ms: reported(member.session_timeout_left_ms),
        };
        match group.group_state.as_str() {
            "CompletingRebalance" => RebalanceCause::NotSynced { awaited },
            _ => RebalanceCause::NotRejoined { awaited },
        }
    };
    let blocking = group.members.iter().filter(|member| member.blocks_rebalance);
    blocking.map(cause).collect()
}

fn consumer_causes(group: &consumer_group_describe::DescribedGroup) -> Vec<RebalanceCause> {
    let mut causes = Vec::new();
    // Only a heartbeat starts an assignment, so a group without members stays behind, and that is no problem.
    if group.assignment_epoch < group.group_epoch && !group.members.is_empty() {
        causes.push(RebalanceCause::AssignmentPending {
            group_epoch: group.group_epoch,
            assignment_epoch: group.assignment_epoch,
            delay_ms: reported(group.assignment_delay_ms).filter(|delay| *delay > 0),
        });
    }
    let of_members = group.members.iter();
    causes.extend(of_members.filter_map(|member| member_cause(member, group.assignment_epoch)));
    // In a large group, the one member that is stuck must not be lost among those that are about to send a heartbeat.
    causes.sort_by_key(|cause| {
        matches!(
            cause,
            RebalanceCause::NoHeartbeat { .. } | RebalanceCause::EpochBehind { .. }
        )
    });
    causes.extend(awaited_partitions(&group.members));
    causes
}

fn member_cause(member: &consumer_group_describe::Member, assignment_epoch: i32) -> Option<RebalanceCause> {
    let member_epoch = member.member_epoch;
    let awaited = AwaitedMember {
        member: member.member_id.clone(),
        instance: member.instance_id.clone(),
        client: member.client_id.clone(),
        host: member.client_host.clone(),
        rebalance_timeout_left_ms: reported(member.rebalance_timeout_left_ms),
        session_timeout_left_ms: reported(member.session_timeout_left_ms),
    };
    let pending = partition_set(&member.pending_revocation);
    Some(if member_epoch == STATIC_LEAVE_EPOCH {
        let partitions = partition_set(&member.assignment.topic_partitions);
        RebalanceCause::StaticMemberLeft { awaited, partitions }
    } else if !pending.is_empty() {
        RebalanceCause::NotRevoked {
            awaited,
            partitions: pending,
            for_ms: reported(member.revoking_for_ms),
        }
    } else if assignment_epoch <= member_epoch {
        return None;
    } else if member_protocol(member) == Some(CLASSIC) {
        RebalanceCause::NotRejoined { awaited }
    } else if awaited.session_timeout_left_ms.is_some() {
        RebalanceCause::NoHeartbeat {
            awaited,
            member_epoch,
            assignment_epoch,
        }
    } else {
        // Without the tagged fields, a member that is revoking looks the same as one that has not been notified yet.
        RebalanceCause::EpochBehind {
            awaited,
            member_epoch,
            assignment_epoch,
        }
    })
}

/// Returns one cause for each pair of a member that lacks partitions and a member that still owns them.
fn awaited_partitions(members: &[consumer_group_describe::Member]) -> Vec<RebalanceCause> {
    let mut owners = BTreeMap::new();
    for member in members {
        for topic in &member.assignment.topic_partitions {
            let owned = topic.partitions.iter();
            owners.extend(
                owned.map(|partition| ((topic.topic_id, &topic.topic_name, *partition), &member.member_id)),
            );
        }
    }
    let mut awaited: BTreeMap<(&String, Option<&String>), PartitionSet> = BTreeMap::new();
    for member in members {
        for topic in &member.target_assignment.topic_partitions {
            for partition in &topic.partitions {
                let owner = owners
                    .get(&(topic.topic_id, &topic.topic_name, *partition))
                    .copied();
                if owner != Some(&member.member_id) {
                    let set = awaited.entry((&member.member_id, owner)).or_default();
                    set.entry(topic.topic_name.clone())
                        .or_default()
                        .insert(*partition);
                }
            }
        }
    }
    let awaited = awaited.into_iter();
    awaited
        .map(|((member, owner), partitions)| RebalanceCause::AwaitsPartitions {
            member: member.clone(),
            partitions,
            owner: owner.cloned(),
        })
        .collect()
}

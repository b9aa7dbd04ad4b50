//! A member of a consumer group (KIP-848) that sends one heartbeat at a time, and the requests that describe groups.
//!
//! These APIs exist only in the compact encoding, so they use the broker's own codec.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use wire::ErrorCode;
use wire::messages::consumer_group_describe::{ConsumerGroupDescribeRequest, DescribedGroup};
use wire::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, TopicPartitions,
};
use wire::messages::list_groups::{ListGroupsRequest, ListedGroup};
use wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};

use super::Connection;
use crate::wait;

/// The `member_type` of a member that uses the classic protocol.
pub const CLASSIC_MEMBER: i8 = 0;
/// The `member_type` of a member that uses the consumer protocol.
pub const CONSUMER_MEMBER: i8 = 1;

const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
/// Longer than any test, so that a member can withhold a revocation.
const REBALANCE_TIMEOUT_MS: i32 = 600_000;
const ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(30);

/// A member that accepts each assignment at once, and acknowledges it in its next heartbeat.
#[derive(Clone, Debug)]
pub struct ConsumerMember {
    join: ConsumerGroupHeartbeatRequest,
    epoch: i32,
    owned: Vec<TopicPartitions>,
    must_acknowledge: bool,
}

impl ConsumerMember {
    /// Creates a member that subscribes to `topics` with its first heartbeat.
    pub fn new(group: &str, member_id: &str, topics: &[&str]) -> ConsumerMember {
        ConsumerMember {
            join: ConsumerGroupHeartbeatRequest {
                rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
                subscribed_topic_names: Some(topics.iter().map(|topic| (*topic).to_owned()).collect()),
                topic_partitions: Some(Vec::new()),
                ..unchanged(group, member_id, JOIN_EPOCH)
            },
            epoch: JOIN_EPOCH,
            owned: Vec::new(),
            must_acknowledge: false,
        }
    }

    /// Also subscribes to the topics that match `regex`.
    pub fn with_regex(mut self, regex: &str) -> ConsumerMember {
        self.join.subscribed_topic_regex = Some(regex.to_owned());
        self
    }

    /// Makes this a static member.
    pub fn with_instance_id(mut self, instance_id: &str) -> ConsumerMember {
        self.join.instance_id = Some(instance_id.to_owned());
        self
    }

    /// Returns the member epoch, which is 0 before the member has joined.
    pub fn epoch(&self) -> i32 {
        self.epoch
    }

    /// Returns the latest assignment.
    pub fn owned(&self) -> &[TopicPartitions] {
        &self.owned
    }

    /// Returns the number of partitions in the latest assignment.
    pub fn partition_count(&self) -> usize {
        self.owned.iter().map(|topic| topic.partitions.len()).sum()
    }

    /// Returns true if the coordinator has not been notified yet that the member has its latest assignment.
    pub fn must_acknowledge(&self) -> bool {
        self.must_acknowledge
    }

    /// Sends one heartbeat and returns the response, which may hold an error.
    pub fn try_heartbeat(&mut self, coordinator: &mut Connection) -> Result<ConsumerGroupHeartbeatResponse> {
        let request = match self.epoch {
            JOIN_EPOCH => self.join.clone(),
            epoch => ConsumerGroupHeartbeatRequest {
                topic_partitions: self.must_acknowledge.then(|| self.owned.clone()),
                ..unchanged(&self.join.group_id, &self.join.member_id, epoch)
            },
        };
        let response = coordinator.call(1, &request)?;
        if response.error_code == ErrorCode::NONE {
            self.epoch = response.member_epoch;
            self.must_acknowledge = response.assignment.is_some();
            if let Some(assignment) = &response.assignment {
                self.owned.clone_from(&assignment.topic_partitions);
            }
        }
        Ok(response)
    }

    /// Sends one heartbeat that must succeed, and returns the heartbeat interval of the response.
    pub fn heartbeat(&mut self, coordinator: &mut Connection) -> Result<Duration> {
        let response = self.try_heartbeat(coordinator)?;
        self.expect_success(&response)?;
        Ok(Duration::from_millis(response.heartbeat_interval_ms.try_into()?))
    }

    /// Sends heartbeats until the member has acknowledged an assignment of `count` partitions.
    pub fn wait_for_partitions(&mut self, coordinator: &mut Connection, count: usize) -> Result<()> {
        let what = format!(
            "{} of {} owns {count} partitions",
            self.join.member_id, self.join.group_id
        );
        wait::until(&what, ASSIGNMENT_TIMEOUT, || {
            self.heartbeat(coordinator)?;
            let is_done = self.partition_count() == count && !self.must_acknowledge;
            ensure!(is_done, "it has {:?} in epoch {}", self.owned, self.epoch);
            Ok(())
        })
    }

    /// Commits `offset` for every owned partition. The member must subscribe to `topic` only.
    pub fn commit(&self, coordinator: &mut Connection, topic: &str, offset: i64) -> Result<()> {
        let indexes = self.owned.iter().flat_map(|topic| &topic.partitions);
        let partitions = indexes.map(|index| OffsetCommitRequestPartition {
            partition_index: *index,
            committed_offset: offset,
            ..Default::default()
        });
        let request = OffsetCommitRequest {
            group_id: self.join.group_id.clone(),
            generation_id_or_member_epoch: self.epoch,
            member_id: self.join.member_id.clone(),
            topics: vec![OffsetCommitRequestTopic {
                name: topic.to_owned(),
                partitions: partitions.collect(),
                ..Default::default()
            }],
            ..Default::default()
        };
        let response = coordinator.call(9, &request)?;
        let results = response.topics.iter().flat_map(|topic| &topic.partitions);
        let accepted = results
            .filter(|result| result.error_code == ErrorCode::NONE)
            .count();
        ensure!(
            accepted == self.partition_count(),
            "a commit of {}: {response:?}",
            self.join.member_id
        );
        Ok(())
    }

    /// Leaves the group.
    pub fn leave(self, coordinator: &mut Connection) -> Result<()> {
        let request = unchanged(&self.join.group_id, &self.join.member_id, LEAVE_EPOCH);
        self.expect_success(&coordinator.call(1, &request)?)
    }

    fn expect_success(&self, response: &ConsumerGroupHeartbeatResponse) -> Result<()> {
        ensure!(
            response.error_code == ErrorCode::NONE,
            "a heartbeat of {} in epoch {}: {} {:?}",
            self.join.member_id,
            self.epoch,
            response.error_code,
            response.error_message
        );
        Ok(())
    }
}

impl Connection {
    /// Sends ConsumerGroupDescribe v1 for one group. The result may hold an error.
    pub fn describe_consumer_group(&mut self, group: &str) -> Result<DescribedGroup> {
        let request = ConsumerGroupDescribeRequest {
            group_ids: vec![group.to_owned()],
            ..Default::default()
        };
        let described = self.call(1, &request)?.groups.pop();
        described.with_context(|| format!("the response does not describe {group}"))
    }

    /// Describes a consumer group, and fails unless it is stable.
    pub fn stable_consumer_group(&mut self, group: &str) -> Result<DescribedGroup> {
        let described = self.describe_consumer_group(group)?;
        let (code, message) = (described.error_code, &described.error_message);
        ensure!(code == ErrorCode::NONE, "describe {group}: {code} {message:?}");
        // A large group would make the message unreadable.
        let members = described.members.iter().take(10);
        let members = members.map(|member| (&member.client_id, member.member_epoch));
        ensure!(
            described.group_state == "Stable",
            "{group} is {} in epoch {}, with the member epochs {:?}",
            described.group_state,
            described.group_epoch,
            members.collect::<Vec<_>>()
        );
        Ok(described)
    }

    /// Returns a group's entry in ListGroups v5, which has its type.
    pub fn listed_group(&mut self, group: &str) -> Result<ListedGroup> {
        let response = self.call(5, &ListGroupsRequest::default())?;
        let listed = response.groups.iter().find(|listed| listed.group_id == group);
        listed
            .cloned()
            .with_context(|| format!("{group} is not in {response:?}"))
    }
}

/// Returns a heartbeat that reports no change.
fn unchanged(group: &str, member_id: &str, member_epoch: i32) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        group_id: group.to_owned(),
        member_id: member_id.to_owned(),
        member_epoch,
        instance_id: None,
        rack_id: None,
        rebalance_timeout_ms: -1,
        subscribed_topic_names: None,
        subscribed_topic_regex: None,
        server_assignor: None,
        topic_partitions: None,
    }
}

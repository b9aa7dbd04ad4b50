//! The requests to a group shard: Kafka's requests without their wire format.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ids::{Offset, PartitionId, TopicId};
use transactions_core::{ProducerIdAndEpoch, TxnMarker, VerificationToken};

use super::tasks::{TaskOffsets, Tasks, UserEndpoint};
use super::topology::Topology;
use super::types::{Epoch, Generation, GroupId, InstanceId, MemberId, Partitions, TopicName};

/// A request to a group shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Join(JoinGroup),
    Sync(SyncGroup),
    Heartbeat(GroupHeartbeat),
    Leave(LeaveGroup),
    Commit(OffsetCommit),
    /// Commits offsets as part of a transaction.
    TxnCommit(TxnCommit, OffsetCommit),
    /// Writes the marker that ends a transaction.
    CompleteTxn(TxnMarker),
    Fetch(OffsetFetch),
    /// Describes a classic group.
    Describe(GroupId),
    ConsumerHeartbeat(Box<ConsumerHeartbeat>),
    ConsumerDescribe(GroupId),
    /// Stores the matches of the regular expressions that a heartbeat reply requested.
    RegexesResolved(RegexMatches),
    ShareHeartbeat(Box<ShareHeartbeat>),
    ShareDescribe(GroupId),
    /// Sets the start offsets of an empty share group in these partitions, which exist.
    AlterShareOffsets(GroupId, BTreeMap<PartitionId, Offset>),
    /// Deletes the state of an empty share group for these topics.
    DeleteShareOffsets(GroupId, BTreeSet<TopicId>),
    StreamsHeartbeat(Box<StreamsHeartbeat>),
    StreamsDescribe(GroupId),
    UpdateTopologyDescription(TopologyDescriptionUpdate),
    List,
    /// Lists the groups that are in use.
    ListActive,
    /// Lists the groups for which a mirror has committed offsets in these topics.
    ListMirrored(Arc<BTreeSet<TopicId>>),
    /// Deletes an empty group.
    Delete(GroupId),
    /// Deletes a group's offsets for these partitions.
    DeleteOffsets(GroupId, Vec<(TopicName, i32)>),
}

impl Request {
    /// Returns the group that the request is about, if it is about one.
    #[must_use]
    pub fn group(&self) -> Option<&GroupId> {
        match self {
            Self::Join(JoinGroup { group, .. })
            | Self::Sync(SyncGroup { group, .. })
            | Self::Heartbeat(GroupHeartbeat { group, .. })
            | Self::Leave(LeaveGroup { group, .. })
            | Self::Commit(OffsetCommit { group, .. })
            | Self::TxnCommit(_, OffsetCommit { group, .. })
            | Self::Fetch(OffsetFetch { group, .. })
            | Self::RegexesResolved(RegexMatches { group, .. })
            | Self::UpdateTopologyDescription(TopologyDescriptionUpdate { group, .. })
            | Self::Describe(group)
            | Self::ConsumerDescribe(group)
            | Self::ShareDescribe(group)
            | Self::StreamsDescribe(group)
            | Self::AlterShareOffsets(group, _)
            | Self::DeleteShareOffsets(group, _)
            | Self::Delete(group)
            | Self::DeleteOffsets(group, _) => Some(group),
            Self::ConsumerHeartbeat(heartbeat) => Some(&heartbeat.group),
            Self::ShareHeartbeat(heartbeat) => Some(&heartbeat.group),
            Self::StreamsHeartbeat(heartbeat) => Some(&heartbeat.group),
            Self::CompleteTxn(_) | Self::List | Self::ListActive | Self::ListMirrored(_) => None,
        }
    }
}

/// A protocol that a member supports, with the member's metadata for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protocol {
    pub name: String,
    /// Bytes that only clients read (G-26).
    pub metadata: Bytes,
}

/// The client ID and host of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientInfo {
    pub id: String,
    pub host: String,
}

/// The features that depend on the JoinGroup version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JoinCapabilities {
    /// A new member first gets its ID and then joins with it (version 4 and later, KIP-394).
    pub requires_known_member_id: bool,
    /// The leader can be instructed to skip assignment (version 9 and later).
    pub supports_skip_assignment: bool,
}

/// A JoinGroup request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinGroup {
    pub group: GroupId,
    /// Empty for a new member.
    pub member: MemberId,
    /// Set for a static member.
    pub instance: Option<InstanceId>,
    pub client: ClientInfo,
    pub session_timeout_ms: i32,
    /// Not validated (G-6).
    pub rebalance_timeout_ms: i32,
    pub protocol_type: String,
    /// In order of preference.
    pub protocols: Vec<Protocol>,
    pub capabilities: JoinCapabilities,
    /// A unique string from which a new member's ID is built.
    pub member_id_suffix: String,
    /// A unique ID for a new member of a consumer group (G-9).
    pub random_member_id: MemberId,
    /// Why the client joins. Empty if it does not say.
    pub reason: String,
}

/// A ConsumerGroupHeartbeat request. A field that is `None` has not changed since the last heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsumerHeartbeat {
    pub group: GroupId,
    pub member: MemberId,
    pub epoch: Epoch,
    pub instance: Option<InstanceId>,
    pub rack: Option<String>,
    pub client: ClientInfo,
    pub rebalance_timeout_ms: Option<i32>,
    pub topic_names: Option<BTreeSet<TopicName>>,
    /// The empty string ends the subscription by regular expression.
    pub regex: Option<String>,
    /// True if `regex` does not compile. Errors of the group and of the member take precedence (G-28).
    pub has_invalid_regex: bool,
    pub assignor: Option<String>,
    /// The partitions that the member owns.
    pub owned: Option<Partitions>,
}

/// A ShareGroupHeartbeat request. A field that is `None` has not changed since the last heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareHeartbeat {
    pub group: GroupId,
    pub member: MemberId,
    pub epoch: Epoch,
    pub rack: Option<String>,
    pub client: ClientInfo,
    pub topic_names: Option<BTreeSet<TopicName>>,
}

/// A StreamsGroupHeartbeat request. A field that is `None` has not changed since the last heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsHeartbeat {
    pub group: GroupId,
    pub member: MemberId,
    pub epoch: Epoch,
    pub instance: Option<InstanceId>,
    pub rack: Option<String>,
    pub client: ClientInfo,
    pub rebalance_timeout_ms: Option<i32>,
    pub topology: Option<Topology>,
    /// The tasks that the member owns.
    pub owned: Option<Tasks>,
    pub process: Option<String>,
    pub endpoint: Option<UserEndpoint>,
    /// The epoch of the endpoints that the member knows.
    pub endpoints_epoch: i32,
    pub tags: Option<BTreeMap<String, String>>,
    pub task_offsets: Option<TaskOffsets>,
    pub task_end_offsets: Option<TaskOffsets>,
    pub requests_shutdown: bool,
    /// True for request version 0, whose clients know neither task offsets, rack-aware tags nor topology descriptions.
    pub is_old_client: bool,
}

/// A StreamsGroupTopologyDescriptionUpdate request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopologyDescriptionUpdate {
    pub group: GroupId,
    pub member: MemberId,
    pub topology_epoch: i32,
    /// Bytes that only the shell reads.
    pub description: Bytes,
}

/// The topics that match a group's regular expressions, and that the requesting member may describe (G-38).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegexMatches {
    pub group: GroupId,
    /// The end offset of the metadata in which the topics were looked up.
    pub version: i64,
    pub matches: Vec<(String, BTreeSet<TopicName>)>,
}

/// A SyncGroup request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncGroup {
    pub group: GroupId,
    pub member: MemberId,
    pub instance: Option<InstanceId>,
    pub generation: Generation,
    /// `None` in older request versions.
    pub protocol_type: Option<String>,
    /// `None` in older request versions.
    pub protocol: Option<String>,
    /// Ignored unless the sender is the leader.
    pub assignments: Vec<(MemberId, Bytes)>,
}

/// A Heartbeat request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupHeartbeat {
    pub group: GroupId,
    pub member: MemberId,
    pub instance: Option<InstanceId>,
    pub generation: Generation,
}

/// A LeaveGroup request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaveGroup {
    pub group: GroupId,
    /// A static member may be identified by its instance ID alone.
    pub members: Vec<(MemberId, Option<InstanceId>)>,
    /// Why they leave. Empty if the client does not say.
    pub reason: String,
}

/// An OffsetCommit request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetCommit {
    pub group: GroupId,
    /// Empty for a commit from outside the group.
    pub member: MemberId,
    pub instance: Option<InstanceId>,
    /// Negative for a commit from outside the group.
    pub generation: Generation,
    /// True if the request version knows member epochs and GROUP_ID_NOT_FOUND (G-44, G-46, G-49).
    pub supports_member_epoch: bool,
    /// The retention time, if the client set one.
    pub retention: Option<Duration>,
    pub offsets: Vec<CommittedOffset>,
}

/// The transaction of a TxnOffsetCommit request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TxnCommit {
    pub producer: ProducerIdAndEpoch,
    /// `None` if transaction verification is off (T-20).
    pub guard: Option<VerificationToken>,
}

/// One offset of a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    pub topic: TopicName,
    /// The topic's ID, if known.
    pub topic_id: Option<TopicId>,
    pub partition: i32,
    /// The offset of the next record to consume.
    pub offset: i64,
    /// The leader epoch of the last consumed record.
    pub leader_epoch: Option<i32>,
    pub metadata: String,
    /// A mirror has copied the offset from its source.
    pub is_mirrored: bool,
}

/// The `require_stable` option of an OffsetFetch request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetStability {
    /// Return the offsets that are committed now.
    Any,
    /// Wait for in-flight writes, and withhold offsets that an open transaction may still change (G-2, G-51).
    RequireStable,
}

/// An OffsetFetch request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetFetch {
    pub group: GroupId,
    /// `None` requests all topics.
    pub topics: Option<Vec<OffsetFetchTopic>>,
    pub stability: OffsetStability,
    /// Set if a member sends it. A consumer group checks its epoch (G-52).
    pub member: Option<(MemberId, Epoch)>,
}

/// A topic in an OffsetFetch request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetFetchTopic {
    pub name: TopicName,
    /// The ID of the topic that currently has this name.
    pub id: Option<TopicId>,
    pub partitions: Vec<i32>,
}

//! The replies of a group shard: Kafka's responses without their wire format.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use ids::TopicId;

use super::consumer_reply::{ConsumerGroupDescription, HeartbeatResult};
use super::record::OffsetValue;
use super::refusal::Refusal;
use super::request::ClientInfo;
use super::share_messages::ShareGroupDescription;
use super::streams_reply::{StreamsGroupDescription, StreamsHeartbeatResult};
use super::types::{Generation, GroupId, InstanceId, MemberId, TopicName};
use crate::active_group::ActiveGroup;
use crate::classic_state::GroupState;

/// A topic's committed offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchedTopic {
    pub name: TopicName,
    /// Each partition with its committed offset, in request order or else in partition order.
    pub partitions: Vec<(i32, Option<OffsetValue>)>,
    /// Partitions whose offsets are withheld because a transaction is open (G-51).
    pub unstable: BTreeSet<i32>,
}

/// The result of a successful JoinGroup request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinGroupResult {
    pub generation: Generation,
    pub protocol_type: String,
    /// The selected protocol.
    pub protocol: String,
    pub leader: MemberId,
    pub member: MemberId,
    /// True if the leader must keep the existing assignment.
    pub skip_assignment: bool,
    /// All members. Empty unless the recipient is the leader.
    pub members: Vec<JoinedMember>,
}

/// A member in the leader's JoinGroup response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinedMember {
    pub member: MemberId,
    pub instance: Option<InstanceId>,
    /// The member's metadata for the selected protocol.
    pub metadata: Bytes,
}

/// The result of a rejected JoinGroup request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinGroupError {
    pub reason: Refusal,
    /// The member ID to return in the response.
    pub member: MemberId,
}

/// The result of a successful SyncGroup request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncGroupResult {
    pub protocol_type: String,
    pub protocol: String,
    pub assignment: Bytes,
}

/// A group in a DescribeGroups response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupDescription {
    pub state: GroupState,
    pub protocol_type: String,
    /// Empty unless the group is stable.
    pub protocol: String,
    pub members: Vec<DescribedMember>,
    /// The time since the last change of state.
    pub in_state_for: Duration,
    /// The time until the current phase of the rebalance ends.
    pub rebalance_timeout_left: Option<Duration>,
}

/// A member in a DescribeGroups response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedMember {
    pub member: MemberId,
    pub instance: Option<InstanceId>,
    pub client: ClientInfo,
    /// Empty unless the group is stable.
    pub metadata: Bytes,
    pub assignment: Bytes,
    /// True if the rebalance waits for this member's JoinGroup, or for its SyncGroup as the leader.
    pub blocks_rebalance: bool,
    pub session_timeout_left: Option<Duration>,
}

/// A group in a ListGroups response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupListing {
    pub group: GroupId,
    pub group_type: GroupType,
    pub protocol_type: String,
    /// Kafka's name for the state (G-5).
    pub state: &'static str,
}

/// The rebalance protocol of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupType {
    Classic,
    Consumer,
    Share,
    Streams,
}

impl GroupType {
    /// Returns Kafka's name for the type (G-57).
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Classic => "classic",
            Self::Consumer => "consumer",
            Self::Share => "share",
            Self::Streams => "streams",
        }
    }
}

/// The reply of a group shard to a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    Join(Result<JoinGroupResult, JoinGroupError>),
    Sync(Result<SyncGroupResult, Refusal>),
    Heartbeat(Result<(), Refusal>),
    /// One result per member, in request order.
    Leave(Result<Vec<Result<(), Refusal>>, Refusal>),
    /// One result per offset, in request order.
    Commit(Result<Vec<Result<(), Refusal>>, Refusal>),
    /// Sent once the offsets that the marker commits can be fetched (BC-106).
    CompleteTxn(Result<(), Refusal>),
    Fetch(Result<Vec<FetchedTopic>, Refusal>),
    ConsumerHeartbeat(Result<HeartbeatResult, Refusal>),
    /// `None` if there is no consumer group with this ID.
    ConsumerDescribe(Option<ConsumerGroupDescription>),
    RegexesResolved,
    ShareHeartbeat(Result<HeartbeatResult, Refusal>),
    /// `None` if there is no share group with this ID.
    ShareDescribe(Option<ShareGroupDescription>),
    AlterShareOffsets(Result<(), Refusal>),
    /// The requested topics that had offsets.
    DeleteShareOffsets(Result<BTreeSet<TopicId>, Refusal>),
    StreamsHeartbeat(Result<Box<StreamsHeartbeatResult>, Refusal>),
    /// `None` if there is no streams group with this ID.
    StreamsDescribe(Option<StreamsGroupDescription>),
    UpdateTopologyDescription(Result<(), Refusal>),
    /// `None` if there is no classic group with this ID.
    Describe(Option<GroupDescription>),
    List(Vec<GroupListing>),
    ListActive(Vec<ActiveGroup>),
    ListMirrored(Vec<GroupId>),
    Delete(Result<(), Refusal>),
    /// One result per offset, in request order.
    DeleteOffsets(Result<Vec<Result<(), Refusal>>, Refusal>),
}

impl Reply {
    /// Returns this reply as it must be after its write failed. Replies that need no write are unchanged.
    #[must_use]
    pub(super) fn with_write_error(self, reason: Refusal) -> Self {
        match self {
            Self::Join(Ok(joined)) => Self::Join(Err(JoinGroupError {
                reason,
                member: joined.member,
            })),
            Self::Sync(_) => Self::Sync(Err(reason)),
            Self::Leave(_) => Self::Leave(Err(reason)),
            Self::Commit(_) => Self::Commit(Err(reason)),
            Self::CompleteTxn(_) => Self::CompleteTxn(Err(reason)),
            Self::Delete(_) => Self::Delete(Err(reason)),
            Self::DeleteOffsets(_) => Self::DeleteOffsets(Err(reason)),
            Self::ConsumerHeartbeat(_) => Self::ConsumerHeartbeat(Err(reason)),
            Self::ShareHeartbeat(_) => Self::ShareHeartbeat(Err(reason)),
            Self::StreamsHeartbeat(_) => Self::StreamsHeartbeat(Err(reason)),
            Self::AlterShareOffsets(_) => Self::AlterShareOffsets(Err(reason)),
            Self::DeleteShareOffsets(_) => Self::DeleteShareOffsets(Err(reason)),
            kept @ (Self::ShareDescribe(_)
            | Self::ConsumerDescribe(_)
            | Self::StreamsDescribe(_)
            | Self::UpdateTopologyDescription(_)
            | Self::RegexesResolved
            | Self::Join(Err(_))
            | Self::Heartbeat(_)
            | Self::Fetch(_)
            | Self::Describe(_)
            | Self::List(_)
            | Self::ListActive(_)
            | Self::ListMirrored(_)) => kept,
        }
    }
}

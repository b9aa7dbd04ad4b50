//! What a shard answers: Kafka's responses without their wire form.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::classic::GroupState;
use super::record::OffsetValue;
use super::refusal::Refusal;
use super::request::ClientInfo;
use super::types::{Generation, GroupId, InstanceId, MemberId, TopicName};

/// A topic's committed offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchedTopic {
    /// Its name.
    pub name: TopicName,
    /// Partition and what is committed, in the order asked, or in that of the partitions.
    pub partitions: Vec<(i32, Option<OffsetValue>)>,
    /// Those of them of which nothing is told while a transaction is open (G-51).
    pub unstable: BTreeSet<i32>,
}

/// A member of the next generation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinGroupResult {
    /// The generation.
    pub generation: Generation,
    /// What kind of clients.
    pub protocol_type: String,
    /// The protocol that all agreed on.
    pub protocol: String,
    /// Who assigns.
    pub leader: MemberId,
    /// Who was asked for.
    pub member: MemberId,
    /// Whether the leader keeps the assignment that there is.
    pub skip_assignment: bool,
    /// All members, for the leader.
    pub members: Vec<JoinedMember>,
}

/// A member as the leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinedMember {
    /// Its name.
    pub member: MemberId,
    /// Its own name.
    pub instance: Option<InstanceId>,
    /// What it says of itself for the protocol.
    pub metadata: Bytes,
}

/// Not a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinGroupError {
    pub reason: Refusal,
    /// The id that the answer carries.
    pub member: MemberId,
}

/// A member's part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncGroupResult {
    /// What kind of clients.
    pub protocol_type: String,
    /// The protocol.
    pub protocol: String,
    /// What the leader gave it.
    pub assignment: Bytes,
}

/// A group as administrators see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupDescription {
    /// Its state.
    pub state: GroupState,
    /// What kind of clients.
    pub protocol_type: String,
    /// The protocol, while it is stable.
    pub protocol: String,
    /// Its members.
    pub members: Vec<DescribedMember>,
}

/// A member as administrators see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedMember {
    /// Its name.
    pub member: MemberId,
    /// Its own name.
    pub instance: Option<InstanceId>,
    /// Its client.
    pub client: ClientInfo,
    /// What it says of itself, while the group is stable.
    pub metadata: Bytes,
    /// What it was given.
    pub assignment: Bytes,
}

/// A group in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupListing {
    /// Its name.
    pub group: GroupId,
    /// What kind of clients.
    pub protocol_type: String,
    /// Its state.
    pub state: GroupState,
}

/// What a shard answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// To a join.
    Join(Result<JoinGroupResult, JoinGroupError>),
    /// To a sync.
    Sync(Result<SyncGroupResult, Refusal>),
    /// To a heartbeat.
    Heartbeat(Result<(), Refusal>),
    /// To a leave: one result for each member, in their order.
    Leave(Result<Vec<Result<(), Refusal>>, Refusal>),
    /// To a commit: one result for each offset, in their order.
    Commit(Result<Vec<Result<(), Refusal>>, Refusal>),
    /// To a marker, when what it commits can be fetched (BC-106).
    CompleteTxn(Result<(), Refusal>),
    /// To a fetch.
    Fetch(Vec<FetchedTopic>),
    /// To a description; nothing if there is no such group.
    Describe(Option<GroupDescription>),
    /// To a list.
    List(Vec<GroupListing>),
    /// To a deletion.
    Delete(Result<(), Refusal>),
    /// To a deletion of offsets: one result for each, in their order.
    DeleteOffsets(Result<Vec<Result<(), Refusal>>, Refusal>),
}

impl Reply {
    /// The same answer after what follows from it could not be written. What needs no write stays as it is.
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
            kept @ (Self::Join(Err(_))
            | Self::Heartbeat(_)
            | Self::Fetch(_)
            | Self::Describe(_)
            | Self::List(_)) => kept,
        }
    }
}

//! What a shard answers: Kafka's responses without their wire form.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::classic::State;
use super::names::{Generation, GroupId, InstanceId, MemberId, TopicName};
use super::record::OffsetValue;
use super::refusal::Refusal;
use super::request::Client;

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
pub struct Joined {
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
pub struct NotJoined {
    /// Why.
    pub why: Refusal,
    /// The id that the answer carries.
    pub member: MemberId,
}

/// A member's part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Synced {
    /// What kind of clients.
    pub protocol_type: String,
    /// The protocol.
    pub protocol: String,
    /// What the leader gave it.
    pub assignment: Bytes,
}

/// A group as administrators see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Described {
    /// Its state.
    pub state: State,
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
    pub client: Client,
    /// What it says of itself, while the group is stable.
    pub metadata: Bytes,
    /// What it was given.
    pub assignment: Bytes,
}

/// A group in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// Its name.
    pub group: GroupId,
    /// What kind of clients.
    pub protocol_type: String,
    /// Its state.
    pub state: State,
}

/// What a shard answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// To a join.
    Join(Result<Joined, NotJoined>),
    /// To a sync.
    Sync(Result<Synced, Refusal>),
    /// To a heartbeat.
    Heartbeat(Result<(), Refusal>),
    /// To a leave: one result for each member, in their order.
    Leave(Result<Vec<Result<(), Refusal>>, Refusal>),
    /// To a commit: one result for each offset, in their order.
    Commit(Result<Vec<Result<(), Refusal>>, Refusal>),
    /// To a marker, when what it commits can be fetched (BC-106).
    End(Result<(), Refusal>),
    /// To a fetch.
    Fetch(Vec<FetchedTopic>),
    /// To a description; nothing if there is no such group.
    Describe(Option<Described>),
    /// To a list.
    List(Vec<Listed>),
    /// To a deletion.
    Delete(Result<(), Refusal>),
    /// To a deletion of offsets: one result for each, in their order.
    DeleteOffsets(Result<Vec<Result<(), Refusal>>, Refusal>),
}

impl Reply {
    /// The same answer after what follows from it could not be written. What needs no write stays as it is.
    #[must_use]
    pub(super) fn unwritten(self, why: Refusal) -> Self {
        match self {
            Self::Join(Ok(joined)) => Self::Join(Err(NotJoined {
                why,
                member: joined.member,
            })),
            Self::Sync(_) => Self::Sync(Err(why)),
            Self::Leave(_) => Self::Leave(Err(why)),
            Self::Commit(_) => Self::Commit(Err(why)),
            Self::End(_) => Self::End(Err(why)),
            Self::Delete(_) => Self::Delete(Err(why)),
            Self::DeleteOffsets(_) => Self::DeleteOffsets(Err(why)),
            kept @ (Self::Join(Err(_))
            | Self::Heartbeat(_)
            | Self::Fetch(_)
            | Self::Describe(_)
            | Self::List(_)) => kept,
        }
    }
}

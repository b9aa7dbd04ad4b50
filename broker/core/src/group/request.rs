//! What a shard is asked: Kafka's requests without their wire form.

use std::time::Duration;

use bytes::Bytes;
use ids::TopicId;

use super::refusal::Refusal;
use super::types::{Generation, GroupId, InstanceId, MemberId, TopicName};
use crate::transaction::{ProducerIdAndEpoch, TxnMarker, VerificationToken};

/// A question to a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Become a member, or stay one in the next generation.
    Join(JoinGroup),
    /// Hand in, or fetch, the assignment of a generation.
    Sync(SyncGroup),
    /// Still there.
    Heartbeat(GroupHeartbeat),
    /// Leave for good.
    Leave(LeaveGroup),
    /// Remember offsets.
    Commit(OffsetCommit),
    /// Remember offsets if a transaction commits.
    TxnCommit(TxnCommit, OffsetCommit),
    /// A transaction ends.
    CompleteTxn(TxnMarker),
    /// Give offsets back.
    Fetch(OffsetFetch),
    /// What is this group?
    Describe(GroupId),
    /// Which groups are there?
    List,
    /// Forget a group that is empty.
    Delete(GroupId),
    /// Forget what a group has committed in these partitions.
    DeleteOffsets(GroupId, Vec<(TopicName, i32)>),
}

/// A protocol that a member knows, and what it says of itself for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protocol {
    /// Its name.
    pub name: String,
    /// Bytes that only clients read (G-26).
    pub metadata: Bytes,
}

/// Who a client is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientInfo {
    /// What it calls itself.
    pub id: String,
    /// Where it is.
    pub host: String,
}

/// What JoinGroup versions differ in.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JoinCapabilities {
    /// A newcomer is told its id first and joins with it then (from 4 on, KIP-394).
    pub requires_known_member_id: bool,
    /// A leader can be told that nothing is to be assigned (from 9 on).
    pub supports_skip_assignment: bool,
}

/// JoinGroup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinGroup {
    /// Which group.
    pub group: GroupId,
    /// Who; empty for a newcomer.
    pub member: MemberId,
    /// Its own name, if it is static.
    pub instance: Option<InstanceId>,
    /// Its client.
    pub client: ClientInfo,
    /// How long it may be silent, in ms as the client said.
    pub session_timeout_ms: i32,
    /// How long a rebalance may wait for it, in ms as the client said; not checked (G-6).
    pub rebalance_timeout_ms: i32,
    /// What kind of client.
    pub protocol_type: String,
    /// What it can do, best first.
    pub protocols: Vec<Protocol>,
    /// What its version can do.
    pub capabilities: JoinCapabilities,
    /// A text that no other newcomer gets, for its id.
    pub member_id_suffix: String,
}

/// SyncGroup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncGroup {
    /// Which group.
    pub group: GroupId,
    pub member: MemberId,
    /// Its own name, if it is static.
    pub instance: Option<InstanceId>,
    /// In which generation.
    pub generation: Generation,
    /// What kind of client, where the version says so.
    pub protocol_type: Option<String>,
    /// Which protocol was agreed on, where the version says so.
    pub protocol: Option<String>,
    /// Who gets what; only the leader's counts.
    pub assignments: Vec<(MemberId, Bytes)>,
}

/// Heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupHeartbeat {
    /// Which group.
    pub group: GroupId,
    pub member: MemberId,
    /// Its own name, if it is static.
    pub instance: Option<InstanceId>,
    /// In which generation.
    pub generation: Generation,
}

/// LeaveGroup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaveGroup {
    /// Which group.
    pub group: GroupId,
    /// Who; a static one may be named by its own name alone.
    pub members: Vec<(MemberId, Option<InstanceId>)>,
}

/// OffsetCommit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetCommit {
    /// Which group.
    pub group: GroupId,
    /// Who; empty outside of a group.
    pub member: MemberId,
    /// Its own name, if it is static.
    pub instance: Option<InstanceId>,
    /// In which generation; below 0 outside of a group.
    pub generation: Generation,
    /// What is refused where there is no such group: a version's own code (G-44).
    pub unknown_group_error: Refusal,
    /// How long the offsets shall be kept, where the client says so.
    pub retention: Option<Duration>,
    /// What to remember.
    pub offsets: Vec<CommittedOffset>,
}

/// The transaction of a TxnOffsetCommit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TxnCommit {
    pub producer: ProducerIdAndEpoch,
    /// None where nobody verifies (T-20).
    pub guard: Option<VerificationToken>,
}

/// One offset of a commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    /// Which topic.
    pub topic: TopicName,
    /// The same, if it is known.
    pub topic_id: Option<TopicId>,
    /// Which partition.
    pub partition: i32,
    /// The next record to be read.
    pub offset: i64,
    /// Epoch of the leader that the last one was read from.
    pub leader_epoch: Option<i32>,
    /// The client's own words.
    pub metadata: String,
}

/// What a fetch of offsets may see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetStability {
    /// What is committed now.
    Any,
    /// The same, after everything that is being written, and not what an open transaction may still change (G-2, G-51).
    RequireStable,
}

/// OffsetFetch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetFetch {
    /// Which group.
    pub group: GroupId,
    /// Of what; everything if nothing is said.
    pub topics: Option<Vec<OffsetFetchTopic>>,
    /// What it may see.
    pub stability: OffsetStability,
}

/// A topic whose offsets are asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetFetchTopic {
    /// Its name.
    pub name: TopicName,
    /// The topic that has this name now.
    pub id: Option<TopicId>,
    /// Which of its partitions.
    pub partitions: Vec<i32>,
}

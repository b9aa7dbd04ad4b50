//! The records of a consumer group. The shell encodes them in Kafka's formats.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ids::PartitionId;

use super::request::{ClientInfo, Protocol};
use super::types::{Epoch, InstanceId, MemberId, Partitions, TopicName};

/// One record of a consumer group. A value of `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerRecord {
    /// The group exists as long as this record does.
    Metadata(Option<GroupEpoch>),
    Member(MemberId, Option<Box<MemberMetadata>>),
    TargetMetadata(Option<TargetEpoch>),
    Target(MemberId, Option<Arc<Partitions>>),
    Current(MemberId, Option<CurrentAssignment>),
    Regex(String, Option<ResolvedRegex>),
}

/// The group epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "ConsumerGroupMetadataValue")]
pub struct GroupEpoch {
    pub epoch: Epoch,
    /// A hash of the metadata of the subscribed topics at this epoch.
    pub metadata_hash: i64,
}

/// The group epoch for which the target assignment was computed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ConsumerGroupTargetAssignmentMetadataValue")]
pub struct TargetEpoch {
    pub epoch: Epoch,
    /// The time of the computation, in ms since 1970.
    pub timestamp_ms: i64,
}

/// What a member has told the coordinator about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ConsumerGroupMemberMetadataValue")]
pub struct MemberMetadata {
    pub instance: Option<InstanceId>,
    pub rack: Option<String>,
    pub client: ClientInfo,
    pub topic_names: Arc<BTreeSet<TopicName>>,
    /// Never the empty string.
    pub regex: Option<String>,
    pub rebalance_timeout_ms: i32,
    pub assignor: Option<String>,
    /// Set if the member uses the classic protocol.
    pub classic: Option<ClassicMetadata>,
}

/// The JoinGroup fields of a classic member in a consumer group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicMetadata {
    pub session_timeout_ms: i32,
    /// In order of preference.
    pub protocols: Vec<Protocol>,
}

/// The progress of a member towards its target assignment (G-35).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MemberState {
    /// The member has the target assignment of its epoch.
    #[default]
    Stable,
    /// The member must revoke partitions before it moves to the next epoch.
    UnrevokedPartitions,
    /// The member waits for partitions that other members still own.
    UnreleasedPartitions,
}

/// Partitions, each with the member epoch at which it was assigned.
pub type AssignedPartitions = BTreeMap<PartitionId, Epoch>;

/// The partitions that a member owns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ConsumerGroupCurrentMemberAssignmentValue")]
pub struct CurrentAssignment {
    pub epoch: Epoch,
    pub previous_epoch: Epoch,
    pub state: MemberState,
    pub assigned: AssignedPartitions,
    pub pending_revocation: AssignedPartitions,
}

impl CurrentAssignment {
    /// Returns the partitions that no other member may get.
    pub fn owned(&self) -> impl Iterator<Item = PartitionId> {
        self.assigned
            .keys()
            .chain(self.pending_revocation.keys())
            .copied()
    }

    /// Returns the member epoch at which an owned partition was assigned.
    #[must_use]
    pub fn assigned_at(&self, partition: PartitionId) -> Option<Epoch> {
        self.assigned
            .get(&partition)
            .or(self.pending_revocation.get(&partition))
            .copied()
    }
}

/// The topics that match a regular expression.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "ConsumerGroupRegularExpressionValue")]
pub struct ResolvedRegex {
    pub topics: Arc<BTreeSet<TopicName>>,
    /// The end offset of the metadata in which the topics were looked up.
    pub version: i64,
    /// The time of the lookup, in ms since 1970.
    pub timestamp_ms: i64,
}

impl ConsumerRecord {
    /// Returns the member that the record is about.
    pub(super) fn member(&self) -> Option<&MemberId> {
        match self {
            Self::Member(member, _) | Self::Target(member, _) | Self::Current(member, _) => Some(member),
            Self::Metadata(_) | Self::TargetMetadata(_) | Self::Regex(..) => None,
        }
    }

    /// Returns an upper bound of the encoded size, excluding the group ID.
    pub(super) fn size_bytes(&self) -> usize {
        const FIXED_BYTES: usize = 48;
        let key = self.member().map_or(0, |member| member.as_str().len());
        let variable = match self {
            Self::Member(_, Some(member)) => member.size_bytes(),
            Self::Target(_, Some(target)) => partitions_bytes(target.iter().copied()),
            Self::Current(_, Some(current)) => partitions_bytes(current.owned()),
            Self::Regex(regex, resolved) => {
                regex.len()
                    + resolved
                        .as_ref()
                        .map_or(0, |resolved| names_bytes(&resolved.topics))
            }
            _ => 0,
        };
        FIXED_BYTES + key + variable
    }
}

impl MemberMetadata {
    fn size_bytes(&self) -> usize {
        let texts = [&self.rack, &self.regex, &self.assignor].into_iter().flatten();
        let texts = texts.chain([&self.client.id, &self.client.host]).map(String::len);
        let protocols = self.classic.iter().flat_map(|classic| &classic.protocols);
        let protocols = protocols.map(|protocol| 8 + protocol.name.len() + protocol.metadata.len());
        let instance = self
            .instance
            .as_ref()
            .map_or(0, |instance| instance.as_str().len());
        texts.chain(protocols).sum::<usize>() + instance + names_bytes(&self.topic_names)
    }
}

pub(super) fn names_bytes(names: &BTreeSet<TopicName>) -> usize {
    names.iter().map(|name| 3 + name.as_str().len()).sum()
}

/// A topic takes an ID and a few lengths, and a partition takes an index and an epoch.
pub(super) fn partitions_bytes(partitions: impl Iterator<Item = PartitionId>) -> usize {
    let mut topic = None;
    let size = |partition: PartitionId| {
        if topic.replace(partition.topic) == Some(partition.topic) {
            8
        } else {
            8 + 32
        }
    };
    partitions.map(size).sum()
}

/// Adds bytes to an FNV-1a hash, which is the same in every release and on every machine.
pub(super) fn hash_bytes(hash: i64, bytes: &[u8]) -> i64 {
    const FNV_PRIME: i64 = 0x0100_0000_01b3;
    bytes.iter().fold(hash, |hash, byte| {
        (hash ^ i64::from(*byte)).wrapping_mul(FNV_PRIME)
    })
}

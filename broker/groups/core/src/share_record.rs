//! The records of a share group. The shell encodes them in Kafka's formats.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ids::{PartitionId, PartitionIndex, TopicId};

use super::consumer_record::{GroupEpoch, TargetEpoch, names_bytes, partitions_bytes};
use super::request::ClientInfo;
use super::types::{Epoch, MemberId, Partitions, TopicName};

/// One record of a share group. A value of `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShareRecord {
    /// The group exists as long as this record does.
    Metadata(Option<GroupEpoch>),
    Member(MemberId, Option<ShareMemberMetadata>),
    TargetMetadata(Option<TargetEpoch>),
    Target(MemberId, Option<Arc<Partitions>>),
    Current(MemberId, Option<ShareAssignment>),
    StatePartitions(Option<StatePartitions>),
}

/// What a member has told the coordinator about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ShareGroupMemberMetadataValue")]
pub struct ShareMemberMetadata {
    pub rack: Option<String>,
    pub client: ClientInfo,
    pub topic_names: Arc<BTreeSet<TopicName>>,
}

/// The partitions from which a member fetches.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ShareGroupCurrentMemberAssignmentValue")]
pub struct ShareAssignment {
    pub epoch: Epoch,
    pub previous_epoch: Epoch,
    pub partitions: Arc<Partitions>,
}

/// Partitions by topic, with the topic's name.
pub type NamedPartitions = BTreeMap<TopicId, (TopicName, BTreeSet<PartitionIndex>)>;

/// The partitions for which the share coordinator has, or may have, a state of this group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ShareGroupStatePartitionMetadataValue")]
pub struct StatePartitions {
    pub initializing: NamedPartitions,
    /// Only these are assigned to members.
    pub initialized: NamedPartitions,
    pub deleting: BTreeMap<TopicId, TopicName>,
}

/// Lists the partitions in order.
pub(super) fn flatten(topics: &NamedPartitions) -> impl Iterator<Item = PartitionId> {
    topics.iter().flat_map(|(topic, (_, indexes))| {
        indexes.iter().map(|index| PartitionId {
            topic: *topic,
            index: *index,
        })
    })
}

impl ShareRecord {
    /// Returns the member that the record is about.
    pub(super) fn member(&self) -> Option<&MemberId> {
        match self {
            Self::Member(member, _) | Self::Target(member, _) | Self::Current(member, _) => Some(member),
            Self::Metadata(_) | Self::TargetMetadata(_) | Self::StatePartitions(_) => None,
        }
    }

    /// Returns an upper bound of the encoded size, excluding the group ID.
    pub(super) fn size_bytes(&self) -> usize {
        const FIXED_BYTES: usize = 48;
        let topic_bytes = |name: &TopicName| 32 + name.as_str().len();
        let variable = match self {
            Self::Member(_, Some(member)) => {
                let texts = member.rack.iter().chain([&member.client.id, &member.client.host]);
                texts.map(String::len).sum::<usize>() + names_bytes(&member.topic_names)
            }
            Self::Target(_, Some(partitions))
            | Self::Current(_, Some(ShareAssignment { partitions, .. })) => {
                partitions_bytes(partitions.iter().copied())
            }
            Self::StatePartitions(Some(state)) => {
                let topics = state.initializing.values().chain(state.initialized.values());
                let topics = topics.map(|(name, indexes)| topic_bytes(name) + 4 * indexes.len());
                topics.chain(state.deleting.values().map(topic_bytes)).sum()
            }
            _ => 0,
        };
        FIXED_BYTES + self.member().map_or(0, |member| member.as_str().len()) + variable
    }
}

//! A mirror's requests to the group coordinators of this broker.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_state::Node;
use broker_topics::auto_create::TopicCreator;
use coordinator_core::error_codes::code_for_coordinator;
use coordinator_core::{
    CoordinatorRequest, CoordinatorType, DeleteGroup, DeleteOffsets, GROUP_METADATA_TOPIC, ItemResults,
    ListMirroredGroups,
};
use groups_core::error_codes::code_for_group;
use groups_core::{CommittedOffset, Generation, OffsetCommit, OffsetFetch, OffsetStability, Refusal};
use ids::{Offset, PartitionId, PartitionIndex, TopicId};
use metadata::image::Image;
use mirror::{GroupOffset, LocalOffset};

/// The groups that this broker coordinates in one image.
pub(super) struct LocalGroups<'a> {
    pub node: &'a Arc<Node>,
    pub image: &'a Image,
}

impl LocalGroups<'_> {
    /// Fails unless every group has a coordinator in some broker.
    pub fn check_coordinators(&self, creator: &Arc<TopicCreator>) -> Result<(), String> {
        match self.image.topic_by_name(GROUP_METADATA_TOPIC) {
            Some(topic) if topic.partitions.values().all(|state| state.leader.is_some()) => return Ok(()),
            Some(_) => {}
            None => creator.request_coordinator_topic(CoordinatorType::Groups),
        }
        Err(format!(
            "{GROUP_METADATA_TOPIC} of this cluster does not have all its leaders yet"
        ))
    }

    /// Returns the group's partition of the offsets topic, if this broker leads it.
    pub fn coordinator_of(&self, group: &str) -> Option<PartitionId> {
        coordinator_core::local_coordinator_partition(
            self.image,
            self.node.id,
            CoordinatorType::Groups,
            group,
        )
    }

    /// Lists the groups for which a mirror has committed offsets in these topics.
    pub async fn list_mirrored(&self, topics: BTreeSet<TopicId>) -> Result<BTreeSet<String>, String> {
        let mut groups = BTreeSet::new();
        let Some(offsets_topic) = self.image.topic_by_name(GROUP_METADATA_TOPIC) else {
            return Ok(groups);
        };
        let topics = Arc::new(topics);
        for (index, state) in &offsets_topic.partitions {
            if state.leader != Some(self.node.id) {
                continue;
            }
            let shard = PartitionId {
                topic: offsets_topic.id,
                index: *index,
            };
            let listed = self
                .call(Some(shard), ListMirroredGroups(Arc::clone(&topics)))
                .await?;
            groups.extend(listed.iter().map(|group| group.as_str().to_owned()));
        }
        Ok(groups)
    }

    /// Returns a group's offsets in all topics.
    pub async fn offsets(&self, group: &str) -> Result<BTreeMap<PartitionId, LocalOffset>, String> {
        let fetch = OffsetFetch {
            group: group.into(),
            topics: None,
            stability: OffsetStability::Any,
            member: None,
        };
        let result = self.call(self.coordinator_of(group), fetch).await?;
        let mut offsets = BTreeMap::new();
        for fetched in result.map_err(describe)? {
            let Some(topic) = self.image.topic_by_name(fetched.name.as_str()) else {
                continue;
            };
            for (index, value) in fetched.partitions {
                let Some(value) = value.filter(|value| value.topic.is_none_or(|id| id == topic.id)) else {
                    continue;
                };
                let id = PartitionId {
                    topic: topic.id,
                    index: PartitionIndex(index),
                };
                let committed = GroupOffset {
                    offset: Offset(value.offset),
                    metadata: value.metadata,
                };
                offsets.insert(
                    id,
                    LocalOffset {
                        committed,
                        is_mirrored: value.is_mirrored,
                    },
                );
            }
        }
        Ok(offsets)
    }

    /// Commits as a tool does. Returns false if the group has members.
    pub async fn commit(
        &self,
        group: &str,
        offsets: Vec<(PartitionId, GroupOffset)>,
    ) -> Result<bool, String> {
        let offsets = offsets.into_iter().map(|(id, copied)| CommittedOffset {
            topic: self.image.topics[&id.topic].name.as_str().into(),
            topic_id: Some(id.topic),
            partition: id.index.0,
            offset: copied.offset.0,
            leader_epoch: None,
            metadata: copied.metadata,
            is_mirrored: true,
        });
        let commit = OffsetCommit {
            group: group.into(),
            member: "".into(),
            instance: None,
            generation: Generation(-1),
            supports_member_epoch: true,
            retention: None,
            offsets: offsets.collect(),
        };
        self.change_offsets(group, commit).await
    }

    /// Deletes some offsets of a group. Returns false if its members use them.
    pub async fn delete_offsets(&self, group: &str, partitions: &[PartitionId]) -> Result<bool, String> {
        let named = partitions
            .iter()
            .map(|id| (self.image.topics[&id.topic].name.as_str().into(), id.index.0));
        self.change_offsets(group, DeleteOffsets(group.into(), named.collect()))
            .await
    }

    /// Deletes a group. Returns false if it has members.
    pub async fn delete(&self, group: &str) -> Result<bool, String> {
        is_applied(
            self.call(self.coordinator_of(group), DeleteGroup(group.into()))
                .await?,
        )
    }

    async fn change_offsets(
        &self,
        group: &str,
        request: impl CoordinatorRequest<Reply = ItemResults>,
    ) -> Result<bool, String> {
        let results = self.call(self.coordinator_of(group), request).await?;
        is_applied(results.and_then(|all| all.into_iter().collect()))
    }

    async fn call<R: CoordinatorRequest>(
        &self,
        shard: Option<PartitionId>,
        request: R,
    ) -> Result<R::Reply, String> {
        let reply = self.node.coordinators.call(shard, request).await;
        reply.map_err(|reason| code_for_coordinator(reason).to_string())
    }
}

/// Returns false if the coordinator rejected a change because of the group's members.
fn is_applied(result: Result<(), Refusal>) -> Result<bool, String> {
    match result {
        Ok(()) => Ok(true),
        Err(Refusal::UnknownMember | Refusal::NonEmptyGroup | Refusal::SubscribedToTopic) => Ok(false),
        Err(refusal) => Err(describe(refusal)),
    }
}

fn describe(refusal: Refusal) -> String {
    code_for_group(refusal).to_string()
}

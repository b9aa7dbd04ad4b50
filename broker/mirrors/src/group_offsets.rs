//! Makes committed offsets follow the source's groups. Each broker does that for the groups that it coordinates, so the
//! coordinator itself decides whether a group has members.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use broker_replication::leader_offsets::{self, Offsets};
use broker_state::Node;
use coordinator_core::GROUP_METADATA_TOPIC;
use futures::future::join_all;
use ids::{BrokerId, PartitionId, PartitionIndex, TopicId};
use metadata::image::Image;
use metadata::mirror::{MirrorState, Selection};
use mirror::{GroupOffset, LocalOffset, OffsetAction};
use tokio::sync::OnceCell;

use super::local_groups::LocalGroups;
use super::queries::{self, CommittedOffsets};
use super::source::topic_id;
use super::state::{RunningMirror, SyncResult};

/// The number of groups whose commits wait for their replicas at once.
const CONCURRENT_GROUPS: usize = 256;

/// The offsets that the coordinator of a group at the source has returned for the mirror's partitions.
struct SourceGroup {
    has_members: bool,
    offsets: BTreeMap<PartitionId, GroupOffset>,
}

/// One round.
struct Round<'a> {
    node: &'a Arc<Node>,
    mirror: &'a RunningMirror,
    image: &'a Image,
    local: LocalGroups<'a>,
    selection: Selection,
    /// The topics that the source still has after it has returned its offsets. Few rounds need them.
    existing_topics: OnceCell<Result<BTreeSet<TopicId>, String>>,
}

/// Copies the offsets once.
pub(super) async fn follow(node: &Arc<Node>, mirror: &RunningMirror) -> Result<SyncResult, String> {
    let image = Arc::clone(&node.published.load().image);
    let round = Round {
        node,
        mirror,
        image: &image,
        local: LocalGroups { node, image: &image },
        selection: mirror.mirror.settings.selection()?,
        existing_topics: OnceCell::new(),
    };
    let mut result = SyncResult::default();
    let groups = round.source_groups(&mut result.problems).await?;
    let partitions = groups.values().flat_map(|group| group.offsets.keys().copied());
    let ends = leader_offsets::high_watermarks(node, &image, partitions.collect()).await;
    let mut checksum = DefaultHasher::new();
    for chunk in Vec::from_iter(groups).chunks(CONCURRENT_GROUPS) {
        let outcomes = join_all(chunk.iter().map(|(id, group)| round.copy(id, group, &ends))).await;
        for ((id, group), outcome) in chunk.iter().zip(outcomes) {
            if !group.offsets.is_empty() {
                (id, &group.offsets).hash(&mut checksum);
                result.groups += 1;
            }
            if group.has_members {
                result.active_source_groups.push(id.clone());
            }
            match outcome {
                Ok(true) => {}
                Ok(false) => result.local_groups.push(id.clone()),
                Err(reason) => result
                    .problems
                    .push(format!("cannot copy the offsets of group {id}: {reason}")),
            }
        }
    }
    result.offsets_checksum = checksum.finish();
    Ok(result)
}

impl Round<'_> {
    /// Returns the groups that have offsets in the mirror's topics, at the source or as a copy.
    async fn source_groups(
        &self,
        problems: &mut Vec<String>,
    ) -> Result<BTreeMap<String, SourceGroup>, String> {
        let source = &self.mirror.source;
        let metadata = source.metadata(Some(vec![GROUP_METADATA_TOPIC.to_owned()])).await;
        let metadata = metadata.map_err(|reason| format!("cannot describe the source: {reason}"))?;
        // No broker lists the groups of such a partition.
        let mut shards = metadata.topics.values().flat_map(|topic| &topic.partitions);
        if shards.any(|shard| shard.leader_id < 0) {
            problems.push("some of the source's groups have no coordinator".to_owned());
        }
        let mut groups = BTreeMap::new();
        for result in join_all(source.brokers().into_iter().map(|broker| self.groups_of(broker))).await {
            match result {
                Ok((found, unreadable)) => {
                    groups.extend(found);
                    problems.extend(unreadable);
                }
                Err(reason) => problems.push(format!("cannot copy committed offsets: {reason}")),
            }
        }
        let topics = self.image.mirrors.topics_of(&self.mirror.name).collect();
        let mut copied = self.local.list_mirrored(topics).await.unwrap_or_else(|reason| {
            problems.push(format!("cannot list the groups of this cluster: {reason}"));
            BTreeSet::new()
        });
        copied.retain(|id| self.selection.has_group(id));
        if problems.is_empty() {
            let unlisted: Vec<String> = copied
                .iter()
                .filter(|id| !groups.contains_key(*id))
                .cloned()
                .collect();
            groups.extend(self.unlisted_groups(&unlisted, problems).await);
        }
        groups.retain(|id, group| !group.offsets.is_empty() || copied.contains(id));
        Ok(groups)
    }

    /// Returns the groups that a broker lists, and a problem for each group that cannot be read.
    async fn groups_of(&self, broker: BrokerId) -> Result<(Vec<(String, SourceGroup)>, Vec<String>), String> {
        let mut listed = queries::groups(&self.mirror.source, broker).await?;
        listed.retain(|group| self.selection.has_group(&group.group_id));
        if !listed.is_empty() {
            self.local.check_coordinators(&self.mirror.creator)?;
        }
        listed.retain(|group| self.local.coordinator_of(&group.group_id).is_some());
        let ids: Vec<String> = listed.iter().map(|group| group.group_id.clone()).collect();
        let mut committed = queries::committed_offsets(&self.mirror.source, broker, &ids).await?;
        let mut groups = Vec::new();
        let mut problems = Vec::new();
        for group in listed {
            match committed.remove(&group.group_id) {
                Some(Ok(offsets)) => {
                    let found = SourceGroup {
                        offsets: self.mirrored(offsets),
                        has_members: !["Empty", "Dead"].contains(&group.group_state.as_str()),
                    };
                    groups.push((group.group_id, found));
                }
                Some(Err(reason)) => problems.push(unreadable_group(&group.group_id, &reason)),
                None => {}
            }
        }
        Ok((groups, problems))
    }

    /// A listing also leaves out the groups that the mirror may not describe. Only the group's coordinator, which is the
    /// one broker that responds without an error, can confirm that it has no offsets.
    async fn unlisted_groups(
        &self,
        ids: &[String],
        problems: &mut Vec<String>,
    ) -> BTreeMap<String, SourceGroup> {
        let source = &self.mirror.source;
        let requests = source
            .brokers()
            .into_iter()
            .map(|broker| queries::committed_offsets(source, broker, ids));
        let mut groups = BTreeMap::new();
        let mut reasons = BTreeMap::new();
        for (id, result) in join_all(requests).await.into_iter().flatten().flatten() {
            match result {
                Ok(offsets) => {
                    groups.insert(
                        id,
                        SourceGroup {
                            offsets: self.mirrored(offsets),
                            has_members: false,
                        },
                    );
                }
                Err(reason) => {
                    reasons.insert(id, reason);
                }
            }
        }
        for id in ids.iter().filter(|id| !groups.contains_key(*id)) {
            let reason = reasons
                .get(id)
                .map_or("its coordinator does not respond", String::as_str);
            problems.push(unreadable_group(id, reason));
        }
        groups
    }

    fn mirrored(&self, offsets: CommittedOffsets) -> BTreeMap<PartitionId, GroupOffset> {
        let local = offsets
            .into_iter()
            .filter_map(|((topic, index), offset, metadata)| {
                let id = PartitionId {
                    topic: self.image.topic_by_name(&topic)?.id,
                    index: PartitionIndex(index),
                };
                self.follows(id).then_some((id, GroupOffset { offset, metadata }))
            });
        local.collect()
    }

    /// The offsets of a stopped partition refer to other records.
    fn follows(&self, id: PartitionId) -> bool {
        let mirrors = &self.image.mirrors;
        let is_own = mirrors
            .owner_of(id.topic)
            .is_some_and(|(name, _)| name == self.mirror.name);
        is_own && !mirrors.stopped.contains_key(&id) && self.image.partition(id).is_some()
    }

    /// Returns false if local offsets were kept.
    async fn copy(&self, name: &str, group: &SourceGroup, ends: &Offsets) -> Result<bool, String> {
        let local = self.local.offsets(name).await?;
        let mut commits = Vec::new();
        let mut is_copied = true;
        for (id, source) in &group.offsets {
            let Some(end) = ends.get(id) else { continue };
            match OffsetAction::decide(source, *end, local.get(id)) {
                OffsetAction::Commit(offset) => commits.push((*id, offset)),
                OffsetAction::Unchanged => {}
                OffsetAction::KeepLocal => is_copied = false,
            }
        }
        let deleted = self.deleted_offsets(group, &local).await?;
        self.check_running()?;
        if !commits.is_empty() {
            is_copied &= self.local.commit(name, commits).await?;
        }
        if !deleted.is_empty() && deleted.len() == local.len() && group.offsets.is_empty() {
            is_copied &= self.local.delete(name).await?;
        } else if !deleted.is_empty() {
            is_copied &= self.local.delete_offsets(name, &deleted).await?;
        }
        if group.offsets.keys().any(|id| !ends.contains_key(id)) {
            return Err("the leader of a partition has not reported its high watermark".to_owned());
        }
        Ok(is_copied)
    }

    /// Returns the partitions whose copied offsets the source no longer has. It also lacks those of a topic that it has
    /// deleted or hides from the mirror. Such a topic stays here, and so do its offsets.
    async fn deleted_offsets(
        &self,
        group: &SourceGroup,
        local: &BTreeMap<PartitionId, LocalOffset>,
    ) -> Result<Vec<PartitionId>, String> {
        let mut deleted = Vec::new();
        for (id, offset) in local {
            if offset.is_mirrored && self.follows(*id) && !group.offsets.contains_key(id) {
                let existing = self
                    .existing_topics
                    .get_or_init(|| self.find_existing_topics())
                    .await;
                if existing.as_ref()?.contains(&id.topic) {
                    deleted.push(*id);
                }
            }
        }
        Ok(deleted)
    }

    async fn find_existing_topics(&self) -> Result<BTreeSet<TopicId>, String> {
        let metadata = self.mirror.source.metadata(None).await?;
        let exists = |id: &TopicId| {
            let source_id = self.image.mirrors.topics[id].source_id;
            let found = metadata.topics.get(&self.image.topics[id].name);
            found.is_some_and(|topic| source_id.is_none() || source_id == topic_id(topic))
        };
        Ok(self
            .image
            .mirrors
            .topics_of(&self.mirror.name)
            .filter(exists)
            .collect())
    }

    fn check_running(&self) -> Result<(), String> {
        let published = self.node.published.load();
        match published.image.mirrors.by_name.get(&self.mirror.name) {
            Some(mirror) if mirror.state == MirrorState::Running => Ok(()),
            _ => Err("the mirror is no longer running".to_owned()),
        }
    }
}

fn unreadable_group(id: &str, reason: &str) -> String {
    format!(
        "cannot read the offsets of group {id}: {reason}; `millrace mirror update --groups` can leave it out"
    )
}

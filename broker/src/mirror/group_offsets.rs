//! Copies the committed offsets of the source's groups. Each broker does that for the groups that it coordinates, so the
//! coordinator itself decides whether a group has members.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use broker_core::coordinator::{self, CoordinatorType, GROUP_METADATA_TOPIC};
use broker_core::group::{
    CommittedOffset, Generation, OffsetCommit, OffsetFetch, OffsetStability, Refusal, Reply, Request,
};
use futures::future::join_all;
use ids::{BrokerId, Offset, PartitionId, PartitionIndex};
use metadata::image::Image;
use metadata::mirror::{MirrorState, Selection};
use mirror::{OffsetAction, OffsetSync};
use parking_lot::Mutex;

use super::queries::{self, CommittedOffsets};
use super::state::{RunningMirror, SyncResult};
use crate::leader_offsets::{self, Offsets};
use crate::node::Node;
use crate::{auto_create, errors};

/// The number of groups whose commits wait for their replicas at once.
const CONCURRENT_GROUPS: usize = 256;

/// A group of the source, with its offsets in the mirror's partitions.
struct SourceGroup {
    id: String,
    has_members: bool,
    offsets: BTreeMap<PartitionId, (Offset, String)>,
}

/// One round.
struct Round<'a> {
    node: &'a Arc<Node>,
    mirror: &'a RunningMirror,
    image: Arc<Image>,
    selection: Selection,
}

/// Copies the offsets once.
pub(super) async fn follow(
    node: &Arc<Node>,
    mirror: &RunningMirror,
    sync: &mut OffsetSync,
) -> Result<SyncResult, String> {
    let round = Round {
        node,
        mirror,
        image: Arc::clone(&node.published.load().image),
        selection: mirror.mirror.settings.selection()?,
    };
    let mut result = SyncResult::default();
    let groups = round.source_groups(&mut result.problems).await?;
    if result.problems.is_empty() {
        sync.retain_groups(|id| groups.contains_key(id));
    }
    let partitions = groups
        .values()
        .flat_map(|it| it.offsets.keys().copied())
        .collect();
    let (ends, sync) = (
        leader_offsets::high_watermarks(node, &round.image, partitions).await,
        Mutex::new(sync),
    );
    let (groups, mut checksum): (Vec<_>, _) = (groups.into_values().collect(), DefaultHasher::new());
    for chunk in groups.chunks(CONCURRENT_GROUPS) {
        let outcomes = join_all(chunk.iter().map(|group| round.copy(group, &ends, &sync))).await;
        for (group, outcome) in chunk.iter().zip(outcomes) {
            (&group.id, &group.offsets).hash(&mut checksum);
            result.groups += 1;
            result
                .active_source_groups
                .extend(group.has_members.then(|| group.id.clone()));
            match outcome {
                Ok(is_copied) => result.local_groups.extend((!is_copied).then(|| group.id.clone())),
                Err(reason) => result
                    .problems
                    .push(format!("cannot copy the offsets of group {}: {reason}", group.id)),
            }
        }
    }
    result.offsets_checksum = checksum.finish();
    Ok(result)
}

impl Round<'_> {
    async fn source_groups(
        &self,
        problems: &mut Vec<String>,
    ) -> Result<BTreeMap<String, SourceGroup>, String> {
        let source = &self.mirror.source;
        let metadata = source.metadata(Some(vec![GROUP_METADATA_TOPIC.to_owned()])).await;
        let metadata = metadata.map_err(|reason| format!("cannot describe the source: {reason}"))?;
        // No broker lists the groups of such a partition.
        if metadata
            .topics
            .values()
            .flat_map(|it| &it.partitions)
            .any(|it| it.leader_id < 0)
        {
            problems.push("some of the source's groups have no coordinator".to_owned());
        }
        let mut groups = BTreeMap::new();
        for result in join_all(source.brokers().into_iter().map(|broker| self.groups_of(broker))).await {
            match result {
                Ok((found, unreadable)) => {
                    groups.extend(found.into_iter().map(|group| (group.id.clone(), group)));
                    problems.extend(unreadable);
                }
                Err(reason) => problems.push(format!("cannot copy committed offsets: {reason}")),
            }
        }
        Ok(groups)
    }

    /// Returns the groups that have offsets in the mirror's topics, and a problem for each group that cannot be read.
    async fn groups_of(&self, broker: BrokerId) -> Result<(Vec<SourceGroup>, Vec<String>), String> {
        let mut listed = queries::groups(&self.mirror.source, broker).await?;
        listed.retain(|it| self.selection.has_group(&it.group_id));
        if !listed.is_empty() {
            self.check_coordinators()?;
        }
        listed.retain(|it| self.coordinator_of(&it.group_id).is_some());
        let ids: Vec<String> = listed.iter().map(|it| it.group_id.clone()).collect();
        let mut committed = queries::committed_offsets(&self.mirror.source, broker, &ids).await?;
        let mut groups = Vec::new();
        let mut problems = Vec::new();
        for group in listed {
            match committed.remove(&group.group_id) {
                Some(Ok(offsets)) => groups.push(SourceGroup {
                    offsets: self.mirrored(offsets),
                    has_members: !["Empty", "Dead"].contains(&group.group_state.as_str()),
                    id: group.group_id,
                }),
                Some(Err(reason)) => problems.push(format!(
                    "cannot read the offsets of group {}: {reason}; `millrace mirror update --groups` can leave it out",
                    group.group_id
                )),
                None => {}
            }
        }
        groups.retain(|group| !group.offsets.is_empty());
        Ok((groups, problems))
    }

    fn check_coordinators(&self) -> Result<(), String> {
        match self.image.topic_by_name(GROUP_METADATA_TOPIC) {
            Some(topic) if topic.partitions.values().all(|it| it.leader.is_some()) => return Ok(()),
            Some(_) => {}
            None => auto_create::create_internal_topic(self.node, CoordinatorType::Groups),
        }
        Err(format!(
            "{GROUP_METADATA_TOPIC} of this cluster does not have all its leaders yet"
        ))
    }

    fn coordinator_of(&self, group: &str) -> Option<PartitionId> {
        coordinator::local_coordinator_partition(&self.image, self.node.id, CoordinatorType::Groups, group)
    }

    /// The offsets of a stopped partition refer to other records.
    fn mirrored(&self, offsets: CommittedOffsets) -> BTreeMap<PartitionId, (Offset, String)> {
        let (image, mirrors) = (&self.image, &self.image.mirrors);
        let local = offsets
            .into_iter()
            .filter_map(|((topic, index), offset, metadata)| {
                let id = PartitionId {
                    topic: image.topic_by_name(&topic)?.id,
                    index: PartitionIndex(index),
                };
                let is_mirrored =
                    mirrors.owner_of(id.topic)?.0 == self.mirror.name && !mirrors.stopped.contains_key(&id);
                (is_mirrored && image.partition(id).is_some()).then_some((id, (offset, metadata)))
            });
        local.collect()
    }

    /// Returns false if local offsets were kept.
    async fn copy(
        &self,
        group: &SourceGroup,
        ends: &Offsets,
        sync: &Mutex<&mut OffsetSync>,
    ) -> Result<bool, String> {
        let local = self.local_offsets(&group.id).await?;
        let (mut commits, mut is_copied) = (Vec::new(), true);
        for (id, (source, metadata)) in &group.offsets {
            let Some(end) = ends.get(id) else { continue };
            let known = local.get(id);
            match sync
                .lock()
                .decide((&group.id, *id), *source, *end, known.map(|it| it.0))
            {
                OffsetAction::Commit(offset) => commits.push((*id, offset, metadata)),
                OffsetAction::Unchanged => commits.extend(
                    known
                        .filter(|it| it.1 != *metadata)
                        .map(|it| (*id, it.0, metadata)),
                ),
                OffsetAction::KeepLocal => is_copied = false,
            }
        }
        if !commits.is_empty() && !self.commit(&group.id, &commits).await? {
            return Ok(false);
        }
        for (id, offset, _) in commits {
            sync.lock().on_committed((&group.id, id), offset);
        }
        match group.offsets.keys().all(|id| ends.contains_key(id)) {
            true => Ok(is_copied),
            false => Err("the leader of a partition has not reported its high watermark".to_owned()),
        }
    }

    async fn local_offsets(&self, group: &str) -> Result<BTreeMap<PartitionId, (Offset, String)>, String> {
        let fetch = OffsetFetch {
            group: group.into(),
            topics: None,
            stability: OffsetStability::Any,
            member: None,
        };
        let Reply::Fetch(result) = self.call(group, Request::Fetch(fetch)).await? else {
            return Err(errors::HANDLER_PANICKED.to_string());
        };
        let mut offsets = BTreeMap::new();
        for fetched in result.map_err(describe)? {
            let Some(topic) = self.image.topic_by_name(fetched.name.as_str()) else {
                continue;
            };
            let values = fetched
                .partitions
                .into_iter()
                .filter_map(|(index, value)| Some((index, value?)));
            for (index, value) in values.filter(|(_, it)| it.topic.is_none_or(|id| id == topic.id)) {
                offsets.insert(
                    PartitionId {
                        topic: topic.id,
                        index: PartitionIndex(index),
                    },
                    (Offset(value.offset), value.metadata),
                );
            }
        }
        Ok(offsets)
    }

    /// Commits as a tool does. Returns false if the group has members.
    async fn commit(&self, group: &str, offsets: &[(PartitionId, Offset, &String)]) -> Result<bool, String> {
        let state = self
            .node
            .published
            .load()
            .image
            .mirrors
            .by_name
            .get(&self.mirror.name)
            .map(|it| it.state);
        if state != Some(MirrorState::Running) {
            return Err("the mirror is no longer running".to_owned());
        }
        let offsets = offsets.iter().map(|(id, offset, metadata)| CommittedOffset {
            topic: self.image.topics[&id.topic].name.as_str().into(),
            topic_id: Some(id.topic),
            partition: id.index.0,
            offset: offset.0,
            leader_epoch: None,
            metadata: (*metadata).clone(),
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
        match self.call(group, Request::Commit(commit)).await? {
            Reply::Commit(Err(Refusal::UnknownMember)) => Ok(false),
            Reply::Commit(result) => result
                .and_then(|all| all.into_iter().collect())
                .map(|()| true)
                .map_err(describe),
            _ => Err(errors::HANDLER_PANICKED.to_string()),
        }
    }

    async fn call(&self, group: &str, request: Request) -> Result<Reply, String> {
        match self
            .node
            .coordinators
            .call(self.coordinator_of(group), coordinator::Request::Group(request))
            .await
        {
            Ok(coordinator::Reply::Group(reply)) => Ok(reply),
            Ok(_) => Err(errors::HANDLER_PANICKED.to_string()),
            Err(reason) => Err(errors::code_for_coordinator(reason).to_string()),
        }
    }
}

fn describe(refusal: Refusal) -> String {
    errors::code_for_group(refusal).to_string()
}

//! OffsetCommit, OffsetFetch and OffsetDelete (G-42 to G-53), and the removal of offsets of deleted topics (G-56).

use std::collections::{BTreeMap, BTreeSet};

use ids::TopicId;

use super::any_group::Group;
use super::context::{AfterWrite, GroupContext, GroupNotice, TxnWrite};
use super::record::{OffsetValue, Record};
use super::refusal::Refusal;
use super::reply::{FetchedTopic, Reply};
use super::request::{CommittedOffset, OffsetCommit, OffsetFetch, OffsetStability, TxnCommit};
use super::settings::Settings;
use super::tombstones;
use super::types::{GroupId, OffsetKey, ReplyId, TopicName};

/// Writes a validated commit. Offsets whose metadata is too long are rejected individually (G-47).
pub(super) fn commit(
    ctx: &mut GroupContext<'_>,
    to: ReplyId,
    commit: OffsetCommit,
    txn_commit: Option<TxnCommit>,
) {
    let retention = commit
        .retention
        .map(|retention_ms| i64::try_from(retention_ms.as_millis()).unwrap_or(i64::MAX));
    let expire_timestamp_ms = retention.map(|retention_ms| ctx.at.wall_ms.saturating_add(retention_ms));
    let mut records = Vec::new();
    let mut results = Vec::new();
    for offset in commit.offsets {
        if is_metadata_size_valid(ctx.settings, &offset) {
            records.push(offset_record(
                &commit.group,
                offset,
                ctx.at.wall_ms,
                expire_timestamp_ms,
            ));
            results.push(Ok(()));
        } else {
            results.push(Err(Refusal::MetadataTooLarge));
        }
    }
    if !records.is_empty() {
        ctx.notify(&commit.group, GroupNotice::OffsetsCommitted(records.len()));
        ctx.append_in_txn(txn_commit.map(TxnWrite::Offsets), records, AfterWrite::Nothing);
    }
    ctx.reply_when_written(to, Reply::Commit(Ok(results)));
}

fn is_metadata_size_valid(settings: &Settings, offset: &CommittedOffset) -> bool {
    // A string never has more UTF-16 units than UTF-8 bytes.
    offset.metadata.len() <= settings.offset_metadata_units_max
        || offset.metadata.encode_utf16().count() <= settings.offset_metadata_units_max
}

fn offset_record(
    group: &GroupId,
    offset: CommittedOffset,
    commit_timestamp_ms: i64,
    expire_timestamp_ms: Option<i64>,
) -> Record {
    Record::Offset {
        group: group.clone(),
        topic: offset.topic,
        partition: offset.partition,
        value: Some(OffsetValue {
            offset: offset.offset,
            leader_epoch: offset.leader_epoch,
            metadata: offset.metadata,
            commit_timestamp_ms,
            expire_timestamp_ms,
            topic: offset.topic_id,
            is_mirrored: offset.is_mirrored,
        }),
    }
}

/// Returns the committed offsets of a group, which need not exist (G-50, G-51).
pub(super) fn fetch(
    group: Option<&Group>,
    is_unstable: impl Fn(&OffsetKey) -> bool,
    fetch: OffsetFetch,
) -> Vec<FetchedTopic> {
    let name = fetch.group.clone();
    let stability = fetch.stability;
    let mut topics = committed_offsets(group, fetch);
    if stability == OffsetStability::RequireStable {
        for topic in &mut topics {
            for (index, value) in &mut topic.partitions {
                if is_unstable(&(name.clone(), topic.name.clone(), *index)) {
                    *value = None;
                    topic.unstable.insert(*index);
                }
            }
        }
    }
    topics
}

fn committed_offsets(group: Option<&Group>, fetch: OffsetFetch) -> Vec<FetchedTopic> {
    let none = BTreeMap::new();
    let offsets = group.map_or(&none, |group| &group.offsets);
    let Some(topics) = fetch.topics else {
        return all_offsets(offsets);
    };
    let topic = |topic: super::request::OffsetFetchTopic| {
        let partition = |index: i32| {
            let current = offsets.get(&(topic.name.clone(), index));
            // Hide offsets of a deleted or recreated topic even before their tombstones are written.
            let is_valid = |current: &&OffsetValue| current.topic.is_none() || current.topic == topic.id;
            (index, current.filter(is_valid).cloned())
        };
        FetchedTopic {
            partitions: topic.partitions.iter().copied().map(partition).collect(),
            name: topic.name,
            unstable: BTreeSet::new(),
        }
    };
    topics.into_iter().map(topic).collect()
}

fn all_offsets(offsets: &BTreeMap<(TopicName, i32), OffsetValue>) -> Vec<FetchedTopic> {
    let mut topics: Vec<FetchedTopic> = Vec::new();
    for ((name, partition), value) in offsets {
        let committed = (*partition, Some(value.clone()));
        match topics.last_mut() {
            Some(last) if last.name == *name => last.partitions.push(committed),
            _ => topics.push(FetchedTopic {
                name: name.clone(),
                partitions: vec![committed],
                unstable: BTreeSet::new(),
            }),
        }
    }
    topics
}

/// Returns the groups for which a mirror has committed offsets in these topics.
pub(super) fn mirrored_groups<'a>(
    groups: impl Iterator<Item = &'a Group>,
    topics: &BTreeSet<TopicId>,
) -> Vec<GroupId> {
    let is_copy =
        |value: &OffsetValue| value.is_mirrored && value.topic.is_some_and(|id| topics.contains(&id));
    groups
        .filter(|group| group.offsets.values().any(is_copy))
        .map(|group| group.id.clone())
        .collect()
}

/// Deletes offsets of topics that no member subscribes to (G-53), including in-flight commits.
pub(super) fn delete(
    ctx: &mut GroupContext<'_>,
    group: &Group,
    partitions: Vec<(TopicName, i32)>,
) -> Result<Vec<Result<(), Refusal>>, Refusal> {
    let subscribed = group.subscribed_topics()?;
    let pending = tombstones::pending(ctx);
    let mut removed = BTreeSet::new();
    let check = |topic_partition: (TopicName, i32)| {
        if subscribed
            .as_ref()
            .is_none_or(|subscribed| subscribed.contains(topic_partition.0.as_str().as_bytes()))
        {
            return Err(Refusal::SubscribedToTopic);
        }
        let key = (group.id.clone(), topic_partition.0.clone(), topic_partition.1);
        if group.offsets.contains_key(&topic_partition) || pending.contains_key(&key) {
            removed.insert(key);
        }
        Ok(())
    };
    let results = partitions.into_iter().map(check).collect();
    tombstones::append(ctx, removed.into_iter().map(tombstones::for_offset).collect());
    Ok(results)
}

/// Deletes the offsets of deleted topics. In-flight commits count as written: a commit for a recreated topic has the
/// same key, and a later tombstone would delete it.
pub(super) fn delete_topic_offsets<'a>(
    ctx: &mut GroupContext<'_>,
    groups: impl Iterator<Item = &'a Group>,
    removed: &BTreeSet<TopicId>,
) {
    let is_deleted = |value: &OffsetValue| value.topic.is_some_and(|topic| removed.contains(&topic));
    let pending = tombstones::pending(ctx);
    let mut tombstones_to_write: Vec<Record> = Vec::new();
    for group in groups {
        for ((topic, partition), current) in &group.offsets {
            let key = (group.id.clone(), topic.clone(), *partition);
            if is_deleted(current) && !pending.contains_key(&key) {
                tombstones_to_write.push(tombstones::for_offset(key));
            }
        }
    }
    let lost = pending
        .into_iter()
        .filter(|(_, value)| value.as_ref().is_some_and(is_deleted));
    tombstones_to_write.extend(lost.map(|(key, _)| tombstones::for_offset(key)));
    tombstones::append(ctx, tombstones_to_write);
}

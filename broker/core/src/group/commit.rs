//! OffsetCommit, OffsetFetch and OffsetDelete (G-42 to G-53), and what the end of a topic means for its offsets (G-56).

use std::collections::{BTreeMap, BTreeSet};

use ids::TopicId;

use super::classic::{Group, State};
use super::names::{GroupId, ReplyId, TopicName};
use super::record::{OffsetValue, Record};
use super::refusal::Refusal;
use super::reply::{FetchedTopic, Reply};
use super::request::{Commit, CommittedOffset, Fetch, Stability, Staging};
use super::staged::Staged;
use super::work::{Settings, Then, Transactional, Work};
use super::{subscription, tombstones};

impl Group {
    /// Whether this commit may be made (G-45). A producer need not name a member, nor wait for a rebalance (G-49).
    pub(super) fn admits_commit(&self, commit: &Commit, staging: Option<Staging>) -> Result<(), Refusal> {
        let has_generation = 0 <= commit.generation.0;
        if !has_generation && self.state == State::Empty {
            return Ok(());
        }
        if has_generation || !commit.member.is_empty() || commit.instance.is_some() {
            self.member(&commit.member, commit.instance.as_ref())?;
            if commit.generation != self.generation {
                return Err(Refusal::IllegalGeneration);
            }
        } else if staging.is_none() {
            return Err(Refusal::UnknownMember);
        }
        if self.state == State::Completing && staging.is_none() {
            return Err(Refusal::RebalanceInProgress);
        }
        Ok(())
    }
}

/// Writes a commit that is admitted; offsets whose metadata is too long are refused one by one (G-47).
pub(super) fn commit(work: &mut Work<'_>, to: ReplyId, commit: Commit, staging: Option<Staging>) {
    let retention = commit
        .retention
        .map(|kept| i64::try_from(kept.as_millis()).unwrap_or(i64::MAX));
    let expires_ms = retention.map(|kept| work.at.wall_ms.saturating_add(kept));
    let mut records = Vec::new();
    let mut results = Vec::new();
    for offset in commit.offsets {
        if fits(work.settings, &offset) {
            records.push(record(&commit.group, offset, work.at.wall_ms, expires_ms));
            results.push(Ok(()));
        } else {
            results.push(Err(Refusal::MetadataTooLarge));
        }
    }
    if !records.is_empty() {
        work.append_as_leader(staging.map(Transactional::Offsets), records, Then::Rest);
    }
    work.reply_when_written(to, Reply::Commit(Ok(results)));
}

fn fits(settings: &Settings, offset: &CommittedOffset) -> bool {
    // No text has more units than bytes.
    offset.metadata.len() <= settings.offset_metadata_units_max
        || offset.metadata.encode_utf16().count() <= settings.offset_metadata_units_max
}

fn record(group: &GroupId, offset: CommittedOffset, committed_ms: i64, expires_ms: Option<i64>) -> Record {
    Record::Offset {
        group: group.clone(),
        topic: offset.topic,
        partition: offset.partition,
        value: Some(OffsetValue {
            offset: offset.offset,
            leader_epoch: offset.leader_epoch,
            metadata: offset.metadata,
            committed_ms,
            expires_ms,
            topic: offset.topic_id,
        }),
    }
}

/// What is committed, of a group that may not exist (G-50, G-51).
pub(super) fn fetch(group: Option<&Group>, staged: &Staged, fetch: Fetch) -> Vec<FetchedTopic> {
    let (name, stability) = (fetch.group.clone(), fetch.stability);
    let mut topics = committed(group, fetch);
    if stability == Stability::AfterPendingWrites {
        for topic in &mut topics {
            for (index, value) in &mut topic.partitions {
                if staged.has(&(name.clone(), topic.name.clone(), *index)) {
                    *value = None;
                    topic.unstable.insert(*index);
                }
            }
        }
    }
    topics
}

fn committed(group: Option<&Group>, fetch: Fetch) -> Vec<FetchedTopic> {
    let none = BTreeMap::new();
    let offsets = group.map_or(&none, |group| &group.offsets);
    let Some(topics) = fetch.topics else {
        return all(offsets);
    };
    let topic = |topic: super::request::FetchTopic| {
        let partition = |index: i32| {
            let held = offsets.get(&(topic.name.clone(), index));
            // Of a topic that is gone, or of another one of its name, nothing is told, though it may not be forgotten yet.
            let still_counts = |held: &&OffsetValue| held.topic.is_none() || held.topic == topic.id;
            (index, held.filter(still_counts).cloned())
        };
        FetchedTopic {
            partitions: topic.partitions.iter().copied().map(partition).collect(),
            name: topic.name,
            unstable: BTreeSet::new(),
        }
    };
    topics.into_iter().map(topic).collect()
}

fn all(offsets: &BTreeMap<(TopicName, i32), OffsetValue>) -> Vec<FetchedTopic> {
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

/// Forgets offsets of topics that no member reads (G-53), also those that are still being written.
pub(super) fn delete(
    work: &mut Work<'_>,
    group: &Group,
    partitions: Vec<(TopicName, i32)>,
) -> Result<Vec<Result<(), Refusal>>, Refusal> {
    if group.state != State::Empty && group.protocol_type != subscription::CONSUMER {
        return Err(Refusal::NonEmptyGroup);
    }
    let (read, pending) = (subscription::of(group), tombstones::pending(work));
    let mut gone = BTreeSet::new();
    let judge = |place: (TopicName, i32)| {
        if read
            .as_ref()
            .is_none_or(|read| read.contains(place.0.as_str().as_bytes()))
        {
            return Err(Refusal::Subscribed);
        }
        let key = (group.id.clone(), place.0.clone(), place.1);
        if group.offsets.contains_key(&place) || pending.contains_key(&key) {
            gone.insert(key);
        }
        Ok(())
    };
    let results = partitions.into_iter().map(judge).collect();
    tombstones::append(work, gone.into_iter().map(tombstones::of_offset).collect());
    Ok(results)
}

/// Forgets the offsets of topics that are gone. What is being written counts as written: a commit for the next topic of a
/// name stands under the same key, and a tombstone behind it would take it away.
pub(super) fn forget_topics<'a>(
    work: &mut Work<'_>,
    groups: impl Iterator<Item = &'a Group>,
    gone: &BTreeSet<TopicId>,
) {
    let is_gone = |value: &OffsetValue| value.topic.is_some_and(|topic| gone.contains(&topic));
    let pending = tombstones::pending(work);
    let mut gone_offsets: Vec<Record> = Vec::new();
    for group in groups {
        for ((topic, partition), held) in &group.offsets {
            let key = (group.id.clone(), topic.clone(), *partition);
            if is_gone(held) && !pending.contains_key(&key) {
                gone_offsets.push(tombstones::of_offset(key));
            }
        }
    }
    let lost = pending
        .into_iter()
        .filter(|(_, value)| value.as_ref().is_some_and(is_gone));
    gone_offsets.extend(lost.map(|(key, _)| tombstones::of_offset(key)));
    tombstones::append(work, gone_offsets);
}

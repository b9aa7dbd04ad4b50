//! From records to groups: what a new leader reads, and what a committed write changes.

use std::collections::BTreeMap;

use ids::{ProducerId, TopicId, Uuid};
use metadata::image::Image;

use super::classic::{Group, Member, State};
use super::expiry;
use super::names::{GroupId, Key, MemberId, Stamp};
use super::record::{GroupValue, MemberValue, OffsetValue, Record};
use super::request::{Client, Protocol};
use super::shard::Shard;
use super::work::Transactional;
use crate::mutants::{Mutant, is_selected};
use crate::transaction::Decision;

impl Shard {
    /// Takes in a record from the log, before anybody is served. Records come in the order of the log. Compaction leaves
    /// only the last of each key, so none may count on another: a group's may stand anywhere among those of its offsets.
    pub fn replay(&mut self, record: Record) {
        match record {
            Record::Offset { .. } if is_selected(Mutant::OffsetsNotLoaded) => {}
            Record::Offset { .. } => self.replay_offset(record, 0),
            Record::Group { group, value: None } => {
                let kept = self
                    .groups
                    .get_mut(&group)
                    .map(|held| std::mem::take(&mut held.offsets));
                self.groups.remove(&group);
                let has_staged = self.around.staged.of(&group).next().is_some();
                if let Some(offsets) = kept.filter(|offsets| has_staged || !offsets.is_empty()) {
                    let mut simple = Group::new(group.clone(), 0);
                    simple.offsets = offsets;
                    simple.is_written = true;
                    self.groups.insert(group, simple);
                }
            }
            Record::Group {
                group,
                value: Some(value),
            } => {
                let offsets = self.groups.remove(&group).map(|held| held.offsets);
                let restored = restored(group.clone(), value, offsets.unwrap_or_default());
                self.groups.insert(group, restored);
            }
        }
    }

    /// Takes in a record of a transaction from the log.
    pub fn replay_staged(&mut self, producer: ProducerId, record: Record) {
        self.stage(producer, record, 0);
    }

    /// Takes in a marker.
    pub fn replay_marker(&mut self, producer: ProducerId, mut decision: Decision) {
        if is_selected(Mutant::AbortedOffsetsCount) {
            decision = Decision::Commit;
        }
        for ((group, topic, partition), value) in self.around.staged.end(producer, decision) {
            self.written_group(group, value.committed_ms)
                .offsets
                .insert((topic, partition), value);
        }
    }

    /// Everything is read, and the leader begins to serve: members have a whole session to come back (G-24). Nothing
    /// expires at once either, for no record tells of those who were just joining.
    pub fn begin(&mut self, at: Stamp) {
        let mut out = Vec::new();
        let mut work = self.around.work(&mut out, at);
        for group in self.groups.values() {
            for member in group.members.keys() {
                group.heard(&mut work, member);
            }
        }
        expiry::look_later(&mut work);
    }

    /// An offset with an end of its own is written without the id of its topic (G-48). It gets that of the topic which has
    /// the name, or one that no topic has, so that it goes with its topic like any other (G-56).
    pub(crate) fn identify_topics(&mut self, image: &Image) {
        for ((name, _), value) in self.groups.values_mut().flat_map(|group| &mut group.offsets) {
            value.topic.get_or_insert_with(|| {
                let named = image.topic_by_name(name.as_str());
                named.map_or(TopicId(Uuid::ZERO), |topic| topic.id)
            });
        }
    }

    /// A write of this shard is committed.
    pub(super) fn all_committed(&mut self, records: Vec<Record>, part: Option<Transactional>, at: Stamp) {
        match part {
            None => records.into_iter().for_each(|record| self.committed(record, at)),
            Some(Transactional::Offsets(staging)) => {
                for record in records {
                    self.stage(staging.producer.id, record, at.wall_ms);
                }
            }
            Some(Transactional::Marker(marker)) => self.replay_marker(marker.producer.id, marker.decision),
        }
    }

    /// What a record says of membership is known already.
    fn committed(&mut self, record: Record, at: Stamp) {
        match record {
            Record::Offset { .. } => self.replay_offset(record, at.wall_ms),
            Record::Group {
                group,
                value: Some(_),
            } => {
                if let Some(held) = self.groups.get_mut(&group) {
                    held.is_written = true;
                }
            }
            Record::Group { group, value: None } => {
                let Some(held) = self.groups.get_mut(&group) else {
                    return;
                };
                // Somebody may have joined since, or come with offsets.
                held.is_written = !held.offsets.is_empty() || self.around.staged.of(&group).next().is_some();
                if held.state == State::Empty && !held.is_written {
                    self.groups.remove(&group);
                }
            }
        }
    }

    fn replay_offset(&mut self, record: Record, wall_ms: i64) {
        match offset_of(record) {
            Some((key, Some(value))) => {
                self.around.staged.outdate(&key);
                self.written_group(key.0, wall_ms)
                    .offsets
                    .insert((key.1, key.2), value);
            }
            Some((key, None)) => {
                self.around.staged.forget(&key);
                if let Some(held) = self.groups.get_mut(&key.0) {
                    held.offsets.remove(&(key.1, key.2));
                }
            }
            None => {}
        }
    }

    fn stage(&mut self, producer: ProducerId, record: Record, wall_ms: i64) {
        if let Some((key, Some(value))) = offset_of(record) {
            self.written_group(key.0.clone(), wall_ms);
            self.around.staged.stage(producer, key, value);
        }
    }

    /// A group of which something is in the log; a simple one if that is all.
    fn written_group(&mut self, group: GroupId, wall_ms: i64) -> &mut Group {
        let held = self.groups.entry(group.clone());
        let held = held.or_insert_with(|| Group::new(group, wall_ms));
        held.is_written = true;
        held
    }
}

fn offset_of(record: Record) -> Option<(Key, Option<OffsetValue>)> {
    match record {
        Record::Offset {
            group,
            topic,
            partition,
            value,
        } => Some(((group, topic, partition), value)),
        Record::Group { .. } => None,
    }
}

fn restored(
    id: GroupId,
    value: GroupValue,
    offsets: BTreeMap<(super::TopicName, i32), OffsetValue>,
) -> Group {
    let mut group = Group::new(id, value.since_ms.unwrap_or(0));
    group.state = if value.members.is_empty() {
        State::Empty
    } else {
        State::Stable
    };
    let protocol = value.protocol.clone().unwrap_or_default();
    for member in value.members {
        if let Some(instance) = &member.instance {
            group.instances.insert(instance.clone(), member.member.clone());
        }
        group
            .members
            .insert(member.member.clone(), restored_member(member, &protocol));
    }
    group.protocol_type = value.protocol_type;
    group.protocol = value.protocol;
    group.generation = value.generation;
    let is_here = |leader: &MemberId| group.members.contains_key(leader);
    group.leader = value
        .leader
        .filter(is_here)
        .or_else(|| group.members.keys().next().cloned());
    group.is_written = true;
    group.offsets = offsets;
    group
}

fn restored_member(value: MemberValue, protocol: &str) -> Member {
    Member {
        id: value.member,
        instance: value.instance,
        client: Client {
            id: value.client_id,
            host: value.client_host,
        },
        session_timeout_ms: value.session_timeout_ms,
        rebalance_timeout_ms: value.rebalance_timeout_ms,
        // Only the words for the protocol that was agreed on are written.
        protocols: vec![Protocol {
            name: protocol.to_owned(),
            metadata: value.subscription,
        }],
        assignment: value.assignment,
        joining: None,
        syncing: None,
        is_new: false,
    }
}

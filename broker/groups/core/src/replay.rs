//! Applies records to groups: when a new leader loads the log, and when a write is committed.

use std::collections::BTreeSet;

use ids::{ProducerId, TopicId, Uuid};
use metadata::image::Image;
use transactions_core::TxnResult;

use super::any_group::{Group, Membership};
use super::classic::ClassicGroup;
use super::consumer::LoadedGroup;
use super::context::{Effect, TxnWrite};
use super::expiry;
use super::record::{GroupValue, MemberValue, OffsetValue, Record};
use super::request::{ClientInfo, Protocol};
use super::shard::Shard;
use super::share::LoadedShareGroup;
use super::streams::LoadedStreamsGroup;
use super::types::{GroupId, MemberId, Now, OffsetKey};
use crate::classic_member::ClassicGroupMember;
use crate::classic_state::GroupState;
use crate::mutants::{Mutant, is_selected};

impl Shard {
    /// Replays a record while the shard loads. Records come in log order. Compaction keeps only the last record of each
    /// key, so no record may depend on another: a group record may appear anywhere among its offset records.
    pub fn replay(&mut self, record: Record) {
        match record {
            Record::Offset { .. } if is_selected(Mutant::OffsetsNotLoaded) => {}
            Record::Offset { .. } => self.replay_offset(record, 0),
            Record::Group { group, value: None } => {
                self.loading.classic.remove(&group);
                if let Some(current) = self.groups.get_mut(&group) {
                    current.membership = Group::new(group.clone(), 0).membership;
                }
                self.on_group_deleted(&group);
            }
            Record::Group {
                group,
                value: Some(value),
            } => {
                self.loading.classic.insert(group.clone());
                let classic = Box::new(group_from_record(group.clone(), value));
                self.get_or_create_persisted_group(group, 0).membership = Membership::Classic(classic);
            }
            Record::Consumer { group, record } => {
                let loaded = self.loading.consumer.entry(group.clone()).or_default();
                loaded.replay(record);
                if *loaded == LoadedGroup::default() {
                    self.loading.consumer.remove(&group);
                }
            }
            Record::Share { group, record } => {
                let loaded = self.loading.share.entry(group.clone()).or_default();
                loaded.replay(record);
                if *loaded == LoadedShareGroup::default() {
                    self.loading.share.remove(&group);
                }
            }
            Record::Streams { group, record } => {
                let loaded = self.loading.streams.entry(group.clone()).or_default();
                loaded.replay(record);
                if *loaded == LoadedStreamsGroup::default() {
                    self.loading.streams.remove(&group);
                }
            }
        }
    }

    /// Replays a transactional offset record.
    pub fn replay_txn_offset(&mut self, producer: ProducerId, record: Record) {
        self.add_txn_offset(producer, record, 0);
    }

    /// Replays a transaction marker.
    pub fn replay_marker(&mut self, producer: ProducerId, mut txn_result: TxnResult) {
        if is_selected(Mutant::AbortedOffsetsCount) {
            txn_result = TxnResult::Commit;
        }
        for ((group, topic, partition), value) in self.services.txn_offsets.complete(producer, txn_result) {
            self.get_or_create_persisted_group(group, value.commit_timestamp_ms)
                .offsets
                .insert((topic, partition), value);
        }
    }

    /// Finishes loading. Members get a full session timeout to reconnect (G-24). Offsets do not expire immediately
    /// either, because members that were joining left no record.
    #[must_use]
    pub fn on_loaded(&mut self, at: Now) -> Vec<Effect> {
        let mut out = Vec::new();
        let mut ctx = self.services.context(&mut out, at);
        for classic in self.groups.values_mut().filter_map(Group::classic) {
            for member in classic.members.keys() {
                classic.reschedule_heartbeat(&mut ctx, member);
            }
        }
        let loading = std::mem::take(&mut self.loading);
        for (id, mut loaded) in loading.consumer {
            // The classic record decides the type of a group whose migration was interrupted.
            if !loading.classic.contains(&id)
                && let Some(mut consumer) = loaded.take_group(&mut ctx, &id)
            {
                // The log may end among the records of the last leave, and no heartbeat would complete them.
                if consumer.is_empty() {
                    consumer.advance(&mut ctx);
                    ctx.enqueue(&id, consumer.take_changes());
                }
                let group = self
                    .groups
                    .entry(id.clone())
                    .or_insert_with(|| Group::new(id.clone(), at.wall_ms));
                group.membership = Membership::Consumer(Box::new(consumer));
                group.is_persisted = true;
            }
            ctx.enqueue(&id, loaded.into_tombstones(&id));
        }
        expiry::schedule_expiration(&mut ctx);
        for (id, mut loaded) in loading.share {
            let is_taken = self.is_taken(&loading.classic, &id);
            let mut ctx = self.services.context(&mut out, at);
            let share = if is_taken {
                None
            } else {
                loaded.take_group(&mut ctx, &id)
            };
            ctx.enqueue(&id, loaded.into_tombstones(&id));
            if let Some(share) = share {
                self.get_or_create_persisted_group(id.clone(), at.wall_ms)
                    .membership = Membership::Share(Box::new(share));
                self.update_share_group(&mut out, at, &id, |_, _| ());
            }
        }
        for (id, mut loaded) in loading.streams {
            let is_taken = self.is_taken(&loading.classic, &id);
            let mut ctx = self.services.context(&mut out, at);
            let streams = if is_taken {
                None
            } else {
                loaded.take_group(&mut ctx, &id)
            };
            ctx.enqueue(&id, loaded.into_tombstones(&id));
            if let Some(streams) = streams {
                self.get_or_create_persisted_group(id.clone(), at.wall_ms)
                    .membership = Membership::Streams(Box::new(streams));
                self.update_streams_group(&mut out, at, &id, |_, _| ());
            }
        }
        out
    }

    /// Returns true if a group of another type was loaded under this ID. A migration may have been interrupted, or an
    /// older release, which skips the records of newer types, may have reused the ID.
    fn is_taken(&self, classic: &BTreeSet<GroupId>, id: &GroupId) -> bool {
        let is_modern = |group: &Group| !matches!(group.membership, Membership::Classic(_));
        classic.contains(id) || self.groups.get(id).is_some_and(is_modern)
    }

    /// Fills in missing topic IDs. An offset with an explicit expiry time is stored without one (G-48). It gets the ID
    /// of the current topic of that name, or an ID that no topic has, so that it is deleted with its topic like any
    /// other offset (G-56).
    pub fn resolve_topic_ids(&mut self, image: &Image) {
        for ((name, _), value) in self.groups.values_mut().flat_map(|group| &mut group.offsets) {
            value.topic.get_or_insert_with(|| {
                let named = image.topic_by_name(name.as_str());
                named.map_or(TopicId(Uuid::ZERO), |topic| topic.id)
            });
        }
    }

    /// Applies a committed write of this shard.
    pub(super) fn apply_committed_write(
        &mut self,
        records: Vec<Record>,
        txn_write: Option<TxnWrite>,
        at: Now,
    ) {
        match txn_write {
            None => records
                .into_iter()
                .for_each(|record| self.apply_committed(record, at)),
            Some(TxnWrite::Offsets(txn_commit)) => {
                for record in records {
                    self.add_txn_offset(txn_commit.producer.id, record, at.wall_ms);
                }
            }
            Some(TxnWrite::Marker(marker)) => self.replay_marker(marker.producer.id, marker.txn_result),
        }
    }

    /// Applies a committed record. Its membership changes are already in memory.
    fn apply_committed(&mut self, record: Record, at: Now) {
        match record {
            Record::Offset { .. } => self.replay_offset(record, at.wall_ms),
            // The group may have been dropped when this write timed out, but its record must be deleted one day.
            Record::Group {
                group,
                value: Some(_),
            } => {
                self.get_or_create_persisted_group(group, at.wall_ms);
            }
            _ if record.is_group_epoch() => {
                if let Some(current) = self.groups.get_mut(record.group()) {
                    current.is_persisted = true;
                }
            }
            Record::Group { group, value: None } => self.on_group_deleted(&group),
            Record::Consumer { .. } | Record::Share { .. } | Record::Streams { .. } => {}
        }
    }

    /// Applies the tombstone of a classic group. A member may have joined since, or offsets may have been committed.
    fn on_group_deleted(&mut self, id: &GroupId) {
        // The upgrade to a consumer group writes this tombstone too.
        let Some(group) = self
            .groups
            .get_mut(id)
            .filter(|group| matches!(group.membership, Membership::Classic(_)))
        else {
            return;
        };
        group.is_persisted =
            !group.offsets.is_empty() || self.services.txn_offsets.keys_for_group(id).next().is_some();
        if group.is_empty() && !group.is_persisted {
            self.groups.remove(id);
        }
    }

    fn replay_offset(&mut self, record: Record, wall_ms: i64) {
        match into_offset_entry(record) {
            Some((key, Some(value))) => {
                self.services.txn_offsets.supersede(&key);
                self.get_or_create_persisted_group(key.0, wall_ms)
                    .offsets
                    .insert((key.1, key.2), value);
            }
            Some((key, None)) => {
                self.services.txn_offsets.remove(&key);
                if let Some(current) = self.groups.get_mut(&key.0) {
                    current.offsets.remove(&(key.1, key.2));
                }
            }
            None => {}
        }
    }

    fn add_txn_offset(&mut self, producer: ProducerId, record: Record, wall_ms: i64) {
        if let Some((key, Some(value))) = into_offset_entry(record) {
            self.get_or_create_persisted_group(key.0.clone(), wall_ms);
            self.services.txn_offsets.insert(producer, key, value);
        }
    }

    /// Returns a group that has a record in the log, creating a simple (offsets-only) group if needed.
    fn get_or_create_persisted_group(&mut self, group: GroupId, wall_ms: i64) -> &mut Group {
        let current = self.groups.entry(group.clone());
        let current = current.or_insert_with(|| Group::new(group, wall_ms));
        current.is_persisted = true;
        current
    }
}

fn into_offset_entry(record: Record) -> Option<(OffsetKey, Option<OffsetValue>)> {
    match record {
        Record::Offset {
            group,
            topic,
            partition,
            value,
        } => Some(((group, topic, partition), value)),
        Record::Group { .. } | Record::Consumer { .. } | Record::Share { .. } | Record::Streams { .. } => {
            None
        }
    }
}

fn group_from_record(id: GroupId, value: GroupValue) -> ClassicGroup {
    let mut group = ClassicGroup::new(id, value.state_timestamp_ms.unwrap_or(0));
    group.state = if value.members.is_empty() {
        GroupState::Empty
    } else {
        GroupState::Stable
    };
    let protocol = value.protocol.clone().unwrap_or_default();
    for member in value.members {
        if let Some(instance) = &member.instance {
            group
                .static_members
                .insert(instance.clone(), member.member.clone());
        }
        group
            .members
            .insert(member.member.clone(), member_from_record(member, &protocol));
    }
    group.protocol_type = value.protocol_type;
    group.protocol = value.protocol;
    group.generation = value.generation;
    let is_member = |leader: &MemberId| group.members.contains_key(leader);
    group.leader = value
        .leader
        .filter(is_member)
        .or_else(|| group.members.keys().next().cloned());
    group
}

fn member_from_record(value: MemberValue, protocol: &str) -> ClassicGroupMember {
    ClassicGroupMember {
        id: value.member,
        instance: value.instance,
        client: ClientInfo {
            id: value.client_id,
            host: value.client_host,
        },
        session_timeout_ms: value.session_timeout_ms,
        rebalance_timeout_ms: value.rebalance_timeout_ms,
        // The record stores metadata only for the selected protocol.
        protocols: vec![Protocol {
            name: protocol.to_owned(),
            metadata: value.subscription,
        }],
        assignment: value.assignment,
        awaiting_join: None,
        awaiting_sync: None,
        is_new: false,
    }
}

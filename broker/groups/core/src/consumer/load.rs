//! Rebuilds a consumer group from its records. Compaction keeps only the last record of each key, in any order, so the
//! group is put together only when the whole log has been read.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::group::{ConsumerGroup, Member};
use crate::consumer_record::{
    ConsumerRecord, CurrentAssignment, GroupEpoch, MemberMetadata, MemberState, ResolvedRegex, TargetEpoch,
};
use crate::context::GroupContext;
use crate::record::{Record, put};
use crate::types::{GroupId, MemberId, Partitions};

/// The last value of each record of one consumer group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoadedGroup {
    epoch: Option<GroupEpoch>,
    target: Option<TargetEpoch>,
    members: BTreeMap<MemberId, Box<MemberMetadata>>,
    targets: BTreeMap<MemberId, Arc<Partitions>>,
    currents: BTreeMap<MemberId, CurrentAssignment>,
    regexes: BTreeMap<String, ResolvedRegex>,
}

impl LoadedGroup {
    /// Applies the next record of the log.
    pub fn replay(&mut self, record: ConsumerRecord) {
        match record {
            ConsumerRecord::Metadata(value) => self.epoch = value,
            ConsumerRecord::TargetMetadata(value) => self.target = value,
            ConsumerRecord::Member(id, value) => put(&mut self.members, id, value),
            ConsumerRecord::Target(id, value) => put(&mut self.targets, id, value),
            ConsumerRecord::Current(id, value) => put(&mut self.currents, id, value),
            ConsumerRecord::Regex(regex, value) => put(&mut self.regexes, regex, value),
        }
    }

    /// Takes out the group, if its epoch record exists. Members get a full session timeout and rebalance timeout.
    pub fn take_group(&mut self, ctx: &mut GroupContext<'_>, id: &GroupId) -> Option<ConsumerGroup> {
        let epoch = self.epoch.take()?;
        let mut group = ConsumerGroup::new(ctx, id.clone());
        group.epoch = epoch;
        // Members take the target epoch, and a client cannot send heartbeats in epoch 0.
        group.target = self.target.take().unwrap_or(group.target);
        group.resolved_regexes = std::mem::take(&mut self.regexes);
        for (id, metadata) in std::mem::take(&mut self.members) {
            let member = Member {
                metadata: *metadata,
                current: self.currents.remove(&id).unwrap_or_default(),
                target: self.targets.remove(&id).unwrap_or_default(),
                revoking_since: None,
            };
            let is_revoking = member.current.state == MemberState::UnrevokedPartitions;
            group.insert_member(&id, member);
            group.renew_session(ctx, &id);
            if is_revoking {
                group.start_revocation(ctx, &id);
            }
        }
        group.changes.clear();
        group.assert_invariants();
        Some(group)
    }

    /// Returns tombstones for the records that are left. An interrupted migration or deletion leaves such records.
    pub fn into_tombstones(self, group: &GroupId) -> Vec<Record> {
        let tombstones = (self.epoch.map(|_| ConsumerRecord::Metadata(None)).into_iter())
            .chain(self.target.map(|_| ConsumerRecord::TargetMetadata(None)))
            .chain(
                self.currents
                    .into_keys()
                    .map(|id| ConsumerRecord::Current(id, None)),
            )
            .chain(
                self.targets
                    .into_keys()
                    .map(|id| ConsumerRecord::Target(id, None)),
            )
            .chain(
                self.members
                    .into_keys()
                    .map(|id| ConsumerRecord::Member(id, None)),
            )
            .chain(
                self.regexes
                    .into_keys()
                    .map(|regex| ConsumerRecord::Regex(regex, None)),
            );
        tombstones
            .map(|record| Record::Consumer {
                group: group.clone(),
                record,
            })
            .collect()
    }
}

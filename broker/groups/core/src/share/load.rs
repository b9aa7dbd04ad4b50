//! Rebuilds a share group from its records. Compaction keeps only the last record of each key, in any order, so the group
//! is put together only when the whole log has been read.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::group::{Member, ShareGroup};
use crate::consumer_record::{GroupEpoch, TargetEpoch};
use crate::context::GroupContext;
use crate::record::{Record, put};
use crate::share_record::{ShareAssignment, ShareMemberMetadata, ShareRecord, StatePartitions};
use crate::types::{GroupId, MemberId, Partitions};

/// The last value of each record of one share group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoadedShareGroup {
    epoch: Option<GroupEpoch>,
    target: Option<TargetEpoch>,
    state: Option<StatePartitions>,
    members: BTreeMap<MemberId, ShareMemberMetadata>,
    targets: BTreeMap<MemberId, Arc<Partitions>>,
    currents: BTreeMap<MemberId, ShareAssignment>,
}

impl LoadedShareGroup {
    /// Applies the next record of the log.
    pub fn replay(&mut self, record: ShareRecord) {
        match record {
            ShareRecord::Metadata(value) => self.epoch = value,
            ShareRecord::TargetMetadata(value) => self.target = value,
            ShareRecord::StatePartitions(value) => self.state = value,
            ShareRecord::Member(id, value) => put(&mut self.members, id, value),
            ShareRecord::Target(id, value) => put(&mut self.targets, id, value),
            ShareRecord::Current(id, value) => put(&mut self.currents, id, value),
        }
    }

    /// Takes out the group, if its epoch record exists. Members get a full session timeout.
    pub fn take_group(&mut self, ctx: &mut GroupContext<'_>, id: &GroupId) -> Option<ShareGroup> {
        let epoch = self.epoch.take()?;
        let mut group = ShareGroup::new(ctx, id.clone());
        group.changes.clear();
        group.epoch = epoch;
        group.target = self.target.take().unwrap_or(group.target);
        group.state = self.state.take().unwrap_or_default();
        group.track_first_partitions(&Default::default());
        for (id, metadata) in std::mem::take(&mut self.members) {
            group.renew_session(ctx, &id);
            let member = Member {
                metadata,
                current: self.currents.remove(&id).unwrap_or_default(),
                target: self.targets.remove(&id).unwrap_or_default(),
            };
            group.members.insert(id, member);
        }
        Some(group)
    }

    /// Returns tombstones for the records that are left.
    pub fn into_tombstones(self, group: &GroupId) -> Vec<Record> {
        let tombstones = (self.epoch.map(|_| ShareRecord::Metadata(None)).into_iter())
            .chain(self.target.map(|_| ShareRecord::TargetMetadata(None)))
            .chain(self.state.map(|_| ShareRecord::StatePartitions(None)))
            .chain(self.currents.into_keys().map(|id| ShareRecord::Current(id, None)))
            .chain(self.targets.into_keys().map(|id| ShareRecord::Target(id, None)))
            .chain(self.members.into_keys().map(|id| ShareRecord::Member(id, None)));
        let of_group = |record| Record::Share {
            group: group.clone(),
            record,
        };
        tombstones.map(of_group).collect()
    }
}

//! Rebuilds a streams group from its records. Compaction keeps only the last record of each key, in any order, so the
//! group is put together only when the whole log has been read.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::group::StreamsGroup;
use super::member::Member;
use crate::consumer_record::TargetEpoch;
use crate::context::GroupContext;
use crate::record::{Record, put};
use crate::streams_record::{StreamsAssignment, StreamsGroupEpoch, StreamsMemberMetadata, StreamsRecord};
use crate::tasks::Tasks;
use crate::topology::Topology;
use crate::types::{GroupId, MemberId};

/// The last value of each record of one streams group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoadedStreamsGroup {
    epoch: Option<StreamsGroupEpoch>,
    topology: Option<Arc<Topology>>,
    target: Option<TargetEpoch>,
    members: BTreeMap<MemberId, Box<StreamsMemberMetadata>>,
    targets: BTreeMap<MemberId, Arc<Tasks>>,
    currents: BTreeMap<MemberId, StreamsAssignment>,
}

impl LoadedStreamsGroup {
    /// Applies the next record of the log.
    pub fn replay(&mut self, record: StreamsRecord) {
        match record {
            StreamsRecord::Metadata(value) => self.epoch = value,
            StreamsRecord::Topology(value) => self.topology = value,
            StreamsRecord::TargetMetadata(value) => self.target = value,
            StreamsRecord::Member(id, value) => put(&mut self.members, id, value),
            StreamsRecord::Target(id, value) => put(&mut self.targets, id, value),
            StreamsRecord::Current(id, value) => put(&mut self.currents, id, value),
        }
    }

    /// Takes out the group, if its epoch record exists. Members get a full session timeout and rebalance timeout.
    pub fn take_group(&mut self, ctx: &mut GroupContext<'_>, id: &GroupId) -> Option<StreamsGroup> {
        let epoch = self.epoch.take()?;
        let mut group = StreamsGroup::new(ctx, id.clone(), None);
        group.epoch = epoch;
        group.topology = self.topology.take();
        group.target = self.target.take().unwrap_or(group.target);
        // Members whose topology the log rejected have never got a response.
        while group.topology.is_some()
            && let Some((id, metadata)) = self.members.pop_first()
        {
            let member = Member {
                metadata: *metadata,
                current: self.currents.remove(&id).unwrap_or_default(),
                target: self.targets.remove(&id).unwrap_or_default(),
                ..Member::default()
            };
            group.insert_member(ctx, &id, member);
            group.renew_session(ctx, &id);
            group.reset_rebalance_timeout(ctx, &id);
        }
        group.changes.clear();
        group.assert_invariants();
        Some(group)
    }

    /// Returns tombstones for the records that are left. An interrupted migration or deletion leaves such records.
    pub fn into_tombstones(self, group: &GroupId) -> Vec<Record> {
        let of_group = [
            self.epoch.map(|_| StreamsRecord::Metadata(None)),
            self.target.map(|_| StreamsRecord::TargetMetadata(None)),
            self.topology.map(|_| StreamsRecord::Topology(None)),
        ];
        let tombstones = (of_group.into_iter().flatten())
            .chain(
                self.currents
                    .into_keys()
                    .map(|id| StreamsRecord::Current(id, None)),
            )
            .chain(self.targets.into_keys().map(|id| StreamsRecord::Target(id, None)))
            .chain(self.members.into_keys().map(|id| StreamsRecord::Member(id, None)));
        tombstones
            .map(|record| Record::Streams {
                group: group.clone(),
                record,
            })
            .collect()
    }
}

//! A streams group and its members. Every change of a member goes through this module, which keeps the indexes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use ids::{MetadataOffset, Moment};

use super::member::Member;
use crate::consumer_record::TargetEpoch;
use crate::context::{GroupContext, Timer};
use crate::group_event::{Departure, EventKind, GroupEvent};
use crate::record::Record;
use crate::refusal::Refusal;
use crate::reply::GroupType;
use crate::settings::StreamsConfig;
use crate::streams_record::{StreamsAssignment, StreamsGroupEpoch, StreamsMemberMetadata, StreamsRecord};
use crate::streams_reply::EndpointPartitions;
use crate::tasks::TaskId;
use crate::topology::{Layout, Topology, TopologyProblem};
use crate::types::{Epoch, Generation, GroupId, InstanceId, MemberId, millis};

/// The epoch of a new group (G-33).
const FIRST_EPOCH: Epoch = Generation(1);

/// Whether the group has a description of its topology. It is not stored, because the members can send it again.
#[derive(Clone, Debug, Default)]
pub(super) enum DescriptionState {
    #[default]
    Missing,
    RequestedAt(Moment),
    Received(Bytes),
    TooLarge,
}

/// A group that uses the streams rebalance protocol.
#[derive(Clone, Debug)]
pub struct StreamsGroup {
    pub(super) id: GroupId,
    pub(super) epoch: StreamsGroupEpoch,
    pub(super) target: TargetEpoch,
    /// `None` only while the group has no members.
    pub(super) topology: Option<Arc<Topology>>,
    pub(super) layout: Result<Layout, Arc<TopologyProblem>>,
    pub(super) description: DescriptionState,
    pub(super) members: BTreeMap<MemberId, Member>,
    pub(super) instances: BTreeMap<InstanceId, MemberId>,
    /// The members that own each task, in any role.
    pub(super) owners: BTreeMap<TaskId, BTreeSet<MemberId>>,
    /// The partitions of the members' endpoints with their epoch, unless they have changed since they were computed.
    pub(super) endpoints: Option<(i32, Arc<[EndpointPartitions]>)>,
    pub(super) config: StreamsConfig,
    /// The end offset of the image from which `config` and `layout` were computed.
    pub(super) refreshed_at: Option<MetadataOffset>,
    /// True if the current event requires a new group epoch.
    pub(super) needs_rebalance: bool,
    /// No target assignment is computed before this time, which the group config with this name has set.
    pub(super) next_assignment: Option<(Moment, &'static str)>,
    /// The member that has requested a shutdown. The request ends when the last member leaves.
    pub(super) shutdown_requested_by: Option<MemberId>,
    /// The records of the current event.
    pub(super) changes: Vec<Record>,
}

impl StreamsGroup {
    /// Creates an empty group, with its records. `tombstone` deletes the classic group that it replaces.
    pub fn new(ctx: &GroupContext<'_>, id: GroupId, tombstone: Option<Record>) -> Self {
        let mut group = Self {
            config: ctx.settings.streams_group_config(ctx.image, &id),
            id,
            epoch: StreamsGroupEpoch {
                epoch: FIRST_EPOCH,
                ..StreamsGroupEpoch::default()
            },
            target: TargetEpoch {
                epoch: FIRST_EPOCH,
                timestamp_ms: ctx.at.wall_ms,
            },
            topology: None,
            layout: Ok(Layout::default()),
            description: DescriptionState::Missing,
            members: BTreeMap::new(),
            instances: BTreeMap::new(),
            owners: BTreeMap::new(),
            endpoints: None,
            refreshed_at: None,
            needs_rebalance: false,
            next_assignment: None,
            shutdown_requested_by: None,
            changes: Vec::new(),
        };
        group.record(StreamsRecord::Metadata(Some(group.epoch.clone())));
        group.record(StreamsRecord::TargetMetadata(Some(group.target)));
        group.changes.extend(tombstone);
        group
    }

    /// Returns the number of members.
    pub fn member_count(&self) -> usize {
        self.members.len()
    }

    /// Returns true if the group has no members.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Removes and returns the records of the current event.
    pub fn take_changes(&mut self) -> Vec<Record> {
        self.assert_invariants();
        std::mem::take(&mut self.changes)
    }

    /// Adds a record to those of the current event.
    pub(super) fn record(&mut self, record: StreamsRecord) {
        let group = self.id.clone();
        self.changes.push(Record::Streams { group, record });
    }

    /// Returns the member if its member ID and instance ID are valid (Z-4).
    pub(super) fn validate_member(
        &self,
        id: &MemberId,
        instance: Option<&InstanceId>,
    ) -> Result<&Member, Refusal> {
        match instance.map(|instance| self.instances.get(instance)) {
            Some(None) => Err(Refusal::UnknownMember),
            Some(Some(holder)) if holder != id => Err(Refusal::FencedInstance),
            _ => self.members.get(id).ok_or(Refusal::UnknownMember),
        }
    }

    /// Adds a member, with its records.
    pub(super) fn insert_member(&mut self, ctx: &GroupContext<'_>, id: &MemberId, mut member: Member) {
        let metadata = member.metadata.clone();
        let current = std::mem::take(&mut member.current);
        self.instances
            .extend(metadata.instance.clone().map(|instance| (instance, id.clone())));
        self.record(StreamsRecord::Member(id.clone(), Some(Box::new(metadata))));
        self.record(StreamsRecord::Target(
            id.clone(),
            Some(Arc::clone(&member.target)),
        ));
        self.members.insert(
            id.clone(),
            Member {
                changed_at: ctx.at.now,
                ..member
            },
        );
        self.set_current(id, current);
    }

    /// Changes what is known about a member.
    pub(super) fn set_metadata(&mut self, id: &MemberId, metadata: StreamsMemberMetadata) {
        let Some(member) = self
            .members
            .get_mut(id)
            .filter(|member| member.metadata != metadata)
        else {
            return;
        };
        if let Some(instance) = std::mem::replace(&mut member.metadata, metadata.clone()).instance {
            self.instances.remove(&instance);
        }
        self.instances
            .extend(metadata.instance.clone().map(|instance| (instance, id.clone())));
        self.endpoints = None;
        self.record(StreamsRecord::Member(id.clone(), Some(Box::new(metadata))));
    }

    /// Changes the tasks that a member owns.
    pub(super) fn set_current(&mut self, id: &MemberId, current: StreamsAssignment) {
        let Some(member) = self.members.get_mut(id) else {
            return;
        };
        let before = std::mem::replace(&mut member.current, current.clone());
        self.release(id, &before);
        for (task, _) in current.owned() {
            self.owners.entry(task.clone()).or_default().insert(id.clone());
        }
        self.record(StreamsRecord::Current(id.clone(), Some(current)));
    }

    fn release(&mut self, id: &MemberId, assignment: &StreamsAssignment) {
        self.endpoints = None;
        for (task, _) in assignment.owned() {
            if self
                .owners
                .get_mut(task)
                .is_some_and(|owners| owners.remove(id) && owners.is_empty())
            {
                self.owners.remove(task);
            }
        }
    }

    /// Removes a member with its timers and records, which releases its tasks.
    pub(super) fn take_member(&mut self, ctx: &mut GroupContext<'_>, id: &MemberId) -> Option<Member> {
        let member = self.members.remove(id)?;
        if let Some(instance) = &member.metadata.instance {
            self.instances.remove(instance);
        }
        self.release(id, &member.current);
        ctx.timers.cancel(&Timer::Session(self.id.clone(), id.clone()));
        ctx.timers.cancel(&Timer::Rebalance(self.id.clone(), id.clone()));
        self.record(StreamsRecord::Current(id.clone(), None));
        self.record(StreamsRecord::Target(id.clone(), None));
        self.record(StreamsRecord::Member(id.clone(), None));
        Some(member)
    }

    /// Removes a member, so that the others get its tasks.
    pub(super) fn remove_member(&mut self, ctx: &mut GroupContext<'_>, id: &MemberId) {
        if self.take_member(ctx, id).is_some() {
            self.needs_rebalance = true;
            if self.members.is_empty() {
                self.shutdown_requested_by = None;
            }
        }
    }

    /// Removes a member that sent no leave request.
    pub fn fence(&mut self, ctx: &mut GroupContext<'_>, id: &MemberId, departure: Departure<'_>) {
        if let Some(member) = self.members.get(id) {
            let departure = if member.current.epoch == Epoch::STATIC_LEAVE {
                Departure::NOT_RETURNED
            } else {
                departure
            };
            self.record_event(ctx, id, departure.kind, departure.reason);
            self.remove_member(ctx, id);
        }
        self.assert_invariants();
    }

    /// Adds an event about a member to the group's history.
    pub(super) fn record_event(
        &self,
        ctx: &mut GroupContext<'_>,
        id: &MemberId,
        kind: EventKind,
        reason: &str,
    ) {
        let Some(member) = self.members.get(id) else {
            return;
        };
        let mut event = GroupEvent::new(kind, member.metadata.client.clone(), reason);
        event.member = id.clone();
        event.instance.clone_from(&member.metadata.instance);
        event.timeout = Some(match kind {
            EventKind::SessionTimeout => self.config.timing.session_timeout,
            _ => millis(member.metadata.rebalance_timeout_ms),
        });
        ctx.record_event(&self.id, GroupType::Streams, event);
    }

    /// Forgets a topology that the log has rejected, and removes the members that joined with it.
    pub fn discard_topology(&mut self, ctx: &mut GroupContext<'_>) {
        while let Some(id) = self.members.keys().next().cloned() {
            self.fence(
                ctx,
                &id,
                Departure::removed("its topology exceeds max.message.bytes of __consumer_offsets"),
            );
        }
        self.topology = None;
        self.description = DescriptionState::Missing;
        self.assert_invariants();
    }

    /// Adds tombstones for all records of a group without members.
    pub fn dissolve(&mut self) {
        self.record(StreamsRecord::Metadata(None));
        self.record(StreamsRecord::TargetMetadata(None));
        self.record(StreamsRecord::Topology(None));
        self.assert_invariants();
    }

    /// Restarts a member's session timer.
    pub(super) fn renew_session(&self, ctx: &mut GroupContext<'_>, id: &MemberId) {
        if self.members.contains_key(id) {
            let deadline = ctx.at.now.after(self.config.timing.session_timeout);
            ctx.timers
                .set(Timer::Session(self.id.clone(), id.clone()), deadline);
        }
    }

    /// Gives a member its full rebalance timeout if it has tasks to revoke, and else stops the timer.
    pub(super) fn reset_rebalance_timeout(&self, ctx: &mut GroupContext<'_>, id: &MemberId) {
        let timer = Timer::Rebalance(self.id.clone(), id.clone());
        match self
            .members
            .get(id)
            .filter(|member| !member.current.pending_revocation.is_empty())
        {
            Some(member) => ctx.timers.set(
                timer,
                ctx.at.now.after(millis(member.metadata.rebalance_timeout_ms)),
            ),
            None => ctx.timers.cancel(&timer),
        }
    }

    pub(super) fn assert_invariants(&self) {
        assert!(
            self.instances.len() <= self.members.len(),
            "every instance ID belongs to a member"
        );
        assert!(
            self.owners.is_empty() || !self.is_empty(),
            "only members own tasks"
        );
    }
}

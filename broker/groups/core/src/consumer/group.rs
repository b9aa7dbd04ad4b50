//! A consumer group and its members. Every change of a member goes through this module, which keeps the indexes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ids::{MetadataOffset, Moment};

use crate::consumer_record::{
    ConsumerRecord, CurrentAssignment, GroupEpoch, MemberMetadata, MemberState, ResolvedRegex, TargetEpoch,
};
use crate::context::{GroupContext, Timer};
use crate::group_event::{Departure, EventKind, GroupEvent};
use crate::record::Record;
use crate::refusal::Refusal;
use crate::reply::GroupType;
use crate::settings::GroupConfig;
use crate::types::{Epoch, Generation, GroupId, InstanceId, MemberId, Partitions, TopicName, millis};

/// The epoch of a new group (G-33).
const FIRST_EPOCH: Epoch = Generation(1);

/// A member of a consumer group.
#[derive(Clone, Debug, Default)]
pub(super) struct Member {
    pub metadata: MemberMetadata,
    pub current: CurrentAssignment,
    pub target: Arc<Partitions>,
    /// When the member was instructed to revoke the partitions that are pending revocation.
    pub revoking_since: Option<Moment>,
}

impl Member {
    /// Returns true if the member has the target assignment of this epoch.
    pub fn is_reconciled_to(&self, epoch: Epoch) -> bool {
        self.current.state == MemberState::Stable && self.current.epoch == epoch
    }
}

/// How many members have each value.
pub(super) type Counts<T> = BTreeMap<T, usize>;

/// What the members' metadata adds up to.
#[derive(Clone, Debug, Default)]
pub(super) struct MemberIndex {
    pub instances: BTreeMap<InstanceId, MemberId>,
    pub topic_names: Counts<TopicName>,
    pub regexes: Counts<String>,
    pub assignors: Counts<String>,
    pub racks: Counts<String>,
    pub classic_protocols: Counts<String>,
    pub classic_members: usize,
}

/// A group that uses the consumer rebalance protocol.
#[derive(Clone, Debug)]
pub struct ConsumerGroup {
    pub(super) id: GroupId,
    pub(super) epoch: GroupEpoch,
    pub(super) target: TargetEpoch,
    pub(super) members: BTreeMap<MemberId, Member>,
    pub(super) index: MemberIndex,
    /// The partitions that are assigned to a member or pending its revocation. None has two owners.
    pub(super) owned: Partitions,
    pub(super) resolved_regexes: BTreeMap<String, ResolvedRegex>,
    /// When the shell last got a request to resolve regular expressions, and which ones.
    pub(super) regex_lookup: Option<(Moment, BTreeSet<String>)>,
    pub(super) config: GroupConfig,
    /// The end offset of the image from which `config` and the metadata hash were computed.
    pub(super) refreshed_at: Option<MetadataOffset>,
    /// True if the current event requires a new group epoch.
    pub(super) needs_rebalance: bool,
    /// The ID of the assignment job that the shell is running.
    pub(super) running_job: Option<u64>,
    /// When the last target assignment for a group with members was computed.
    pub(super) assigned_at: Option<Moment>,
    /// The member with the consumer protocol that the current event has removed, and its instance ID.
    pub(super) departed: Option<(MemberId, Option<InstanceId>)>,
    /// The records of the current event.
    pub(super) changes: Vec<Record>,
}

impl ConsumerGroup {
    /// Creates an empty group, with its records.
    pub fn new(ctx: &GroupContext<'_>, id: GroupId) -> Self {
        Self::at_epoch(ctx, id, FIRST_EPOCH)
    }

    /// Creates an empty group whose epoch is at least `epoch`, with its records.
    pub(super) fn at_epoch(ctx: &GroupContext<'_>, id: GroupId, epoch: Epoch) -> Self {
        let epoch = epoch.max(FIRST_EPOCH);
        let mut group = Self {
            config: ctx.settings.consumer_group_config(ctx.image, &id),
            id,
            epoch: GroupEpoch {
                epoch,
                metadata_hash: 0,
            },
            target: TargetEpoch {
                epoch,
                timestamp_ms: ctx.at.wall_ms,
            },
            members: BTreeMap::new(),
            index: MemberIndex::default(),
            owned: Partitions::new(),
            resolved_regexes: BTreeMap::new(),
            regex_lookup: None,
            refreshed_at: None,
            needs_rebalance: false,
            running_job: None,
            assigned_at: None,
            departed: None,
            changes: Vec::new(),
        };
        group.record(ConsumerRecord::Metadata(Some(group.epoch)));
        group.record(ConsumerRecord::TargetMetadata(Some(group.target)));
        group
    }

    /// Returns true if the group has no members.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Returns the number of members.
    pub fn member_count(&self) -> usize {
        self.members.len()
    }

    /// Returns the assignors that members ask for, each with its number of members.
    pub fn remote_assignors(&self) -> Vec<(String, usize)> {
        self.index.assignors.clone().into_iter().collect()
    }

    /// Returns the protocols that every classic member supports.
    pub fn shared_protocols(&self) -> impl Iterator<Item = &String> {
        let protocols = self.index.classic_protocols.iter();
        protocols
            .filter(|(_, count)| **count == self.index.classic_members)
            .map(|(name, _)| name)
    }

    /// Removes and returns the records of the current event.
    pub fn take_changes(&mut self) -> Vec<Record> {
        self.assert_invariants();
        std::mem::take(&mut self.changes)
    }

    /// Adds a record to those of the current event.
    pub(super) fn record(&mut self, record: ConsumerRecord) {
        let group = self.id.clone();
        self.changes.push(Record::Consumer { group, record });
    }

    /// Returns the member if its member ID and instance ID are valid (G-30, G-32).
    pub(super) fn validate_member(
        &self,
        id: &MemberId,
        instance: Option<&InstanceId>,
    ) -> Result<&Member, Refusal> {
        match instance.map(|instance| self.index.instances.get(instance)) {
            Some(None) => Err(Refusal::UnknownMember),
            Some(Some(holder)) if holder != id => Err(Refusal::FencedInstance),
            _ => self.members.get(id).ok_or(Refusal::UnknownMember),
        }
    }

    /// Adds a member, with its records.
    pub(super) fn insert_member(&mut self, id: &MemberId, member: Member) {
        self.index.add(id, &member.metadata);
        self.owned.extend(member.current.owned());
        self.record(ConsumerRecord::Member(
            id.clone(),
            Some(Box::new(member.metadata.clone())),
        ));
        self.record(ConsumerRecord::Target(
            id.clone(),
            Some(Arc::clone(&member.target)),
        ));
        self.record(ConsumerRecord::Current(id.clone(), Some(member.current.clone())));
        self.members.insert(id.clone(), member);
    }

    /// Changes what is known about a member. Returns the previous metadata if it was different.
    pub(super) fn set_metadata(&mut self, id: &MemberId, metadata: MemberMetadata) -> Option<MemberMetadata> {
        let member = self
            .members
            .get_mut(id)
            .filter(|member| member.metadata != metadata)?;
        let before = std::mem::replace(&mut member.metadata, metadata.clone());
        self.index.remove(&before);
        self.index.add(id, &metadata);
        self.record(ConsumerRecord::Member(id.clone(), Some(Box::new(metadata))));
        Some(before)
    }

    /// Changes the partitions that a member owns.
    pub(super) fn set_current(&mut self, id: &MemberId, current: CurrentAssignment) {
        let Some(member) = self.members.get_mut(id) else {
            return;
        };
        for partition in member.current.owned() {
            self.owned.remove(&partition);
        }
        self.owned.extend(current.owned());
        member.current = current.clone();
        self.record(ConsumerRecord::Current(id.clone(), Some(current)));
    }

    /// Removes a member with its timers and records, which releases its partitions.
    pub(super) fn take_member(&mut self, ctx: &mut GroupContext<'_>, id: &MemberId) -> Option<Member> {
        let member = self.members.remove(id)?;
        self.index.remove(&member.metadata);
        for partition in member.current.owned() {
            self.owned.remove(&partition);
        }
        ctx.timers.cancel(&Timer::Session(self.id.clone(), id.clone()));
        self.cancel_rebalance_timeout(ctx, id);
        if member.metadata.classic.is_none() {
            self.departed = Some((id.clone(), member.metadata.instance.clone()));
        }
        self.record(ConsumerRecord::Current(id.clone(), None));
        self.record(ConsumerRecord::Target(id.clone(), None));
        self.record(ConsumerRecord::Member(id.clone(), None));
        Some(member)
    }

    /// Removes a member, so that the others get its partitions (G-39).
    pub(super) fn remove_member(&mut self, ctx: &mut GroupContext<'_>, id: &MemberId) {
        self.needs_rebalance |= self.take_member(ctx, id).is_some();
    }

    /// Removes a member that sent no leave request (G-37).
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
            EventKind::SessionTimeout => self.session_timeout(member),
            _ => millis(member.metadata.rebalance_timeout_ms),
        });
        if kind == EventKind::Joined {
            event.topics = member.metadata.topic_names.iter().cloned().collect();
        }
        ctx.record_event(&self.id, GroupType::Consumer, event);
    }

    /// Returns the session timeout of a member.
    pub(super) fn session_timeout(&self, member: &Member) -> Duration {
        let classic = member.metadata.classic.as_ref();
        classic.map_or(self.config.session_timeout, |classic| {
            millis(classic.session_timeout_ms)
        })
    }

    /// Restarts a member's session timer.
    pub(super) fn renew_session(&self, ctx: &mut GroupContext<'_>, id: &MemberId) {
        if let Some(member) = self.members.get(id) {
            let deadline = ctx.at.now.after(self.session_timeout(member));
            ctx.timers
                .set(Timer::Session(self.id.clone(), id.clone()), deadline);
        }
    }

    /// Starts a member's rebalance timer, unless it is running.
    pub(super) fn start_rebalance_timeout(&self, ctx: &mut GroupContext<'_>, id: &MemberId) {
        let timer = Timer::Rebalance(self.id.clone(), id.clone());
        if let (Some(member), None) = (self.members.get(id), ctx.timers.deadline(&timer)) {
            let deadline = ctx.at.now.after(millis(member.metadata.rebalance_timeout_ms));
            ctx.timers.set(timer, deadline);
        }
    }

    /// Stops a member's rebalance timer.
    pub(super) fn cancel_rebalance_timeout(&self, ctx: &mut GroupContext<'_>, id: &MemberId) {
        ctx.timers.cancel(&Timer::Rebalance(self.id.clone(), id.clone()));
    }

    pub(super) fn assert_invariants(&self) {
        assert!(
            self.index.instances.len() <= self.members.len(),
            "every instance ID belongs to a member"
        );
        assert!(
            self.owned.is_empty() || !self.is_empty(),
            "only members own partitions"
        );
    }
}

impl MemberIndex {
    fn add(&mut self, id: &MemberId, metadata: &MemberMetadata) {
        self.instances
            .extend(metadata.instance.clone().map(|instance| (instance, id.clone())));
        self.count(metadata, 1);
    }

    fn remove(&mut self, metadata: &MemberMetadata) {
        if let Some(instance) = &metadata.instance {
            self.instances.remove(instance);
        }
        self.count(metadata, -1);
    }

    fn count(&mut self, metadata: &MemberMetadata, change: isize) {
        let protocols = metadata.classic.iter().flat_map(|classic| &classic.protocols);
        adjust(&mut self.topic_names, metadata.topic_names.iter(), change);
        adjust(&mut self.regexes, &metadata.regex, change);
        adjust(&mut self.assignors, &metadata.assignor, change);
        adjust(&mut self.racks, &metadata.rack, change);
        adjust(
            &mut self.classic_protocols,
            protocols.map(|protocol| &protocol.name),
            change,
        );
        if metadata.classic.is_some() {
            self.classic_members = self.classic_members.saturating_add_signed(change);
        }
    }
}

fn adjust<'a, T: Ord + Clone + 'a>(
    counts: &mut Counts<T>,
    values: impl IntoIterator<Item = &'a T>,
    change: isize,
) {
    for value in values {
        let count = counts.entry(value.clone()).or_default();
        *count = count.saturating_add_signed(change);
        if *count == 0 {
            counts.remove(value);
        }
    }
}

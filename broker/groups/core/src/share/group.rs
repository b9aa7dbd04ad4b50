//! A share group and its members.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ids::{MetadataOffset, Moment, Offset, PartitionId, TopicId};

use crate::consumer_record::{GroupEpoch, TargetEpoch};
use crate::context::{GroupContext, Timer};
use crate::group_event::{Departure, EventKind, GroupEvent};
use crate::record::Record;
use crate::reply::{GroupType, Reply};
use crate::settings::GroupConfig;
use crate::share_messages::{ShareGroupDescription, ShareMemberDescription, ShareStateJob};
use crate::share_record::{ShareAssignment, ShareMemberMetadata, ShareRecord, StatePartitions, flatten};
use crate::types::{Generation, GroupId, MemberId, Partitions, ReplyId};

/// A member of a share group.
#[derive(Clone, Debug, Default)]
pub(super) struct Member {
    pub metadata: ShareMemberMetadata,
    pub current: ShareAssignment,
    pub target: Arc<Partitions>,
}

/// An administrator's request that waits for the share coordinator.
#[derive(Clone, Debug)]
pub(super) enum Operation {
    /// Holds the partitions that have not been reset yet.
    AlterOffsets(BTreeMap<PartitionId, Offset>),
    /// Holds the topics that had offsets.
    DeleteOffsets(BTreeSet<TopicId>),
    DeleteGroup,
}

/// A group that uses the share protocol.
#[derive(Clone, Debug)]
pub struct ShareGroup {
    pub(super) id: GroupId,
    pub(super) epoch: GroupEpoch,
    pub(super) target: TargetEpoch,
    pub(super) members: BTreeMap<MemberId, Member>,
    pub(super) state: StatePartitions,
    /// The initializing partitions that existed when the group began their topic.
    pub(super) first_partitions: Partitions,
    pub(super) config: GroupConfig,
    /// The end offset of the image from which `config`, `state` and the metadata hash were computed.
    pub(super) refreshed_at: Option<MetadataOffset>,
    /// True if the current event requires a new group epoch.
    pub(super) needs_rebalance: bool,
    /// When the last target assignment with any partition was computed.
    pub(super) assigned_at: Option<Moment>,
    /// The heartbeats of joining members that wait for an assignment.
    pub(super) joins: Vec<(ReplyId, MemberId)>,
    /// While it is set, the group has no members.
    pub(super) operation: Option<(ReplyId, Operation)>,
    pub(super) running_job: Option<ShareStateJob>,
    /// The backoff after the last job, which is zero if the job succeeded.
    pub(super) job_backoff: Duration,
    /// The records of the current event.
    pub(super) changes: Vec<Record>,
    /// The replies of the current event, which wait for its records.
    pub(super) replies: Vec<(ReplyId, Reply)>,
}

impl ShareGroup {
    /// Creates an empty group, with its records.
    pub fn new(ctx: &GroupContext<'_>, id: GroupId) -> Self {
        let epoch = Generation(1);
        let mut group = Self {
            config: ctx.settings.share_group_config(ctx.image, &id),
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
            state: StatePartitions::default(),
            first_partitions: Partitions::new(),
            refreshed_at: None,
            needs_rebalance: false,
            assigned_at: None,
            joins: Vec::new(),
            operation: None,
            running_job: None,
            job_backoff: Duration::ZERO,
            changes: Vec::new(),
            replies: Vec::new(),
        };
        group.record(ShareRecord::Metadata(Some(group.epoch)));
        group.record(ShareRecord::TargetMetadata(Some(group.target)));
        group
    }

    /// Returns true if the group has no members.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// Returns Kafka's name for the group's state (G-5).
    pub fn state_name(&self) -> &'static str {
        if self.is_empty() { "Empty" } else { "Stable" }
    }

    /// Queues the records of the current event, and sends its replies once they are committed.
    pub fn flush(&mut self, ctx: &mut GroupContext<'_>) {
        ctx.enqueue(&self.id, std::mem::take(&mut self.changes));
        for (to, reply) in self.replies.drain(..) {
            ctx.reply_when_committed(&self.id, to, reply);
        }
    }

    /// Adds a record to those of the current event.
    pub(super) fn record(&mut self, record: ShareRecord) {
        let group = self.id.clone();
        self.changes.push(Record::Share { group, record });
    }

    /// Starts a new group epoch. Its record precedes the changes that cause it, so that a coordinator that loads only
    /// some of them still computes a new target.
    pub(super) fn bump_epoch(&mut self, ctx: &mut GroupContext<'_>, metadata_hash: i64) {
        let epoch = self.epoch.epoch.next();
        self.epoch = GroupEpoch { epoch, metadata_hash };
        self.changes.retain(|change| !change.is_group_epoch());
        self.record(ShareRecord::Metadata(Some(self.epoch)));
        self.changes.rotate_right(1);
        let event = GroupEvent::rebalanced(self.epoch.epoch, self.members.len());
        ctx.record_event(&self.id, GroupType::Share, event);
    }

    /// Removes a member with its timer and records.
    pub(super) fn remove_member(&mut self, ctx: &mut GroupContext<'_>, id: &MemberId) {
        self.members.remove(id);
        self.needs_rebalance = true;
        ctx.timers.cancel(&Timer::Session(self.id.clone(), id.clone()));
        self.record(ShareRecord::Current(id.clone(), None));
        self.record(ShareRecord::Target(id.clone(), None));
        self.record(ShareRecord::Member(id.clone(), None));
    }

    /// Removes a member that sent no leave request.
    pub fn fence(&mut self, ctx: &mut GroupContext<'_>, id: &MemberId, departure: Departure<'_>) {
        if self.members.contains_key(id) {
            self.record_event(ctx, id, departure.kind, departure.reason);
            self.remove_member(ctx, id);
        }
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
        if kind == EventKind::SessionTimeout {
            event.timeout = Some(self.config.session_timeout);
        }
        ctx.record_event(&self.id, GroupType::Share, event);
    }

    /// Restarts a member's session timer.
    pub(super) fn renew_session(&self, ctx: &mut GroupContext<'_>, id: &MemberId) {
        let deadline = ctx.at.now.after(self.config.session_timeout);
        ctx.timers
            .set(Timer::Session(self.id.clone(), id.clone()), deadline);
    }

    /// Describes the group.
    pub fn describe(&self) -> ShareGroupDescription {
        let describe_member = |(id, member): (&MemberId, &Member)| ShareMemberDescription {
            member: id.clone(),
            metadata: member.metadata.clone(),
            current: member.current.clone(),
        };
        ShareGroupDescription {
            state: self.state_name(),
            epoch: self.epoch.epoch,
            assignment_epoch: self.target.epoch,
            members: self.members.iter().map(describe_member).collect(),
            initialized: flatten(&self.state.initialized).collect(),
        }
    }
}

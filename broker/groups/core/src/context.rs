//! The events, effects and in-flight writes of a group shard, and the context in which a group handles an event.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use coordinator_shard::{BatchLimit, Timers, WriteOutcome};
use ids::{MetadataOffset, TopicId};
use metadata::image::Image;
use transactions_core::TxnMarker;

use super::assignor::{AssignmentJob, ComputedAssignment};
use super::record::Record;
use super::refusal::Refusal;
use super::reply::{GroupType, JoinGroupError, Reply};
use super::request::{OffsetFetch, Request, TxnCommit};
use super::settings::Settings;
use super::share_messages::{ShareStateJob, ShareStateResult};
use super::txn_offsets::PendingTxnOffsets;
use super::types::{Generation, GroupId, InstanceId, MemberId, Now, OffsetKey, ReplyId, WriteId};
use super::write_queue::WriteQueue;
use crate::classic_member::ClassicGroupMember;
use crate::group_event::GroupEvent;

/// An input to a group shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    Request(ReplyId, Request),
    /// A write completed or timed out.
    WriteCompleted(WriteId, WriteOutcome),
    TopicsDeleted(BTreeSet<TopicId>),
    /// The shell has run an [`Effect::Assign`].
    Assigned(ComputedAssignment),
    /// The shell has run an [`Effect::ChangeShareState`].
    ShareStateChanged(ShareStateResult),
    /// Timers may be due. Sent only when no earlier event is queued.
    Tick,
}

/// An action for the shell to execute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Append these records atomically and in write order, and report the outcome.
    Append {
        write: WriteId,
        records: Vec<Record>,
        /// Set if the write belongs to a transaction.
        transactional: Option<TxnWrite>,
    },
    Reply {
        to: ReplyId,
        reply: Reply,
    },
    /// Log that offsets have expired.
    Expired(ExpiredOffsets),
    /// Run the job off the coordinator's lane, and report its result.
    Assign(Box<AssignmentJob>),
    /// Send the job to the share coordinators, and report its result.
    ChangeShareState(ShareStateJob),
    Notice(GroupId, GroupNotice),
}

/// Something that happened to a group, for the log and the metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupNotice {
    /// The members of a group of this type have changed, or it has rebalanced.
    Event(GroupType, Box<GroupEvent>),
    /// This many offsets are being committed.
    OffsetsCommitted(usize),
    /// A group with members has changed to this type.
    Migrated(GroupType),
    /// The list of a share group's partitions does not fit into a batch, so the group assigns nothing new.
    StatePartitionsTooLarge,
}

/// The expired offsets of a group, for which tombstones are being written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpiredOffsets {
    pub group: GroupId,
    /// The number of expired offsets.
    pub offsets: usize,
    /// True if the group is deleted too.
    pub group_deleted: bool,
}

/// The role of a write in a producer's transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TxnWrite {
    /// The records are offsets committed in the transaction.
    Offsets(TxnCommit),
    /// The write has no records and ends the transaction.
    Marker(TxnMarker),
}

/// The timers of a group shard.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timer {
    /// The session timeout of a member or a pending member ID.
    Session(GroupId, MemberId),
    /// The end of the join phase, or of the wait of a share group's joins.
    Join(GroupId),
    /// The deadline for SyncGroup requests.
    Sync(GroupId),
    /// The deadline for a member to revoke partitions or tasks, or for a classic member of a consumer group to rejoin.
    Rebalance(GroupId, MemberId),
    /// The end of a group's assignment interval.
    Assignment(GroupId),
    /// The end of the backoff after a share group's job failed.
    ShareStateRetry(GroupId),
    /// The deadline of an administrator's request to a share group.
    ShareOperation(GroupId),
    /// The end of the backoff after a write from a group's [`WriteQueue`] failed.
    RetryWrite(GroupId),
    /// The deadline of the oldest request that waits for a group's [`WriteQueue`].
    QueueTimeout(GroupId),
    /// The periodic check for expired offsets and groups.
    Expiry,
}

/// The action to run when a write completes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum AfterWrite {
    #[default]
    Nothing,
    /// The operation continues up to this write, which carries the reply.
    ContinuesUntil(WriteId),
    /// The write creates a group.
    GroupCreated(GroupId),
    /// The write stores the leader's assignment.
    Assigned {
        group: GroupId,
        generation: Generation,
        assignments: Vec<(MemberId, Bytes)>,
    },
    /// The write stores a static member's new member ID.
    StaticMemberReplaced {
        group: GroupId,
        instance: InstanceId,
        old_member: Box<ClassicGroupMember>,
        new_member_id: MemberId,
        previous_leader: Option<MemberId>,
        skip_assignment: bool,
    },
}

/// An in-flight write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PendingWrite {
    pub id: WriteId,
    pub records: Vec<Record>,
    pub transactional: Option<TxnWrite>,
    pub status: WriteStatus,
    pub waiters: WriteWaiters,
    /// The group whose [`WriteQueue`] the records come from.
    pub queued_by: Option<GroupId>,
}

/// The progress of a write. A failed write is removed at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WriteStatus {
    InFlight,
    /// Nothing waits for the write any more, but it may still be committed.
    TimedOut,
    /// The write takes effect after the writes before it.
    Committed,
}

/// Everything that waits for a write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct WriteWaiters {
    pub after_write: AfterWrite,
    /// Replies to send once the write is committed.
    pub replies: Vec<(ReplyId, Reply)>,
    /// OffsetFetch requests to serve once the write completes, whatever its outcome.
    pub fetches: Vec<(ReplyId, OffsetFetch)>,
}

/// The in-flight writes, oldest first. They complete in this order, which is the log order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PendingWrites {
    pub queue: VecDeque<PendingWrite>,
    last_id: WriteId,
}

impl PendingWrites {
    fn enqueue(
        &mut self,
        records: Vec<Record>,
        transactional: Option<TxnWrite>,
        after_write: AfterWrite,
    ) -> WriteId {
        self.last_id.0 += 1;
        self.queue.push_back(PendingWrite {
            id: self.last_id,
            records,
            transactional,
            status: WriteStatus::InFlight,
            waiters: WriteWaiters {
                after_write,
                ..WriteWaiters::default()
            },
            queued_by: None,
        });
        self.last_id
    }

    /// Returns the ID of the last of the next `count` writes.
    pub fn id_after(&self, count: usize) -> WriteId {
        WriteId(self.last_id.0 + count as u64)
    }

    /// Returns true if a write in flight changes this offset.
    pub fn changes_offset(&self, key: &OffsetKey) -> bool {
        let mut records = self.queue.iter().flat_map(|write| &write.records);
        records.any(|record| {
            matches!(record, Record::Offset { group, topic, partition, .. } if (group, topic, partition) == (&key.0, &key.1, &key.2))
        })
    }

    /// Returns true if a write in flight stores the classic record of this group.
    pub fn stores_classic_group(&self, id: &GroupId) -> bool {
        let mut records = self.queue.iter().flat_map(|write| &write.records);
        records.any(|record| matches!(record, Record::Group { group, value: Some(_) } if group == id))
    }

    /// Returns the write with this ID.
    pub fn get(&mut self, id: WriteId) -> Option<&mut PendingWrite> {
        self.queue.iter_mut().find(|write| write.id == id)
    }
}

/// The state of a shard apart from its groups.
#[derive(Clone, Debug)]
pub(super) struct ShardServices {
    pub settings: Settings,
    pub batch_limit: BatchLimit,
    pub timers: Timers<Timer>,
    pub txn_offsets: PendingTxnOffsets,
    pub writes: PendingWrites,
    /// The groups that have queued records.
    pub write_queues: BTreeMap<GroupId, WriteQueue>,
    pub image: Arc<Image>,
    /// The end offset of the first image that had the current set of topics.
    pub topics_changed_at: MetadataOffset,
    /// The ID of the last job for the shell.
    pub last_job: u64,
}

impl ShardServices {
    /// Returns the context for handling one event.
    pub fn context<'a>(&'a mut self, out: &'a mut Vec<Effect>, at: Now) -> GroupContext<'a> {
        GroupContext {
            settings: &self.settings,
            batch_limit: self.batch_limit,
            timers: &mut self.timers,
            txn_offsets: &self.txn_offsets,
            writes: &mut self.writes,
            write_queues: &mut self.write_queues,
            image: &self.image,
            topics_changed_at: self.topics_changed_at,
            last_job: &mut self.last_job,
            effects: out,
            at,
            last_write: None,
        }
    }
}

/// The shard state that a group uses while it handles one event.
pub(super) struct GroupContext<'a> {
    pub settings: &'a Settings,
    pub batch_limit: BatchLimit,
    pub timers: &'a mut Timers<Timer>,
    pub txn_offsets: &'a PendingTxnOffsets,
    pub writes: &'a mut PendingWrites,
    pub write_queues: &'a mut BTreeMap<GroupId, WriteQueue>,
    pub image: &'a Arc<Image>,
    pub topics_changed_at: MetadataOffset,
    pub last_job: &'a mut u64,
    pub effects: &'a mut Vec<Effect>,
    pub at: Now,
    /// The last write made for this event.
    pub last_write: Option<WriteId>,
}

impl GroupContext<'_> {
    /// Sends a reply.
    pub fn reply(&mut self, to: ReplyId, reply: Reply) {
        self.effects.push(Effect::Reply { to, reply });
    }

    /// Reports an event of a group.
    pub fn notify(&mut self, group: &GroupId, notice: GroupNotice) {
        self.effects.push(Effect::Notice(group.clone(), notice));
    }

    /// Adds an event to a group's history.
    pub fn record_event(&mut self, group: &GroupId, group_type: GroupType, event: GroupEvent) {
        self.notify(group, GroupNotice::Event(group_type, Box::new(event)));
    }

    /// Returns the time until a timer is due, if it is set.
    pub fn time_left(&self, timer: &Timer) -> Option<Duration> {
        self.timers
            .deadline(timer)
            .map(|deadline| deadline.since(self.at.now))
    }

    /// Returns an error while the queued records of a group cannot be written.
    pub fn check_writable(&self, group: &GroupId) -> Result<(), Refusal> {
        let error = self.write_queues.get(group).and_then(|queue| queue.error);
        error.map_or(Ok(()), |error| Err(Refusal::WriteFailed(error)))
    }

    /// Rejects a JoinGroup request. `member` is the member ID in the response.
    pub fn reject_join(&mut self, to: ReplyId, reason: Refusal, member: MemberId) {
        self.reply(to, Reply::Join(Err(JoinGroupError { reason, member })));
    }

    /// Appends records outside a transaction.
    pub fn append(&mut self, records: Vec<Record>, after_write: AfterWrite) -> WriteId {
        self.append_in_txn(None, records, after_write)
    }

    /// Appends records, optionally as part of a transaction.
    pub fn append_in_txn(
        &mut self,
        transactional: Option<TxnWrite>,
        records: Vec<Record>,
        after_write: AfterWrite,
    ) -> WriteId {
        let write = self.writes.enqueue(records.clone(), transactional, after_write);
        self.effects.push(Effect::Append {
            write,
            records,
            transactional,
        });
        self.last_write = Some(write);
        write
    }

    /// Sends a reply once this event's writes are committed, or immediately if there are none.
    pub fn reply_when_written(&mut self, to: ReplyId, reply: Reply) {
        match self.last_write.and_then(|write| self.writes.get(write)) {
            Some(write) => write.waiters.replies.push((to, reply)),
            None => self.reply(to, reply),
        }
    }
}

//! What a group needs around it while it decides, and the writes that are under way.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use ids::TopicId;

use super::classic::ClassicGroupMember;
use super::record::Record;
use super::refusal::Refusal;
use super::reply::{JoinGroupError, Reply};
use super::request::{OffsetFetch, Request, TxnCommit};
use super::txn_offsets::PendingTxnOffsets;
use super::types::{Generation, GroupId, InstanceId, MemberId, Now, ReplyId, WriteId};
use crate::shard::{Timers, WriteOutcome};
use crate::transaction::TxnMarker;

/// What the shell configures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "GroupCoordinatorConfig")]
pub struct Settings {
    /// `group.initial.rebalance.delay.ms`
    pub initial_rebalance_delay: Duration,
    /// `group.min.session.timeout.ms`
    pub session_timeout_ms_min: i32,
    /// `group.max.session.timeout.ms`
    pub session_timeout_ms_max: i32,
    /// `group.max.size`
    pub members_max: usize,
    /// `offset.metadata.max.bytes`, which counts UTF-16 units (G-47).
    pub offset_metadata_units_max: usize,
    /// `offsets.retention.minutes`
    pub offsets_retention: Duration,
    /// `offsets.retention.check.interval.ms`; longer than nothing.
    pub expiry_interval: Duration,
}

/// Something that happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A client asks.
    Request(ReplyId, Request),
    /// A write ended, or nobody can wait for it any longer.
    WriteCompleted(WriteId, WriteOutcome),
    /// These topics are no more.
    TopicsDeleted(BTreeSet<TopicId>),
    /// Time has passed, and nothing that came before waits.
    Tick,
}

/// What must be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Append these together, in the order of the writes, and say what became of it.
    Append {
        /// Its name.
        write: WriteId,
        /// What to append.
        records: Vec<Record>,
        /// In whose transaction.
        transactional: Option<TxnWrite>,
    },
    /// Answer.
    Reply { to: ReplyId, reply: Reply },
    /// Tell the operator.
    Expired(ExpiredOffsets),
}

/// What of a group has had its time, and is being written away.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpiredOffsets {
    pub group: GroupId,
    /// How many offsets.
    pub offsets: usize,
    /// The group itself goes too.
    pub group_deleted: bool,
}

/// What a write is to a producer's transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TxnWrite {
    /// Its records are a part of it.
    Offsets(TxnCommit),
    /// It has no records, and ends it.
    Marker(TxnMarker),
}

/// What a timer is for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timer {
    /// A member, or an id that was handed out, was silent for too long.
    Session(GroupId, MemberId),
    /// Members had their time to join.
    Join(GroupId),
    /// Members had their time to ask for their assignment.
    Sync(GroupId),
    /// It is time to look for offsets and groups that have expired.
    Expiry,
}

/// What a group does when a write is settled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum AfterWrite {
    /// Nothing.
    Nothing,
    /// The next write goes on with the same decision, and the last of them carries its answer.
    Continue,
    /// A group is new.
    GroupCreated(GroupId),
    /// The leader has assigned.
    Assigned {
        group: GroupId,
        generation: Generation,
        assignments: Vec<(MemberId, Bytes)>,
    },
    /// A static member has come back under another id.
    StaticMemberReplaced {
        group: GroupId,
        instance: InstanceId,
        old_member: Box<ClassicGroupMember>,
        new_member_id: MemberId,
        previous_leader: Option<MemberId>,
        skip_assignment: bool,
    },
}

/// A write under way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PendingWrite {
    pub id: WriteId,
    pub records: Vec<Record>,
    pub transactional: Option<TxnWrite>,
    pub after_write: Option<AfterWrite>,
    /// Answers that are given when it is committed.
    pub replies: Vec<(ReplyId, Reply)>,
    /// Questions that are answered as soon as it is settled, however.
    pub deferred_fetches: Vec<(ReplyId, OffsetFetch)>,
    pub outcome: Option<WriteOutcome>,
}

/// The writes under way, oldest first. They are settled in their order, which is that of the log.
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
            after_write: Some(after_write),
            replies: Vec::new(),
            deferred_fetches: Vec::new(),
            outcome: None,
        });
        self.last_id
    }

    /// The write that ends the decision which this one is a part of.
    pub fn last_part(&mut self, id: WriteId) -> Option<&mut PendingWrite> {
        let mut behind = self.queue.iter_mut().filter(|write| id.0 < write.id.0);
        behind.find(|write| write.after_write != Some(AfterWrite::Continue))
    }

    /// A write by its name.
    pub fn get(&mut self, id: WriteId) -> Option<&mut PendingWrite> {
        self.queue.iter_mut().find(|write| write.id == id)
    }
}

/// What a shard has beside its groups.
#[derive(Clone, Debug)]
pub(super) struct ShardServices {
    pub settings: Settings,
    pub timers: Timers<Timer>,
    pub txn_offsets: PendingTxnOffsets,
    pub writes: PendingWrites,
}

impl ShardServices {
    /// What a group needs for one decision.
    pub fn context<'a>(&'a mut self, out: &'a mut Vec<Effect>, at: Now) -> GroupContext<'a> {
        GroupContext {
            settings: &self.settings,
            timers: &mut self.timers,
            txn_offsets: &self.txn_offsets,
            writes: &mut self.writes,
            effects: out,
            at,
            last_write: None,
        }
    }
}

/// What a group needs around it while it decides.
pub(super) struct GroupContext<'a> {
    pub settings: &'a Settings,
    pub timers: &'a mut Timers<Timer>,
    pub txn_offsets: &'a PendingTxnOffsets,
    pub writes: &'a mut PendingWrites,
    pub effects: &'a mut Vec<Effect>,
    pub at: Now,
    /// The last write that this decision asked for.
    pub last_write: Option<WriteId>,
}

impl GroupContext<'_> {
    /// Answers.
    pub fn reply(&mut self, to: ReplyId, reply: Reply) {
        self.effects.push(Effect::Reply { to, reply });
    }

    /// Refuses a join; `member` is the id that the answer carries.
    pub fn reject_join(&mut self, to: ReplyId, reason: Refusal, member: MemberId) {
        self.reply(to, Reply::Join(Err(JoinGroupError { reason, member })));
    }

    /// Appends.
    pub fn append(&mut self, records: Vec<Record>, after_write: AfterWrite) -> WriteId {
        self.append_as_leader(None, records, after_write)
    }

    /// Appends what may be a part of a transaction.
    pub fn append_as_leader(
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

    /// Answers when everything that this decision wrote is committed; at once if it wrote nothing.
    pub fn reply_when_written(&mut self, to: ReplyId, reply: Reply) {
        match self.last_write.and_then(|write| self.writes.get(write)) {
            Some(write) => write.replies.push((to, reply)),
            None => self.reply(to, reply),
        }
    }
}

//! What a group needs around it while it decides, and the writes that are under way.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use ids::TopicId;

use super::classic::Member;
use super::names::{Generation, GroupId, InstanceId, MemberId, ReplyId, Stamp, WriteId};
use super::record::Record;
use super::refusal::Refusal;
use super::reply::{NotJoined, Reply};
use super::request::{Fetch, Request, Staging};
use super::staged::Staged;
use crate::shard::{Outcome, Timers};
use crate::transaction::Marker;

/// What the shell configures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
    Asked(ReplyId, Request),
    /// A write ended, or nobody can wait for it any longer.
    Written(WriteId, Outcome),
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
        transactional: Option<Transactional>,
    },
    /// Answer.
    Reply {
        /// Whom.
        to: ReplyId,
        /// What.
        reply: Reply,
    },
    /// Tell the operator.
    Expired(Expired),
}

/// What of a group has had its time, and is being written away.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expired {
    /// Whose.
    pub group: GroupId,
    /// How many offsets.
    pub offsets: usize,
    /// The group itself goes too.
    pub with_group: bool,
}

/// What a write is to a producer's transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transactional {
    /// Its records are a part of it.
    Offsets(Staging),
    /// It has no records, and ends it.
    Marker(Marker),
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
pub(super) enum Then {
    /// Nothing.
    Rest,
    /// The next write goes on with the same decision, and the last of them carries its answer.
    More,
    /// A group is new.
    Begin(GroupId),
    /// The leader has assigned.
    Assign {
        group: GroupId,
        generation: Generation,
        assignments: Vec<(MemberId, Bytes)>,
    },
    /// A static member has come back under another id.
    Replace {
        group: GroupId,
        instance: InstanceId,
        before: Box<Member>,
        now: MemberId,
        leader_before: Option<MemberId>,
        skips: bool,
    },
}

/// A write under way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Write {
    pub id: WriteId,
    pub records: Vec<Record>,
    pub transactional: Option<Transactional>,
    pub then: Option<Then>,
    /// Answers that are given when it is committed.
    pub replies: Vec<(ReplyId, Reply)>,
    /// Questions that are answered as soon as it is settled, however.
    pub followers: Vec<(ReplyId, Fetch)>,
    pub outcome: Option<Outcome>,
}

/// The writes under way, oldest first. They are settled in their order, which is that of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Writes {
    pub queue: VecDeque<Write>,
    last: WriteId,
}

impl Writes {
    fn begin(&mut self, records: Vec<Record>, transactional: Option<Transactional>, then: Then) -> WriteId {
        self.last.0 += 1;
        self.queue.push_back(Write {
            id: self.last,
            records,
            transactional,
            then: Some(then),
            replies: Vec::new(),
            followers: Vec::new(),
            outcome: None,
        });
        self.last
    }

    /// The write that ends the decision which this one is a part of.
    pub fn last_part(&mut self, id: WriteId) -> Option<&mut Write> {
        let mut behind = self.queue.iter_mut().filter(|write| id.0 < write.id.0);
        behind.find(|write| write.then != Some(Then::More))
    }

    /// A write by its name.
    pub fn get(&mut self, id: WriteId) -> Option<&mut Write> {
        self.queue.iter_mut().find(|write| write.id == id)
    }
}

/// What a shard has beside its groups.
#[derive(Clone, Debug)]
pub(super) struct Around {
    pub settings: Settings,
    pub timers: Timers<Timer>,
    pub staged: Staged,
    pub writes: Writes,
}

impl Around {
    /// What a group needs for one decision.
    pub fn work<'a>(&'a mut self, out: &'a mut Vec<Effect>, at: Stamp) -> Work<'a> {
        Work {
            settings: &self.settings,
            timers: &mut self.timers,
            staged: &self.staged,
            writes: &mut self.writes,
            out,
            at,
            wrote: None,
        }
    }
}

/// What a group needs around it while it decides.
pub(super) struct Work<'a> {
    pub settings: &'a Settings,
    pub timers: &'a mut Timers<Timer>,
    pub staged: &'a Staged,
    pub writes: &'a mut Writes,
    pub out: &'a mut Vec<Effect>,
    pub at: Stamp,
    /// The last write that this decision asked for.
    pub wrote: Option<WriteId>,
}

impl Work<'_> {
    /// Answers.
    pub fn reply(&mut self, to: ReplyId, reply: Reply) {
        self.out.push(Effect::Reply { to, reply });
    }

    /// Refuses a join; `member` is the id that the answer carries.
    pub fn refuse_join(&mut self, to: ReplyId, why: Refusal, member: MemberId) {
        self.reply(to, Reply::Join(Err(NotJoined { why, member })));
    }

    /// Appends.
    pub fn append(&mut self, records: Vec<Record>, then: Then) -> WriteId {
        self.append_as_leader(None, records, then)
    }

    /// Appends what may be a part of a transaction.
    pub fn append_as_leader(
        &mut self,
        transactional: Option<Transactional>,
        records: Vec<Record>,
        then: Then,
    ) -> WriteId {
        let write = self.writes.begin(records.clone(), transactional, then);
        self.out.push(Effect::Append {
            write,
            records,
            transactional,
        });
        self.wrote = Some(write);
        write
    }

    /// Answers when everything that this decision wrote is committed; at once if it wrote nothing.
    pub fn reply_when_written(&mut self, to: ReplyId, reply: Reply) {
        match self.wrote.and_then(|write| self.writes.get(write)) {
            Some(write) => write.replies.push((to, reply)),
            None => self.reply(to, reply),
        }
    }
}

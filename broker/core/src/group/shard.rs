//! The group shard: routes each request and each timer to its group.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::{Moment, TopicId};

use super::classic::{ClassicGroup, dedup_protocols};
use super::context::{AfterWrite, Effect, Event, PendingWrites, Settings, ShardServices, Timer, TxnWrite};
use super::refusal::Refusal;
use super::reply::Reply;
use super::request::{JoinGroup, OffsetCommit, Request, TxnCommit};
use super::txn_offsets::PendingTxnOffsets;
use super::types::{GroupId, Now, ReplyId};
use super::{expiry, offsets};
use crate::shard::{BatchLimit, Timers};

/// The groups of one partition of `__consumer_offsets`, on the broker that leads it.
#[derive(Clone, Debug)]
#[doc(alias = "GroupCoordinatorShard")]
#[doc(alias = "GroupMetadataManager")]
#[doc(alias = "OffsetMetadataManager")]
pub struct Shard {
    pub(super) groups: BTreeMap<GroupId, ClassicGroup>,
    pub(super) services: ShardServices,
}

impl Shard {
    /// Creates a shard without groups.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            groups: BTreeMap::new(),
            services: ShardServices {
                settings,
                batch_limit: BatchLimit::default(),
                timers: Timers::default(),
                txn_offsets: PendingTxnOffsets::default(),
                writes: PendingWrites::default(),
            },
        }
    }

    /// Sets the size limit for later writes of tombstones.
    pub fn set_batch_limit(&mut self, limit: BatchLimit) {
        self.services.batch_limit = limit;
    }

    /// Handles an event and returns the effects to execute.
    #[must_use]
    pub fn step(&mut self, event: Event, at: Now) -> Vec<Effect> {
        let mut out = Vec::new();
        match event {
            Event::Request(to, request) => self.handle_request(&mut out, at, to, request),
            Event::WriteCompleted(write, outcome) => self.on_write_completed(&mut out, at, write, outcome),
            Event::TopicsDeleted(removed) => {
                let mut ctx = self.services.context(&mut out, at);
                offsets::delete_topic_offsets(&mut ctx, self.groups.values(), &removed);
            }
            Event::Tick => self.tick(&mut out, at),
        }
        out
    }

    /// Returns when [`Event::Tick`] is due.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        self.services.timers.next_deadline()
    }

    /// Postpones all timers after a pause of the shell, so that the pause does not expire sessions.
    pub fn postpone_timers(&mut self, pause: Duration) {
        self.services.timers.postpone(pause);
    }

    /// Returns the topics that have committed or pending offsets.
    #[must_use]
    pub fn topics(&self) -> BTreeSet<TopicId> {
        let offsets = self.groups.values().flat_map(|group| group.offsets.values());
        let pending_offsets = self.services.txn_offsets.latest().filter_map(|(_, value)| value);
        offsets
            .chain(pending_offsets)
            .filter_map(|offset| offset.topic)
            .collect()
    }

    /// Returns the number of groups.
    #[must_use]
    pub fn group_count(&self) -> usize {
        self.groups.len()
    }

    fn handle_request(&mut self, out: &mut Vec<Effect>, at: Now, to: ReplyId, request: Request) {
        let mut ctx = self.services.context(out, at);
        match request {
            Request::Join(join) => self.join(out, at, to, join),
            Request::Sync(sync) => match find_group(&mut self.groups, &sync.group) {
                Ok(group) => group.sync(&mut ctx, to, sync),
                Err(reason) => ctx.reply(to, Reply::Sync(Err(reason))),
            },
            Request::Heartbeat(heartbeat) => {
                let result = find_group(&mut self.groups, &heartbeat.group)
                    .and_then(|group| group.heartbeat(&mut ctx, &heartbeat));
                ctx.reply(to, Reply::Heartbeat(result));
            }
            Request::Leave(leave) => match find_group(&mut self.groups, &leave.group) {
                Ok(group) => group.leave(&mut ctx, to, &leave),
                Err(Refusal::UnknownMember) => {
                    let unknown = leave.members.iter().map(|_| Err(Refusal::UnknownMember));
                    ctx.reply(to, Reply::Leave(Ok(unknown.collect())));
                }
                Err(reason) => ctx.reply(to, Reply::Leave(Err(reason))),
            },
            Request::Commit(commit) => self.commit(out, at, to, commit, None),
            Request::TxnCommit(txn_commit, commit) => self.commit(out, at, to, commit, Some(txn_commit)),
            Request::CompleteTxn(marker) => {
                ctx.append_in_txn(Some(TxnWrite::Marker(marker)), Vec::new(), AfterWrite::Nothing);
                ctx.reply_when_written(to, Reply::CompleteTxn(Ok(())));
            }
            Request::Fetch(fetch) => self.fetch(out, to, fetch),
            Request::Describe(group) => {
                let group = self.groups.get(&group).filter(|group| group.is_persisted);
                ctx.reply(to, Reply::Describe(group.map(ClassicGroup::describe)));
            }
            Request::List => {
                let written = self.groups.values().filter(|group| group.is_persisted);
                ctx.reply(to, Reply::List(written.map(ClassicGroup::listing).collect()));
            }
            Request::Delete(name) => match self.groups.get_mut(&name) {
                Some(group) => group.delete(&mut ctx, to),
                None => ctx.reply(to, Reply::Delete(Err(Refusal::GroupNotFound))),
            },
            Request::DeleteOffsets(name, partitions) => {
                let group = self.groups.get(&name).ok_or(Refusal::GroupNotFound);
                let results = group.and_then(|group| offsets::delete(&mut ctx, group, partitions));
                ctx.reply_when_written(to, Reply::DeleteOffsets(results));
            }
        }
    }

    fn join(&mut self, out: &mut Vec<Effect>, at: Now, to: ReplyId, mut join: JoinGroup) {
        let mut ctx = self.services.context(out, at);
        if let Err(reason) = validate_join(ctx.settings, &join) {
            return ctx.reject_join(to, reason, join.member);
        }
        let name = join.group.clone();
        if !self.groups.contains_key(&name) && !join.member.is_empty() {
            return ctx.reject_join(to, Refusal::UnknownMember, join.member);
        }
        dedup_protocols(&mut join.protocols);
        let group = self
            .groups
            .entry(name.clone())
            .or_insert_with(|| ClassicGroup::new(name.clone(), at.wall_ms));
        let is_new = group.is_removable();
        group.join(&mut ctx, to, join);
        if group.is_removable() {
            self.groups.remove(&name);
        } else if is_new && ctx.last_write.is_none() {
            // Write the group immediately so that it is visible to all clients.
            let record = group.empty_group_record();
            ctx.append(vec![record], AfterWrite::GroupCreated(name));
        }
    }

    fn commit(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        to: ReplyId,
        commit: OffsetCommit,
        txn_commit: Option<TxnCommit>,
    ) {
        let mut ctx = self.services.context(out, at);
        let validated = match self.groups.get(&commit.group) {
            // A commit from outside a group needs no existing group (G-44).
            None if commit.generation.0 < 0 => Ok(()),
            None => Err(commit.unknown_group_error),
            Some(group) => group.validate_offset_commit(&commit, txn_commit),
        };
        if let Err(reason) = validated {
            return ctx.reply(to, Reply::Commit(Err(reason)));
        }
        if let Some(group) = self.groups.get(&commit.group) {
            group.reschedule_heartbeat(&mut ctx, &commit.member);
        }
        offsets::commit(&mut ctx, to, commit, txn_commit);
    }

    fn tick(&mut self, out: &mut Vec<Effect>, at: Now) {
        while let Some(timer) = self.services.timers.pop_due(at.now) {
            let mut ctx = self.services.context(out, at);
            let (Timer::Session(name, _) | Timer::Join(name) | Timer::Sync(name)) = &timer else {
                expiry::expire_offsets(&mut ctx, self.groups.values());
                continue;
            };
            let Some(group) = self.groups.get_mut(name) else {
                continue;
            };
            match &timer {
                Timer::Session(_, member) => group.on_session_timeout(&mut ctx, member),
                Timer::Join(_) => group.on_join_timeout(&mut ctx),
                Timer::Sync(_) => group.on_sync_timeout(&mut ctx),
                Timer::Expiry => {}
            }
        }
    }
}

/// Returns the group of a member's request. The group ID must not be empty (G-6), and the group must exist.
fn find_group<'a>(
    groups: &'a mut BTreeMap<GroupId, ClassicGroup>,
    name: &GroupId,
) -> Result<&'a mut ClassicGroup, Refusal> {
    if name.is_empty() {
        return Err(Refusal::InvalidGroupId);
    }
    groups.get_mut(name).ok_or(Refusal::UnknownMember)
}

/// Runs the JoinGroup checks that do not depend on the group (G-6).
fn validate_join(settings: &Settings, join: &JoinGroup) -> Result<(), Refusal> {
    if join.group.is_empty() {
        return Err(Refusal::InvalidGroupId);
    }
    let allowed = settings.session_timeout_ms_min..=settings.session_timeout_ms_max;
    if !allowed.contains(&join.session_timeout_ms) {
        return Err(Refusal::InvalidSessionTimeout);
    }
    Ok(())
}

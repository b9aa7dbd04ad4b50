//! The group shard: routes each request and each timer to its group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use coordinator_shard::{BatchLimit, Timers, WriteOutcome};
use ids::{MetadataOffset, Moment, TopicId};
use metadata::image::Image;

use super::any_group::{Group, Membership};
use super::consumer::LoadedGroup;
use super::context::{AfterWrite, Effect, Event, PendingWrites, ShardServices, Timer, TxnWrite};
use super::refusal::Refusal;
use super::reply::Reply;
use super::request::{OffsetCommit, Request, TxnCommit};
use super::settings::Settings;
use super::share::LoadedShareGroup;
use super::streams::LoadedStreamsGroup;
use super::txn_offsets::PendingTxnOffsets;
use super::types::{GroupId, Now, ReplyId};
use super::{expiry, offsets};
use crate::activity::reply_active;
use crate::group_event::Departure;

/// The groups of one partition of `__consumer_offsets`, on the broker that leads it.
#[derive(Clone, Debug)]
#[doc(alias = "GroupCoordinatorShard")]
#[doc(alias = "GroupMetadataManager")]
#[doc(alias = "OffsetMetadataManager")]
pub struct Shard {
    pub(super) groups: BTreeMap<GroupId, Group>,
    pub(super) services: ShardServices,
    pub(super) loading: Loading,
}

/// The state that is needed only until the log is loaded.
#[derive(Clone, Debug, Default)]
pub(super) struct Loading {
    pub consumer: BTreeMap<GroupId, LoadedGroup>,
    pub share: BTreeMap<GroupId, LoadedShareGroup>,
    pub streams: BTreeMap<GroupId, LoadedStreamsGroup>,
    /// The groups that have a classic record.
    pub classic: BTreeSet<GroupId>,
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
                write_queues: BTreeMap::new(),
                image: Arc::default(),
                topics_changed_at: MetadataOffset::default(),
                last_job: 0,
            },
            loading: Loading::default(),
        }
    }

    /// Sets the metadata from which consumer groups read their topics and their configuration.
    pub fn set_image(&mut self, image: &Arc<Image>) {
        if !Arc::ptr_eq(&self.services.image, image) {
            if !self.services.image.topic_names.ptr_eq(&image.topic_names) {
                self.services.topics_changed_at = image.next_offset;
            }
            self.services.image = Arc::clone(image);
        }
    }

    /// Sets the size limit for later writes.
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
            Event::Assigned(computed) => {
                let group = computed.group.clone();
                self.update_consumer_group(&mut out, at, &group, |consumer, ctx| {
                    consumer.on_assigned(ctx, computed)
                });
            }
            Event::ShareStateChanged(result) => {
                self.update_share_group(&mut out, at, &result.group, |share, ctx| {
                    share.on_job_done(ctx, &result)
                });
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
        let loading = self
            .loading
            .consumer
            .keys()
            .chain(self.loading.share.keys())
            .chain(self.loading.streams.keys());
        self.groups.len() + loading.filter(|id| !self.groups.contains_key(*id)).count()
    }

    /// Routes a request to its group.
    pub(super) fn handle_request(&mut self, out: &mut Vec<Effect>, at: Now, to: ReplyId, request: Request) {
        let Some(request) = self.admit(out, at, to, request) else {
            return;
        };
        let mut ctx = self.services.context(out, at);
        match request {
            Request::Join(join) => self.join(out, at, to, join),
            Request::Sync(sync) => self.sync(out, at, to, sync),
            Request::Heartbeat(heartbeat) => self.heartbeat(out, at, to, &heartbeat),
            Request::Leave(leave) => self.leave(out, at, to, &leave),
            Request::ConsumerHeartbeat(heartbeat) => self.consumer_heartbeat(out, at, to, *heartbeat),
            Request::RegexesResolved(result) => self.on_regexes_resolved(out, at, to, result),
            Request::Commit(commit) => self.commit(out, at, to, commit, None),
            Request::TxnCommit(txn_commit, commit) => self.commit(out, at, to, commit, Some(txn_commit)),
            Request::CompleteTxn(marker) => {
                ctx.append_in_txn(Some(TxnWrite::Marker(marker)), Vec::new(), AfterWrite::Nothing);
                ctx.reply_when_written(to, Reply::CompleteTxn(Ok(())));
            }
            Request::Fetch(fetch) => self.fetch(out, to, fetch),
            Request::ShareHeartbeat(heartbeat) => self.share_heartbeat(out, at, to, *heartbeat),
            Request::AlterShareOffsets(id, offsets) => self.alter_share_offsets(out, at, (to, &id), offsets),
            Request::DeleteShareOffsets(id, topics) => self.delete_share_offsets(out, at, (to, &id), topics),
            Request::StreamsHeartbeat(heartbeat) => self.streams_heartbeat(out, at, to, *heartbeat),
            Request::UpdateTopologyDescription(update) => {
                let streams = self.groups.get_mut(&update.group).and_then(Group::streams);
                let result = streams.map_or(Err(Refusal::NoStreamsGroup), |group| {
                    group.store_description(update)
                });
                ctx.reply(to, Reply::UpdateTopologyDescription(result));
            }
            Request::StreamsDescribe(id) => {
                let streams = visible(&mut self.groups, &id).and_then(Group::streams);
                let description = streams.map(|group| group.describe(&ctx));
                ctx.reply(to, Reply::StreamsDescribe(description));
            }
            Request::Describe(id) => {
                let classic = visible(&mut self.groups, &id).and_then(Group::classic);
                ctx.reply(to, Reply::Describe(classic.map(|classic| classic.describe(&ctx))));
            }
            Request::ConsumerDescribe(id) => {
                let consumer = visible(&mut self.groups, &id).and_then(Group::consumer);
                let description = consumer.map(|group| group.describe(&ctx));
                ctx.reply(to, Reply::ConsumerDescribe(description));
            }
            Request::ShareDescribe(id) => {
                let share = visible(&mut self.groups, &id).and_then(Group::share);
                ctx.reply(to, Reply::ShareDescribe(share.map(|share| share.describe())));
            }
            Request::List => {
                let written = self.groups.values().filter(|group| group.is_persisted);
                ctx.reply(to, Reply::List(written.map(Group::listing).collect()));
            }
            Request::ListActive => reply_active(&mut ctx, to, self.groups.values()),
            Request::ListMirrored(topics) => {
                let groups = offsets::mirrored_groups(self.groups.values(), &topics);
                ctx.reply(to, Reply::ListMirrored(groups));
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

    /// Removes a group that has no members, no offsets and no committed record.
    pub(super) fn remove_if_unused(&mut self, id: &GroupId) {
        if self.groups.get(id).is_some_and(Group::is_removable) {
            self.groups.remove(id);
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
            None if commit.supports_member_epoch => Err(Refusal::GroupNotFound),
            None => Err(Refusal::IllegalGeneration),
            Some(group) => group.validate_offset_commit(&mut ctx, &commit, txn_commit),
        };
        match validated {
            Ok(()) => offsets::commit(&mut ctx, to, commit, txn_commit),
            Err(reason) => ctx.reply(to, Reply::Commit(Err(reason))),
        }
    }

    fn tick(&mut self, out: &mut Vec<Effect>, at: Now) {
        while let Some(timer) = self.services.timers.pop_due(at.now) {
            let mut ctx = self.services.context(out, at);
            match timer {
                Timer::Expiry => expiry::expire_offsets(&mut ctx, self.groups.values_mut()),
                Timer::QueueTimeout(id) => self.on_queued_write(out, at, &id, WriteOutcome::TimedOut),
                Timer::RetryWrite(id) => ctx.write_queued(&id),
                Timer::Join(id) => {
                    if let Some(classic) = self.groups.get_mut(&id).and_then(Group::classic) {
                        classic.on_join_timeout(&mut ctx);
                    }
                    self.update_share_group(out, at, &id, |_, _| ());
                }
                Timer::Sync(id) => {
                    if let Some(classic) = self.groups.get_mut(&id).and_then(Group::classic) {
                        classic.on_sync_timeout(&mut ctx);
                    }
                }
                Timer::Session(id, member) => {
                    match self.groups.get_mut(&id).map(|group| &mut group.membership) {
                        Some(Membership::Classic(classic)) => classic.on_session_timeout(&mut ctx, &member),
                        Some(_) => self.fence(out, at, &id, &member, Departure::SESSION_TIMEOUT),
                        None => {}
                    }
                }
                Timer::Rebalance(id, member) => {
                    self.fence(out, at, &id, &member, Departure::REBALANCE_TIMEOUT);
                }
                Timer::Assignment(id) => {
                    self.update_consumer_group(out, at, &id, |_, _| ());
                    self.update_streams_group(out, at, &id, |_, _| ());
                    self.update_share_group(out, at, &id, |_, _| ());
                }
                Timer::ShareStateRetry(id) | Timer::ShareOperation(id) => {
                    self.update_share_group(out, at, &id, |_, _| ());
                }
            }
        }
    }
}

/// Returns a group if administrators may see it.
fn visible<'a>(groups: &'a mut BTreeMap<GroupId, Group>, id: &GroupId) -> Option<&'a mut Group> {
    groups.get_mut(id).filter(|group| group.is_persisted)
}

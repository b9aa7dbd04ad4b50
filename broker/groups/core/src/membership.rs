//! Routes the requests of members to the rebalance protocol of their group, and changes a group's type (G-4, G-40).

use super::any_group::{Group, Membership};
use super::classic::{ClassicGroup, dedup_protocols};
use super::consumer::{ConsumerGroup, validate_heartbeat};
use super::consumer_protocol::CONSUMER_PROTOCOL_TYPE;
use super::context::{AfterWrite, Effect, GroupContext};
use super::queued_writes::rejection;
use super::refusal::Refusal;
use super::reply::Reply;
use super::request::{
    ConsumerHeartbeat, GroupHeartbeat, JoinGroup, LeaveGroup, RegexMatches, Request, SyncGroup,
};
use super::settings::Settings;
use super::shard::Shard;
use super::types::{Epoch, GroupId, MemberId, Now, ReplyId};
use crate::group_event::Departure;

impl Shard {
    /// Returns the request if it can be handled now. A classic group writes without a queue, so its requests wait until
    /// the records of its time as a consumer group or a streams group are committed.
    pub(super) fn admit(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        to: ReplyId,
        request: Request,
    ) -> Option<Request> {
        if let Request::Delete(id) = &request
            && self
                .update_share_group(out, at, id, |share, ctx| share.delete(ctx, to))
                .is_some()
        {
            return None;
        }
        let mut ctx = self.services.context(out, at);
        let (id, replaces_empty_group) = match &request {
            Request::Join(join) => (
                &join.group,
                join.member.is_empty() && validate_join(ctx.settings, join).is_ok(),
            ),
            Request::Delete(id) => (id, true),
            Request::Sync(SyncGroup { group, .. }) | Request::Leave(LeaveGroup { group, .. }) => {
                (group, false)
            }
            _ => return Some(request),
        };
        let id = &id.clone();
        if let Err(reason) = ctx.check_writable(id) {
            ctx.reply(to, rejection(request, reason));
            return None;
        }
        let mut group = self.groups.get_mut(id);
        if replaces_empty_group && let Some(group) = &mut group {
            group.reset_to_classic(&mut ctx);
        }
        let has_queue =
            |group: &Group| matches!(group.membership, Membership::Consumer(_) | Membership::Streams(_));
        match (
            group.filter(|group| has_queue(group)),
            ctx.write_queues.get_mut(id),
        ) {
            (None, Some(queue)) => {
                queue
                    .deferred
                    .push((at.now.after(ctx.settings.consumer.commit_timeout), to, request));
                ctx.schedule_queue_timeout(id);
                None
            }
            _ => Some(request),
        }
    }

    /// Applies an event to a consumer group, lets the group rebalance or downgrade, and queues its records. Returns
    /// `None` if there is no such consumer group.
    pub(super) fn update_consumer_group<T>(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        id: &GroupId,
        event: impl FnOnce(&mut ConsumerGroup, &mut GroupContext<'_>) -> T,
    ) -> Option<T> {
        let mut ctx = self.services.context(out, at);
        let group = self.groups.get_mut(id)?;
        let consumer = group.consumer()?;
        let result = event(consumer, &mut ctx);
        let downgraded = consumer.downgrade(&mut ctx);
        if downgraded.is_none() {
            consumer.advance(&mut ctx);
        }
        ctx.enqueue(id, consumer.take_changes());
        if let Some(classic) = downgraded {
            group.membership = Membership::Classic(Box::new(classic));
        }
        Some(result)
    }

    /// Handles a request to a consumer group, and replies once the group's records are committed.
    fn serve_consumer_group(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        (to, id): (ReplyId, &GroupId),
        handle: impl FnOnce(&mut ConsumerGroup, &mut GroupContext<'_>) -> Reply,
    ) {
        let reply = self
            .update_consumer_group(out, at, id, handle)
            .expect("the caller found a consumer group");
        self.services.context(out, at).reply_when_committed(id, to, reply);
    }

    /// Removes a member of a group that is not classic.
    pub(super) fn fence(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        id: &GroupId,
        member: &MemberId,
        departure: Departure<'_>,
    ) {
        self.update_consumer_group(out, at, id, |consumer, ctx| {
            consumer.fence(ctx, member, departure)
        });
        self.update_share_group(out, at, id, |share, ctx| share.fence(ctx, member, departure));
        self.update_streams_group(out, at, id, |streams, ctx| streams.fence(ctx, member, departure));
    }

    /// Handles ConsumerGroupHeartbeat.
    pub(super) fn consumer_heartbeat(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        to: ReplyId,
        request: ConsumerHeartbeat,
    ) {
        if let Err(reason) = self.ensure_consumer_group(out, at, &request) {
            return self
                .services
                .context(out, at)
                .reply(to, Reply::ConsumerHeartbeat(Err(reason)));
        }
        self.serve_consumer_group(out, at, (to, &request.group.clone()), |consumer, ctx| {
            Reply::ConsumerHeartbeat(consumer.heartbeat(ctx, request))
        });
    }

    /// Passes the matches of regular expressions to their consumer group.
    pub(super) fn on_regexes_resolved(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        to: ReplyId,
        result: RegexMatches,
    ) {
        let group = result.group.clone();
        let reply = Reply::RegexesResolved;
        out.push(Effect::Reply { to, reply });
        self.update_consumer_group(out, at, &group, |consumer, ctx| {
            consumer.on_regexes_resolved(ctx, result)
        });
    }

    /// Validates a heartbeat, and creates or upgrades the group for a joining member.
    fn ensure_consumer_group(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        request: &ConsumerHeartbeat,
    ) -> Result<(), Refusal> {
        let mut ctx = self.services.context(out, at);
        validate_heartbeat(&ctx.settings.consumer, request)?;
        let id = &request.group;
        let classic = match self.groups.get_mut(id).map(|group| &mut group.membership) {
            Some(Membership::Consumer(_)) => return Ok(()),
            Some(Membership::Classic(classic)) => Some(classic),
            Some(Membership::Share(_) | Membership::Streams(_)) => return Err(Refusal::GroupNotFound),
            None => None,
        };
        if request.epoch != Epoch::JOIN {
            // A member that was fenced before a downgrade must rejoin. Clients treat an unknown group as fatal.
            let was_member = request.epoch > Epoch::JOIN
                && classic.is_some_and(|classic| classic.protocol_type == CONSUMER_PROTOCOL_TYPE);
            return Err(if was_member {
                Refusal::UnknownMember
            } else {
                Refusal::GroupNotFound
            });
        }
        if request.has_invalid_regex {
            return Err(Refusal::InvalidRegex);
        }
        ctx.check_writable(id)?;
        let consumer = match classic {
            Some(classic) => ConsumerGroup::upgrade(&mut ctx, classic, request)?,
            // A dropped classic group's record may still be committed, and needs its tombstone too.
            None if ctx.writes.stores_classic_group(id) => {
                ConsumerGroup::upgrade(&mut ctx, &mut ClassicGroup::new(id.clone(), at.wall_ms), request)?
            }
            None => ConsumerGroup::new(&ctx, id.clone()),
        };
        let group = self
            .groups
            .entry(id.clone())
            .or_insert_with(|| Group::new(id.clone(), at.wall_ms));
        group.membership = Membership::Consumer(Box::new(consumer));
        Ok(())
    }

    /// Handles JoinGroup.
    pub(super) fn join(&mut self, out: &mut Vec<Effect>, at: Now, to: ReplyId, mut join: JoinGroup) {
        let mut ctx = self.services.context(out, at);
        if let Err(reason) = validate_join(ctx.settings, &join) {
            return ctx.reject_join(to, reason, join.member);
        }
        let id = join.group.clone();
        if !self.groups.contains_key(&id) && !join.member.is_empty() {
            return ctx.reject_join(to, Refusal::UnknownMember, join.member);
        }
        dedup_protocols(&mut join.protocols);
        let group = self
            .groups
            .entry(id.clone())
            .or_insert_with(|| Group::new(id.clone(), at.wall_ms));
        let is_new = group.is_removable();
        match &mut group.membership {
            Membership::Classic(classic) => {
                classic.join(&mut ctx, to, join);
                if is_new && ctx.last_write.is_none() {
                    let record = classic.empty_group_record();
                    if !group.is_removable() {
                        // Write the group immediately so that it is visible to all clients.
                        ctx.append(vec![record], AfterWrite::GroupCreated(id.clone()));
                    }
                }
                self.remove_if_unused(&id);
            }
            Membership::Streams(streams) if streams.is_empty() => {
                ctx.reject_join(to, Refusal::UnknownMember, join.member)
            }
            Membership::Share(_) | Membership::Streams(_) => {
                ctx.reject_join(to, Refusal::InconsistentProtocol, MemberId::default())
            }
            // The member rejoins without its ID, and then gets a classic group.
            Membership::Consumer(consumer) if consumer.is_empty() => {
                ctx.reject_join(to, Refusal::UnknownMember, join.member)
            }
            Membership::Consumer(_) => {
                self.serve_consumer_group(out, at, (to, &id), |consumer, ctx| {
                    Reply::Join(consumer.classic_join(ctx, join))
                });
            }
        }
    }

    /// Handles SyncGroup.
    pub(super) fn sync(&mut self, out: &mut Vec<Effect>, at: Now, to: ReplyId, sync: SyncGroup) {
        let mut ctx = self.services.context(out, at);
        match find_members(self.groups.get_mut(&sync.group), &sync.group) {
            Ok(Membership::Classic(classic)) => classic.sync(&mut ctx, to, sync),
            Ok(Membership::Consumer(_)) => {
                self.serve_consumer_group(out, at, (to, &sync.group), |consumer, ctx| {
                    Reply::Sync(consumer.classic_sync(ctx, &sync))
                });
            }
            Ok(Membership::Share(_) | Membership::Streams(_)) => {
                ctx.reply(to, Reply::Sync(Err(Refusal::UnknownMember)))
            }
            Err(reason) => ctx.reply(to, Reply::Sync(Err(reason))),
        }
    }

    /// Handles Heartbeat. Its response reveals no assignment, so it does not wait for a write.
    pub(super) fn heartbeat(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        to: ReplyId,
        heartbeat: &GroupHeartbeat,
    ) {
        let id = &heartbeat.group;
        // A consumer group checks its topics first, because no classic member is the leader and does that.
        self.update_consumer_group(out, at, id, |_, _| ());
        let mut ctx = self.services.context(out, at);
        let result = find_members(self.groups.get_mut(id), id).and_then(|members| match members {
            Membership::Classic(classic) => classic.heartbeat(&mut ctx, heartbeat),
            Membership::Consumer(consumer) => consumer.classic_heartbeat(&mut ctx, heartbeat),
            Membership::Share(_) | Membership::Streams(_) => Err(Refusal::UnknownMember),
        });
        ctx.reply(to, Reply::Heartbeat(result));
    }

    /// Handles LeaveGroup.
    pub(super) fn leave(&mut self, out: &mut Vec<Effect>, at: Now, to: ReplyId, leave: &LeaveGroup) {
        let mut ctx = self.services.context(out, at);
        match find_members(self.groups.get_mut(&leave.group), &leave.group) {
            Ok(Membership::Classic(classic)) => classic.leave(&mut ctx, to, leave),
            Ok(Membership::Consumer(_)) => {
                self.serve_consumer_group(out, at, (to, &leave.group), |consumer, ctx| {
                    Reply::Leave(Ok(consumer.classic_leave(ctx, leave)))
                })
            }
            Ok(Membership::Share(_) | Membership::Streams(_)) | Err(Refusal::UnknownMember) => {
                let unknown = leave.members.iter().map(|_| Err(Refusal::UnknownMember));
                ctx.reply(to, Reply::Leave(Ok(unknown.collect())));
            }
            Err(reason) => ctx.reply(to, Reply::Leave(Err(reason))),
        }
    }
}

/// Returns the members of the group that a request names. The group ID must not be empty (G-6), and the group must exist.
fn find_members<'a>(group: Option<&'a mut Group>, id: &GroupId) -> Result<&'a mut Membership, Refusal> {
    if id.is_empty() {
        return Err(Refusal::InvalidGroupId);
    }
    group
        .map(|group| &mut group.membership)
        .ok_or(Refusal::UnknownMember)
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

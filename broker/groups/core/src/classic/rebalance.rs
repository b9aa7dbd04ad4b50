//! Rebalancing from one generation to the next (G-17 to G-20).

use std::time::Duration;

use super::members::{ClassicGroup, InitialRebalanceDelay};
use crate::classic_member::ClassicGroupMember;
use crate::classic_state::GroupState;
use crate::context::{AfterWrite, GroupContext, Timer};
use crate::group_event::{Departure, EventKind, GroupEvent};
use crate::refusal::Refusal;
use crate::reply::{GroupType, JoinGroupResult, Reply};
use crate::types::{MemberId, ReplyId};

/// A rebalance timeout may be zero: a client can choose that, and the departed member in the record of a downgrade has it. A
/// join timer that is due again at once would keep the tick from ever returning.
const JOIN_RETRY_MIN: Duration = Duration::from_millis(100);
/// The assignor of Kafka Streams.
const STREAMS_PROTOCOL: &str = "stream";

impl ClassicGroup {
    /// Starts a rebalance, or completes the current join phase if all members have joined.
    pub fn maybe_rebalance(&mut self, ctx: &mut GroupContext<'_>) {
        if self.state != GroupState::PreparingRebalance {
            self.prepare_rebalance(ctx);
        } else if self.initial_delay.is_none() && self.has_all_members_joined() {
            self.complete_join(ctx);
        }
    }

    fn prepare_rebalance(&mut self, ctx: &mut GroupContext<'_>) {
        if self.state == GroupState::CompletingRebalance {
            // Members that wait for this generation's assignment must join the next generation.
            self.fail_pending_syncs(ctx, Refusal::RebalanceInProgress);
        }
        ctx.timers.cancel(&Timer::Sync(self.id.clone()));
        let is_first = self.state == GroupState::Empty;
        self.transition_to(GroupState::PreparingRebalance, ctx.at.wall_ms);
        if is_first {
            let delay = ctx.settings.initial_rebalance_delay;
            let remaining = self.rebalance_timeout().saturating_sub(delay);
            self.initial_delay = Some(InitialRebalanceDelay { delay, remaining });
            ctx.timers
                .set(Timer::Join(self.id.clone()), ctx.at.now.after(delay));
        } else if self.has_all_members_joined() {
            self.complete_join(ctx);
        } else {
            let until = ctx.at.now.after(self.rebalance_timeout());
            ctx.timers.set(Timer::Join(self.id.clone()), until);
        }
    }

    /// Ends the join phase on timeout. The initial delay is extended while new members keep arriving.
    pub fn on_join_timeout(&mut self, ctx: &mut GroupContext<'_>) {
        if self.state != GroupState::PreparingRebalance {
            return;
        }
        match self.initial_delay {
            Some(InitialRebalanceDelay { delay, remaining })
                if self.new_member_added && !remaining.is_zero() =>
            {
                self.new_member_added = false;
                let next = ctx.settings.initial_rebalance_delay.min(remaining);
                self.initial_delay = Some(InitialRebalanceDelay {
                    delay: next,
                    remaining: remaining.saturating_sub(delay),
                });
                ctx.timers
                    .set(Timer::Join(self.id.clone()), ctx.at.now.after(next));
            }
            _ => self.complete_join(ctx),
        }
    }

    /// Ends the join phase. Members that rejoined form the next generation. Static members stay even if they did not
    /// rejoin.
    fn complete_join(&mut self, ctx: &mut GroupContext<'_>) {
        ctx.timers.cancel(&Timer::Join(self.id.clone()));
        self.initial_delay = None;
        self.new_member_added = false;
        let is_unjoined =
            |member: &&ClassicGroupMember| member.awaiting_join.is_none() && member.instance.is_none();
        let unjoined: Vec<MemberId> = self
            .members
            .values()
            .filter(is_unjoined)
            .map(|m| m.id.clone())
            .collect();
        for member in unjoined {
            self.expel_unjoined(ctx, &member);
        }
        if !self.maybe_elect_joined_leader() && !self.members.is_empty() {
            // Only static members that did not rejoin are left. Their session timeouts decide.
            let until = ctx.at.now.after(self.rebalance_timeout().max(JOIN_RETRY_MIN));
            ctx.timers.set(Timer::Join(self.id.clone()), until);
            return;
        }
        self.generation = self.generation.next();
        let event = GroupEvent::rebalanced(self.generation, self.members.len());
        ctx.record_event(&self.id, GroupType::Classic, event);
        self.pending_sync_members.clear();
        if self.members.is_empty() {
            self.protocol = None;
            self.transition_to(GroupState::Empty, ctx.at.wall_ms);
            ctx.append(
                vec![self.metadata_record(|member| member.assignment.clone())],
                AfterWrite::Nothing,
            );
            return;
        }
        self.protocol = self.select_protocol();
        self.transition_to(GroupState::CompletingRebalance, ctx.at.wall_ms);
        self.send_join_responses(ctx);
        let until = ctx.at.now.after(self.rebalance_timeout());
        ctx.timers.set(Timer::Sync(self.id.clone()), until);
    }

    fn send_join_responses(&mut self, ctx: &mut GroupContext<'_>) {
        let members: Vec<MemberId> = self.members.keys().cloned().collect();
        for id in members {
            let response = self.join_result(&id);
            self.pending_sync_members.insert(id.clone());
            let Some(member) = self.members.get_mut(&id) else {
                continue;
            };
            member.is_new = false;
            if let Some(waiting) = member.awaiting_join.take() {
                ctx.reply(waiting, Reply::Join(Ok(response)));
            }
            self.reschedule_heartbeat(ctx, &id);
        }
    }

    /// Returns a member's JoinGroup result for the current generation.
    pub fn join_result(&self, member: &MemberId) -> JoinGroupResult {
        let members = if self.is_leader(member) {
            self.joined_members()
        } else {
            Vec::new()
        };
        JoinGroupResult {
            generation: self.generation,
            protocol_type: self.protocol_type.clone(),
            protocol: self.protocol.clone().unwrap_or_default(),
            leader: self.leader.clone().unwrap_or_default(),
            member: member.clone(),
            skip_assignment: false,
            members,
        }
    }

    /// Keeps the leader if it has rejoined, or elects a member that has. Returns false if no member has.
    fn maybe_elect_joined_leader(&mut self) -> bool {
        let has_joined = |id: &MemberId| {
            self.members
                .get(id)
                .is_some_and(|member| member.awaiting_join.is_some())
        };
        if self.leader.as_ref().is_some_and(has_joined) {
            return true;
        }
        let mut joined = self
            .members
            .values()
            .filter(|member| member.awaiting_join.is_some());
        let next = joined.next().map(|member| member.id.clone());
        let found = next.is_some();
        if found {
            self.leader = next;
        }
        found
    }

    /// Restarts a member's session timer.
    pub fn reschedule_heartbeat(&self, ctx: &mut GroupContext<'_>, member: &MemberId) {
        if let Some(existing) = self.members.get(member) {
            let until = ctx.at.now.after(existing.session_timeout());
            ctx.timers
                .set(Timer::Session(self.id.clone(), member.clone()), until);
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
        if let Some(member) = self.members.get(id) {
            ctx.record_event(&self.id, GroupType::Classic, member.event(kind, reason));
        }
    }

    /// Removes a member that has left or timed out, and records why.
    pub(super) fn expel(&mut self, ctx: &mut GroupContext<'_>, member: &MemberId, departure: Departure<'_>) {
        self.record_event(ctx, member, departure.kind, departure.reason);
        self.remove_member(ctx, member, Refusal::UnknownMember);
    }

    /// Removes a member that has not rejoined in time. Only one that still sends heartbeats has failed to poll.
    fn expel_unjoined(&mut self, ctx: &mut GroupContext<'_>, id: &MemberId) {
        let member = &self.members[id];
        let session_left = ctx.time_left(&Timer::Session(self.id.clone(), id.clone()));
        let silence = member
            .session_timeout()
            .saturating_sub(session_left.unwrap_or_default());
        let waited = ctx.at.wall_ms.saturating_sub(self.state_timestamp_ms);
        if silence.as_millis() < u128::try_from(waited).unwrap_or(0) {
            return self.expel(ctx, id, Departure::REBALANCE_TIMEOUT);
        }
        let mut event = member.event(
            EventKind::SessionTimeout,
            "it sent no heartbeat during the whole rebalance",
        );
        event.timeout = Some(silence);
        ctx.record_event(&self.id, GroupType::Classic, event);
        self.remove_member(ctx, id, Refusal::UnknownMember);
    }

    /// Removes a member or a pending member ID, and fails its pending requests with `reason`.
    pub fn remove_member(&mut self, ctx: &mut GroupContext<'_>, member: &MemberId, reason: Refusal) {
        ctx.timers
            .cancel(&Timer::Session(self.id.clone(), member.clone()));
        self.pending_join_members.remove(member);
        self.pending_sync_members.remove(member);
        let Some(removed) = self.members.remove(member) else {
            return;
        };
        if let Some(waiting) = removed.awaiting_join {
            ctx.reject_join(waiting, reason, MemberId::default());
        }
        if let Some(to) = removed.awaiting_sync {
            ctx.reply(to, Reply::Sync(Err(reason)));
        }
        if let Some(instance) = removed.instance
            && self.static_members.get(&instance) == Some(member)
        {
            self.static_members.remove(&instance);
        }
        if self.is_leader(member) {
            self.leader = self.members.keys().next().cloned();
        }
    }

    /// Clears this generation's assignments and fails all pending SyncGroup requests.
    pub(super) fn fail_pending_syncs(&mut self, ctx: &mut GroupContext<'_>, reason: Refusal) {
        let mut waiting: Vec<(MemberId, ReplyId)> = Vec::new();
        for member in self.members.values_mut() {
            member.assignment = bytes::Bytes::new();
            waiting.extend(member.awaiting_sync.take().map(|to| (member.id.clone(), to)));
        }
        for (member, to) in waiting {
            ctx.reply(to, Reply::Sync(Err(reason)));
            // The session did not expire while the member waited, so restart its timer.
            self.reschedule_heartbeat(ctx, &member);
        }
    }

    /// Cancels the group's timers and tells waiting members to rejoin, because a consumer group replaces this group.
    pub fn dissolve(&mut self, ctx: &mut GroupContext<'_>) {
        self.fail_pending_syncs(ctx, Refusal::RebalanceInProgress);
        for member in self.members.values_mut() {
            if let Some(to) = member.awaiting_join.take() {
                ctx.reject_join(to, Refusal::RebalanceInProgress, member.id.clone());
            }
        }
        for id in self.members.keys().chain(&self.pending_join_members) {
            ctx.timers.cancel(&Timer::Session(self.id.clone(), id.clone()));
        }
        ctx.timers.cancel(&Timer::Join(self.id.clone()));
        ctx.timers.cancel(&Timer::Sync(self.id.clone()));
    }

    /// Handles the expiry of a member's session or of an unused member ID.
    pub fn on_session_timeout(&mut self, ctx: &mut GroupContext<'_>, member: &MemberId) {
        if self.pending_join_members.contains(member) {
            self.remove_member(ctx, member, Refusal::UnknownMember);
            if self.state == GroupState::PreparingRebalance {
                self.maybe_rebalance(ctx);
            }
            return;
        }
        let Some(existing) = self.members.get(member) else {
            return;
        };
        // A waiting member does not time out, unless it is new: a new member may have gone without ever getting an ID.
        if !existing.is_new && (existing.awaiting_join.is_some() || existing.awaiting_sync.is_some()) {
            return;
        }
        let departure = if self.protocol.as_deref() == Some(STREAMS_PROTOCOL) {
            Departure::removed("its session timed out; Kafka Streams does not leave its group when it closes")
        } else {
            Departure::SESSION_TIMEOUT
        };
        self.expel(ctx, member, departure);
        if self.state != GroupState::Empty {
            self.maybe_rebalance(ctx);
        }
    }

    /// Removes the members that did not send SyncGroup in time (G-21).
    pub fn on_sync_timeout(&mut self, ctx: &mut GroupContext<'_>) {
        if !matches!(self.state, GroupState::CompletingRebalance | GroupState::Stable)
            || self.pending_sync_members.is_empty()
        {
            return;
        }
        for member in std::mem::take(&mut self.pending_sync_members) {
            let departure = Departure::removed("it did not send SyncGroup within the rebalance timeout");
            self.expel(ctx, &member, departure);
        }
        self.maybe_rebalance(ctx);
    }
}

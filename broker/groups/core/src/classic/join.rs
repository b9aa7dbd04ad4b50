//! JoinGroup (G-6 to G-16).

use std::collections::BTreeSet;

use super::members::ClassicGroup;
use crate::classic_member::ClassicGroupMember;
use crate::classic_state::GroupState;
use crate::context::{AfterWrite, GroupContext, Timer};
use crate::group_event::{Departure, EventKind};
use crate::refusal::Refusal;
use crate::reply::GroupType;
use crate::reply::{JoinGroupResult, Reply};
use crate::request::{JoinGroup, Protocol};
use crate::types::{InstanceId, MemberId, ReplyId, millis};

/// The time that a new member may wait for its first generation. It has no session yet that would detect its failure.
const NEW_MEMBER_JOIN_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5 * 60);

/// The maximum length of a name on the wire, in bytes.
const NAME_BYTES_MAX: usize = 32_767;

/// Removes duplicate protocols, keeping the first of each name (G-10).
pub fn dedup_protocols(protocols: &mut Vec<Protocol>) {
    let mut seen = BTreeSet::new();
    protocols.retain(|protocol| seen.insert(protocol.name.clone()));
}

impl ClassicGroup {
    /// Handles a JoinGroup request. The response is sent now or when the join phase completes.
    pub fn join(&mut self, ctx: &mut GroupContext<'_>, to: ReplyId, join: JoinGroup) {
        // A static member that restarts takes the place of its former ID.
        let predecessor = match &join.instance {
            Some(instance) if join.member.is_empty() => self.static_members.get(instance),
            _ => None,
        };
        let member = predecessor.unwrap_or(&join.member).clone();
        if !self.accepts_member(&member, ctx.settings.members_max) {
            self.record_event(
                ctx,
                &member,
                EventKind::Removed,
                "the group has reached group.max.size",
            );
            self.remove_member(ctx, &member, Refusal::GroupMaxSizeReached);
            ctx.reject_join(to, Refusal::GroupMaxSizeReached, MemberId::default());
            if self.state == GroupState::PreparingRebalance {
                // The others may have been waiting only for this member.
                self.maybe_rebalance(ctx);
            }
            return;
        }
        if !self.supports_protocols(&join.protocol_type, &join.protocols) {
            ctx.reject_join(to, Refusal::InconsistentProtocol, join.member);
            return;
        }
        if join.member.is_empty() {
            self.join_new_member(ctx, to, join);
        } else if self.pending_join_members.contains(&join.member) && join.instance.is_none() {
            let member = join.member.clone();
            self.add_member(ctx, to, join, member);
        } else {
            self.join_existing_member(ctx, to, join);
        }
    }

    /// During `PreparingRebalance` only members that have rejoined count, so the last to arrive is rejected (G-11).
    /// Static members keep their places until their sessions expire, unless they alone exceed the limit.
    fn accepts_member(&self, member: &MemberId, max: usize) -> bool {
        let existing = self.members.get(member);
        match self.state {
            GroupState::Empty => true,
            GroupState::PreparingRebalance => match existing {
                Some(member) if member.awaiting_join.is_some() => true,
                Some(member) if member.instance.is_some() => self.awaiting_join_count() < max,
                _ => {
                    let has_place = |member: &&ClassicGroupMember| {
                        member.awaiting_join.is_some() || member.instance.is_some()
                    };
                    self.members.values().filter(has_place).count() < max
                }
            },
            GroupState::CompletingRebalance | GroupState::Stable => {
                existing.is_some() || self.members.len() < max
            }
        }
    }

    fn join_new_member(&mut self, ctx: &mut GroupContext<'_>, to: ReplyId, join: JoinGroup) {
        let prefix = join
            .instance
            .as_ref()
            .map_or(join.client.id.as_str(), InstanceId::as_str);
        // The client ID alone may already have the maximum length.
        let max_prefix_len = NAME_BYTES_MAX.saturating_sub(join.member_id_suffix.len() + 1);
        let prefix = &prefix[..prefix.floor_char_boundary(max_prefix_len)];
        let member = MemberId::from(format!("{prefix}-{}", join.member_id_suffix));
        let current = join
            .instance
            .as_ref()
            .and_then(|instance| self.static_members.get(instance));
        match current.cloned() {
            Some(before) => self.replace_static_member(ctx, to, join, &before, member),
            None if join.instance.is_none() && join.capabilities.requires_known_member_id => {
                let session = millis(join.session_timeout_ms);
                self.pending_join_members.insert(member.clone());
                ctx.timers.set(
                    Timer::Session(self.id.clone(), member.clone()),
                    ctx.at.now.after(session),
                );
                ctx.reject_join(to, Refusal::MemberIdRequired, member);
            }
            None => self.add_member(ctx, to, join, member),
        }
    }

    /// Adds a new member.
    fn add_member(&mut self, ctx: &mut GroupContext<'_>, to: ReplyId, join: JoinGroup, id: MemberId) {
        if self.members.is_empty() {
            self.protocol_type = join.protocol_type;
        }
        if let Some(instance) = &join.instance {
            self.static_members.insert(instance.clone(), id.clone());
        }
        self.pending_join_members.remove(&id);
        self.leader.get_or_insert_with(|| id.clone());
        if self.initial_delay.is_some() {
            self.new_member_added = true;
        }
        let member = ClassicGroupMember {
            id: id.clone(),
            instance: join.instance,
            client: join.client,
            session_timeout_ms: join.session_timeout_ms,
            rebalance_timeout_ms: join.rebalance_timeout_ms,
            protocols: join.protocols,
            assignment: bytes::Bytes::new(),
            awaiting_join: Some(to),
            awaiting_sync: None,
            is_new: true,
        };
        self.members.insert(id.clone(), member);
        self.record_event(ctx, &id, EventKind::Joined, &join.reason);
        let until = ctx.at.now.after(NEW_MEMBER_JOIN_TIMEOUT);
        ctx.timers.set(Timer::Session(self.id.clone(), id), until);
        self.maybe_rebalance(ctx);
    }

    fn join_existing_member(&mut self, ctx: &mut GroupContext<'_>, to: ReplyId, join: JoinGroup) {
        let member = match self.validate_member(&join.member, join.instance.as_ref()) {
            Ok(member) => member,
            Err(reason) => return ctx.reject_join(to, reason, join.member),
        };
        let is_unchanged = member.protocols == join.protocols;
        let must_rebalance = match self.state {
            GroupState::Empty => return ctx.reject_join(to, Refusal::UnknownMember, join.member),
            GroupState::PreparingRebalance => true,
            // The member lost the response, so send it again (G-14).
            GroupState::CompletingRebalance => !is_unchanged,
            // A leader that rejoins wants to compute a new assignment (G-15).
            GroupState::Stable => self.is_leader(&join.member) || !is_unchanged,
        };
        if must_rebalance {
            let id = join.member.clone();
            if self.state != GroupState::PreparingRebalance {
                let reason = match join.reason.as_str() {
                    "" if is_unchanged => "the group leader asks for a new assignment",
                    "" => "its subscription or its owned partitions have changed",
                    given => given,
                };
                self.record_event(ctx, &id, EventKind::Rejoined, reason);
            }
            self.update_member(ctx, to, join, &id);
            self.maybe_rebalance(ctx);
        } else {
            ctx.reply(to, Reply::Join(Ok(self.join_result(&join.member))));
        }
    }

    /// Updates a rejoining member, which then waits for the join phase to complete.
    fn update_member(&mut self, ctx: &mut GroupContext<'_>, to: ReplyId, join: JoinGroup, id: &MemberId) {
        let Some(member) = self.members.get_mut(id) else {
            return;
        };
        member.protocols = join.protocols;
        member.client = join.client;
        member.session_timeout_ms = join.session_timeout_ms;
        member.rebalance_timeout_ms = join.rebalance_timeout_ms;
        // The earlier request came on a connection that the client has abandoned.
        if let Some(before) = member.awaiting_join.replace(to) {
            ctx.reject_join(before, Refusal::RebalanceInProgress, id.clone());
        }
    }

    /// Replaces a static member that returned with a new member ID, and fences the old ID (G-12).
    fn replace_static_member(
        &mut self,
        ctx: &mut GroupContext<'_>,
        to: ReplyId,
        join: JoinGroup,
        old: &MemberId,
        new: MemberId,
    ) {
        let Some(instance) = join.instance.clone() else {
            return;
        };
        let previous_leader = self.leader.clone();
        let Some(before) = self.swap_member_id(ctx, &instance, old, &new) else {
            return;
        };
        let skip_assignment = join.capabilities.supports_skip_assignment;
        let reason = join.reason.clone();
        self.update_member(ctx, to, join, &new);
        let replaced = before.event(Departure::REPLACED.kind, Departure::REPLACED.reason);
        ctx.record_event(&self.id, GroupType::Classic, replaced);
        self.record_event(ctx, &new, EventKind::Joined, &reason);
        self.reschedule_heartbeat(ctx, &new);
        if self.state != GroupState::Stable || self.select_protocol() != self.protocol {
            // In `CompletingRebalance` the leader assigns to the old ID, so the new ID would get nothing.
            self.maybe_rebalance(ctx);
            return;
        }
        let record = self.metadata_record(|member| member.assignment.clone());
        ctx.append(
            vec![record],
            AfterWrite::StaticMemberReplaced {
                group: self.id.clone(),
                instance,
                old_member: Box::new(before),
                new_member_id: new,
                previous_leader,
                skip_assignment,
            },
        );
    }

    /// Changes a static member's ID. Returns the member as it was before.
    fn swap_member_id(
        &mut self,
        ctx: &mut GroupContext<'_>,
        instance: &InstanceId,
        old: &MemberId,
        new: &MemberId,
    ) -> Option<ClassicGroupMember> {
        let mut member = self.members.remove(old)?;
        ctx.timers.cancel(&Timer::Session(self.id.clone(), old.clone()));
        if let Some(waiting) = member.awaiting_join.take() {
            ctx.reject_join(waiting, Refusal::FencedInstance, old.clone());
        }
        if let Some(to) = member.awaiting_sync.take() {
            ctx.reply(to, Reply::Sync(Err(Refusal::FencedInstance)));
        }
        let before = member.clone();
        member.id = new.clone();
        self.members.insert(new.clone(), member);
        self.static_members.insert(instance.clone(), new.clone());
        if self.pending_sync_members.remove(old) {
            self.pending_sync_members.insert(new.clone());
        }
        if self.is_leader(old) {
            self.leader = Some(new.clone());
        }
        Some(before)
    }

    /// Completes a static member replacement after its write. The member keeps its assignment, and no rebalance is
    /// needed.
    pub fn on_static_member_replaced(
        &mut self,
        ctx: &mut GroupContext<'_>,
        member_id: &MemberId,
        previous_leader: Option<MemberId>,
        skip_assignment: bool,
    ) {
        if self.state != GroupState::Stable {
            // A rebalance has started meanwhile, and will send the response.
            return;
        }
        let result = if skip_assignment {
            JoinGroupResult {
                skip_assignment: self.is_leader(member_id),
                ..self.join_result(member_id)
            }
        } else {
            // An old client cannot skip assignment, so report the old ID as leader to keep it from assigning.
            JoinGroupResult {
                leader: previous_leader.unwrap_or_default(),
                members: Vec::new(),
                ..self.join_result(member_id)
            }
        };
        let waiting = self
            .members
            .get_mut(member_id)
            .and_then(|member| member.awaiting_join.take());
        if let Some(waiting) = waiting {
            ctx.reply(waiting, Reply::Join(Ok(result)));
            self.reschedule_heartbeat(ctx, member_id);
        }
    }

    /// Restores the old member ID after the write of a static member replacement failed.
    pub fn revert_static_member(
        &mut self,
        ctx: &mut GroupContext<'_>,
        instance: &InstanceId,
        before: ClassicGroupMember,
        member_id: &MemberId,
        reason: Refusal,
    ) {
        if self.static_members.get(instance) != Some(member_id) {
            return;
        }
        let waiting = self
            .members
            .get_mut(member_id)
            .and_then(|member| member.awaiting_join.take());
        if let Some(waiting) = waiting {
            ctx.reject_join(waiting, reason, member_id.clone());
        }
        let old = before.id.clone();
        if self.swap_member_id(ctx, instance, member_id, &old).is_some() {
            self.members.insert(old.clone(), before);
            self.reschedule_heartbeat(ctx, &old);
        }
    }

    /// Removes all members after the write that creates the group failed.
    pub fn on_create_failed(&mut self, ctx: &mut GroupContext<'_>, reason: Refusal) {
        let all: Vec<MemberId> = self
            .members
            .keys()
            .chain(&self.pending_join_members)
            .cloned()
            .collect();
        for member in all {
            self.remove_member(ctx, &member, reason);
        }
        ctx.timers.cancel(&Timer::Join(self.id.clone()));
        ctx.timers.cancel(&Timer::Sync(self.id.clone()));
        self.initial_delay = None;
        self.state = GroupState::Empty;
    }
}

//! SyncGroup and Heartbeat (G-21, G-22).

use std::collections::BTreeMap;

use bytes::Bytes;

use super::members::ClassicGroup;
use crate::classic_state::GroupState;
use crate::context::{AfterWrite, GroupContext, Timer};
use crate::refusal::Refusal;
use crate::reply::{Reply, SyncGroupResult};
use crate::request::{GroupHeartbeat, SyncGroup};
use crate::types::{Generation, MemberId, ReplyId};

impl ClassicGroup {
    /// Handles a SyncGroup request. The response is sent now or once the leader's assignment is written.
    pub fn sync(&mut self, ctx: &mut GroupContext<'_>, to: ReplyId, sync: SyncGroup) {
        if let Err(reason) = self.validate_sync(&sync) {
            ctx.reply(to, Reply::Sync(Err(reason)));
            return;
        }
        self.pending_sync_members.remove(&sync.member);
        if self.pending_sync_members.is_empty() {
            ctx.timers.cancel(&Timer::Sync(self.id.clone()));
        }
        if self.state == GroupState::Stable {
            let synced = self.sync_result(&sync.member);
            ctx.reply(to, Reply::Sync(Ok(synced)));
            return;
        }
        let Some(member) = self.members.get_mut(&sync.member) else {
            return;
        };
        // The earlier request came on a connection that the client has abandoned.
        if let Some(before) = member.awaiting_sync.replace(to) {
            ctx.reply(before, Reply::Sync(Err(Refusal::RebalanceInProgress)));
        }
        if self.is_leader(&sync.member) {
            let by_member = assignments_by_member(&sync.assignments);
            let record = self.metadata_record(|member| assignment_for(&by_member, &member.id));
            ctx.append(
                vec![record],
                AfterWrite::Assigned {
                    group: self.id.clone(),
                    generation: self.generation,
                    assignments: sync.assignments,
                },
            );
        }
    }

    fn validate_sync(&self, sync: &SyncGroup) -> Result<(), Refusal> {
        self.validate_member(&sync.member, sync.instance.as_ref())?;
        if sync.generation != self.generation {
            return Err(Refusal::IllegalGeneration);
        }
        let is_other_type = sync
            .protocol_type
            .as_ref()
            .is_some_and(|given| *given != self.protocol_type);
        let is_other_protocol = sync.protocol.is_some() && sync.protocol != self.protocol;
        if is_other_type || is_other_protocol {
            return Err(Refusal::InconsistentProtocol);
        }
        match self.state {
            GroupState::Empty => Err(Refusal::UnknownMember),
            GroupState::PreparingRebalance => Err(Refusal::RebalanceInProgress),
            GroupState::CompletingRebalance | GroupState::Stable => Ok(()),
        }
    }

    fn sync_result(&self, member: &MemberId) -> SyncGroupResult {
        let assignment = self.members.get(member).map(|member| member.assignment.clone());
        SyncGroupResult {
            protocol_type: self.protocol_type.clone(),
            protocol: self.protocol.clone().unwrap_or_default(),
            assignment: assignment.unwrap_or_default(),
        }
    }

    /// Applies the leader's assignment after its write, unless the generation has changed.
    pub fn on_assignment_written(
        &mut self,
        ctx: &mut GroupContext<'_>,
        generation: Generation,
        assignments: &[(MemberId, Bytes)],
    ) {
        if self.state != GroupState::CompletingRebalance || self.generation != generation {
            return;
        }
        let by_member = assignments_by_member(assignments);
        for member in self.members.values_mut() {
            member.assignment = assignment_for(&by_member, &member.id);
        }
        self.transition_to(GroupState::Stable, ctx.at.wall_ms);
        let members: Vec<MemberId> = self.members.keys().cloned().collect();
        for id in members {
            let waiting = self
                .members
                .get_mut(&id)
                .and_then(|member| member.awaiting_sync.take());
            if let Some(to) = waiting {
                ctx.reply(to, Reply::Sync(Ok(self.sync_result(&id))));
                // The session did not expire while the member waited, so restart its timer.
                self.reschedule_heartbeat(ctx, &id);
            }
        }
    }

    /// Starts a rebalance after the write of the leader's assignment failed, unless the generation has changed.
    pub fn on_assignment_failed(
        &mut self,
        ctx: &mut GroupContext<'_>,
        generation: Generation,
        reason: Refusal,
    ) {
        if self.state != GroupState::CompletingRebalance || self.generation != generation {
            return;
        }
        self.fail_pending_syncs(ctx, reason);
        self.maybe_rebalance(ctx);
    }

    /// Handles a Heartbeat request.
    pub fn heartbeat(
        &mut self,
        ctx: &mut GroupContext<'_>,
        heartbeat: &GroupHeartbeat,
    ) -> Result<(), Refusal> {
        self.validate_member(&heartbeat.member, heartbeat.instance.as_ref())?;
        if heartbeat.generation != self.generation {
            return Err(Refusal::IllegalGeneration);
        }
        match self.state {
            GroupState::Empty => Err(Refusal::UnknownMember),
            GroupState::PreparingRebalance => {
                self.reschedule_heartbeat(ctx, &heartbeat.member);
                Err(Refusal::RebalanceInProgress)
            }
            GroupState::CompletingRebalance | GroupState::Stable => {
                self.reschedule_heartbeat(ctx, &heartbeat.member);
                Ok(())
            }
        }
    }
}

/// Indexes assignments by member. If a member is listed twice, the last entry wins.
fn assignments_by_member(assignments: &[(MemberId, Bytes)]) -> BTreeMap<&MemberId, &Bytes> {
    assignments
        .iter()
        .map(|(member, assignment)| (member, assignment))
        .collect()
}

/// Returns a member's assignment, which is empty if the leader omitted the member.
fn assignment_for(by_member: &BTreeMap<&MemberId, &Bytes>, member: &MemberId) -> Bytes {
    by_member
        .get(member)
        .map(|assignment| (*assignment).clone())
        .unwrap_or_default()
}

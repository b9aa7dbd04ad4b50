//! Serves JoinGroup, SyncGroup, Heartbeat and LeaveGroup in a consumer group (G-40).
//!
//! A classic member's generation is its member epoch, and it is never the leader. It reports what it owns in JoinGroup,
//! gets its assignment in SyncGroup, and is instructed to rejoin whenever it can take another step.

use std::sync::Arc;

use super::group::{ConsumerGroup, Member};
use crate::consumer_protocol::{self, CONSUMER_PROTOCOL_TYPE};
use crate::consumer_record::{ClassicMetadata, MemberMetadata, MemberState};
use crate::context::GroupContext;
use crate::group_event::Departure;
use crate::refusal::Refusal;
use crate::reply::{JoinGroupError, JoinGroupResult, SyncGroupResult};
use crate::request::{GroupHeartbeat, JoinGroup, LeaveGroup, Protocol, SyncGroup};
use crate::types::{Generation, InstanceId, MemberId};

impl ConsumerGroup {
    /// Handles a JoinGroup request.
    pub fn classic_join(
        &mut self,
        ctx: &mut GroupContext<'_>,
        join: JoinGroup,
    ) -> Result<JoinGroupResult, JoinGroupError> {
        let reject = |reason, member: &MemberId| JoinGroupError {
            reason,
            member: member.clone(),
        };
        let predecessor = self
            .admit_classic(ctx, &join)
            .map_err(|reason| reject(reason, &join.member))?;
        let is_new = join.member.is_empty();
        let id = if is_new {
            join.random_member_id
        } else {
            join.member
        };
        if is_new && join.instance.is_none() && join.capabilities.requires_known_member_id {
            return Err(reject(Refusal::MemberIdRequired, &id));
        }
        let preferred = &join.protocols[0];
        let subscription = consumer_protocol::parse_subscription(&preferred.metadata, ctx.image)
            .ok_or_else(|| reject(Refusal::InconsistentProtocol, &id))?;
        let protocol = preferred.name.clone();
        let metadata = MemberMetadata {
            instance: join.instance,
            rack: subscription.rack,
            client: join.client,
            topic_names: Arc::new(subscription.topics),
            rebalance_timeout_ms: join.rebalance_timeout_ms,
            classic: Some(ClassicMetadata {
                session_timeout_ms: join.session_timeout_ms,
                protocols: join.protocols,
            }),
            ..MemberMetadata::default()
        };
        self.upsert_member(ctx, &id, predecessor, metadata, &join.reason);
        self.advance(ctx);
        self.reconcile(ctx, &id, Some(&subscription.owned));
        self.renew_session(ctx, &id);
        // A member that keeps rejoining with partitions that it must revoke gets no more time.
        if self.members[&id].current.state != MemberState::UnrevokedPartitions {
            self.cancel_rebalance_timeout(ctx, &id);
        }
        self.start_rebalance_timeout(ctx, &id);
        self.assert_invariants();
        Ok(JoinGroupResult {
            generation: self.members[&id].current.epoch,
            protocol_type: CONSUMER_PROTOCOL_TYPE.to_owned(),
            protocol,
            leader: MemberId::default(),
            member: id,
            skip_assignment: false,
            members: Vec::new(),
        })
    }

    /// Checks that a classic member may join. Returns the static member that it replaces.
    fn admit_classic(&self, ctx: &GroupContext<'_>, join: &JoinGroup) -> Result<Option<MemberId>, Refusal> {
        let settings = &ctx.settings.consumer;
        // The classic members need a common protocol for the time after a downgrade.
        let is_common = |protocol: &Protocol| {
            self.index
                .classic_protocols
                .get(&protocol.name)
                .copied()
                .unwrap_or(0)
                == self.index.classic_members
        };
        let is_supported =
            join.protocol_type == CONSUMER_PROTOCOL_TYPE && join.protocols.iter().any(is_common);
        let may_mix =
            settings.allows_upgrade || settings.allows_downgrade || self.members.contains_key(&join.member);
        if !is_supported || !may_mix {
            return Err(Refusal::InconsistentProtocol);
        }
        if join.instance.is_some() && !join.member.is_empty() {
            self.validate_member(&join.member, join.instance.as_ref())?;
            return Ok(None);
        }
        let predecessor = self.instance_holder(join.instance.as_ref());
        if predecessor.is_none() {
            self.check_capacity(ctx, &join.member)?;
        }
        Ok(predecessor)
    }

    /// Handles a SyncGroup request.
    pub fn classic_sync(
        &mut self,
        ctx: &mut GroupContext<'_>,
        sync: &SyncGroup,
    ) -> Result<SyncGroupResult, Refusal> {
        let (member, preferred) =
            self.classic_member(&sync.member, sync.instance.as_ref(), sync.generation)?;
        if sync
            .protocol_type
            .as_ref()
            .is_some_and(|given| given != CONSUMER_PROTOCOL_TYPE)
            || sync
                .protocol
                .as_ref()
                .is_some_and(|given| *given != preferred.name)
        {
            return Err(Refusal::InconsistentProtocol);
        }
        // A member that must revoke learns which partitions from this response.
        if member.current.state != MemberState::UnrevokedPartitions {
            if member.current.epoch != self.target.epoch {
                return Err(Refusal::RebalanceInProgress);
            }
            self.cancel_rebalance_timeout(ctx, &sync.member);
        }
        self.renew_session(ctx, &sync.member);
        let assigned = member.current.assigned.keys().copied();
        self.assert_invariants();
        Ok(SyncGroupResult {
            protocol_type: CONSUMER_PROTOCOL_TYPE.to_owned(),
            protocol: preferred.name.clone(),
            assignment: consumer_protocol::encode_assignment(&preferred.metadata, assigned, ctx.image),
        })
    }

    /// Handles a Heartbeat request.
    pub fn classic_heartbeat(
        &mut self,
        ctx: &mut GroupContext<'_>,
        heartbeat: &GroupHeartbeat,
    ) -> Result<(), Refusal> {
        let id = &heartbeat.member;
        let (member, _) = self.classic_member(id, heartbeat.instance.as_ref(), heartbeat.generation)?;
        self.renew_session(ctx, id);
        let is_waiting = member.current.epoch == self.target.epoch
            && member.current.state == MemberState::UnreleasedPartitions
            && (member.target.iter()).any(|partition| {
                !member.current.assigned.contains_key(partition) && self.owned.contains(partition)
            });
        // A rejoin would fail while the group's records cannot be written, so the member keeps consuming.
        if member.is_reconciled_to(self.target.epoch) || is_waiting || ctx.check_writable(&self.id).is_err() {
            return Ok(());
        }
        self.start_rebalance_timeout(ctx, id);
        self.assert_invariants();
        Err(Refusal::RebalanceInProgress)
    }

    /// Handles a LeaveGroup request, with which an administrator may remove members of either protocol.
    pub fn classic_leave(
        &mut self,
        ctx: &mut GroupContext<'_>,
        leave: &LeaveGroup,
    ) -> Vec<Result<(), Refusal>> {
        let leave_member = |(id, instance): &(MemberId, Option<InstanceId>)| {
            // An administrator knows only a static member's instance ID.
            let holder = if id.is_empty() {
                self.instance_holder(instance.as_ref())
            } else {
                None
            };
            let id = holder.as_ref().unwrap_or(id);
            self.validate_member(id, instance.as_ref())?;
            let departure = Departure::left(&leave.reason);
            self.record_event(ctx, id, departure.kind, departure.reason);
            self.remove_member(ctx, id);
            Ok(())
        };
        let results = leave.members.iter().map(leave_member).collect();
        self.assert_invariants();
        results
    }

    /// Returns a classic member of this generation, with its preferred protocol.
    fn classic_member(
        &self,
        id: &MemberId,
        instance: Option<&InstanceId>,
        generation: Generation,
    ) -> Result<(&Member, &Protocol), Refusal> {
        let member = self.validate_member(id, instance)?;
        let preferred = member
            .metadata
            .classic
            .as_ref()
            .and_then(|classic| classic.protocols.first());
        let preferred = preferred.ok_or(Refusal::UnknownMember)?;
        if generation != member.current.epoch {
            return Err(Refusal::IllegalGeneration);
        }
        Ok((member, preferred))
    }
}

//! StreamsGroupHeartbeat: members join, report their tasks and leave (Z-1, Z-4).

use std::sync::Arc;

use super::group::StreamsGroup;
use super::member::Member;
use super::reconcile::has_revoked;
use crate::context::GroupContext;
use crate::group_event::{Departure, EventKind};
use crate::refusal::{Refusal, check_same_instance};
use crate::request::StreamsHeartbeat;
use crate::streams_record::{StreamsAssignment, StreamsMemberMetadata, StreamsRecord};
use crate::streams_reply::StreamsHeartbeatResult;
use crate::tasks::{TaskId, TaskOffsets, TaskRole, Tasks};
use crate::topology::Topology;
use crate::types::{Epoch, MemberId};

/// The most task offsets of a member that are kept while the tasks of its group are unknown.
const UNCHECKED_OFFSETS_MAX: usize = 10_000;

impl StreamsGroup {
    /// Handles a validated heartbeat. A rejected one changes nothing but the member's timers.
    pub fn heartbeat(
        &mut self,
        ctx: &mut GroupContext<'_>,
        mut request: StreamsHeartbeat,
    ) -> Result<StreamsHeartbeatResult, Refusal> {
        if request.epoch < Epoch::JOIN {
            return self.leave(ctx, request);
        }
        let id = request.member.clone();
        let predecessor = self.admit(ctx, &request)?;
        let known = self.members.get(predecessor.as_ref().unwrap_or(&id));
        let metadata = updated_metadata(known.map(|member| &member.metadata), &request);
        if let Err(reason) = ctx.check_writable(&self.id) {
            return self
                .heartbeat_without_writes(ctx, &request, &metadata)
                .ok_or(reason);
        }
        if let Some(topology) = request.topology.take()
            && self.topology.is_none()
        {
            self.topology = Some(Arc::new(topology));
            self.record(StreamsRecord::Topology(self.topology.clone()));
        }
        self.upsert_member(ctx, &id, predecessor, metadata);
        if request.epoch == Epoch::JOIN {
            self.record_event(ctx, &id, EventKind::Joined, "");
            self.withhold_tasks_in_use(&id);
        }
        self.refresh(ctx);
        self.store_report(&mut request);
        self.needs_rebalance |= self.has_warmed_up(ctx, &id);
        self.advance(ctx);
        let has_changed = self.reconcile(ctx, &id, request.owned.as_ref());
        self.renew_session(ctx, &id);
        self.assert_invariants();
        Ok(self.response(ctx, &request, has_changed))
    }

    /// Serves a member that needs no new record, so that it keeps processing while `__consumer_offsets` is unavailable.
    fn heartbeat_without_writes(
        &mut self,
        ctx: &mut GroupContext<'_>,
        request: &StreamsHeartbeat,
        metadata: &StreamsMemberMetadata,
    ) -> Option<StreamsHeartbeatResult> {
        let id = &request.member;
        self.renew_session(ctx, id);
        let member = self.members.get(id)?;
        // A client repeats its tasks only after an error, and the delay of its revocation is not its fault.
        if has_revoked(&member.current.pending_revocation, request.owned.as_ref()) {
            self.reset_rebalance_timeout(ctx, id);
            return None;
        }
        let is_unchanged = request.epoch != Epoch::JOIN && member.metadata == *metadata;
        if !is_unchanged || ctx.write_queues[&self.id].has_record_of(id) {
            return None;
        }
        self.store_report(&mut request.clone());
        Some(self.response(ctx, request, false))
    }

    /// Checks that the member may join or continue. Returns the static member that it replaces.
    fn admit(&self, ctx: &GroupContext<'_>, request: &StreamsHeartbeat) -> Result<Option<MemberId>, Refusal> {
        let Some(topology) = &request.topology else {
            let member = self.validate_member(&request.member, request.instance.as_ref())?;
            validate_epoch(&member.current, request)?;
            return self.validate_tasks(member, request.owned.as_ref()).map(|()| None);
        };
        self.validate_topology(topology)?;
        if let Some(member) = self.members.get(&request.member) {
            check_same_instance(member.metadata.instance.as_ref(), request.instance.as_ref())?;
        }
        let holder = request
            .instance
            .as_ref()
            .and_then(|instance| self.instances.get(instance));
        let has_room = self.members.len() < ctx.settings.streams.members_max
            || self.members.contains_key(&request.member);
        match holder.filter(|holder| **holder != request.member) {
            Some(holder) if self.members[holder].current.epoch > Epoch::JOIN => {
                Err(Refusal::UnreleasedInstance)
            }
            None if !has_room => Err(Refusal::StreamsGroupFull),
            predecessor => Ok(predecessor.cloned()),
        }
    }

    /// The first topology stays in effect. A member with an older topology epoch may join, and is notified that it is stale.
    fn validate_topology(&self, given: &Topology) -> Result<(), Refusal> {
        match self.topology.as_deref() {
            Some(current) if current.epoch <= given.epoch && !current.is_equivalent_to(given) => {
                Err(Refusal::InvalidRequest(
                    "the topology differs from that of the group, which cannot change; use a new application.id, or stop \
                 all instances and delete the group",
                ))
            }
            _ => Ok(()),
        }
    }

    fn validate_tasks(&self, member: &Member, reported: Option<&Tasks>) -> Result<(), Refusal> {
        // A task that the member must revoke may be of a topic that has been recreated with fewer partitions.
        let is_known = |task: &TaskId| {
            self.layout.as_ref().map_or(true, |layout| layout.contains(task))
                || member.current.assigned.contains_key(task)
                || member.current.pending_revocation.contains_key(task)
        };
        if self.refreshed_at.is_none() || reported.into_iter().flat_map(Tasks::keys).all(is_known) {
            Ok(())
        } else {
            Err(Refusal::InvalidRequest(
                "the member reports a task that the topology does not have",
            ))
        }
    }

    /// Adds or updates a member. The successor of a static member takes over its tasks without a rebalance.
    fn upsert_member(
        &mut self,
        ctx: &mut GroupContext<'_>,
        id: &MemberId,
        predecessor: Option<MemberId>,
        metadata: StreamsMemberMetadata,
    ) {
        if self.is_empty() {
            self.delay_first_assignment(ctx);
        }
        if let Some(mut member) = predecessor.and_then(|old| self.take_member(ctx, &old)) {
            self.remove_member(ctx, id);
            member.current = without_epoch(member.current, Epoch::JOIN);
            self.insert_member(ctx, id, member);
        }
        let Some(before) = self.members.get(id).map(|member| &member.metadata) else {
            self.needs_rebalance = true;
            return self.insert_member(
                ctx,
                id,
                Member {
                    metadata,
                    ..Member::default()
                },
            );
        };
        self.needs_rebalance |= (&before.process, &before.tags) != (&metadata.process, &metadata.tags);
        self.set_metadata(id, metadata);
    }

    /// Takes over the fields that have no record. Offsets of unknown tasks are dropped, which bounds their memory.
    fn store_report(&mut self, request: &mut StreamsHeartbeat) {
        if request.requests_shutdown {
            self.shutdown_requested_by
                .get_or_insert_with(|| request.member.clone());
        }
        let Some(member) = self.members.get_mut(&request.member) else {
            return;
        };
        let store = |stored: &mut TaskOffsets, reported: Option<TaskOffsets>| {
            if let Some(reported) = reported {
                *stored = match &self.layout {
                    Ok(layout) => reported
                        .into_iter()
                        .filter(|(task, _)| layout.contains(task))
                        .collect(),
                    // A member sends its offsets again only if they change, so they must outlast the wait for a topic.
                    Err(_) => reported.into_iter().take(UNCHECKED_OFFSETS_MAX).collect(),
                };
            }
        };
        store(&mut member.task_offsets, request.task_offsets.take());
        store(&mut member.task_end_offsets, request.task_end_offsets.take());
        member.is_old_client = request.is_old_client;
    }

    fn leave(
        &mut self,
        ctx: &mut GroupContext<'_>,
        mut request: StreamsHeartbeat,
    ) -> Result<StreamsHeartbeatResult, Refusal> {
        let current = self
            .validate_member(&request.member, request.instance.as_ref())?
            .current
            .clone();
        ctx.check_writable(&self.id)?;
        self.store_report(&mut request);
        if request.epoch == Epoch::STATIC_LEAVE {
            self.record_event(
                ctx,
                &request.member,
                EventKind::Left,
                Departure::STATIC_LEAVE.reason,
            );
            self.set_current(&request.member, without_epoch(current, Epoch::STATIC_LEAVE));
            self.reset_rebalance_timeout(ctx, &request.member);
        } else {
            self.record_event(ctx, &request.member, EventKind::Left, "");
            self.remove_member(ctx, &request.member);
        }
        self.assert_invariants();
        Ok(StreamsHeartbeatResult {
            member: request.member,
            epoch: request.epoch,
            ..StreamsHeartbeatResult::default()
        })
    }
}

/// Accepts the member's epoch, and the previous one if the member may only have missed a response (Z-4).
fn validate_epoch(current: &StreamsAssignment, request: &StreamsHeartbeat) -> Result<(), Refusal> {
    // The missed response may have promoted a standby task, or started a revocation.
    let is_its_own = |(task, role): (&TaskId, &TaskRole)| match role {
        TaskRole::Active => current.active_since(task).is_some(),
        _ => current.assigned.contains_key(task) || current.pending_revocation.contains_key(task),
    };
    let is_retry = request.epoch < current.epoch
        && request.epoch == current.previous_epoch
        && request
            .owned
            .as_ref()
            .is_some_and(|owned| owned.iter().all(is_its_own));
    if request.epoch == current.epoch || is_retry {
        Ok(())
    } else {
        Err(Refusal::FencedMemberEpoch)
    }
}

fn updated_metadata(
    known: Option<&StreamsMemberMetadata>,
    request: &StreamsHeartbeat,
) -> StreamsMemberMetadata {
    let known = known.cloned().unwrap_or_default();
    // A restarted static member may no longer serve interactive queries.
    let endpoint = if request.epoch == Epoch::JOIN {
        None
    } else {
        known.endpoint
    };
    StreamsMemberMetadata {
        instance: request.instance.clone().or(known.instance),
        rack: request.rack.clone().or(known.rack),
        client: request.client.clone(),
        rebalance_timeout_ms: request.rebalance_timeout_ms.unwrap_or(known.rebalance_timeout_ms),
        topology_epoch: request
            .topology
            .as_ref()
            .map_or(known.topology_epoch, |topology| topology.epoch),
        process: request.process.clone().unwrap_or(known.process),
        endpoint: request.endpoint.clone().or(endpoint),
        tags: request.tags.clone().unwrap_or(known.tags),
    }
}

/// Returns the assignment of a static member whose process has stopped, and so has nothing left to revoke.
fn without_epoch(current: StreamsAssignment, epoch: Epoch) -> StreamsAssignment {
    StreamsAssignment {
        epoch,
        assigned: current.assigned,
        ..StreamsAssignment::default()
    }
}

//! ConsumerGroupHeartbeat (G-28 to G-32, G-36).

use std::sync::Arc;
use std::time::Duration;

use super::group::{ConsumerGroup, Member};
use crate::consumer_record::{CurrentAssignment, MemberMetadata, MemberState};
use crate::consumer_reply::HeartbeatResult;
use crate::context::GroupContext;
use crate::group_event::{Departure, EventKind};
use crate::refusal::{Refusal, check_same_instance};
use crate::request::ConsumerHeartbeat;
use crate::settings::ConsumerSettings;
use crate::types::{Epoch, InstanceId, MemberId};

/// The longest heartbeat interval of a member that waits for partitions. Nobody consumes a released partition until
/// its next owner sends a heartbeat.
const WAITING_INTERVAL_MAX: Duration = Duration::from_millis(500);

/// Runs the checks that do not depend on the group (G-28).
pub fn validate_heartbeat(settings: &ConsumerSettings, request: &ConsumerHeartbeat) -> Result<(), Refusal> {
    let is_blank = |text: &str| text.trim().is_empty();
    let is_join = request.epoch == Epoch::JOIN;
    let problems = [
        (is_blank(request.member.as_str()), "the member ID is empty"),
        (is_blank(request.group.as_str()), "the group ID is empty"),
        (
            request.instance.as_ref().is_some_and(|id| is_blank(id.as_str())),
            "the instance ID is empty",
        ),
        (
            request.rack.as_deref().is_some_and(is_blank),
            "the rack ID is empty",
        ),
        (
            request.epoch < Epoch::STATIC_LEAVE,
            "the member epoch is below -2",
        ),
        (
            request.epoch == Epoch::STATIC_LEAVE && request.instance.is_none(),
            "only a static member may leave with epoch -2",
        ),
        (
            is_join && request.rebalance_timeout_ms.is_none(),
            "a joining member must send its rebalance timeout",
        ),
        (
            is_join && request.owned.as_ref().is_none_or(|owned| !owned.is_empty()),
            "a joining member must send an empty list of owned partitions",
        ),
        (
            is_join && request.topic_names.is_none() && request.regex.is_none(),
            "a joining member must send topic names or a regular expression",
        ),
    ];
    if let Some((_, problem)) = problems.into_iter().find(|(is_present, _)| *is_present) {
        return Err(Refusal::InvalidRequest(problem));
    }
    match &request.assignor {
        Some(name) if settings.assignor(name).is_none() => Err(Refusal::UnsupportedAssignor),
        _ => Ok(()),
    }
}

impl ConsumerGroup {
    /// Handles a validated heartbeat. A rejected one changes nothing but the member's session timer.
    pub fn heartbeat(
        &mut self,
        ctx: &mut GroupContext<'_>,
        mut request: ConsumerHeartbeat,
    ) -> Result<HeartbeatResult, Refusal> {
        if request.epoch < Epoch::JOIN {
            return self.leave(ctx, request);
        }
        let id = request.member.clone();
        let predecessor = self.admit(ctx, &request)?;
        let is_full = request.epoch == Epoch::JOIN || is_full_request(&request);
        let owned = request.owned.take();
        let known = self.members.get(predecessor.as_ref().unwrap_or(&id));
        let is_join = request.epoch == Epoch::JOIN;
        let metadata = updated_metadata(known.map(|member| &member.metadata), request);
        if let Err(reason) = ctx.check_writable(&self.id) {
            // Members that need no new record keep consuming while `__consumer_offsets` is unavailable.
            let is_unchanged = !is_join && known.is_some_and(|member| member.metadata == metadata);
            let is_committed = || !ctx.write_queues[&self.id].has_record_of(&id);
            // A client repeats its owned partitions only after an error, and the delay is not its fault.
            let has_revoked = known.is_some_and(|member| member.has_revoked(owned.as_ref()));
            let is_served = is_unchanged && !has_revoked && is_committed();
            if has_revoked {
                self.cancel_rebalance_timeout(ctx, &id);
                self.start_rebalance_timeout(ctx, &id);
            }
            self.renew_session(ctx, &id);
            return if is_served {
                Ok(self.result(&id, is_full))
            } else {
                Err(reason)
            };
        }
        self.upsert_member(ctx, &id, predecessor, metadata, "");
        self.advance(ctx);
        let has_changed = self.reconcile(ctx, &id, owned.as_ref());
        self.renew_session(ctx, &id);
        self.assert_invariants();
        Ok(HeartbeatResult {
            regexes_to_resolve: self.start_regex_lookup(ctx),
            ..self.result(&id, is_full || has_changed)
        })
    }

    /// Checks that the member may join or continue. Returns the static member that it replaces.
    fn admit(
        &self,
        ctx: &GroupContext<'_>,
        request: &ConsumerHeartbeat,
    ) -> Result<Option<MemberId>, Refusal> {
        let mut predecessor = None;
        if request.epoch == Epoch::JOIN {
            predecessor = self
                .instance_holder(request.instance.as_ref())
                .filter(|holder| *holder != request.member);
            // A classic member does not announce its restart, so it is replaced at any time.
            // A member that was loaded without its current assignment has epoch 0, and owns nothing.
            let is_active =
                |member: &Member| member.current.epoch > Epoch::JOIN && member.metadata.classic.is_none();
            match &predecessor {
                Some(holder) if is_active(&self.members[holder]) => return Err(Refusal::UnreleasedInstance),
                Some(_) => {}
                None => self.check_capacity(ctx, &request.member)?,
            }
            if let Some(member) = self.members.get(&request.member) {
                check_same_instance(member.metadata.instance.as_ref(), request.instance.as_ref())?;
            }
        } else {
            let member = self.validate_member(&request.member, request.instance.as_ref())?;
            validate_epoch(&member.current, request)?;
        }
        if request.has_invalid_regex {
            return Err(Refusal::InvalidRegex);
        }
        Ok(predecessor)
    }

    /// Returns the member that has this instance ID.
    pub(super) fn instance_holder(&self, instance: Option<&InstanceId>) -> Option<MemberId> {
        self.index.instances.get(instance?).cloned()
    }

    /// Rejects a new member if the group is full (G-30).
    pub(super) fn check_capacity(&self, ctx: &GroupContext<'_>, id: &MemberId) -> Result<(), Refusal> {
        let has_room =
            self.members.len() < ctx.settings.consumer.members_max || self.members.contains_key(id);
        if has_room {
            Ok(())
        } else {
            Err(Refusal::ConsumerGroupFull)
        }
    }

    /// Adds or updates a member. The successor of a static member takes over its partitions (G-32).
    pub(super) fn upsert_member(
        &mut self,
        ctx: &mut GroupContext<'_>,
        id: &MemberId,
        predecessor: Option<MemberId>,
        metadata: MemberMetadata,
        reason: &str,
    ) {
        let known = self.members.get(id);
        let is_new = known.is_none_or(|member| member.current.epoch == Epoch::STATIC_LEAVE);
        if let Some(old) = &predecessor
            && self.members[old].current.epoch != Epoch::STATIC_LEAVE
        {
            self.record_event(ctx, old, Departure::REPLACED.kind, Departure::REPLACED.reason);
        }
        let assignor = self.assignor(&ctx.settings.consumer);
        if let Some(mut member) = predecessor.and_then(|old| self.take_member(ctx, &old)) {
            self.remove_member(ctx, id);
            member.current = without_epoch(member.current, Epoch::JOIN);
            self.insert_member(id, member);
            // The running job computes a target for the old member ID.
            self.running_job = None;
        }
        let subscription =
            |metadata: &MemberMetadata| (Arc::clone(&metadata.topic_names), metadata.regex.clone());
        let after = subscription(&metadata);
        let before = if self.members.contains_key(id) {
            self.set_metadata(id, metadata)
        } else {
            self.insert_member(
                id,
                Member {
                    metadata,
                    ..Member::default()
                },
            );
            Some(MemberMetadata::default())
        };
        let has_resubscribed = before.is_some_and(|before| subscription(&before) != after);
        if is_new {
            self.record_event(ctx, id, EventKind::Joined, reason);
        } else if has_resubscribed {
            self.record_event(ctx, id, EventKind::Rejoined, "its subscription has changed");
        }
        self.needs_rebalance |= has_resubscribed || assignor != self.assignor(&ctx.settings.consumer);
    }

    fn leave(
        &mut self,
        ctx: &mut GroupContext<'_>,
        request: ConsumerHeartbeat,
    ) -> Result<HeartbeatResult, Refusal> {
        let member = self.validate_member(&request.member, request.instance.as_ref())?;
        ctx.check_writable(&self.id)?;
        if request.epoch == Epoch::STATIC_LEAVE {
            self.record_event(
                ctx,
                &request.member,
                EventKind::Left,
                Departure::STATIC_LEAVE.reason,
            );
            let current = without_epoch(member.current.clone(), Epoch::STATIC_LEAVE);
            self.set_current(&request.member, current);
            self.cancel_rebalance_timeout(ctx, &request.member);
        } else {
            self.record_event(ctx, &request.member, EventKind::Left, "");
            self.remove_member(ctx, &request.member);
        }
        self.assert_invariants();
        Ok(HeartbeatResult {
            member: request.member,
            epoch: request.epoch,
            ..HeartbeatResult::default()
        })
    }

    fn result(&self, id: &MemberId, includes_assignment: bool) -> HeartbeatResult {
        let current = &self.members[id].current;
        let is_waiting = current.state == MemberState::UnreleasedPartitions
            || (current.assigned.is_empty()
                && (self.target.epoch < self.epoch.epoch || self.has_unresolved_regex()));
        let interval = self.config.heartbeat_interval;
        HeartbeatResult {
            member: id.clone(),
            epoch: current.epoch,
            interval: if is_waiting {
                interval.min(WAITING_INTERVAL_MAX)
            } else {
                interval
            },
            assignment: includes_assignment.then(|| current.assigned.keys().copied().collect()),
            regexes_to_resolve: Vec::new(),
        }
    }
}

/// Accepts the member's epoch, and the previous one if the member may only have missed a response (G-31).
fn validate_epoch(current: &CurrentAssignment, request: &ConsumerHeartbeat) -> Result<(), Refusal> {
    let owns_only_its_own = || {
        let owned = request.owned.as_ref();
        owned.is_some_and(|owned| {
            owned
                .iter()
                .all(|partition| current.assigned_at(*partition).is_some())
        })
    };
    let is_retry =
        request.epoch < current.epoch && request.epoch == current.previous_epoch && owns_only_its_own();
    if request.epoch == current.epoch || is_retry {
        Ok(())
    } else {
        Err(Refusal::FencedMemberEpoch)
    }
}

/// A client sends all fields after an error or a timeout, when it may have missed its assignment (G-36).
fn is_full_request(request: &ConsumerHeartbeat) -> bool {
    request.rebalance_timeout_ms.is_some()
        && (request.topic_names.is_some() || request.regex.is_some())
        && request.owned.is_some()
}

fn updated_metadata(known: Option<&MemberMetadata>, request: ConsumerHeartbeat) -> MemberMetadata {
    let known = known.cloned().unwrap_or_default();
    // A joining member sends its whole subscription, so a restarted static member inherits none of the old one.
    let (topic_names, regex) = if request.epoch == Epoch::JOIN {
        Default::default()
    } else {
        (known.topic_names, known.regex)
    };
    MemberMetadata {
        instance: request.instance.or(known.instance),
        rack: request.rack.or(known.rack),
        client: request.client,
        topic_names: request.topic_names.map_or(topic_names, Arc::new),
        regex: request.regex.or(regex).filter(|regex| !regex.is_empty()),
        rebalance_timeout_ms: request.rebalance_timeout_ms.unwrap_or(known.rebalance_timeout_ms),
        assignor: request.assignor.or(known.assignor),
        classic: None,
    }
}

/// Returns the assignment of a static member whose process has stopped, and so has nothing left to revoke.
fn without_epoch(current: CurrentAssignment, epoch: Epoch) -> CurrentAssignment {
    CurrentAssignment {
        epoch,
        previous_epoch: Epoch::JOIN,
        assigned: current.assigned,
        ..CurrentAssignment::default()
    }
}

//! ShareGroupHeartbeat (H-1).

use std::sync::Arc;
use std::time::Duration;

use super::group::ShareGroup;
use crate::consumer_reply::HeartbeatResult;
use crate::context::{GroupContext, Timer};
use crate::group_event::EventKind;
use crate::refusal::Refusal;
use crate::reply::Reply;
use crate::request::ShareHeartbeat;
use crate::share_record::{ShareAssignment, ShareMemberMetadata, ShareRecord};
use crate::types::{Epoch, MemberId, ReplyId};

/// The longest time that a join waits for its assignment. Without one, the member is idle for a heartbeat interval.
const JOIN_WAIT_MAX: Duration = Duration::from_secs(2);
/// The length of a UUID with hyphens.
const MEMBER_ID_LENGTH_MAX: usize = 36;

/// Runs the checks that do not depend on the group.
pub fn validate_heartbeat(request: &ShareHeartbeat) -> Result<(), Refusal> {
    let is_blank = |text: &str| text.trim().is_empty();
    let member = request.member.as_str();
    let has_topics = request
        .topic_names
        .as_ref()
        .is_some_and(|names| !names.is_empty());
    let problems = [
        (is_blank(member), "the member ID is empty"),
        (
            member.chars().count() > MEMBER_ID_LENGTH_MAX,
            "the member ID is longer than 36 characters",
        ),
        (is_blank(request.group.as_str()), "the group ID is empty"),
        (
            request.rack.as_deref().is_some_and(is_blank),
            "the rack ID is empty",
        ),
        (request.epoch < Epoch::LEAVE, "the member epoch is below -1"),
        (
            request.epoch == Epoch::JOIN && !has_topics,
            "a joining member must send topic names",
        ),
    ];
    let problem = problems.into_iter().find(|(is_present, _)| *is_present);
    problem.map_or(Ok(()), |(_, problem)| Err(Refusal::InvalidRequest(problem)))
}

impl ShareGroup {
    /// Handles a validated heartbeat.
    pub fn heartbeat(&mut self, ctx: &mut GroupContext<'_>, to: ReplyId, request: ShareHeartbeat) {
        let result = match request.epoch {
            Epoch::LEAVE => self.leave(ctx, request.member),
            Epoch::JOIN => match self.join(ctx, to, request) {
                Ok(()) => return,
                Err(reason) => Err(reason),
            },
            _ => self.renew(ctx, request),
        };
        self.replies.push((to, Reply::ShareHeartbeat(result)));
    }

    /// Responds to the joins once their assignment is complete, or they have waited long enough.
    pub(super) fn complete_joins(&mut self, ctx: &mut GroupContext<'_>) {
        let timer = Timer::Join(self.id.clone());
        let is_complete = self.target.epoch == self.epoch.epoch && self.state.initializing.is_empty();
        if self.joins.is_empty() || (!is_complete && ctx.timers.deadline(&timer).is_some()) {
            return;
        }
        ctx.timers.cancel(&timer);
        for (to, id) in std::mem::take(&mut self.joins) {
            let is_member = if self.members.contains_key(&id) {
                Ok(())
            } else {
                Err(Refusal::UnknownMember)
            };
            let result = is_member.and(ctx.check_writable(&self.id)).map(|()| {
                self.reconcile(&id);
                self.renew_session(ctx, &id);
                self.result_with_assignment(&id)
            });
            self.replies.push((to, Reply::ShareHeartbeat(result)));
        }
    }

    fn join(
        &mut self,
        ctx: &mut GroupContext<'_>,
        to: ReplyId,
        request: ShareHeartbeat,
    ) -> Result<(), Refusal> {
        ctx.check_writable(&self.id)?;
        if self.operation.is_some() {
            return Err(Refusal::ShareGroupBusy);
        }
        let id = request.member.clone();
        if self.members.len() >= ctx.settings.share.members_max && !self.members.contains_key(&id) {
            return Err(Refusal::ShareGroupFull);
        }
        let metadata = updated_metadata(&self.members.entry(id.clone()).or_default().metadata, request);
        self.set_metadata(&id, metadata);
        self.record_event(ctx, &id, EventKind::Joined, "");
        self.renew_session(ctx, &id);
        if self.joins.is_empty() {
            let wait = JOIN_WAIT_MAX.min(self.config.heartbeat_interval);
            ctx.timers
                .set(Timer::Join(self.id.clone()), ctx.at.now.after(wait));
        }
        self.joins.push((to, id));
        Ok(())
    }

    fn renew(
        &mut self,
        ctx: &mut GroupContext<'_>,
        request: ShareHeartbeat,
    ) -> Result<HeartbeatResult, Refusal> {
        let id = request.member.clone();
        let member = self.members.get(&id).ok_or(Refusal::UnknownMember)?;
        if ![member.current.epoch, member.current.previous_epoch].contains(&request.epoch) {
            return Err(Refusal::FencedMemberEpoch);
        }
        // A client sends its topics again after an error, when it may have missed its assignment.
        let mut needs_assignment = request.epoch != member.current.epoch || request.topic_names.is_some();
        let metadata = updated_metadata(&member.metadata, request);
        self.renew_session(ctx, &id);
        match ctx.check_writable(&self.id) {
            Ok(()) => {
                self.set_metadata(&id, metadata);
                self.advance(ctx);
                needs_assignment |= self.reconcile(&id);
            }
            // Members that need no new record keep consuming while `__consumer_offsets` is unavailable. An
            // uncommitted assignment is withheld, because the next coordinator could initialise its partitions again.
            Err(_)
                if member.metadata == metadata
                    && !ctx.write_queues[&self.id].has_share_assignment_of(&id) => {}
            Err(reason) => return Err(reason),
        }
        let result = self.result_with_assignment(&id);
        Ok(HeartbeatResult {
            assignment: if needs_assignment { result.assignment } else { None },
            ..result
        })
    }

    fn leave(&mut self, ctx: &mut GroupContext<'_>, member: MemberId) -> Result<HeartbeatResult, Refusal> {
        self.members.get(&member).ok_or(Refusal::UnknownMember)?;
        ctx.check_writable(&self.id)?;
        self.record_event(ctx, &member, EventKind::Left, "");
        self.remove_member(ctx, &member);
        Ok(HeartbeatResult {
            member,
            epoch: Epoch::LEAVE,
            ..HeartbeatResult::default()
        })
    }

    fn set_metadata(&mut self, id: &MemberId, metadata: ShareMemberMetadata) {
        if let Some(member) = self
            .members
            .get_mut(id)
            .filter(|member| member.metadata != metadata)
        {
            self.needs_rebalance |= member.metadata.topic_names != metadata.topic_names;
            member.metadata = metadata.clone();
            self.record(ShareRecord::Member(id.clone(), Some(metadata)));
        }
    }

    /// Gives a member its target assignment. Returns true if its partitions have changed.
    fn reconcile(&mut self, id: &MemberId) -> bool {
        let epoch = self.target.epoch;
        let Some(member) = self
            .members
            .get_mut(id)
            .filter(|member| member.current.epoch != epoch)
        else {
            return false;
        };
        let current = ShareAssignment {
            epoch,
            previous_epoch: member.current.epoch,
            partitions: Arc::clone(&member.target),
        };
        let before = std::mem::replace(&mut member.current, current.clone());
        let has_changed = before.partitions != current.partitions;
        self.record(ShareRecord::Current(id.clone(), Some(current)));
        has_changed
    }

    fn result_with_assignment(&self, id: &MemberId) -> HeartbeatResult {
        let current = &self.members[id].current;
        HeartbeatResult {
            member: id.clone(),
            epoch: current.epoch,
            interval: self.config.heartbeat_interval,
            assignment: Some((*current.partitions).clone()),
            regexes_to_resolve: Vec::new(),
        }
    }
}

fn updated_metadata(known: &ShareMemberMetadata, request: ShareHeartbeat) -> ShareMemberMetadata {
    ShareMemberMetadata {
        rack: request.rack.or_else(|| known.rack.clone()),
        client: request.client,
        topic_names: request
            .topic_names
            .map_or_else(|| Arc::clone(&known.topic_names), Arc::new),
    }
}

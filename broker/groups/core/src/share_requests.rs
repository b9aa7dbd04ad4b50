//! Routes events to share groups. A group ID never changes between a share group and another type (G-4).

use std::collections::{BTreeMap, BTreeSet};

use ids::{Offset, PartitionId, TopicId};

use super::any_group::{Group, Membership};
use super::context::{Effect, GroupContext};
use super::refusal::Refusal;
use super::reply::Reply;
use super::request::{Request, ShareHeartbeat};
use super::shard::Shard;
use super::share::{ShareGroup, validate_heartbeat};
use super::types::{Epoch, GroupId, Now, ReplyId};

impl Shard {
    /// Applies an event to a share group, and queues its records and its next job. Returns `None` if there is no such
    /// share group.
    pub(super) fn update_share_group(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        id: &GroupId,
        event: impl FnOnce(&mut ShareGroup, &mut GroupContext<'_>),
    ) -> Option<()> {
        let mut ctx = self.services.context(out, at);
        let group = self.groups.get_mut(id)?;
        let share = group.share()?;
        event(share, &mut ctx);
        share.finish_event(&mut ctx);
        let deletion = share.complete_operation(&mut ctx);
        share.flush(&mut ctx);
        match deletion {
            None => share.start_job(&mut ctx),
            // The rest is the same as for a group without members of any other type.
            Some(to) => {
                group.membership = Group::new(id.clone(), at.wall_ms).membership;
                self.handle_request(out, at, to, Request::Delete(id.clone()));
            }
        }
        Some(())
    }

    /// Handles ShareGroupHeartbeat.
    pub(super) fn share_heartbeat(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        to: ReplyId,
        request: ShareHeartbeat,
    ) {
        let id = request.group.clone();
        let found = validate_heartbeat(&request).and_then(|()| {
            if request.epoch == Epoch::JOIN {
                self.create_share_group(out, at, &id);
            }
            let found = self.update_share_group(out, at, &id, |share, ctx| share.heartbeat(ctx, to, request));
            found.ok_or(Refusal::NoShareGroup)
        });
        if let Err(reason) = found {
            let reply = Reply::ShareHeartbeat(Err(reason));
            out.push(Effect::Reply { to, reply });
        }
    }

    /// Handles AlterShareGroupOffsets, which creates the group if needed.
    pub(super) fn alter_share_offsets(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        (to, id): (ReplyId, &GroupId),
        offsets: BTreeMap<PartitionId, Offset>,
    ) {
        self.create_share_group(out, at, id);
        if self
            .update_share_group(out, at, id, |share, ctx| share.alter_offsets(ctx, to, offsets))
            .is_none()
        {
            let reply = Reply::AlterShareOffsets(Err(Refusal::NoShareGroup));
            out.push(Effect::Reply { to, reply });
        }
    }

    /// Handles DeleteShareGroupOffsets.
    pub(super) fn delete_share_offsets(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        (to, id): (ReplyId, &GroupId),
        topics: BTreeSet<TopicId>,
    ) {
        if self
            .update_share_group(out, at, id, |share, ctx| share.delete_offsets(ctx, to, topics))
            .is_none()
        {
            let reply = Reply::DeleteShareOffsets(Err(Refusal::NoShareGroup));
            out.push(Effect::Reply { to, reply });
        }
    }

    /// Creates a share group, unless a group of any type has this ID.
    fn create_share_group(&mut self, out: &mut Vec<Effect>, at: Now, id: &GroupId) {
        let ctx = self.services.context(out, at);
        if !self.groups.contains_key(id) && !ctx.writes.stores_classic_group(id) {
            let mut group = Group::new(id.clone(), at.wall_ms);
            group.membership = Membership::Share(Box::new(ShareGroup::new(&ctx, id.clone())));
            self.groups.insert(id.clone(), group);
        }
    }
}

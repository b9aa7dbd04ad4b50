//! Routes events to streams groups, and creates them. Only an empty classic group becomes a streams group (G-4).

use super::any_group::{Group, Membership};
use super::context::{Effect, GroupContext};
use super::refusal::Refusal;
use super::reply::Reply;
use super::request::StreamsHeartbeat;
use super::shard::Shard;
use super::streams::{StreamsGroup, validate_heartbeat};
use super::tombstones;
use super::types::{Epoch, GroupId, Now, ReplyId};
use crate::classic_state::GroupState;

impl Shard {
    /// Applies an event to a streams group, lets the group rebalance, and queues its records. Returns `None` if there is
    /// no such streams group.
    pub(super) fn update_streams_group<T>(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        id: &GroupId,
        event: impl FnOnce(&mut StreamsGroup, &mut GroupContext<'_>) -> T,
    ) -> Option<T> {
        let mut ctx = self.services.context(out, at);
        let streams = self.groups.get_mut(id)?.streams()?;
        let result = event(streams, &mut ctx);
        streams.advance(&mut ctx);
        ctx.enqueue(id, streams.take_changes());
        Some(result)
    }

    /// Handles StreamsGroupHeartbeat, and replies once the group's records are committed.
    pub(super) fn streams_heartbeat(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        to: ReplyId,
        mut request: StreamsHeartbeat,
    ) {
        if let Some(topology) = &mut request.topology {
            topology.subtopologies.sort_by(|one, other| one.id.cmp(&other.id));
        }
        if let Err(reason) =
            validate_heartbeat(&request).and_then(|()| self.ensure_streams_group(out, at, &request))
        {
            let reply = Reply::StreamsHeartbeat(Err(reason));
            return out.push(Effect::Reply { to, reply });
        }
        let id = request.group.clone();
        let result = self.update_streams_group(out, at, &id, |streams, ctx| streams.heartbeat(ctx, request));
        let reply =
            Reply::StreamsHeartbeat(result.expect("the group was just found or created").map(Box::new));
        self.services
            .context(out, at)
            .reply_when_committed(&id, to, reply);
    }

    /// Finds the group, or creates it for a joining member. The committed offsets of a classic group stay.
    fn ensure_streams_group(
        &mut self,
        out: &mut Vec<Effect>,
        at: Now,
        request: &StreamsHeartbeat,
    ) -> Result<(), Refusal> {
        let mut ctx = self.services.context(out, at);
        let id = &request.group;
        let classic = match self.groups.get_mut(id).map(|group| &mut group.membership) {
            Some(Membership::Streams(_)) => return Ok(()),
            _ if request.epoch != Epoch::JOIN => return Err(Refusal::NoStreamsGroup),
            Some(Membership::Classic(classic)) if classic.state == GroupState::Empty => Some(classic),
            Some(_) => return Err(Refusal::OtherGroupType),
            None => None,
        };
        ctx.check_writable(id)?;
        // A dropped classic group's record may still be committed, and needs its tombstone too.
        let has_classic_record = classic.is_some() || ctx.writes.stores_classic_group(id);
        if let Some(classic) = classic {
            classic.dissolve(&mut ctx);
        }
        let tombstone = has_classic_record.then(|| tombstones::for_group(id.clone()));
        let streams = StreamsGroup::new(&ctx, id.clone(), tombstone);
        let group = self
            .groups
            .entry(id.clone())
            .or_insert_with(|| Group::new(id.clone(), at.wall_ms));
        group.membership = Membership::Streams(Box::new(streams));
        Ok(())
    }
}

//! DescribeGroups, ListGroups and DeleteGroups (G-54, G-57, G-58).

use std::collections::BTreeSet;

use super::classic::{ClassicGroup, ClassicGroupMember, GroupState};
use super::context::GroupContext;
use super::refusal::Refusal;
use super::reply::{DescribedMember, GroupDescription, GroupListing, Reply};
use super::tombstones;
use super::types::{OffsetKey, ReplyId};

impl ClassicGroup {
    /// Describes the group. Member metadata and the protocol are included only while the group is stable.
    pub(super) fn describe(&self) -> GroupDescription {
        let stable = self
            .protocol
            .as_ref()
            .filter(|_| self.state == GroupState::Stable);
        let member = |member: &ClassicGroupMember| DescribedMember {
            member: member.id.clone(),
            instance: member.instance.clone(),
            client: member.client.clone(),
            metadata: stable
                .map(|protocol| member.metadata(protocol))
                .unwrap_or_default(),
            assignment: member.assignment.clone(),
        };
        GroupDescription {
            state: self.state,
            protocol_type: self.protocol_type.clone(),
            protocol: stable.cloned().unwrap_or_default(),
            members: self.members.values().map(member).collect(),
        }
    }

    /// Returns the group's entry for ListGroups.
    pub(super) fn listing(&self) -> GroupListing {
        GroupListing {
            group: self.id.clone(),
            protocol_type: self.protocol_type.clone(),
            state: self.state,
        }
    }

    /// Writes tombstones for the group's offsets, and then for the group.
    pub(super) fn delete(&mut self, ctx: &mut GroupContext<'_>, to: ReplyId) {
        if self.state != GroupState::Empty {
            ctx.reply(to, Reply::Delete(Err(Refusal::NonEmptyGroup)));
            return;
        }
        let keys = self.offsets.keys();
        let offsets = keys.map(|(topic, partition)| (self.id.clone(), topic.clone(), *partition));
        let offsets: BTreeSet<OffsetKey> = offsets
            .chain(ctx.txn_offsets.keys_for_group(&self.id).cloned())
            .collect();
        let group = tombstones::for_group(self.id.clone());
        tombstones::append(
            ctx,
            offsets
                .into_iter()
                .map(tombstones::for_offset)
                .chain([group])
                .collect(),
        );
        ctx.reply_when_written(to, Reply::Delete(Ok(())));
    }
}

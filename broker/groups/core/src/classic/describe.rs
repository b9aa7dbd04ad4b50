//! DescribeGroups (G-58).

use std::time::Duration;

use super::members::ClassicGroup;
use crate::classic_member::ClassicGroupMember;
use crate::classic_state::GroupState;
use crate::context::{GroupContext, Timer};
use crate::reply::{DescribedMember, GroupDescription};

impl ClassicGroup {
    /// Describes the group. Member metadata and the protocol are included only while the group is stable.
    pub fn describe(&self, ctx: &GroupContext<'_>) -> GroupDescription {
        let stable = if self.state == GroupState::Stable {
            self.protocol.as_ref()
        } else {
            None
        };
        let member = |member: &ClassicGroupMember| DescribedMember {
            member: member.id.clone(),
            instance: member.instance.clone(),
            client: member.client.clone(),
            metadata: stable
                .map(|protocol| member.metadata(protocol))
                .unwrap_or_default(),
            assignment: member.assignment.clone(),
            blocks_rebalance: match self.state {
                GroupState::PreparingRebalance => member.awaiting_join.is_none(),
                GroupState::CompletingRebalance => {
                    self.is_leader(&member.id) && member.awaiting_sync.is_none()
                }
                GroupState::Empty | GroupState::Stable => false,
            },
            session_timeout_left: ctx.time_left(&Timer::Session(self.id.clone(), member.id.clone())),
        };
        let in_state_for_ms = ctx.at.wall_ms.saturating_sub(self.state_timestamp_ms);
        GroupDescription {
            state: self.state,
            protocol_type: self.protocol_type.clone(),
            protocol: stable.cloned().unwrap_or_default(),
            members: self.members.values().map(member).collect(),
            in_state_for: Duration::from_millis(u64::try_from(in_state_for_ms).unwrap_or(0)),
            rebalance_timeout_left: match self.state {
                GroupState::PreparingRebalance => ctx.time_left(&Timer::Join(self.id.clone())),
                GroupState::CompletingRebalance => ctx.time_left(&Timer::Sync(self.id.clone())),
                GroupState::Empty | GroupState::Stable => None,
            },
        }
    }
}

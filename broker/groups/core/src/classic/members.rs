//! A classic group and its members.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;

use crate::classic_member::ClassicGroupMember;
use crate::classic_state::GroupState;
use crate::consumer_protocol;
use crate::record::{GroupValue, MemberValue, Record};
use crate::refusal::Refusal;
use crate::reply::JoinedMember;
use crate::request::Protocol;
use crate::types::{Generation, GroupId, InstanceId, MemberId, millis};

/// The delay before a group's first generation, during which more members may join (G-17).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InitialRebalanceDelay {
    /// The length of the current interval.
    pub delay: Duration,
    /// The time left for further intervals.
    pub remaining: Duration,
}

/// A group that uses the classic rebalance protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicGroup {
    pub id: GroupId,
    pub state: GroupState,
    pub state_timestamp_ms: i64,
    pub protocol_type: String,
    pub protocol: Option<String>,
    pub generation: Generation,
    pub leader: Option<MemberId>,
    pub members: BTreeMap<MemberId, ClassicGroupMember>,
    /// Member IDs by instance ID.
    pub static_members: BTreeMap<InstanceId, MemberId>,
    /// Member IDs that were assigned but have not joined yet (G-8).
    pub pending_join_members: BTreeSet<MemberId>,
    /// Members of this generation that have not sent SyncGroup yet.
    pub pending_sync_members: BTreeSet<MemberId>,
    /// Set while the first generation is being prepared.
    pub initial_delay: Option<InitialRebalanceDelay>,
    /// True if a new member joined in the current interval of the initial delay.
    pub new_member_added: bool,
}

impl ClassicGroup {
    /// Creates an empty group.
    pub fn new(id: GroupId, state_timestamp_ms: i64) -> Self {
        Self {
            id,
            state: GroupState::Empty,
            state_timestamp_ms,
            protocol_type: String::new(),
            protocol: None,
            generation: Generation(0),
            leader: None,
            members: BTreeMap::new(),
            static_members: BTreeMap::new(),
            pending_join_members: BTreeSet::new(),
            pending_sync_members: BTreeSet::new(),
            initial_delay: None,
            new_member_added: false,
        }
    }

    /// Returns the subscribed topic names, or `None` if they are unknown and any topic may be subscribed (G-26).
    pub fn subscribed_topics(&self) -> Option<BTreeSet<&[u8]>> {
        let mut all = BTreeSet::new();
        for member in self.members.values() {
            // A member that waits for the next generation may not support the current protocol.
            let selected = self.protocol.as_ref()?;
            let protocol = member
                .protocols
                .iter()
                .find(|protocol| protocol.name == *selected)?;
            all.extend(consumer_protocol::parse_topics(&protocol.metadata)?);
        }
        Some(all)
    }

    /// Returns the member if its member ID and instance ID are valid (G-13).
    pub fn validate_member(
        &self,
        member: &MemberId,
        instance: Option<&InstanceId>,
    ) -> Result<&ClassicGroupMember, Refusal> {
        if let Some(instance) = instance {
            match self.static_members.get(instance) {
                None => return Err(Refusal::UnknownMember),
                Some(known) if known != member => return Err(Refusal::FencedInstance),
                Some(_) => {}
            }
        }
        self.members.get(member).ok_or(Refusal::UnknownMember)
    }

    /// Returns true if this member is the group leader.
    pub fn is_leader(&self, member: &MemberId) -> bool {
        self.leader.as_ref() == Some(member)
    }

    /// Returns the largest rebalance timeout of all members.
    pub fn rebalance_timeout(&self) -> Duration {
        let longest = self
            .members
            .values()
            .map(|member| member.rebalance_timeout_ms)
            .max();
        millis(longest.unwrap_or(0))
    }

    /// Returns the number of members with a pending JoinGroup request.
    pub fn awaiting_join_count(&self) -> usize {
        self.members
            .values()
            .filter(|member| member.awaiting_join.is_some())
            .count()
    }

    /// Returns true if every member has rejoined and no assigned member ID is still pending.
    pub fn has_all_members_joined(&self) -> bool {
        self.pending_join_members.is_empty()
            && self.members.values().all(|member| member.awaiting_join.is_some())
    }

    /// Returns true if a member with these protocols may join (G-10).
    pub fn supports_protocols(&self, protocol_type: &str, protocols: &[Protocol]) -> bool {
        if protocol_type.is_empty() || protocols.is_empty() {
            return false;
        }
        self.state == GroupState::Empty
            || (self.protocol_type == protocol_type
                && (self.members.is_empty()
                    || !self
                        .common_protocols(protocols.iter().map(|protocol| protocol.name.as_str()).collect())
                        .is_empty()))
    }

    /// Returns the protocols that every member supports.
    pub fn shared_protocols(&self) -> BTreeSet<&str> {
        let first = self.members.values().take(1);
        self.common_protocols(first.flat_map(ClassicGroupMember::protocol_names).collect())
    }

    /// Returns the names that every member supports. A list may have hundreds of thousands of names, and a linear
    /// search per name would block all groups of the lane for minutes.
    fn common_protocols<'a>(&'a self, mut names: BTreeSet<&'a str>) -> BTreeSet<&'a str> {
        for member in self.members.values() {
            if names.is_empty() {
                break;
            }
            names = member
                .protocol_names()
                .filter(|name| names.contains(name))
                .collect();
        }
        names
    }

    /// Selects the protocol with the most votes. Each member votes for its first protocol that all members support
    /// (G-19). A tie goes to the first in the leader's list.
    pub fn select_protocol(&self) -> Option<String> {
        let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
        let common = self.shared_protocols();
        for member in self.members.values() {
            if let Some(name) = member.protocol_names().find(|name| common.contains(name)) {
                *votes.entry(name).or_default() += 1;
            }
        }
        let max = votes.values().copied().max()?;
        let leader = self.leader.as_ref().and_then(|leader| self.members.get(leader));
        let preferred = leader.into_iter().flat_map(|leader| &leader.protocols);
        let mut winners = preferred.filter(|protocol| votes.get(protocol.name.as_str()) == Some(&max));
        let winner = winners.next().map(|protocol| protocol.name.clone());
        winner.or_else(|| {
            let mut others = votes.iter().filter(|(_, count)| **count == max);
            others.next().map(|(name, _)| (*name).to_owned())
        })
    }

    /// Returns the member list for the leader's JoinGroup response.
    pub fn joined_members(&self) -> Vec<JoinedMember> {
        let protocol = self.protocol.as_deref().unwrap_or_default();
        let seen = |member: &ClassicGroupMember| JoinedMember {
            member: member.id.clone(),
            instance: member.instance.clone(),
            metadata: member.metadata(protocol),
        };
        self.members.values().map(seen).collect()
    }

    /// Changes the group's state and records the time.
    pub fn transition_to(&mut self, state: GroupState, wall_ms: i64) {
        self.state = state;
        self.state_timestamp_ms = wall_ms;
    }

    /// Returns the record for a newly created group. It has no members, even if some are waiting to join.
    pub fn empty_group_record(&self) -> Record {
        Record::Group {
            group: self.id.clone(),
            value: Some(GroupValue {
                state_timestamp_ms: Some(self.state_timestamp_ms),
                ..GroupValue::default()
            }),
        }
    }

    /// Returns the group's metadata record. `assigned` supplies each member's assignment.
    pub fn metadata_record(&self, assigned: impl Fn(&ClassicGroupMember) -> Bytes) -> Record {
        let protocol = self.protocol.as_deref().unwrap_or_default();
        let member = |member: &ClassicGroupMember| MemberValue {
            member: member.id.clone(),
            instance: member.instance.clone(),
            client_id: member.client.id.clone(),
            client_host: member.client.host.clone(),
            rebalance_timeout_ms: member.rebalance_timeout_ms,
            session_timeout_ms: member.session_timeout_ms,
            subscription: member.metadata(protocol),
            assignment: assigned(member),
        };
        Record::Group {
            group: self.id.clone(),
            value: Some(GroupValue {
                protocol_type: self.protocol_type.clone(),
                generation: self.generation,
                protocol: self.protocol.clone(),
                leader: self.leader.clone(),
                state_timestamp_ms: Some(self.state_timestamp_ms),
                members: self.members.values().map(member).collect(),
            }),
        }
    }
}

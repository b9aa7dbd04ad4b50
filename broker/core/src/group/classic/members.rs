//! A classic group and its members.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;

use super::state::GroupState;
use crate::group::record::{GroupValue, MemberValue, OffsetValue, Record};
use crate::group::refusal::Refusal;
use crate::group::reply::JoinedMember;
use crate::group::request::{ClientInfo, Protocol};
use crate::group::types::{Generation, GroupId, InstanceId, MemberId, ReplyId, TopicName};

/// A member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicGroupMember {
    pub id: MemberId,
    pub instance: Option<InstanceId>,
    pub client: ClientInfo,
    pub session_timeout_ms: i32,
    pub rebalance_timeout_ms: i32,
    /// Best first, each name once.
    pub protocols: Vec<Protocol>,
    pub assignment: Bytes,
    /// The join that is not answered yet.
    pub awaiting_join: Option<ReplyId>,
    /// The sync that is not answered yet.
    pub awaiting_sync: Option<ReplyId>,
    /// It has never been told its generation. It cannot send heartbeats then, and waiting does not excuse its silence.
    pub is_new: bool,
}

impl ClassicGroupMember {
    /// How long it may be silent.
    pub fn session_timeout(&self) -> Duration {
        millis(self.session_timeout_ms)
    }

    /// What it says of itself for a protocol.
    pub fn metadata(&self, protocol: &str) -> Bytes {
        let known = self.protocols.iter().find(|known| known.name == protocol);
        known.map(|known| known.metadata.clone()).unwrap_or_default()
    }

    fn protocol_names(&self) -> impl Iterator<Item = &str> {
        self.protocols.iter().map(|protocol| protocol.name.as_str())
    }
}

/// The time before a group's first generation in which others may still come (G-17).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InitialRebalanceDelay {
    /// How long this part of it is.
    pub delay: Duration,
    /// What may follow.
    pub remaining: Duration,
}

/// A group.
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
    /// Static members by their own names.
    pub static_members: BTreeMap<InstanceId, MemberId>,
    /// Ids that were handed out and have not joined yet (G-8).
    pub pending_join_members: BTreeSet<MemberId>,
    /// Members of this generation that have not asked for their assignment.
    pub pending_sync_members: BTreeSet<MemberId>,
    /// Set while the first generation is prepared.
    pub initial_delay: Option<InitialRebalanceDelay>,
    /// Somebody new has joined in this part of the window.
    pub new_member_added: bool,
    /// Something of it is committed: administrators may see it (G-2).
    pub is_persisted: bool,
    pub offsets: BTreeMap<(TopicName, i32), OffsetValue>,
}

impl ClassicGroup {
    /// A group that nobody has joined.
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
            is_persisted: false,
            offsets: BTreeMap::new(),
        }
    }

    /// Whether there is nothing to keep.
    pub fn is_removable(&self) -> bool {
        self.members.is_empty()
            && self.pending_join_members.is_empty()
            && self.offsets.is_empty()
            && !self.is_persisted
    }

    /// The member, if this is who it says it is (G-13).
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

    /// Whether this member leads.
    pub fn is_leader(&self, member: &MemberId) -> bool {
        self.leader.as_ref() == Some(member)
    }

    /// The longest that a member wants to be waited for.
    pub fn rebalance_timeout(&self) -> Duration {
        let longest = self
            .members
            .values()
            .map(|member| member.rebalance_timeout_ms)
            .max();
        millis(longest.unwrap_or(0))
    }

    /// How many wait for the next generation.
    pub fn awaiting_join_count(&self) -> usize {
        self.members
            .values()
            .filter(|member| member.awaiting_join.is_some())
            .count()
    }

    /// Whether nobody is waited for.
    pub fn has_all_members_joined(&self) -> bool {
        self.pending_join_members.is_empty()
            && self.members.values().all(|member| member.awaiting_join.is_some())
    }

    /// Whether somebody who can only do this may join (G-10).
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

    /// Those of the names that every member has. A list may have hundreds of thousands: looking each up in the list of
    /// every member would stop all groups of the lane for minutes.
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

    /// The protocol with the most votes: each member votes for its first one that all know (G-19). Between equals, the
    /// first in the leader's list.
    pub fn select_protocol(&self) -> Option<String> {
        let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
        let first = self.members.values().next()?;
        let common = self.common_protocols(first.protocol_names().collect());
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

    /// All members as their leader sees them.
    pub fn joined_members(&self) -> Vec<JoinedMember> {
        let protocol = self.protocol.as_deref().unwrap_or_default();
        let seen = |member: &ClassicGroupMember| JoinedMember {
            member: member.id.clone(),
            instance: member.instance.clone(),
            metadata: member.metadata(protocol),
        };
        self.members.values().map(seen).collect()
    }

    /// Goes over into another state.
    pub fn transition_to(&mut self, state: GroupState, wall_ms: i64) {
        self.state = state;
        self.state_timestamp_ms = wall_ms;
    }

    /// The group as it is written when it is new: nobody has joined, whoever waits.
    pub fn empty_group_record(&self) -> Record {
        Record::Group {
            group: self.id.clone(),
            value: Some(GroupValue {
                state_timestamp_ms: Some(self.state_timestamp_ms),
                ..GroupValue::default()
            }),
        }
    }

    /// The group as it is written; a member's part is what `assigned` says.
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

/// A time that a client gave; below zero is none.
pub(super) fn millis(ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(ms).unwrap_or(0))
}

//! The member's side of the classic protocol, as in Kafka's `ConsumerCoordinator`. The member cannot tell which type
//! its group has.

use std::time::Duration;

use bytes::Bytes;
use groups_core::{
    GroupHeartbeat, JoinCapabilities, JoinGroup, JoinGroupError, JoinedMember, LeaveGroup, MemberId,
    Partitions, Refusal, Reply, Request, SyncGroup,
};

use super::state::{MemberState, Phase, Protocol, ProtocolMix};
use crate::client::member::{HEARTBEAT_INTERVAL, REBALANCE_TIMEOUT_MS};
use crate::consumer_protocol::{self, NamedPartitions, Subscription};
use crate::message::{CONSUMER_GROUP, GroupRequest};
use crate::node::Output;

impl MemberState {
    /// Starts a rejoin if the subscription or the topics have changed, and decides what to revoke before a join.
    pub(super) fn prepare_classic_join(&mut self, protocols: ProtocolMix, out: &mut Vec<Output>) {
        if !self.protocol.is_classic() {
            return;
        }
        let existing = self.existing_partitions();
        self.assigned.retain(|partition| existing.contains(partition));
        self.own(&self.owned & &existing, out);
        let has_changed = self.joined_with != Some((self.topics, existing));
        let Protocol::Classic(phase) = &mut self.protocol else {
            return;
        };
        if *phase == Phase::Stable && has_changed {
            *phase = Phase::Joining;
        }
        if *phase == Phase::Joining && protocols == ProtocolMix::WithEager {
            self.assigned.clear();
        }
    }

    /// Returns the next JoinGroup, SyncGroup or Heartbeat request, if one is due.
    pub(super) fn classic_request(&mut self, now: Duration, session_timeout_ms: i32) -> Option<GroupRequest> {
        let Protocol::Classic(phase) = &mut self.protocol else {
            return None;
        };
        let request = match phase {
            Phase::Joining if self.owned == self.assigned => return Some(self.join(session_timeout_ms)),
            Phase::Syncing(assignments) => {
                let assignments = std::mem::take(assignments);
                // The member rejoins unless the request succeeds.
                *phase = Phase::Joining;
                Request::Sync(SyncGroup {
                    group: CONSUMER_GROUP.into(),
                    member: self.member.clone(),
                    instance: None,
                    generation: self.epoch,
                    protocol_type: None,
                    protocol: None,
                    assignments,
                })
            }
            _ if now < self.next_heartbeat => return None,
            Phase::Joining | Phase::Stable => {
                self.next_heartbeat = now + HEARTBEAT_INTERVAL;
                Request::Heartbeat(GroupHeartbeat {
                    group: CONSUMER_GROUP.into(),
                    member: self.member.clone(),
                    instance: None,
                    generation: self.epoch,
                })
            }
        };
        Some(GroupRequest::Member(request))
    }

    /// Returns a LeaveGroup request.
    pub(super) fn classic_leave(&self) -> GroupRequest {
        GroupRequest::Member(Request::Leave(LeaveGroup {
            reason: String::new(),
            group: CONSUMER_GROUP.into(),
            members: vec![(self.member.clone(), None)],
        }))
    }

    /// Handles the response to a JoinGroup, SyncGroup or Heartbeat request.
    pub(super) fn on_classic_reply(&mut self, now: Duration, reply: Reply, out: &mut Vec<Output>) {
        match reply {
            Reply::Join(Ok(joined)) => {
                self.member = joined.member;
                self.epoch = joined.generation;
                self.protocol = Protocol::Classic(Phase::Syncing(self.assign(&joined.members)));
            }
            Reply::Join(Err(JoinGroupError {
                reason: Refusal::MemberIdRequired,
                member,
            })) => self.member = member,
            Reply::Sync(Ok(synced)) => {
                let named = consumer_protocol::decode_assignment(&synced.assignment);
                let known = self.link.connections.partitions.iter();
                let assigned = known.filter(|(id, info)| named.contains(&(info.topic.clone(), id.index.0)));
                self.assigned = assigned.map(|(id, _)| *id).collect();
                // A member that revokes rejoins afterwards, so that another member gets the partitions.
                if self.owned.is_subset(&self.assigned) {
                    self.protocol = Protocol::Classic(Phase::Stable);
                }
            }
            Reply::Join(Err(JoinGroupError { reason, .. }))
            | Reply::Sync(Err(reason))
            | Reply::Heartbeat(Err(reason)) => self.on_classic_error(now, reason, out),
            _ => {}
        }
    }

    fn on_classic_error(&mut self, now: Duration, reason: Refusal, out: &mut Vec<Output>) {
        match reason {
            Refusal::UnknownMember => {
                self.lose_partitions(out);
                self.member = MemberId::default();
            }
            Refusal::IllegalGeneration => self.lose_partitions(out),
            Refusal::RebalanceInProgress | Refusal::WriteFailed(_) => {}
            _ => panic!("client {}: a classic request fails, because {reason}", self.me),
        }
        self.protocol = Protocol::Classic(Phase::Joining);
        self.on_error(now, reason);
    }

    fn join(&mut self, session_timeout_ms: i32) -> GroupRequest {
        self.joined_with = Some((self.topics, self.existing_partitions()));
        let subscription = Subscription {
            topics: self
                .topics
                .names()
                .iter()
                .map(|name| (*name).to_owned())
                .collect(),
            owned: self.named(&self.owned),
        };
        GroupRequest::Join(Box::new(JoinGroup {
            group: CONSUMER_GROUP.into(),
            member: self.member.clone(),
            instance: None,
            client: self.client(),
            session_timeout_ms,
            rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
            protocol_type: "consumer".to_owned(),
            protocols: vec![groups_core::Protocol {
                name: "roundrobin".to_owned(),
                metadata: subscription.encode(),
            }],
            capabilities: JoinCapabilities {
                requires_known_member_id: true,
                supports_skip_assignment: true,
            },
            member_id_suffix: String::new(),
            reason: String::new(),
            random_member_id: MemberId::default(),
        }))
    }

    /// Assigns the partitions in turn, as the leader. A partition that another member owns is deferred_leadership (KIP-429).
    fn assign(&self, members: &[JoinedMember]) -> Vec<(MemberId, Bytes)> {
        let subscriptions: Vec<_> = members
            .iter()
            .map(|member| Subscription::decode(&member.metadata))
            .collect();
        let mut assignments = vec![NamedPartitions::new(); members.len()];
        for (turn, partition) in self.named(&self.existing_partitions()).into_iter().enumerate() {
            let mut in_turn = (0..members.len()).map(|index| (index + turn) % members.len());
            let Some(chosen) = in_turn.find(|index| subscriptions[*index].topics.contains(&partition.0))
            else {
                continue;
            };
            let is_other_owner =
                |index: usize| index != chosen && subscriptions[index].owned.contains(&partition);
            if !(0..members.len()).any(is_other_owner) {
                assignments[chosen].insert(partition);
            }
        }
        let encoded = assignments.iter().map(consumer_protocol::encode_assignment);
        members
            .iter()
            .map(|joined| joined.member.clone())
            .zip(encoded)
            .collect()
    }

    fn existing_partitions(&self) -> Partitions {
        self.link.connections.partitions.keys().copied().collect()
    }

    fn named(&self, partitions: &Partitions) -> NamedPartitions {
        let known = self.link.connections.partitions.iter();
        let selected = known.filter(|(id, _)| partitions.contains(id));
        selected
            .map(|(id, info)| (info.topic.clone(), id.index.0))
            .collect()
    }
}

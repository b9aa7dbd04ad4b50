//! A member of a classic group. It finds its coordinator, joins, gets an assignment, fetches the group's offsets, and
//! commits its own.
//!
//! It reads no records: its position is just a growing number.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use coordinator_shard::WriteError;
use groups_core::{
    ClientInfo, Generation, GroupHeartbeat, JoinCapabilities, JoinGroup, JoinGroupError, JoinGroupResult,
    LeaveGroup, MemberId, OffsetStability, Protocol, Refusal, Reply, Request, SyncGroup,
};
use ids::{BrokerId, PartitionId};

use super::coordinator_connection::CoordinatorConnection;
use crate::message::{GroupRequest, ResponseBody};
use crate::node::{ClientCommand, Input, Output, Process, SimTime};

/// The heartbeat interval with either protocol.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(300);
/// How long a rebalance may wait for a member, in ms.
pub(super) const REBALANCE_TIMEOUT_MS: i32 = 2_000;
/// Maximum number of partitions in one commit.
const COMMIT_MAX: usize = 3;

/// Settings shared by all members in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberConfig {
    pub session_timeout_ms: i32,
    pub commit_interval: Duration,
    /// Commits per thousand that are replaced by a disruption: a leave, a long pause or an offset fetch.
    pub disruption_per_mille: u64,
}

/// A member's position in the group protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
enum MemberState {
    /// Joining the next generation.
    Joining,
    /// Joined and syncing. The leader holds the assignments.
    Syncing(Vec<(MemberId, Bytes)>),
    /// Assigned, and fetching the group's offsets.
    Fetching,
    /// Committing offsets.
    Stable,
}

/// A member of a classic group.
pub struct Member {
    me: u32,
    link: CoordinatorConnection,
    member_config: MemberConfig,
    state: MemberState,
    member: MemberId,
    generation: Generation,
    is_leader: bool,
    /// The partitions that existed when this member, as leader, assigned them.
    known: Vec<PartitionId>,
    assigned: Vec<PartitionId>,
    positions: BTreeMap<PartitionId, i64>,
    next_heartbeat: Duration,
    next_commit: Duration,
    commits: u64,
    settling: bool,
    /// Set once it has fetched the committed offsets after all faults healed.
    has_settled: bool,
}

impl Member {
    /// Creates a member of `group`.
    #[must_use]
    pub fn new(me: u32, group: &str, brokers: Vec<BrokerId>, member_config: MemberConfig, seed: u64) -> Self {
        Self {
            me,
            link: CoordinatorConnection::new(me, group, brokers, seed),
            member_config,
            state: MemberState::Joining,
            member: MemberId::default(),
            generation: Generation(-1),
            is_leader: false,
            known: Vec::new(),
            assigned: Vec::new(),
            positions: BTreeMap::new(),
            next_heartbeat: Duration::ZERO,
            next_commit: Duration::ZERO,
            commits: 0,
            settling: false,
            has_settled: false,
        }
    }

    /// Returns the group ID.
    #[must_use]
    pub fn group(&self) -> &str {
        &self.link.group
    }

    /// Returns the assignment, once the member has fetched its offsets after all faults healed.
    #[must_use]
    pub fn settled(&self) -> Option<&[PartitionId]> {
        self.has_settled.then_some(self.assigned.as_slice())
    }

    fn poll(&mut self, now: Duration, out: &mut Vec<Output>) {
        let Some(coordinator) = self.link.poll(now, out) else {
            return;
        };
        let body = match &self.state {
            MemberState::Joining => GroupRequest::Join(Box::new(self.join())),
            MemberState::Syncing(parts) => {
                let member = self.member.clone();
                let assignments = parts.clone();
                GroupRequest::Member(Request::Sync(SyncGroup {
                    group: self.link.group.as_str().into(),
                    member,
                    instance: None,
                    generation: self.generation,
                    protocol_type: None,
                    protocol: None,
                    assignments,
                }))
            }
            MemberState::Fetching => self.fetch(),
            MemberState::Stable => match self.next_request(now) {
                Some(body) => body,
                None => return,
            },
        };
        self.link.send(now, coordinator, body, out);
    }

    fn join(&self) -> JoinGroup {
        JoinGroup {
            group: self.link.group.as_str().into(),
            member: self.member.clone(),
            instance: None,
            client: ClientInfo {
                id: format!("client-{}", self.me),
                host: "/sim".to_owned(),
            },
            session_timeout_ms: self.member_config.session_timeout_ms,
            rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
            protocol_type: "consumer".to_owned(),
            protocols: vec![Protocol {
                name: "in-turn".to_owned(),
                metadata: Bytes::new(),
            }],
            capabilities: JoinCapabilities {
                requires_known_member_id: true,
                supports_skip_assignment: true,
            },
            member_id_suffix: String::new(),
            reason: String::new(),
            random_member_id: MemberId::default(),
        }
    }

    fn fetch(&mut self) -> GroupRequest {
        let stability = if self.link.rng.per_mille(500) {
            OffsetStability::RequireStable
        } else {
            OffsetStability::Any
        };
        GroupRequest::Fetch(self.assigned.clone(), stability, None)
    }

    /// Returns the next request of a stable member.
    fn next_request(&mut self, now: Duration) -> Option<GroupRequest> {
        let exists = |partition: &PartitionId| self.link.connections.partitions.contains_key(partition);
        if self.is_leader && !self.link.connections.partitions.keys().eq(&self.known) {
            // Like real clients, rebalance when the set of partitions has changed.
            self.state = MemberState::Joining;
            return Some(GroupRequest::Join(Box::new(self.join())));
        }
        if self.next_heartbeat <= now {
            self.next_heartbeat = now + HEARTBEAT_INTERVAL;
            return Some(GroupRequest::Member(Request::Heartbeat(GroupHeartbeat {
                group: self.link.group.as_str().into(),
                member: self.member.clone(),
                instance: None,
                generation: self.generation,
            })));
        }
        if self.settling {
            if self.has_settled {
                return None;
            }
            self.state = MemberState::Fetching;
            return Some(self.fetch());
        }
        if now < self.next_commit {
            return None;
        }
        let remaining: Vec<PartitionId> = self.assigned.iter().copied().filter(exists).collect();
        let interval = self.member_config.commit_interval;
        self.next_commit = now + self.link.rng.duration(interval / 2, interval * 2);
        if self.link.rng.per_mille(self.member_config.disruption_per_mille) {
            return self.disrupt(now);
        }
        let first = usize::try_from(self.link.rng.below(remaining.len() as u64)).unwrap_or(0);
        let mut offsets = Vec::new();
        for partition in remaining
            .iter()
            .cycle()
            .skip(first)
            .take(remaining.len().min(COMMIT_MAX))
        {
            let position = self.positions.entry(*partition).or_default();
            *position += i64::try_from(self.link.rng.between(1, 9)).unwrap_or(1);
            self.commits += 1;
            offsets.push((*partition, *position, format!("{}/{}", self.me, self.commits)));
        }
        (!offsets.is_empty()).then(|| GroupRequest::Commit {
            member: self.member.clone(),
            generation: self.generation.0,
            offsets,
        })
    }

    fn disrupt(&mut self, now: Duration) -> Option<GroupRequest> {
        match self.link.rng.below(3) {
            0 => {
                let member = std::mem::take(&mut self.member);
                self.state = MemberState::Joining;
                Some(GroupRequest::Member(Request::Leave(LeaveGroup {
                    reason: String::new(),
                    group: self.link.group.as_str().into(),
                    members: vec![(member, None)],
                })))
            }
            1 => {
                let stall = self
                    .link
                    .rng
                    .duration(Duration::from_millis(500), Duration::from_secs(4));
                self.link.pause_until = now + stall;
                None
            }
            _ => {
                self.state = MemberState::Fetching;
                Some(self.fetch())
            }
        }
    }

    fn on_response(&mut self, now: Duration, response: ResponseBody) {
        match response {
            ResponseBody::Group(Ok(reply)) => self.on_group_reply(now, reply),
            ResponseBody::Offsets(offsets) => {
                self.positions = offsets
                    .into_iter()
                    .filter_map(|(partition, offset)| Some((partition, offset?)))
                    .collect();
                self.state = MemberState::Stable;
                self.has_settled = self.settling;
            }
            _ => {}
        }
    }

    fn on_group_reply(&mut self, now: Duration, reply: Reply) {
        let refused = match reply {
            Reply::Join(Ok(joined)) => return self.on_joined(joined),
            Reply::Join(Err(JoinGroupError {
                reason: Refusal::MemberIdRequired,
                member,
            })) => {
                self.member = member;
                return;
            }
            Reply::Join(Err(JoinGroupError { reason, .. })) => Some(reason),
            Reply::Sync(Ok(synced)) => {
                if let MemberState::Syncing(parts) = &self.state
                    && !parts.contains(&(self.member.clone(), synced.assignment.clone()))
                {
                    // An earlier SyncGroup of this generation has won, and it may have known other partitions.
                    self.known.clear();
                }
                self.assigned = decode_assignment(&synced.assignment);
                self.state = MemberState::Fetching;
                return;
            }
            Reply::Sync(Err(reason)) | Reply::Heartbeat(Err(reason)) | Reply::Commit(Err(reason)) => {
                Some(reason)
            }
            _ => None,
        };
        let Some(reason) = refused else { return };
        match reason {
            Refusal::WriteFailed(WriteError::NotLeader | WriteError::NotEnoughReplicas) => {
                self.link.forget_coordinator();
            }
            Refusal::UnknownMember | Refusal::FencedInstance => {
                self.member = MemberId::default();
                self.rejoin();
            }
            _ => self.rejoin(),
        }
        self.link.back_off(now);
    }

    fn rejoin(&mut self) {
        self.state = MemberState::Joining;
        self.has_settled = false;
    }

    fn on_joined(&mut self, joined: JoinGroupResult) {
        self.is_leader = joined.leader == joined.member;
        self.member = joined.member;
        self.generation = joined.generation;
        self.has_settled = false;
        let mut assignments = Vec::new();
        if self.is_leader {
            self.known = self.link.connections.partitions.keys().copied().collect();
            let count = joined.members.len();
            for (index, member) in joined.members.into_iter().enumerate() {
                let part = self.known.iter().skip(index).step_by(count.max(1));
                assignments.push((member.member, encode_assignment(part)));
            }
        }
        self.state = MemberState::Syncing(assignments);
    }
}

/// Encodes an assignment in a format that only members read.
fn encode_assignment<'a>(partitions: impl Iterator<Item = &'a PartitionId>) -> Bytes {
    let mut bytes = Vec::new();
    for partition in partitions {
        bytes.extend(partition.topic.0.to_bytes());
        bytes.extend(partition.index.0.to_be_bytes());
    }
    bytes.into()
}

fn decode_assignment(bytes: &[u8]) -> Vec<PartitionId> {
    let part = |bytes: &[u8]| {
        let (topic, index) = bytes.split_first_chunk::<16>()?;
        Some(PartitionId {
            topic: ids::TopicId(ids::Uuid::from_bytes(*topic)),
            index: ids::PartitionIndex(i32::from_be_bytes(index.try_into().ok()?)),
        })
    };
    bytes.chunks(20).filter_map(part).collect()
}

impl Process for Member {
    fn handle_input(&mut self, at: SimTime, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        let now = at.elapsed;
        if matches!(input, Input::Client(ClientCommand::Settle)) {
            self.settling = true;
        }
        if let Some(response) = self.link.on_input(now, input) {
            self.on_response(now, response);
        }
        self.poll(now, &mut out);
        out
    }

    fn next_tick(&self) -> Option<Duration> {
        let next_commit = (!self.settling).then_some(self.next_commit);
        self.link
            .next_tick(next_commit.into_iter().chain([self.next_heartbeat]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A simulated group leader kept an empty assignment that its earlier SyncGroup request had stored.
    #[test]
    fn a_group_leader_rejoins_if_an_outdated_assignment_has_won() {
        let partition = PartitionId {
            topic: ids::TopicId::default(),
            index: ids::PartitionIndex(0),
        };
        let proposed = encode_assignment([partition].iter());
        let rejoins_after = |assignment| {
            let config = MemberConfig {
                session_timeout_ms: 1000,
                commit_interval: HEARTBEAT_INTERVAL,
                disruption_per_mille: 0,
            };
            let info = crate::message::PartitionInfo {
                topic: "orders".to_owned(),
                leader: None,
                leader_epoch: ids::LeaderEpoch(0),
                replicas: Vec::new(),
            };
            let mut leader = Member::new(1, "group", vec![BrokerId(1)], config, 0);
            leader.link.connections.partitions.insert(partition, info);
            leader.is_leader = true;
            leader.known = vec![partition];
            leader.state = MemberState::Syncing(vec![(leader.member.clone(), proposed.clone())]);
            let synced = groups_core::SyncGroupResult {
                protocol_type: String::new(),
                protocol: String::new(),
                assignment,
            };
            leader.on_group_reply(Duration::ZERO, Reply::Sync(Ok(synced)));
            matches!(leader.next_request(Duration::ZERO), Some(GroupRequest::Join(_)))
        };
        assert!(rejoins_after(Bytes::new()));
        assert!(!rejoins_after(proposed.clone()));
    }
}

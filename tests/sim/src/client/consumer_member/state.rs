//! The state of a member's process that both rebalance protocols use.

use std::time::Duration;

use bytes::Bytes;
use coordinator_shard::WriteError;
use groups_core::{ClientInfo, Generation, InstanceId, MemberId, Partitions, Refusal};

use crate::client::coordinator_connection::CoordinatorConnection;
use crate::node::Output;
use crate::observation::Observation;

/// The rebalance protocols that the members of a group use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProtocolMix {
    /// Members use the classic protocol only while the cluster rejects the consumer protocol.
    ConsumerOnly,
    /// Members alternate with the classic protocol, and then revoke all partitions before they rejoin.
    WithEager,
    /// Members alternate with the classic protocol, and then keep their partitions while they rejoin (KIP-429).
    WithCooperative,
}

/// The rebalance protocol of a process.
pub(super) enum Protocol {
    /// Holds what the coordinator is known to have received. It is `None` from a heartbeat until its success.
    Consumer(Option<SentFields>),
    Classic(Phase),
}

impl Protocol {
    /// Returns true if the member uses the classic protocol.
    pub fn is_classic(&self) -> bool {
        matches!(self, Self::Classic(_))
    }
}

/// The heartbeat fields that can change in the life of a process.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct SentFields {
    pub topics: Topics,
    pub owned: Partitions,
}

/// A classic member's position in a rebalance.
#[derive(PartialEq, Eq)]
pub(super) enum Phase {
    Joining,
    /// The leader holds the assignments.
    Syncing(Vec<(MemberId, Bytes)>),
    Stable,
}

/// A subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Topics {
    /// Every plain topic that a plan can have, by name.
    All,
    /// The same topics by regular expression. A classic member resolves it by itself.
    Regex,
    First,
}

impl Topics {
    /// Returns the topics that the subscription covers.
    pub fn names(self) -> &'static [&'static str] {
        match self {
            Self::All | Self::Regex => &["topic-0", "topic-1"],
            Self::First => &["topic-0"],
        }
    }
}

/// A member's process.
pub(super) struct MemberState {
    pub me: u32,
    pub link: CoordinatorConnection,
    /// Used only with the consumer protocol. A classic leader reassigns the partitions of an absent static member.
    pub instance: Option<InstanceId>,
    /// `group.remote.assignor`
    pub assignor: Option<&'static str>,
    pub protocol: Protocol,
    pub member: MemberId,
    /// The member epoch, or the generation.
    pub epoch: Generation,
    pub topics: Topics,
    /// The last assignment that the member has received.
    pub assigned: Partitions,
    /// The partitions that the application consumes. Only [`Self::own`] changes them while the process runs.
    pub owned: Partitions,
    /// The subscription and the existing partitions at a classic member's last JoinGroup.
    pub joined_with: Option<(Topics, Partitions)>,
    pub next_heartbeat: Duration,
    pub needs_offsets: bool,
    /// Set while the member revokes its partitions in order to leave.
    pub is_leaving: bool,
    /// Set while the request in flight is the previous process's leave.
    pub awaits_leave: bool,
}

impl MemberState {
    /// Creates the state of a member that has not joined.
    pub fn new(me: u32, link: CoordinatorConnection, instance: Option<InstanceId>) -> Self {
        Self {
            me,
            link,
            instance,
            assignor: None,
            protocol: Protocol::Consumer(None),
            member: MemberId::default(),
            epoch: Generation::JOIN,
            topics: Topics::All,
            assigned: Partitions::new(),
            owned: Partitions::new(),
            joined_with: None,
            next_heartbeat: Duration::ZERO,
            needs_offsets: true,
            is_leaving: false,
            awaits_leave: false,
        }
    }

    /// Forgets the previous process.
    pub fn reset(&mut self, process: u32, protocol: Protocol, topics: Topics) {
        self.member = match protocol {
            Protocol::Consumer(_) => format!("member-{}-{process}", self.me).into(),
            Protocol::Classic(_) => MemberId::default(),
        };
        self.assignor = *self
            .link
            .rng
            .pick(&[None, Some("uniform"), Some("range"), Some("range")]);
        self.protocol = protocol;
        self.topics = topics;
        self.epoch = Generation::JOIN;
        self.assigned.clear();
        self.owned.clear();
        self.next_heartbeat = Duration::ZERO;
        self.needs_offsets = true;
        self.is_leaving = false;
    }

    /// Returns true if the member has joined, and owns exactly its assignment.
    pub fn is_stable(&self) -> bool {
        let has_joined = match &self.protocol {
            Protocol::Consumer(_) => self.epoch > Generation::JOIN,
            Protocol::Classic(phase) => *phase == Phase::Stable,
        };
        has_joined && self.owned == self.assigned && !self.is_leaving
    }

    /// Changes the owned partitions, and reports them to the checkers.
    pub fn own(&mut self, partitions: Partitions, out: &mut Vec<Output>) {
        if self.owned != partitions {
            self.owned.clone_from(&partitions);
            let member = self.member.clone();
            out.push(Output::Observe(Observation::PartitionsOwned {
                member,
                partitions,
            }));
        }
    }

    /// Gives up all partitions without a commit, because another member may own them already.
    pub fn lose_partitions(&mut self, out: &mut Vec<Output>) {
        self.own(Partitions::new(), out);
        self.assigned.clear();
        self.epoch = Generation::JOIN;
    }

    /// Backs off after an error, and finds the coordinator again if it could not write.
    pub fn on_error(&mut self, now: Duration, reason: Refusal) {
        if let Refusal::WriteFailed(WriteError::NotLeader | WriteError::NotEnoughReplicas) = reason {
            self.link.forget_coordinator();
        }
        self.link.back_off(now);
    }

    /// Returns the client ID and host that the coordinator sees.
    pub fn client(&self) -> ClientInfo {
        ClientInfo {
            id: format!("client-{}", self.me),
            host: "/sim".to_owned(),
        }
    }
}

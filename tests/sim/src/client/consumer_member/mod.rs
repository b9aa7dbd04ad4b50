//! A member of the consumer group (KIP-848) that behaves as the Java client does. It may restart with the classic
//! protocol, so that the group migrates.
//!
//! ```text
//!  a response ─► assigned ─► commit, then revoke what is no longer assigned ─► owned ─► the next request reports it
//! ```
//! It reads no records: its position is just a growing number.

mod classic;
mod heartbeat;
mod state;

use std::time::Duration;

use groups_core::{Generation, OffsetStability, Partitions, Refusal, Reply};
use ids::{BrokerId, PartitionId};

pub use self::state::ProtocolMix;
use self::state::{MemberState, Phase, Protocol, Topics};
use super::coordinator_connection::CoordinatorConnection;
use super::member::MemberConfig;
use crate::coverage::Mark;
use crate::message::{CONSUMER_GROUP, GroupRequest, ResponseBody};
use crate::node::{ClientCommand, Input, Output, Process, SimTime};

/// The time after which the members of a mixed group change their protocol. It is long enough for a rebalance.
const SWITCH_INTERVAL: Duration = Duration::from_secs(3);

/// A member of the consumer group, across the restarts of its process.
pub struct ConsumerMember {
    state: MemberState,
    config: MemberConfig,
    protocols: ProtocolMix,
    /// The subscriptions from which the application chooses.
    subscriptions: &'static [Topics],
    /// Members change their protocol at different times, as in a rolling restart.
    switch_offset: Duration,
    /// The member uses the classic protocol until then, because a broker has rejected the consumer protocol.
    classic_until: Duration,
    /// The number of processes that have started.
    processes: u32,
    /// When the revocation in progress ends.
    revoked_at: Option<Duration>,
    next_commit: Duration,
    commits: i64,
    /// Set once all faults have healed.
    settling_since: Option<Duration>,
}

impl ConsumerMember {
    /// Creates a member. Its ID `me` decides whether it always subscribes to every topic: every fourth member does,
    /// from 0 on.
    #[must_use]
    pub fn new(
        me: u32,
        brokers: Vec<BrokerId>,
        config: MemberConfig,
        protocols: ProtocolMix,
        seed: u64,
    ) -> Self {
        let mut link = CoordinatorConnection::new(me, CONSUMER_GROUP, brokers, seed);
        let instance = link.rng.per_mille(300).then(|| format!("instance-{me}").into());
        let subscriptions: &[Topics] = if me.is_multiple_of(4) {
            &[Topics::All, Topics::Regex]
        } else {
            &[Topics::All, Topics::All, Topics::Regex, Topics::First]
        };
        Self {
            switch_offset: link.rng.duration(Duration::ZERO, SWITCH_INTERVAL / 2),
            state: MemberState::new(me, link, instance),
            config,
            protocols,
            subscriptions,
            classic_until: Duration::ZERO,
            processes: 0,
            revoked_at: None,
            next_commit: Duration::ZERO,
            commits: 0,
            settling_since: None,
        }
    }

    /// Returns the member epoch and the partitions, once the member has reconciled and fetched its offsets after all
    /// faults healed.
    #[must_use]
    pub fn settled(&self) -> Option<(Generation, &Partitions)> {
        let state = &self.state;
        let is_settled = self.settling_since.is_some() && state.is_stable() && !state.needs_offsets;
        is_settled.then_some((state.epoch, &state.owned))
    }

    /// Returns the protocol that a process would start with now.
    fn desired_protocol(&self, now: Duration) -> Protocol {
        let elapsed = self.settling_since.unwrap_or(now) + self.switch_offset;
        let is_classic_turn = self.protocols != ProtocolMix::ConsumerOnly
            && (elapsed.as_millis() / SWITCH_INTERVAL.as_millis()).is_multiple_of(2);
        if is_classic_turn || now < self.classic_until {
            Protocol::Classic(Phase::Joining)
        } else {
            Protocol::Consumer(None)
        }
    }

    /// Starts a new process. The old one reports nothing, so what it still owned stays its own until it is removed.
    fn restart(&mut self, now: Duration) {
        self.processes += 1;
        self.revoked_at = None;
        let topics = *self.state.link.rng.pick(self.subscriptions);
        self.state
            .reset(self.processes, self.desired_protocol(now), topics);
    }

    fn poll(&mut self, now: Duration, out: &mut Vec<Output>) {
        let link = &mut self.state.link;
        let Some(coordinator) = link.poll(now, out) else {
            return;
        };
        // A member that builds a request counts it as sent.
        if link.connections.connect(coordinator, out).is_none() {
            return;
        }
        self.state.awaits_leave = false;
        if let Some(request) = self.next_request(now, out) {
            self.state.link.send(now, coordinator, request, out);
        }
    }

    fn next_request(&mut self, now: Duration, out: &mut Vec<Output>) -> Option<GroupRequest> {
        if self.processes == 0 {
            self.restart(now);
        }
        if self.settling_since.is_none() {
            self.state.is_leaving |=
                self.desired_protocol(now).is_classic() != self.state.protocol.is_classic();
        }
        self.state.prepare_classic_join(self.protocols, out);
        if let Some(commit) = self.reconcile(now, out) {
            return Some(commit);
        }
        if self.state.is_leaving && self.state.owned.is_empty() {
            return Some(self.leave(now, out));
        }
        let membership = match self.state.protocol {
            Protocol::Consumer(_) => self.state.consumer_heartbeat(now),
            Protocol::Classic(_) => self.state.classic_request(now, self.config.session_timeout_ms),
        };
        membership.or_else(|| self.offset_request(now))
    }

    /// Moves the owned partitions towards the assigned ones. Returns the commit with which a revocation begins.
    fn reconcile(&mut self, now: Duration, out: &mut Vec<Output>) -> Option<GroupRequest> {
        if self.state.is_leaving {
            self.state.assigned.clear();
        }
        let revoked: Vec<PartitionId> = self
            .state
            .owned
            .difference(&self.state.assigned)
            .copied()
            .collect();
        if !revoked.is_empty() {
            let Some(revoked_at) = self.revoked_at else {
                self.revoked_at = Some(now + self.revocation_time());
                return Some(self.commit(revoked));
            };
            if now < revoked_at {
                return None;
            }
            if !self.state.is_leaving && !self.state.protocol.is_classic() {
                out.push(Output::Mark(Mark::PartitionsRevoked));
            }
        }
        self.revoked_at = None;
        if self.state.owned != self.state.assigned {
            self.state.own(self.state.assigned.clone(), out);
            self.state.needs_offsets = true;
            self.state.next_heartbeat = now;
        }
        None
    }

    /// Returns how long the rebalance listener takes. The longest time exceeds the rebalance timeout.
    fn revocation_time(&mut self) -> Duration {
        let rng = &mut self.state.link.rng;
        let longest_ms = *rng.pick(&[0, 0, 0, 100, 100, 1_000, 1_000, 3_000]);
        let time = rng.duration(Duration::ZERO, Duration::from_millis(longest_ms));
        self.settling_since.map_or(time, |_| Duration::ZERO)
    }

    /// Returns the last request of this process, which does not retry it.
    fn leave(&mut self, now: Duration, out: &mut Vec<Output>) -> GroupRequest {
        let request = match self.state.protocol {
            Protocol::Consumer(_) => self.state.consumer_leave(out),
            Protocol::Classic(_) => self.state.classic_leave(),
        };
        self.restart(now);
        self.state.awaits_leave = true;
        request
    }

    fn offset_request(&mut self, now: Duration) -> Option<GroupRequest> {
        let state = &mut self.state;
        if state.needs_offsets && state.is_stable() {
            let stabilities = [OffsetStability::RequireStable, OffsetStability::Any];
            let member = (!state.protocol.is_classic()).then(|| (state.member.clone(), state.epoch));
            let partitions = state.owned.iter().copied().collect();
            return Some(GroupRequest::Fetch(
                partitions,
                *state.link.rng.pick(&stabilities),
                member,
            ));
        }
        if self.settling_since.is_some() || now < self.next_commit {
            return None;
        }
        let interval = self.config.commit_interval;
        self.next_commit = now + state.link.rng.duration(interval, interval * 4);
        if state.link.rng.per_mille(2 * self.config.disruption_per_mille) {
            self.disrupt(now);
            return None;
        }
        let partitions: Vec<PartitionId> = state.owned.intersection(&state.assigned).copied().collect();
        (!partitions.is_empty()).then(|| self.commit(partitions))
    }

    fn commit(&mut self, partitions: Vec<PartitionId>) -> GroupRequest {
        let offset = |partition| {
            self.commits += 1;
            (
                partition,
                self.commits,
                format!("{}/{}", self.state.me, self.commits),
            )
        };
        GroupRequest::Commit {
            offsets: partitions.into_iter().map(offset).collect(),
            member: self.state.member.clone(),
            generation: self.state.epoch.0,
        }
    }

    fn disrupt(&mut self, now: Duration) {
        let link = &mut self.state.link;
        match link.rng.below(4) {
            0 => self.state.is_leaving = true,
            1 => {
                link.pause_until = now
                    + link
                        .rng
                        .duration(Duration::from_millis(500), Duration::from_secs(4))
            }
            2 => self.state.topics = *link.rng.pick(self.subscriptions),
            _ => self.state.needs_offsets = true,
        }
    }

    fn on_response(&mut self, now: Duration, response: ResponseBody, out: &mut Vec<Output>) {
        let state = &mut self.state;
        match response {
            ResponseBody::Offsets(_) => state.needs_offsets = false,
            // The application fails, and an operator changes `group.protocol` for a while.
            ResponseBody::UnsupportedVersion => {
                self.classic_until = now + SWITCH_INTERVAL;
                self.restart(now);
            }
            // The client treats these errors as fatal.
            ResponseBody::Group(Ok(Reply::ConsumerHeartbeat(Err(
                Refusal::GroupNotFound | Refusal::UnreleasedInstance | Refusal::FencedInstance,
            )))) => {
                state.link.back_off(now);
                self.restart(now);
            }
            ResponseBody::Group(Ok(Reply::ConsumerHeartbeat(result))) => {
                state.on_consumer_heartbeat(now, result, out)
            }
            // The next heartbeat tells the member what to do.
            ResponseBody::Group(Ok(Reply::Commit(Err(reason)) | Reply::Fetch(Err(reason)))) => {
                state.on_error(now, reason);
            }
            ResponseBody::Group(Ok(reply)) => state.on_classic_reply(now, reply, out),
            _ => {}
        }
    }
}

impl Process for ConsumerMember {
    fn handle_input(&mut self, at: SimTime, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        let now = at.elapsed;
        match input {
            Input::Client(ClientCommand::Settle) => {
                self.settling_since = Some(now);
                self.state.needs_offsets = true;
            }
            Input::Client(ClientCommand::Restart) => {
                self.state.link.abandon_request(now, &mut out);
                self.restart(now);
            }
            input => {
                let response = self.state.link.on_input(now, input);
                if let Some(response) = response
                    && !self.state.awaits_leave
                {
                    self.on_response(now, response, &mut out);
                }
            }
        }
        self.poll(now, &mut out);
        out
    }

    fn next_tick(&self) -> Option<Duration> {
        let next_commit = self.settling_since.is_none().then_some(self.next_commit);
        let due = [Some(self.state.next_heartbeat), next_commit, self.revoked_at];
        self.state.link.next_tick(due.into_iter().flatten())
    }
}

//! A member of the share group (KIP-932) that accepts, releases, rejects and renews records, and sometimes hangs.

use std::collections::BTreeMap;
use std::time::Duration;

use groups_core::{Epoch, HeartbeatResult, MemberId, Partitions, Refusal, Reply, Request, ShareHeartbeat};
use ids::{BrokerId, PartitionId};
use share_groups_core::AcquireMode;

use super::coordinator_connection::CoordinatorConnection;
use super::share_session::Session;
use crate::message::{
    GroupRequest, LEDGER, RequestBody, ResponseBody, SHARE_GROUP, ShareFetch, StreamMessage,
};
use crate::node::{ClientCommand, Input, Output, Process, SimTime, StreamEnd};

/// The interval between a worker's fetches. It is shorter than a leader's lease, because a fetch here does not wait.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);

/// A worker, across the restarts of its process.
pub struct ShareWorker {
    me: u32,
    link: CoordinatorConnection,
    topics: &'static [&'static str],
    member: MemberId,
    epoch: Epoch,
    assigned: Partitions,
    sessions: BTreeMap<BrokerId, Session>,
    next_heartbeat: Duration,
    next_poll: Duration,
    is_settling: bool,
}

impl ShareWorker {
    /// Creates a worker for the plain topics.
    #[must_use]
    pub fn new(me: u32, brokers: Vec<BrokerId>, seed: u64) -> Self {
        Self {
            me,
            link: CoordinatorConnection::new(me, SHARE_GROUP, brokers, seed),
            topics: &["topic-0", "topic-1"],
            member: format!("worker-{me}").into(),
            epoch: Epoch::JOIN,
            assigned: Partitions::new(),
            sessions: BTreeMap::new(),
            next_heartbeat: Duration::ZERO,
            next_poll: Duration::ZERO,
            is_settling: false,
        }
    }

    /// Subscribes to the topic of the transactions instead.
    #[must_use]
    pub fn for_ledger(mut self) -> Self {
        self.topics = &[LEDGER];
        self.link.connections.metadata_request = RequestBody::TxnMetadata;
        self
    }

    /// Returns the names of the subscribed topics.
    #[must_use]
    pub fn topics(&self) -> &[&str] {
        self.topics
    }

    fn restart(&mut self, now: Duration, out: &mut Vec<Output>) {
        self.link.abandon_request(now, out);
        for broker in self.sessions.keys().copied().collect::<Vec<_>>() {
            self.disconnect(now, broker, out);
        }
        self.member = format!("worker-{}-{}", self.me, now.as_micros()).into();
        self.epoch = Epoch::JOIN;
        self.assigned.clear();
    }

    fn disconnect(&mut self, now: Duration, broker: BrokerId, out: &mut Vec<Output>) {
        if let Some(session) = self.sessions.remove(&broker) {
            out.push(Output::Close(session.connection));
            self.link
                .on_input(now, Input::StreamClosed(session.connection, StreamEnd::Closed));
        }
    }

    fn heartbeat(&mut self, now: Duration, out: &mut Vec<Output>) {
        if let Some(coordinator) = self.link.poll(now, out)
            && self.next_heartbeat <= now
        {
            let heartbeat = ShareHeartbeat {
                group: SHARE_GROUP.into(),
                member: self.member.clone(),
                epoch: self.epoch,
                topic_names: Some(self.topics.iter().map(|name| (*name).into()).collect()),
                ..ShareHeartbeat::default()
            };
            self.link.send(
                now,
                coordinator,
                GroupRequest::Member(Request::ShareHeartbeat(Box::new(heartbeat))),
                out,
            );
        }
    }

    fn on_heartbeat(&mut self, now: Duration, result: Result<HeartbeatResult, Refusal>) {
        match result {
            Ok(result) => {
                self.epoch = result.epoch;
                self.next_heartbeat = now + result.interval;
                self.assigned = result
                    .assignment
                    .expect("a heartbeat with topic names gets the assignment");
            }
            Err(Refusal::FencedMemberEpoch | Refusal::UnknownMember | Refusal::NoShareGroup) => {
                self.epoch = Epoch::JOIN
            }
            Err(Refusal::WriteFailed(_)) => {
                self.link.forget_coordinator();
                self.link.back_off(now);
            }
            Err(reason) => panic!("client {}: a heartbeat fails, because {reason}", self.me),
        }
    }

    /// Sends one fetch to each broker with a session or an assigned partition. A session never forgets a partition, so the
    /// worker also asks leaders that have been deposed.
    fn poll(&mut self, now: Duration, out: &mut Vec<Output>) {
        self.next_poll = now + POLL_INTERVAL;
        let mut by_leader: BTreeMap<_, Vec<PartitionId>> =
            self.sessions.keys().map(|id| (*id, Vec::new())).collect();
        for id in &self.assigned {
            if let Some(leader) = self
                .link
                .connections
                .partitions
                .get(id)
                .and_then(|info| info.leader)
            {
                by_leader.entry(leader).or_default().push(*id);
            }
        }
        for (broker, partitions) in by_leader {
            match self
                .sessions
                .get(&broker)
                .and_then(|session| session.in_flight.as_ref())
            {
                Some((_, since, _)) if *since + REQUEST_TIMEOUT <= now => self.disconnect(now, broker, out),
                Some(_) => {}
                None => self.fetch(now, broker, partitions, out),
            }
        }
    }

    fn fetch(
        &mut self,
        now: Duration,
        broker: BrokerId,
        partitions: Vec<PartitionId>,
        out: &mut Vec<Output>,
    ) {
        let Some(connection) = self.link.connections.connect(broker, out) else {
            return;
        };
        let session = self
            .sessions
            .entry(broker)
            .or_insert_with(|| Session::new(connection));
        if session.connection != connection {
            *session = Session::new(connection);
        }
        let mode = *self
            .link
            .rng
            .pick(&[AcquireMode::BatchOptimized(10), AcquireMode::RecordLimit]);
        let records_max = if self.is_settling {
            2_000
        } else {
            *self.link.rng.pick(&[1, 10, 100])
        };
        let acknowledgements = session.take_due(now, out);
        let request = ShareFetch {
            member: self.member.clone(),
            epoch: session.epoch,
            acknowledgements: acknowledgements.clone(),
            partitions,
            mode,
            records_max,
        };
        let number = self
            .link
            .connections
            .send(connection, RequestBody::ShareFetch(Box::new(request)), out);
        session.in_flight = Some((number, now, acknowledgements));
    }
}

impl Process for ShareWorker {
    fn handle_input(&mut self, at: SimTime, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        let now = at.elapsed;
        match input {
            Input::Client(ClientCommand::Settle) => self.is_settling = true,
            Input::Client(ClientCommand::Restart) => self.restart(now, &mut out),
            Input::Message(key, StreamMessage::Response(_, ResponseBody::ShareFetch(response))) => {
                let session = self
                    .sessions
                    .values_mut()
                    .find(|session| session.connection == key);
                match (session, response) {
                    (Some(session), Some(response)) => {
                        // A settling worker catches up without a pause.
                        self.next_poll = if self.is_settling && !response.acquired.is_empty() {
                            now
                        } else {
                            self.next_poll
                        };
                        session.on_response(
                            now,
                            response,
                            (!self.is_settling).then_some(&mut self.link.rng),
                            &mut out,
                        );
                    }
                    (Some(session), None) => *session = Session::new(key),
                    (None, _) => {}
                }
            }
            input => {
                if let Input::StreamClosed(key, _) = &input {
                    self.sessions.retain(|_, session| session.connection != *key);
                }
                match self.link.on_input(now, input) {
                    Some(ResponseBody::Group(Ok(Reply::ShareHeartbeat(result)))) => {
                        self.on_heartbeat(now, result)
                    }
                    Some(_) => self.link.back_off(now),
                    None => {}
                }
            }
        }
        self.heartbeat(now, &mut out);
        if self.next_poll <= now {
            self.poll(now, &mut out);
        }
        out
    }

    fn next_tick(&self) -> Option<Duration> {
        self.link
            .next_tick([self.next_heartbeat])
            .into_iter()
            .chain([self.next_poll])
            .min()
    }
}

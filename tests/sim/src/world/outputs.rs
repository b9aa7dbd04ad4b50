//! Executes the outputs of processes.

use std::time::Duration;

use crate::coverage::Mark;
use crate::message::{CallKey, NodeId, NodeResponse, OPERATOR, StreamKey};
use crate::node::{Exit, Input, Output, StreamEnd};
use crate::observation::Observation;
use crate::streams::{Address, Buffered, Delivery, StreamEvent};
use crate::timeline::Fact;

use super::{World, WorldEvent};

/// Minimum time after which a stream with buffered messages breaks.
const STREAM_TIMEOUT_MIN: Duration = Duration::from_millis(700);
/// Maximum time after which a stream with buffered messages breaks.
const STREAM_TIMEOUT_MAX: Duration = Duration::from_millis(4000);

impl World {
    pub(super) fn apply_output(&mut self, from: Address, output: Output) {
        match output {
            Output::Open(key, to, purpose) => self.open(from, key, to, purpose),
            Output::Send(key, message) => {
                for failing in self.client_failures.on_message(key, &message, self.now) {
                    self.report_failing_client(&failing);
                }
                self.send(from, key, StreamEvent::Message(message));
            }
            Output::Close(key) => self.send(from, key, StreamEvent::Closed(StreamEnd::Closed)),
            Output::Request(call, to, request, timeout) => {
                self.calls.insert(call);
                self.queue
                    .schedule(self.now + timeout, WorldEvent::CallTimeout(call));
                let boot = self.boot_of(to);
                for delay in self.network.delivery_delays(from.node, to) {
                    let input = Input::Request(call, request.clone());
                    self.queue.schedule(
                        self.now + delay,
                        WorldEvent::Input(Address { node: to, boot }, input),
                    );
                }
            }
            Output::Store(key, call) => self.send_to_store(key, call),
            Output::Response(call, response) => self.send_response(from, call, response),
            Output::Propose(term, base, batch) => {
                // Proposals reach the quorum in the order they were made.
                self.queue
                    .schedule(self.now, WorldEvent::Propose(from, term, base, batch));
            }
            Output::RaiseTerm(term) => {
                if let NodeId::Controller(id) = from.node {
                    let events = self.quorum.raise_term(id, term);
                    self.notify_controllers(events);
                }
            }
            Output::Observe(observation) => self.observe(&observation),
            Output::Log(line) => self.log_trace(format!("{:?} logs: {line}", from.node)),
            Output::Mark(mark) => {
                self.hit_mark(from, mark);
                self.note_from(from.node, mark.into(), None);
            }
            Output::Note(event, partition) => self.note_from(from.node, event, partition),
            Output::Exit(exit) => self.on_exit(from, exit),
        }
    }

    /// Records that a process reached a rare branch.
    fn hit_mark(&mut self, by: Address, mark: Mark) {
        self.coverage.hit(mark);
        if let NodeId::Broker(id) = by.node
            && mark == Mark::TailLost
            && self.corrupted.contains(&id)
        {
            self.coverage.hit(Mark::CorruptionTruncated);
        }
    }

    fn boot_of(&self, node: NodeId) -> u32 {
        match node {
            NodeId::Controller(id) => self.controllers.get(&id).map_or(0, |slot| slot.boot),
            NodeId::Broker(id) => self.brokers.get(&id).map_or(0, |slot| slot.boot),
            NodeId::Client(_) => 0,
        }
    }

    fn is_up(&self, node: NodeId) -> bool {
        match node {
            NodeId::Controller(id) => self
                .controllers
                .get(&id)
                .is_some_and(|slot| slot.process.is_some()),
            NodeId::Broker(id) => self.brokers.get(&id).is_some_and(|slot| slot.process.is_some()),
            NodeId::Client(_) => true,
        }
    }

    fn open(&mut self, from: Address, key: StreamKey, to: NodeId, purpose: crate::message::StreamPurpose) {
        if self.is_up(to) && self.network.is_connected(from.node, to) {
            let to = Address {
                node: to,
                boot: self.boot_of(to),
            };
            let deliveries = self
                .streams
                .open(key, from, to, purpose, self.now, &mut self.network);
            return self.schedule_deliveries(deliveries);
        }
        // A closed port fails at once, and a network partition only after a timeout.
        let after = if self.network.is_connected(from.node, to) {
            self.network.delay()
        } else {
            self.rng
                .duration(Duration::from_millis(200), Duration::from_secs(1))
        };
        let closed = Input::StreamClosed(key, StreamEnd::Broken);
        self.queue
            .schedule(self.now + after, WorldEvent::Input(from, closed));
    }

    fn send(&mut self, from: Address, key: StreamKey, event: StreamEvent) {
        let (delivery, waits) = self.streams.send(key, from, event, self.now, &mut self.network);
        if let Some(delivery) = delivery {
            self.queue.schedule(delivery.at, WorldEvent::Stream(delivery));
        }
        if waits == Buffered::Yes {
            let timeout = self.rng.duration(STREAM_TIMEOUT_MIN, STREAM_TIMEOUT_MAX);
            self.queue
                .schedule(self.now + timeout, WorldEvent::StreamTimeout(key));
        }
    }

    pub(super) fn on_delivery(&mut self, delivery: Delivery) {
        let Delivery { key, to, event, .. } = delivery;
        if !self.streams.accepts(key, to, &event) {
            return;
        }
        let input = match event {
            StreamEvent::Opened(purpose) => Input::StreamOpened(key, key.opener, purpose),
            StreamEvent::Ready => Input::StreamReady(key),
            StreamEvent::Message(message) => Input::Message(key, message),
            StreamEvent::Closed(end) => Input::StreamClosed(key, end),
        };
        self.deliver(to, input);
    }

    fn send_response(&mut self, from: Address, call: CallKey, response: NodeResponse) {
        if let (OPERATOR, NodeResponse::Command(result)) = (call.caller, &response)
            && let Err(refusal) = &**result
        {
            self.log_trace(format!(
                "{:?} rejects the operator's command: {refusal:?}",
                from.node
            ));
        }
        for delay in self.network.delivery_delays(from.node, call.caller) {
            self.queue
                .schedule(self.now + delay, WorldEvent::Response(call, response.clone()));
        }
    }

    /// Passes an observation to every invariant.
    pub(super) fn observe(&mut self, observation: &Observation) {
        observation.update_digest(&mut self.digest);
        if let Some(line) = observation.trace_line() {
            self.trace.push((self.now, line));
        }
        let violation = self.invariants.iter_mut().find_map(|invariant| {
            let details = invariant.observe(observation).err()?;
            Some((format!("{} [{}]", invariant.name(), invariant.source()), details))
        });
        if let Some((property, details)) = violation {
            self.record_violation(&property, details);
        }
        self.track(observation);
        self.note_observation(observation);
    }

    fn on_exit(&mut self, from: Address, exit: Exit) {
        let NodeId::Broker(id) = from.node else { return };
        let is_clean = matches!(exit, Exit::Stopped(_));
        self.note_broker(if is_clean { Fact::Stopped } else { Fact::Failed }, id);
        let (message, reason) = match exit {
            Exit::Stopped(reason) => ("stopped", reason),
            Exit::Failed(reason) => {
                self.killed.insert(id, from.boot);
                ("failed", reason)
            }
        };
        self.log_trace(format!("broker {id} {message}: {reason}"));
        if let Some(slot) = self.brokers.get_mut(&id) {
            slot.process = None;
        }
        if is_clean {
            self.cut_power_of_stopped(id);
        }
        if self.brokers.len() > 1 && self.brokers.values().all(|slot| slot.process.is_none()) {
            self.coverage.hit(Mark::AllStopped);
        }
        self.stopping.remove(&id);
        let deliveries = self
            .streams
            .on_process_exit(from, self.now, self.now.min(Duration::from_millis(1)));
        self.schedule_deliveries(deliveries);
        let back = self.now
            + self
                .rng
                .duration(Duration::from_millis(200), Duration::from_secs(3));
        self.queue.schedule(back, WorldEvent::Restart(from.node));
    }
}

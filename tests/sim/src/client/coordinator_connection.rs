//! A group member's connection to its coordinator. It finds the coordinator, and has one request in flight at a time.

use std::time::Duration;

use coordinator_core::CoordinatorUnavailable;
use ids::BrokerId;

use super::connections::Connections;
use crate::message::{GroupRequest, NodeId, RequestBody, ResponseBody, StreamKey, StreamMessage};
use crate::node::{Input, Output};
use crate::rng::Rng;

/// After this timeout the connection is closed, because later responses would queue behind the missing one.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

struct InFlight {
    number: u64,
    key: StreamKey,
    since: Duration,
}

/// The connection of one member.
pub(super) struct CoordinatorConnection {
    pub group: String,
    pub connections: Connections,
    /// The member's random stream.
    pub rng: Rng,
    /// The member sends no request to its coordinator before this time.
    pub pause_until: Duration,
    bootstrap_broker: BrokerId,
    coordinator: Option<BrokerId>,
    in_flight: Option<InFlight>,
    last_poll: Duration,
}

impl CoordinatorConnection {
    /// Creates the connection of a client that does not know its coordinator yet.
    pub fn new(me: u32, group: &str, brokers: Vec<BrokerId>, seed: u64) -> Self {
        let links = Rng::new(seed, &format!("links {me}"));
        let mut connections = Connections::new(NodeId::Client(me), brokers, links);
        Self {
            group: group.to_owned(),
            bootstrap_broker: connections.any_broker(),
            connections,
            rng: Rng::new(seed, &format!("member {me}")),
            pause_until: Duration::ZERO,
            coordinator: None,
            in_flight: None,
            last_poll: Duration::ZERO,
        }
    }

    /// Refreshes the metadata, times out the request in flight, and finds the coordinator. Returns the coordinator if
    /// the member may send a request.
    pub fn poll(&mut self, now: Duration, out: &mut Vec<Output>) -> Option<BrokerId> {
        self.last_poll = now;
        self.connections.refresh(now, out);
        self.expire_request(now, out);
        if self.in_flight.is_some() || now < self.pause_until {
            return None;
        }
        if self.coordinator.is_none() {
            let body = RequestBody::FindCoordinator(self.group.clone());
            self.send_body(now, self.bootstrap_broker, body, out);
        }
        self.coordinator
    }

    /// Sends a request. It is dropped if the connection is not open yet.
    pub fn send(&mut self, now: Duration, to: BrokerId, request: GroupRequest, out: &mut Vec<Output>) {
        let body = RequestBody::Group(self.group.clone(), Box::new(request));
        self.send_body(now, to, body, out);
    }

    /// Handles an input. Returns the coordinator's response to the request in flight, if the input is one.
    pub fn on_input(&mut self, now: Duration, input: Input) -> Option<ResponseBody> {
        match input {
            Input::StreamReady(key) => self.connections.on_ready(key),
            Input::StreamClosed(key, _) => self.on_disconnect(now, key),
            Input::Message(_, StreamMessage::Response(_, ResponseBody::Metadata(up_to, partitions))) => {
                self.connections.update_metadata(up_to, partitions);
            }
            Input::Message(_, StreamMessage::Response(number, response)) => {
                self.in_flight.take_if(|in_flight| in_flight.number == number)?;
                return self.on_response(now, response);
            }
            _ => {}
        }
        None
    }

    /// Closes the connection of the request in flight, so that its response never arrives.
    pub fn abandon_request(&mut self, now: Duration, out: &mut Vec<Output>) {
        if let Some(key) = self.in_flight.as_ref().map(|in_flight| in_flight.key) {
            out.push(Output::Close(key));
            self.on_disconnect(now, key);
        }
    }

    /// Finds the coordinator again before the next request.
    pub fn forget_coordinator(&mut self) {
        self.coordinator = None;
    }

    /// Delays the next request after an error.
    pub fn back_off(&mut self, now: Duration) {
        let pause = self
            .rng
            .duration(Duration::from_millis(20), Duration::from_millis(150));
        self.pause_until = self.pause_until.max(now + pause);
    }

    /// Returns the next tick of a member that has requests due at these times.
    pub fn next_tick(&self, due: impl IntoIterator<Item = Duration>) -> Option<Duration> {
        let next = match &self.in_flight {
            Some(in_flight) => Some(in_flight.since + REQUEST_TIMEOUT),
            None => (due.into_iter().chain([self.pause_until]))
                .map(|moment| moment.max(self.pause_until))
                // Anything that was due at the last poll is blocked on another event.
                .filter(|moment| self.last_poll < *moment)
                .min(),
        };
        next.into_iter().chain([self.connections.refresh_at]).min()
    }

    fn send_body(&mut self, now: Duration, to: BrokerId, body: RequestBody, out: &mut Vec<Output>) {
        if let Some(key) = self.connections.connect(to, out) {
            let number = self.connections.send(key, body, out);
            let since = now;
            self.in_flight = Some(InFlight { number, key, since });
        }
    }

    fn expire_request(&mut self, now: Duration, out: &mut Vec<Output>) {
        if self
            .in_flight
            .as_ref()
            .is_some_and(|request| request.since + REQUEST_TIMEOUT <= now)
        {
            self.abandon_request(now, out);
        }
    }

    fn on_disconnect(&mut self, now: Duration, key: StreamKey) {
        self.connections.on_closed(now, key);
        self.bootstrap_broker = self.connections.any_broker();
        self.in_flight.take_if(|in_flight| in_flight.key == key);
        if self.in_flight.is_none() {
            self.coordinator = None;
            self.back_off(now);
        }
    }

    fn on_response(&mut self, now: Duration, response: ResponseBody) -> Option<ResponseBody> {
        match response {
            ResponseBody::FindCoordinator(Some(found)) => self.coordinator = Some(found),
            ResponseBody::Group(Err(CoordinatorUnavailable::LoadInProgress)) => self.back_off(now),
            ResponseBody::FindCoordinator(None) | ResponseBody::Group(Err(_)) => {
                self.coordinator = None;
                self.bootstrap_broker = self.connections.any_broker();
                self.back_off(now);
            }
            response => return Some(response),
        }
        None
    }
}

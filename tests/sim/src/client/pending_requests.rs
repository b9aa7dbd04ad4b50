//! Requests of a transactional client. Each goes to its partition's leader and is retried until it completes.

use std::time::Duration;

use coordinator_core::CoordinatorType;
use ids::{BrokerId, PartitionId};

use super::connections::Connections;
use crate::message::{NodeId, RequestBody, ResponseBody, StreamKey, StreamMessage};
use crate::node::{Input, Output};
use crate::rng::Rng;

/// After this timeout the connection is closed, because later responses would queue behind the missing one.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_BACKOFF: Duration = Duration::from_millis(40);

/// A request, tagged with its purpose.
pub(super) struct PendingRequest<T> {
    pub purpose: T,
    pub to: PartitionId,
    /// It may go to any replica.
    pub any_replica: bool,
    pub body: RequestBody,
}

struct Attempt<T> {
    request: PendingRequest<T>,
    sent: Option<(u64, StreamKey)>,
    /// The time to send the request or, once sent, to time it out.
    due: Duration,
}

/// All outstanding requests of a client.
pub(super) struct PendingRequests<T> {
    pub connections: Connections,
    attempts: Vec<Attempt<T>>,
}

impl<T> PendingRequests<T> {
    /// Creates an empty set of requests.
    pub fn new(me: u32, brokers: Vec<BrokerId>, seed: u64) -> Self {
        let mut connections = Connections::new(
            NodeId::Client(me),
            brokers,
            Rng::new(seed, &format!("links {me}")),
        );
        connections.metadata_request = RequestBody::TxnMetadata;
        Self {
            connections,
            attempts: Vec::new(),
        }
    }

    /// Returns the known partitions of a topic.
    pub fn partitions(&self, topic: &str) -> Vec<PartitionId> {
        let partitions = self
            .connections
            .partitions
            .iter()
            .filter(|(_, info)| info.topic == topic);
        partitions.map(|(partition, _)| *partition).collect()
    }

    /// The partition whose leader coordinates a key.
    pub fn coordinator_partition(&self, kind: CoordinatorType, key: &str) -> Option<PartitionId> {
        let partitions = self.partitions(kind.topic());
        let index = coordinator_core::partition_for(key, i32::try_from(partitions.len()).ok()?)?;
        partitions.get(usize::try_from(index).ok()?).copied()
    }

    /// Returns true if no request is outstanding.
    pub fn is_empty(&self) -> bool {
        self.attempts.is_empty()
    }

    /// Returns the purposes of the outstanding requests.
    pub fn purposes(&self) -> impl Iterator<Item = &T> {
        self.attempts.iter().map(|attempt| &attempt.request.purpose)
    }

    /// Queues a request to be sent at `due`.
    pub fn enqueue(&mut self, request: PendingRequest<T>, due: Duration) {
        self.attempts.push(Attempt {
            request,
            sent: None,
            due,
        });
    }

    /// Queues a request again after a retriable error.
    pub fn retry(&mut self, request: PendingRequest<T>, now: Duration) {
        self.connections.refresh_soon(now);
        self.enqueue(request, now + RETRY_BACKOFF);
    }

    /// Abandons all requests. Those already sent remain in flight.
    pub fn clear(&mut self) {
        self.attempts.clear();
    }

    /// Handles an input. Returns the request and its response if the input completes one.
    pub fn handle_input(&mut self, now: Duration, input: Input) -> Option<(PendingRequest<T>, ResponseBody)> {
        match input {
            Input::StreamReady(key) => self.connections.on_ready(key),
            Input::StreamClosed(key, _) => self.on_disconnect(now, key),
            Input::Message(_, StreamMessage::Response(_, ResponseBody::Metadata(up_to, partitions))) => {
                self.connections.update_metadata(up_to, partitions)
            }
            Input::Message(_, StreamMessage::Response(number, response)) => {
                let index = self
                    .attempts
                    .iter()
                    .position(|attempt| attempt.sent.is_some_and(|(sent, _)| sent == number))?;
                return Some((self.attempts.remove(index).request, response));
            }
            _ => {}
        }
        None
    }

    fn on_disconnect(&mut self, now: Duration, key: StreamKey) {
        self.connections.on_closed(now, key);
        for attempt in &mut self.attempts {
            if attempt.sent.take_if(|(_, on)| *on == key).is_some() {
                attempt.due = now + RETRY_BACKOFF;
            }
        }
    }

    /// Sends what is due.
    pub fn poll(&mut self, now: Duration, out: &mut Vec<Output>) {
        self.connections.refresh(now, out);
        while let Some((_, key)) = self
            .attempts
            .iter()
            .filter(|attempt| attempt.due <= now)
            .find_map(|attempt| attempt.sent)
        {
            out.push(Output::Close(key));
            self.on_disconnect(now, key);
        }
        for attempt in self.attempts.iter_mut().filter(|attempt| attempt.due <= now) {
            let info = self.connections.partitions.get(&attempt.request.to).cloned();
            let to = info.and_then(|info| {
                if attempt.request.any_replica {
                    Some(*self.connections.rng.pick(&info.replicas))
                } else {
                    info.leader
                }
            });
            let key = to.and_then(|broker| self.connections.connect(broker, out));
            attempt.sent =
                key.map(|key| (self.connections.send(key, attempt.request.body.clone(), out), key));
            attempt.due = now
                + if key.is_some() {
                    REQUEST_TIMEOUT
                } else {
                    RETRY_BACKOFF
                };
        }
    }

    /// Returns the time of the next send, timeout or metadata refresh.
    pub fn next_tick(&self) -> Duration {
        self.attempts
            .iter()
            .map(|attempt| attempt.due)
            .fold(self.connections.refresh_at, Duration::min)
    }
}

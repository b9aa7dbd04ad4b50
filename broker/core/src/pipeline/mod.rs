//! Request ordering on one connection. Responses are sent in request order. Consecutive Produce requests may wait for
//! replication at the same time. Every other request is a barrier: it starts once all earlier responses are sent, and
//! no later request starts until its own response is sent. A setting restores Kafka's behaviour of one request at a
//! time.
//!
//! This module must not know the contents of requests, or hold their bytes.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use crate::mutants::{self, Mutant};

/// The ID of a request: its position in the connection's arrival order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// The pipelining mode of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pipelining {
    /// Kafka's behaviour: one request at a time. The connection is muted until the response is sent.
    None,
    /// Consecutive Produce requests overlap, within these limits.
    Produce(PipelineLimits),
}

/// The limits on pending requests, at which the broker stops reading the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PipelineLimits {
    pub requests: usize,
    /// The total size of the pending frames.
    pub bytes: usize,
}

impl Default for PipelineLimits {
    /// 16 requests is three times what an idempotent producer keeps in flight. 64 MiB is a few requests of the largest
    /// size that clients send by default. One request of any size may always be pending.
    fn default() -> Self {
        Self {
            requests: 16,
            bytes: 64 << 20,
        }
    }
}

/// The ordering class of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    /// May wait alongside other Produce requests once it has appended.
    Produce,
    /// Any other request.
    Barrier,
}

/// The outcome of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestOutcome {
    /// A response is ready to send.
    Respond,
    /// There is nothing to send (acks=0, F-39).
    NoResponse,
    /// Close the connection after earlier responses are sent. Used for an error with acks=0 (F-39), and when no
    /// response is possible.
    Close,
}

/// An event on the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// A complete request was read.
    Arrived {
        kind: RequestKind,
        /// The size of the frame.
        bytes: usize,
    },
    /// A Produce request has finished verification, and has been appended or rejected on all its partitions.
    Appended(RequestId),
    Completed(RequestId, RequestOutcome),
    /// A response has been written, and its throttle time has passed.
    Sent(RequestId),
}

/// An action for the shell to execute, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Pass the request to its handler.
    Start(RequestId),
    /// Write the request's response after the earlier ones.
    Send(RequestId),
    /// Close the connection. No effect follows.
    Close,
}

/// The request pipeline of one connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pipeline {
    pipelining: Pipelining,
    /// Pending requests in the order of arrival.
    pending: VecDeque<PendingRequest>,
    next: RequestId,
    /// The request whose response was sent last.
    last_sent: Option<RequestId>,
    closed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct PendingRequest {
    id: RequestId,
    kind: RequestKind,
    bytes: usize,
    stage: RequestStage,
}

/// The progress of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RequestStage {
    /// Read, but not started.
    Queued,
    /// Passed to its handler.
    Started,
    /// Appended, and waiting for the in-sync replicas.
    Appended,
    /// Completed, and waiting for earlier requests.
    Completed(RequestOutcome),
    /// The response is being written.
    Sending,
}

impl Pipeline {
    /// Creates the pipeline of a new connection.
    #[must_use]
    pub fn new(pipelining: Pipelining) -> Self {
        Self {
            pipelining,
            pending: VecDeque::new(),
            next: RequestId(0),
            last_sent: None,
            closed: false,
        }
    }

    /// Returns true if the shell may read another request. Check it after each step. While it is false, bytes stay in
    /// the socket.
    #[must_use]
    pub fn can_read_request(&self) -> bool {
        let closes = self
            .pending
            .iter()
            .any(|pending| pending.stage == RequestStage::Completed(RequestOutcome::Close));
        if self.closed || closes {
            return false;
        }
        match self.pipelining {
            Pipelining::None => self.pending.is_empty(),
            Pipelining::Produce(limits) => {
                let bytes: usize = self.pending.iter().map(|pending| pending.bytes).sum();
                let behind_barrier = self
                    .pending
                    .iter()
                    .any(|pending| pending.kind == RequestKind::Barrier);
                self.pending.is_empty()
                    || !behind_barrier && self.pending.len() < limits.requests && bytes < limits.bytes
            }
        }
    }

    /// Returns the ID that the next request will get.
    #[must_use]
    pub fn next_request(&self) -> RequestId {
        self.next
    }

    /// Returns the number of requests that were read but have no response yet.
    #[must_use]
    pub fn pending(&self) -> usize {
        self.pending.len()
    }

    /// Handles an event and returns the effects to execute. A closed connection ignores events.
    #[must_use]
    pub fn step(&mut self, event: Event) -> Vec<Effect> {
        if self.closed {
            return Vec::new();
        }
        match event {
            Event::Arrived { kind, bytes } => {
                self.pending.push_back(PendingRequest {
                    id: self.next,
                    kind,
                    bytes,
                    stage: RequestStage::Queued,
                });
                self.next = RequestId(self.next.0 + 1);
            }
            Event::Appended(id) => {
                // The request may already have completed.
                if let Some(pending) = self.find(id)
                    && pending.stage == RequestStage::Started
                {
                    pending.stage = RequestStage::Appended;
                }
            }
            Event::Completed(id, outcome) => {
                let pending = self
                    .find(id)
                    .expect("a request must be started before it completes");
                assert!(
                    matches!(pending.stage, RequestStage::Started | RequestStage::Appended),
                    "a request must complete only once, after it was started"
                );
                pending.stage = RequestStage::Completed(outcome);
            }
            Event::Sent(id) => {
                let first = self
                    .pending
                    .pop_front()
                    .expect("a request must be pending when its response is sent");
                assert!(
                    first.id == id && first.stage == RequestStage::Sending,
                    "responses must be sent in request order"
                );
            }
        }
        let mut effects = self.send();
        effects.extend(self.start());
        effects
    }

    fn find(&mut self, id: RequestId) -> Option<&mut PendingRequest> {
        self.pending.iter_mut().find(|pending| pending.id == id)
    }

    /// Sends the responses of the completed requests at the head of the queue.
    fn send(&mut self) -> Vec<Effect> {
        let mut effects = Vec::new();
        while let Some(first) = self
            .pending
            .iter()
            .position(|pending| pending.stage != RequestStage::Sending)
        {
            let RequestStage::Completed(outcome) = self.pending[first].stage else {
                break;
            };
            let id = self.pending[first].id;
            match outcome {
                RequestOutcome::Respond => {
                    assert!(
                        self.last_sent < Some(id),
                        "responses must be sent in request order"
                    );
                    self.last_sent = Some(id);
                    self.pending[first].stage = RequestStage::Sending;
                    effects.push(Effect::Send(id));
                }
                RequestOutcome::NoResponse => {
                    self.pending.remove(first);
                }
                // Earlier responses must be written first. The shell reports each of them as sent.
                RequestOutcome::Close if first == 0 => {
                    self.closed = true;
                    self.pending.clear();
                    effects.push(Effect::Close);
                    break;
                }
                RequestOutcome::Close => break,
            }
        }
        effects
    }

    /// Starts the requests that may start now.
    fn start(&mut self) -> Vec<Effect> {
        let mut effects = Vec::new();
        while let Some(at) = self
            .pending
            .iter()
            .position(|pending| pending.stage == RequestStage::Queued)
        {
            if !self.can_start(at) {
                break;
            }
            self.pending[at].stage = RequestStage::Started;
            effects.push(Effect::Start(self.pending[at].id));
        }
        effects
    }

    /// Returns true if the request at `at` may start. All earlier requests have started.
    fn can_start(&self, at: usize) -> bool {
        let before = || self.pending.iter().take(at);
        // No request starts after one that will close the connection.
        if before().any(|earlier| earlier.stage == RequestStage::Completed(RequestOutcome::Close)) {
            return false;
        }
        let kind = self.pending[at].kind;
        if kind == RequestKind::Barrier && mutants::is_selected(Mutant::BarrierMissingInPipeline) {
            return true;
        }
        if kind == RequestKind::Barrier || self.pipelining == Pipelining::None {
            return at == 0;
        }
        // A later batch must not overtake an earlier one on any partition, so all earlier ones must be appended.
        before().all(|earlier| {
            earlier.kind == RequestKind::Produce
                && matches!(
                    earlier.stage,
                    RequestStage::Appended | RequestStage::Completed(_) | RequestStage::Sending
                )
        })
    }
}

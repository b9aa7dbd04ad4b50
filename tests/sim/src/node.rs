//! The interface of a simulated process: it takes an input at a simulation time and returns outputs to execute.
//!
//! This module must not hold state of the world. Processes see only what reaches them.

use std::time::Duration;

use bytes::Bytes;
use controller_core::driver::event::Entry;
use ids::{ControllerId, MetadataOffset, PartitionId, Term};

use crate::coverage::Mark;
use crate::message::{CallKey, NodeId, NodeRequest, NodeResponse, StreamKey, StreamMessage, StreamPurpose};
use crate::observation::Observation;
use crate::store::StoreCall;
use crate::timeline::TimelineEvent;

/// The time of an input, as a process sees it.
#[derive(Clone, Copy, Debug)]
pub struct SimTime {
    /// Virtual time of the world. Processes turn it into their own clock.
    pub elapsed: Duration,
    /// The node's wall clock, in milliseconds since 1970; it may jump.
    pub wall_ms: i64,
    /// The quorum leader as far as this node knows.
    pub leader: Option<ControllerId>,
}

/// The way that the peer ended a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamEnd {
    /// It closed the stream.
    Closed,
    /// It vanished, or could not be reached.
    Broken,
}

/// An input to a process.
#[derive(Debug)]
pub enum Input {
    /// Another node opened a stream to this process.
    StreamOpened(StreamKey, NodeId, StreamPurpose),
    /// A stream that this process opened is ready.
    StreamReady(StreamKey),
    Message(StreamKey, StreamMessage),
    /// A stream ended.
    StreamClosed(StreamKey, StreamEnd),
    Request(CallKey, NodeRequest),
    /// A response, or `None` if the request or the response was lost.
    Response(CallKey, Option<NodeResponse>),
    /// An event from a controller's quorum member.
    Quorum(QuorumEvent),
    /// A timer that it asked for.
    Tick,
    /// Requests a graceful shutdown.
    Stop,
    /// A command from the plan.
    Client(ClientCommand),
}

impl Input {
    /// Returns the order in which a busy driver handles inputs: quorum events, then ticks, then sockets.
    #[must_use]
    pub fn busy_driver_priority(&self) -> u8 {
        match self {
            Self::Quorum(_) => 0,
            Self::Tick => 1,
            _ => 2,
        }
    }
}

/// An event from a controller's own quorum member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QuorumEvent {
    /// This member became the leader.
    Elected(Term, u64),
    /// A majority acknowledged what was sent at this simulation time.
    Acknowledged(Term, Duration),
    LeadershipLost,
    /// An entry is committed.
    Committed(u64, Term, Entry),
    /// A proposal will never be in the log.
    Refused(Term, MetadataOffset),
}

/// A command from the plan to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientCommand {
    /// Stop producing and reading, and finish outstanding work.
    Settle,
    /// Submit a full in-flight window to one partition.
    Burst,
    /// Continue as a new process, with a new producer ID or member ID.
    Restart,
}

/// An action that a process asks the world to execute.
#[derive(Debug)]
pub enum Output {
    /// Open a stream.
    Open(StreamKey, NodeId, StreamPurpose),
    /// Send a message on a stream.
    Send(StreamKey, StreamMessage),
    /// Close a stream after the messages already sent.
    Close(StreamKey),
    /// Send a request, with a timeout.
    Request(CallKey, NodeId, NodeRequest, Duration),
    /// Send a request to the object store.
    Store(CallKey, StoreCall),
    /// Respond to a request.
    Response(CallKey, NodeResponse),
    /// Append to the replicated log.
    Propose(Term, MetadataOffset, Bytes),
    /// Make the quorum elect a leader above this term.
    RaiseTerm(Term),
    /// An observation for the checkers.
    Observe(Observation),
    /// A line of the process's log, for the trace.
    Log(String),
    /// A rare branch was reached.
    Mark(Mark),
    /// An event for the timeline, with the partition that it concerns.
    Note(TimelineEvent, Option<PartitionId>),
    /// The process ends.
    Exit(Exit),
}

/// The way that a process exits by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Exit {
    /// A graceful shutdown.
    Stopped(String),
    /// A fatal error. The host restarts the process.
    Failed(String),
}

/// A process.
pub trait Process {
    /// Handles one input.
    fn handle_input(&mut self, at: SimTime, input: Input) -> Vec<Output>;

    /// Returns the simulation time of the next tick that the process needs.
    fn next_tick(&self) -> Option<Duration>;
}

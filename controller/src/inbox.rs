//! The driver's input queue: commands, stamped with their arrival time, and closed session streams.
//!
//! This module must not decide, and must not hold a command back: the queue preserves arrival order.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use controller_core::command::{Command, Reply};
use controller_core::liveness::{StreamEnd, StreamId};
use controller_core::refusal::Refusal;
use controller_core::requester::Requester;
use host::Clock;
use ids::{MetadataOffset, Moment, Term};
use metadata::batch::Provenance;
use metadata::mirror::MirrorAction;
use metadata::rollback::BrokerLineage;
use tokio::sync::{mpsc, oneshot, watch};

use crate::disk_space::DiskSpace;

/// The maximum number of queued commands. A broker sends few at a time; at the limit, callers wait.
const QUEUE_CAPACITY: usize = 4_096;

/// The origin of a command.
#[derive(Clone, Debug, Default)]
pub struct CommandOrigin {
    /// Stored in the log with the command's records.
    pub provenance: Provenance,
    /// The client to authorize; `None` if a node acts on its own behalf.
    pub requester: Option<Requester>,
    /// The metadata history that the sending broker has followed.
    pub lineage: Option<BrokerLineage>,
}

/// The result of a command.
#[derive(Debug)]
pub struct CommandResult {
    pub result: Result<Reply, Refusal>,
    /// The result is visible in any image whose `next_offset` is at least this offset.
    pub visible_at: MetadataOffset,
}

/// An input for the driver task.
pub enum DriverInput {
    Command {
        /// The time at which the command reached this process.
        arrived: Moment,
        /// The session stream that carried the command.
        stream: Option<StreamId>,
        origin: Box<CommandOrigin>,
        command: Box<Command>,
        reply_tx: oneshot::Sender<CommandResult>,
    },
    /// A session stream ended.
    StreamClosed { stream: StreamId, end: StreamEnd },
}

/// The sending side of the driver's input queue.
#[derive(Clone)]
pub struct CommandQueue {
    inputs: mpsc::Sender<DriverInput>,
    clock: Arc<dyn Clock>,
    streams: Arc<AtomicU64>,
    active: watch::Receiver<Option<Term>>,
    open: watch::Sender<bool>,
    space: watch::Receiver<DiskSpace>,
}

/// The future result of a submitted command.
pub struct PendingResult(PendingState);

enum PendingState {
    Driver(oneshot::Receiver<CommandResult>),
    Rejected(Refusal),
}

impl PendingResult {
    /// Waits for the result. Returns `NotActive` if the driver has stopped.
    pub async fn wait(self) -> CommandResult {
        let rejected = |refusal| CommandResult {
            result: Err(refusal),
            visible_at: MetadataOffset(0),
        };
        match self.0 {
            PendingState::Driver(receiver) => receiver.await.unwrap_or_else(|_| rejected(Refusal::NotActive)),
            PendingState::Rejected(refusal) => rejected(refusal),
        }
    }
}

impl CommandQueue {
    /// Creates the queue and the receiver for the driver.
    #[must_use]
    pub fn new(
        clock: Arc<dyn Clock>,
        active: watch::Receiver<Option<Term>>,
        space: watch::Receiver<DiskSpace>,
    ) -> (CommandQueue, mpsc::Receiver<DriverInput>) {
        let (inputs, queue) = mpsc::channel(QUEUE_CAPACITY);
        let inbox = CommandQueue {
            inputs,
            clock,
            streams: Arc::new(AtomicU64::new(0)),
            active,
            open: watch::Sender::new(true),
            space,
        };
        (inbox, queue)
    }

    /// Returns the current time, for arrival stamps.
    #[must_use]
    pub fn now(&self) -> Moment {
        self.clock.now()
    }

    /// Queues a command that reached this process at `arrived`.
    pub async fn submit(
        &self,
        command: Command,
        origin: CommandOrigin,
        stream: Option<StreamId>,
        arrived: Moment,
    ) -> PendingResult {
        if !*self.open.borrow() {
            return PendingResult(PendingState::Rejected(Refusal::NotActive));
        }
        if self.space() != DiskSpace::Enough && grows_metadata(&command) {
            let reason = "cannot create topics or partitions because the metadata log disk is almost full; delete \
             topics or free disk space on the controllers";
            return PendingResult(PendingState::Rejected(Refusal::Unavailable(reason.into())));
        }
        let (reply_tx, receiver) = oneshot::channel();
        let input = DriverInput::Command {
            arrived,
            stream,
            origin: Box::new(origin),
            command: Box::new(command),
            reply_tx,
        };
        match self.inputs.send(input).await {
            Ok(()) => PendingResult(PendingState::Driver(receiver)),
            Err(_) => PendingResult(PendingState::Rejected(Refusal::NotActive)),
        }
    }

    /// Submits a command that belongs to no session, and waits for its result.
    pub async fn execute(&self, command: Command, origin: CommandOrigin) -> CommandResult {
        self.submit(command, origin, None, self.now()).await.wait().await
    }

    /// Notifies the driver that a session stream ended.
    pub async fn stream_closed(&self, stream: StreamId, end: StreamEnd) {
        // A stopped driver has no sessions.
        let _ = self.inputs.send(DriverInput::StreamClosed { stream, end }).await;
    }

    /// Returns an ID for a new session stream.
    #[must_use]
    pub fn next_stream_id(&self) -> StreamId {
        StreamId(self.streams.fetch_add(1, Ordering::Relaxed))
    }

    /// Returns the term in which this node is active, if it is. It returns a copy, because a caller that borrowed the
    /// value twice during an update would deadlock with the driver.
    #[must_use]
    pub fn active(&self) -> Option<Term> {
        *self.active.borrow()
    }

    /// Returns the free space state of the metadata log disk.
    #[must_use]
    pub fn space(&self) -> DiskSpace {
        *self.space.borrow()
    }

    /// Returns a watch on the term in which this node is active.
    #[must_use]
    pub fn watch_active(&self) -> watch::Receiver<Option<Term>> {
        self.active.clone()
    }

    /// Rejects further commands, because this node is shutting down.
    pub fn close(&self) {
        self.open.send_replace(false);
    }

    /// Returns a watch that turns false when this node starts to shut down.
    #[must_use]
    pub fn open(&self) -> watch::Receiver<bool> {
        self.open.subscribe()
    }
}

/// Returns true if the command adds metadata that later causes more records. Commands that keep the cluster running on
/// a full disk, or that free space, must not be rejected.
fn grows_metadata(command: &Command) -> bool {
    match command {
        Command::AlterMirror { command, .. } => {
            matches!(command.action, MirrorAction::Create(_) | MirrorAction::Follow(_))
        }
        _ => matches!(command, Command::CreateTopics(_) | Command::CreatePartitions(_)),
    }
}

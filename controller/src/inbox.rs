//! The way into the driver: commands and ended session streams, each stamped when it reached this process.
//!
//! Must not decide, and must not hold a command back: order of arrival is order of the queue.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use controller_core::command::{Command, Reply};
use controller_core::liveness::{StreamEnd, StreamId};
use controller_core::refusal::Refusal;
use controller_core::requester::Requester;
use host::Clock;
use ids::{MetadataOffset, Moment, Term};
use metadata::batch::Provenance;
use tokio::sync::{mpsc, oneshot, watch};

use crate::disk_space::DiskSpace;

/// Commands that may wait. A broker has few at a time; beyond this the callers wait at the door.
const QUEUE_CAPACITY: usize = 4_096;

/// Who asks.
#[derive(Clone, Debug, Default)]
pub struct CommandOrigin {
    /// What stands beside the command in the log.
    pub provenance: Provenance,
    /// Whose rights count; `None` where a node asks for itself.
    pub requester: Option<Requester>,
}

/// What came of a command.
#[derive(Debug)]
pub struct CommandResult {
    /// The reply, or why not.
    pub result: Result<Reply, Refusal>,
    /// An image whose `next_offset` is at least this shows the result.
    pub visible_at: MetadataOffset,
}

/// Something for the driver.
pub enum DriverInput {
    /// A command.
    Command {
        /// When it reached this process.
        arrived: Moment,
        /// The session stream it came on.
        stream: Option<StreamId>,
        /// Who asks.
        origin: Box<CommandOrigin>,
        /// What is asked.
        command: Box<Command>,
        /// Where the answer goes.
        reply_tx: oneshot::Sender<CommandResult>,
    },
    /// A session stream ended.
    StreamClosed { stream: StreamId, end: StreamEnd },
}

/// Hands things to the driver.
#[derive(Clone)]
pub struct CommandQueue {
    inputs: mpsc::Sender<DriverInput>,
    clock: Arc<dyn Clock>,
    streams: Arc<AtomicU64>,
    active: watch::Receiver<Option<Term>>,
    open: watch::Sender<bool>,
    space: watch::Receiver<DiskSpace>,
}

/// An answer on its way.
pub struct PendingResult(PendingState);

enum PendingState {
    Driver(oneshot::Receiver<CommandResult>),
    Rejected(Refusal),
}

impl PendingResult {
    /// Waits for it. A driver that is not there, or ends meanwhile, is not active.
    pub async fn wait(self) -> CommandResult {
        let refused = |refusal| CommandResult {
            result: Err(refusal),
            visible_at: MetadataOffset(0),
        };
        match self.0 {
            PendingState::Driver(receiver) => receiver.await.unwrap_or_else(|_| refused(Refusal::NotActive)),
            PendingState::Rejected(refusal) => refused(refusal),
        }
    }
}

impl CommandQueue {
    /// An inbox, and the end that the driver reads.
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

    /// The moment now, for stamps.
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

    /// Tells that a session stream ended.
    pub async fn stream_closed(&self, stream: StreamId, end: StreamEnd) {
        // A driver that has ended keeps no sessions.
        let _ = self.inputs.send(DriverInput::StreamClosed { stream, end }).await;
    }

    /// A name for a new session stream.
    #[must_use]
    pub fn next_stream_id(&self) -> StreamId {
        StreamId(self.streams.fetch_add(1, Ordering::Relaxed))
    }

    /// The term in which this node is active, if it is. A copy: who looked twice while the driver changes it would keep
    /// the driver waiting, and wait for the driver.
    #[must_use]
    pub fn active(&self) -> Option<Term> {
        *self.active.borrow()
    }

    /// The room on the disk of the metadata log.
    #[must_use]
    pub fn space(&self) -> DiskSpace {
        *self.space.borrow()
    }

    /// The term in which this node is active, as it changes.
    #[must_use]
    pub fn watch_active(&self) -> watch::Receiver<Option<Term>> {
        self.active.clone()
    }

    /// Takes no more commands: this node is about to leave.
    pub fn close(&self) {
        self.open.send_replace(false);
    }

    /// Turns false when this node is about to leave.
    #[must_use]
    pub fn open(&self) -> watch::Receiver<bool> {
        self.open.subscribe()
    }
}

/// Whether a command asks for more metadata, and for more records behind it. What keeps a cluster alive on a full disk, or
/// leads out of it, must not be refused with it.
fn grows_metadata(command: &Command) -> bool {
    matches!(command, Command::CreateTopics(_) | Command::CreatePartitions(_))
}

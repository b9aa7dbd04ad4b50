//! What a lane is asked to do, what it answers, and the way to it.
//!
//! Must not: know what a lane does with an event. Whoever sends one needs no more than this file.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender};
use std::sync::{Arc, OnceLock, Weak};

use broker_core::lanes::ReplicaChange;
use broker_core::offsets::LogStart;
use broker_core::produce::{Acks, WaitOutcome, WaiterId};
use broker_core::replica::{AlterPartitionResult, DeleteRecordsRefusal, FollowerFetch};
use ids::{BrokerId, LeaderEpoch, PartitionId};
use metadata::image::Image;
use parking_lot::Mutex;
use partition_log::{
    ActiveProducer, AppendOrigin, LogFault, SyncReceipt, TxnAppend, TxnProducer, VerificationStatus,
};
use tokio::sync::oneshot;
use wire::batch::Batch;

use super::cleaning::{CleaningStep, Dirts};
use super::dirs::{DirIndex, Marks};
use super::follower::FetchedPart;
use super::moves::LastStep;
use super::ticket::Ticket;

/// Something for a lane to do.
pub enum Event {
    /// A producer's batch (the one batch that `check_payload` found), or a coordinator's.
    Append {
        /// Where to.
        partition: PartitionId,
        /// The batch, a slice of the received frame.
        batch: Batch,
        /// Under which conditions.
        wish: Wish,
        /// Whom to report to, and under which place.
        ticket: (Arc<Ticket>, usize),
    },
    /// A producer is about to write in a transaction (T-20). Nothing comes where this broker does not lead.
    Guard(PartitionId, TxnProducer, oneshot::Sender<VerificationStatus>),
    /// Which producers does the log remember? Nothing comes where there is no such partition here.
    Producers(PartitionId, oneshot::Sender<Vec<ActiveProducer>>),
    /// Nobody waits for this any more.
    Forget(PartitionId, WaiterId),
    /// A follower fetched here.
    FollowerFetched {
        /// Which partition.
        partition: PartitionId,
        /// Who.
        follower: BrokerId,
        /// What its fetch said.
        fetch: FollowerFetch,
    },
    /// This broker fetched from a leader.
    Fetched(FetchedPart),
    /// The controller answered a proposal.
    IsrAnswered(PartitionId, AlterPartitionResult),
    /// The metadata changed.
    Metadata {
        /// What it asks of the partitions of this lane.
        actions: Vec<ReplicaChange>,
        /// The image that it leads to.
        image: Arc<Image>,
        /// Called when everything is done; calls come in the order of the events.
        done: Box<dyn FnOnce() + Send>,
    },
    /// Everything before an offset is to be deleted, −1 being the watermark (L-27).
    DeleteRecords {
        /// Which partition.
        partition: PartitionId,
        /// Before which offset.
        before: i64,
        /// Nothing comes where there is no such partition here.
        reply: oneshot::Sender<Result<Deletion, DeletionFailure>>,
    },
    /// Where do the logs of all replicas that are alive start at the latest? Nothing comes where there is no such
    /// partition here.
    LowWatermark(PartitionId, oneshot::Sender<Option<LogStart>>),
    /// A log was synced, or was not.
    Synced(PartitionId, Result<SyncReceipt, LogFault>),
    /// What is to be written into the checkpoints?
    Marks(oneshot::Sender<Vec<Marks>>),
    /// A log directory failed.
    DirectoryFailed(DirIndex),
    /// Old segments may go (L-30 to L-33), and producers that are silent (T-9).
    Retain,
    /// How much is there to clean?
    Dirt(oneshot::Sender<Dirts>),
    /// The cleaner works on this partition.
    Clean(PartitionId, CleaningStep),
    /// Its log has a copy in another directory that has caught up.
    Move(PartitionId, Box<LastStep>),
    /// Close every log and end.
    Close(oneshot::Sender<Vec<Marks>>),
}

/// Under which conditions a batch is appended.
#[derive(Clone, Copy, Debug)]
pub struct Wish {
    /// What whoever sends it wants to be told.
    pub acks: Acks,
    /// Who that is.
    pub origin: AppendOrigin,
    /// Only under this leadership: what is appended was decided under it.
    pub under: Option<LeaderEpoch>,
    /// What it is to a transaction.
    pub transaction: Option<TxnAppend>,
}

/// A deletion of records that has begun: the log start is where it must be here, and maybe not yet elsewhere.
pub struct Deletion {
    /// The name of the wait.
    pub waiter: WaiterId,
    /// How the wait ended, when it has.
    pub outcome: oneshot::Receiver<WaitOutcome>,
}

/// Why records are not deleted.
#[derive(Debug)]
pub enum DeletionFailure {
    /// This broker may not, or not so much.
    Refused(DeleteRecordsRefusal),
    /// The topic's `cleanup.policy` keeps what is not superseded (L-27).
    NotByPolicy,
    /// The disk failed.
    Fault,
}

/// A lane as whoever brings it work may run it.
pub trait Visited: Send {
    /// Does what the event asks, if that takes a moment and no more; else gives it back.
    fn take_at_once(&mut self, event: Event) -> Option<Event>;
}

/// The way to a lane.
#[derive(Clone, Debug)]
pub struct LaneHandle {
    sender: Sender<Event>,
    door: Arc<Door>,
}

#[derive(Debug, Default)]
struct Door {
    /// Events that were sent and are not done.
    queued: AtomicUsize,
    lane: OnceLock<Weak<Mutex<dyn Visited>>>,
}

impl LaneHandle {
    /// A new queue: the way in, and what a lane takes out.
    pub fn to_a_queue() -> (LaneHandle, Receiver<Event>) {
        let (sender, events) = std::sync::mpsc::channel();
        let door = Arc::default();
        (LaneHandle { sender, door }, events)
    }

    /// From now on [`LaneHandle::bring`] may run this lane.
    pub fn leads_to(&self, lane: Weak<Mutex<dyn Visited>>) {
        self.door.lane.get_or_init(|| lane);
    }

    pub(super) fn visited(&self) -> Option<Arc<Mutex<dyn Visited>>> {
        self.door.lane.get()?.upgrade()
    }

    /// The lane has done so many events of its queue.
    pub fn done(&self, events: usize) {
        self.door.queued.fetch_sub(events, Ordering::Release);
    }

    /// Puts an event at the end of the queue. After the lane has ended nothing happens.
    ///
    /// The queue itself has no bound; what enters it is bounded where it is admitted: by the requests and bytes that a
    /// connection and the node may have pending, and by one fetch and one proposal per partition.
    pub fn send(&self, event: Event) {
        self.door.queued.fetch_add(1, Ordering::Relaxed);
        // A lane ends only with the process; those who wait then see their channels close.
        let _ = self.sender.send(event);
    }

    /// As [`LaneHandle::send`], but a lane that is idle is run on this thread: to wake another, and be woken by it, costs more than a
    /// small append. The order of events is the same either way. The caller must hold no lock.
    pub fn bring(&self, event: Event) {
        let is_idle = self.door.queued.load(Ordering::Acquire) == 0;
        let lane = self.visited().filter(|_| is_idle);
        let left = match lane.as_deref().and_then(Mutex::try_lock) {
            Some(mut lane) => lane.take_at_once(event),
            None => Some(event),
        };
        if let Some(event) = left {
            self.send(event);
        }
    }
}

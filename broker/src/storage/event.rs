//! What a lane is asked to do, what it answers, and the way to it.
//!
//! Must not: know what a lane does with an event. Whoever sends one needs no more than this file.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender};
use std::sync::{Arc, OnceLock, Weak};

use broker_core::offsets::LogStart;
use broker_core::produce::{Acks, WaitOutcome, WaiterId};
use broker_core::replica::{AlterPartitionResult, DeleteRecordsRefusal, FollowerFetch};
use broker_core::replica_changes::ReplicaChange;
use ids::{BrokerId, LeaderEpoch, PartitionId};
use metadata::image::Image;
use parking_lot::Mutex;
use partition_log::{
    ActiveProducer, AppendOrigin, LogFault, SyncReceipt, TxnAppend, TxnProducer, VerificationStatus,
};
use tokio::sync::oneshot;
use wire::batch::Batch;

use super::cleaning::{CleanableRanges, CleaningStep};
use super::delayed_produce::DelayedProduce;
use super::dirs::{CheckpointOffsets, DirIndex};
use super::fetched_data::FetchedData;
use super::moves::FinishMove;

/// Something for a lane to do.
pub enum Event {
    /// A producer's batch (the one batch that `check_payload` found), or a coordinator's.
    Append {
        /// Where to.
        partition: PartitionId,
        /// The batch, a slice of the received frame.
        batch: Batch,
        /// Under which conditions.
        options: AppendOptions,
        /// Whom to report to, and under which place.
        delayed_produce: (Arc<DelayedProduce>, usize),
    },
    /// A producer is about to write in a transaction (T-20). Nothing comes where this broker does not lead.
    StartVerification(PartitionId, TxnProducer, oneshot::Sender<VerificationStatus>),
    /// Which producers does the log remember? Nothing comes where there is no such partition here.
    DescribeProducers(PartitionId, oneshot::Sender<Vec<ActiveProducer>>),
    /// Nobody waits for this any more.
    CancelWait(PartitionId, WaiterId),
    /// A follower fetched here.
    FollowerFetched {
        /// Which partition.
        partition: PartitionId,
        follower: BrokerId,
        /// What its fetch said.
        fetch: FollowerFetch,
    },
    /// This broker fetched from a leader.
    Fetched(FetchedData),
    /// The controller answered a proposal.
    AlterPartitionResponse(PartitionId, AlterPartitionResult),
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
        reply: oneshot::Sender<Result<DelayedDeleteRecords, DeletionFailure>>,
    },
    /// Where do the logs of all replicas that are alive start at the latest? Nothing comes where there is no such
    /// partition here.
    LowWatermark(PartitionId, oneshot::Sender<Option<LogStart>>),
    /// A log was synced, or was not.
    Synced(PartitionId, Result<SyncReceipt, LogFault>),
    /// What is to be written into the checkpoints?
    CollectCheckpoints(oneshot::Sender<Vec<CheckpointOffsets>>),
    /// A log directory failed.
    DirectoryFailed(DirIndex),
    /// Old segments may go (L-30 to L-33), and producers that are silent (T-9).
    ApplyRetention,
    /// How much is there to clean?
    CollectCleanable(oneshot::Sender<CleanableRanges>),
    /// The cleaner works on this partition.
    Clean(PartitionId, CleaningStep),
    /// Its log has a copy in another directory that has caught up.
    Move(PartitionId, Box<FinishMove>),
    /// Close every log and end.
    Close(oneshot::Sender<Vec<CheckpointOffsets>>),
}

/// Under which conditions a batch is appended.
#[derive(Clone, Copy, Debug)]
pub struct AppendOptions {
    /// What whoever sends it wants to be told.
    pub acks: Acks,
    /// Who that is.
    pub origin: AppendOrigin,
    /// Only under this leadership: what is appended was decided under it.
    pub leader_epoch: Option<LeaderEpoch>,
    /// What it is to a transaction.
    pub transaction: Option<TxnAppend>,
}

/// A deletion of records that has begun: the log start is where it must be here, and maybe not yet elsewhere.
pub struct DelayedDeleteRecords {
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
    PolicyViolation,
    /// The disk failed.
    Fault,
}

/// A lane as whoever brings it work may run it.
pub trait InlineLane: Send {
    /// Does what the event asks, if that takes a moment and no more; else gives it back.
    fn try_handle_inline(&mut self, event: Event) -> Option<Event>;
}

/// The way to a lane.
#[derive(Clone, Debug)]
pub struct LaneHandle {
    sender: Sender<Event>,
    state: Arc<LaneState>,
}

#[derive(Debug, Default)]
struct LaneState {
    /// Events that were sent and are not done.
    queued: AtomicUsize,
    lane: OnceLock<Weak<Mutex<dyn InlineLane>>>,
}

impl LaneHandle {
    /// A new queue: the way in, and what a lane takes out.
    pub fn channel() -> (LaneHandle, Receiver<Event>) {
        let (sender, events) = std::sync::mpsc::channel();
        let state = Arc::default();
        (LaneHandle { sender, state }, events)
    }

    /// From now on [`LaneHandle::send_or_run_inline`] may run this lane.
    pub fn attach(&self, lane: Weak<Mutex<dyn InlineLane>>) {
        self.state.lane.get_or_init(|| lane);
    }

    pub(super) fn inline_lane(&self) -> Option<Arc<Mutex<dyn InlineLane>>> {
        self.state.lane.get()?.upgrade()
    }

    /// The lane has done so many events of its queue.
    pub fn mark_processed(&self, events: usize) {
        self.state.queued.fetch_sub(events, Ordering::Release);
    }

    /// Puts an event at the end of the queue. After the lane has ended nothing happens.
    ///
    /// The queue itself has no bound; what enters it is bounded where it is admitted: by the requests and bytes that a
    /// connection and the node may have pending, and by one fetch and one proposal per partition.
    pub fn send(&self, event: Event) {
        self.state.queued.fetch_add(1, Ordering::Relaxed);
        // A lane ends only with the process; those who wait then see their channels close.
        let _ = self.sender.send(event);
    }

    /// As [`LaneHandle::send`], but a lane that is idle is run on this thread: to wake another, and be woken by it, costs more than a
    /// small append. The order of events is the same either way. The caller must hold no lock.
    pub fn send_or_run_inline(&self, event: Event) {
        let is_idle = self.state.queued.load(Ordering::Acquire) == 0;
        let lane = self.inline_lane().filter(|_| is_idle);
        let unhandled = match lane.as_deref().and_then(Mutex::try_lock) {
            Some(mut lane) => lane.try_handle_inline(event),
            None => Some(event),
        };
        if let Some(event) = unhandled {
            self.send(event);
        }
    }
}

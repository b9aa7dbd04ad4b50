//! A lane's events and replies, and the handle for sending them.
//!
//! This module must not know how a lane handles an event. A sender needs only this file.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender};
use std::sync::{Arc, OnceLock, Weak};

use broker_core::offsets::LogStart;
use broker_core::produce::{Acks, ProducerLibrary, WaitOutcome, WaiterId};
use broker_core::replica::{AlterPartitionResult, DeleteRecordsRefusal, FollowerFetch};
use broker_core::replica_changes::ReplicaChange;
use bytes::Bytes;
use ids::{BrokerId, LeaderEpoch, Offset, PartitionId};
use local_log::{
    ActiveProducer, AppendOrigin, LeaderEpochCache, LogFault, SyncReceipt, TxnAppend, TxnProducer,
    VerificationStatus,
};
use metadata::image::Image;
use tokio::sync::oneshot;
use wire::batch::Batch;

use crate::cleaning::{CleanableRanges, CleaningStep};
use crate::delayed_produce::{AppendState, DelayedProduce};
use crate::dirs::{CheckpointOffsets, DirIndex};
use crate::fetched_data::FetchedData;
use crate::moves::FinishMove;
use crate::repairs::RepairStep;

/// An event for a lane.
pub enum Event {
    /// Appends a producer's batch (the one that `check_payload` found) or a coordinator's.
    Append {
        partition: PartitionId,
        /// The batch, a slice of the received frame.
        batch: Batch,
        options: AppendOptions,
        /// The request to report to, and the batch's index in it.
        delayed_produce: (Arc<DelayedProduce>, usize),
    },
    /// The sync that appends wait for has finished or failed.
    RecordsSynced(PartitionId, Result<SyncReceipt, LogFault>),
    /// Syncs the log in the background, so that the journal can overwrite its entries.
    SyncLog(PartitionId),
    /// Starts verifying a producer's transactional write (T-20). There is no reply if this broker is not the leader.
    StartVerification(PartitionId, TxnProducer, oneshot::Sender<VerificationStatus>),
    /// Lists the log's producers. There is no reply if the partition is not on this broker.
    DescribeProducers(PartitionId, oneshot::Sender<Vec<ActiveProducer>>),
    /// Cancels a wait whose caller timed out.
    CancelWait(PartitionId, WaiterId),
    /// A follower fetched from this broker.
    FollowerFetched {
        partition: PartitionId,
        follower: BrokerId,
        fetch: FollowerFetch,
    },
    /// This broker fetched from a leader.
    Fetched(FetchedData),
    /// The controller responded to an ISR proposal.
    AlterPartitionResponse(PartitionId, AlterPartitionResult),
    /// The metadata changed.
    Metadata {
        /// The changes to this lane's partitions.
        actions: Vec<ReplicaChange>,
        /// The new image.
        image: Arc<Image>,
        /// Called after all changes are applied, in event order.
        done: Box<dyn FnOnce() + Send>,
    },
    /// Deletes the records below an offset; −1 means the high watermark (L-27).
    DeleteRecords {
        partition: PartitionId,
        before: i64,
        /// There is no reply if the partition is not on this broker.
        reply: oneshot::Sender<Result<DelayedDeleteRecords, DeletionFailure>>,
    },
    /// Requests the low watermark across the live replicas. There is no reply if the partition is not on this broker.
    LowWatermark(PartitionId, oneshot::Sender<Option<LogStart>>),
    /// A background sync finished or failed.
    Synced(PartitionId, Result<SyncReceipt, LogFault>),
    /// Collects the offsets for the checkpoints.
    CollectCheckpoints(oneshot::Sender<Vec<CheckpointOffsets>>),
    /// Collects the offsets of the partitions that have had an event since this was last sent.
    CollectChangedCheckpoints(oneshot::Sender<Vec<CheckpointOffsets>>),
    /// A log directory failed.
    DirectoryFailed(DirIndex),
    /// Deletes old segments (L-30 to L-33).
    ApplyRetention,
    /// Expires idle producers (T-9).
    ExpireProducers,
    /// Collects the cleanable ranges.
    CollectCleanable(oneshot::Sender<CleanableRanges>),
    /// A step of a compaction pass.
    Clean(PartitionId, CleaningStep),
    /// A step of a repair.
    Repair(PartitionId, Box<RepairStep>),
    /// The partition's future log has caught up.
    Move(PartitionId, Box<FinishMove>),
    /// Adds the leader epochs of the remote log to the local ones.
    RestoreEpochs(PartitionId, LeaderEpochCache),
    /// Applies a command to a diskless partition in this leader epoch. There is a reply only if it succeeds.
    Diskless(
        PartitionId,
        LeaderEpoch,
        Box<remote_log::LogCommand>,
        oneshot::Sender<()>,
    ),
    /// Applies a mirror's write, if this broker still leads in this leader epoch.
    Mirror(PartitionId, LeaderEpoch, MirrorWrite),
    /// Closes every log and stops the lane.
    Close(oneshot::Sender<Vec<CheckpointOffsets>>),
    /// Wakes the worker for the events that waited for an inline write.
    Resume,
}

impl Event {
    /// Returns the event's partition, or `None` if it concerns the whole lane.
    pub fn partition(&self) -> Option<PartitionId> {
        match self {
            Self::Append { partition, .. }
            | Self::RecordsSynced(partition, _)
            | Self::SyncLog(partition)
            | Self::StartVerification(partition, ..)
            | Self::DescribeProducers(partition, _)
            | Self::CancelWait(partition, _)
            | Self::FollowerFetched { partition, .. }
            | Self::Fetched(FetchedData { partition, .. })
            | Self::AlterPartitionResponse(partition, _)
            | Self::DeleteRecords { partition, .. }
            | Self::LowWatermark(partition, _)
            | Self::Synced(partition, _)
            | Self::Clean(partition, _)
            | Self::Repair(partition, _)
            | Self::RestoreEpochs(partition, _)
            | Self::Diskless(partition, ..)
            | Self::Mirror(partition, ..)
            | Self::Move(partition, _) => Some(*partition),
            Self::Metadata { .. }
            | Self::CollectCheckpoints(_)
            | Self::CollectChangedCheckpoints(_)
            | Self::DirectoryFailed(_)
            | Self::ApplyRetention
            | Self::ExpireProducers
            | Self::CollectCleanable(_)
            | Self::Close(_)
            | Self::Resume => None,
        }
    }

    /// Ends an event whose partition is not on this broker. Other senders see their reply channels close.
    pub fn reject(self) {
        if let Self::Append {
            delayed_produce: (delayed, index),
            ..
        } = self
        {
            delayed.report(index, AppendState::Gone);
        }
    }
}

/// A change that a mirror makes to a leader's log.
pub enum MirrorWrite {
    /// Appends the batches if the log ends at this offset. The reply has the new log end offset.
    Append(Offset, Bytes, oneshot::Sender<Result<Offset, String>>),
    /// Raises the log start offset.
    LogStart(Offset),
}

/// The options of an append.
#[derive(Clone, Copy, Debug)]
pub struct AppendOptions {
    pub acks: Acks,
    pub origin: AppendOrigin,
    /// If set, append only in this leader epoch, in which the write was decided.
    pub leader_epoch: Option<LeaderEpoch>,
    /// The batch's role in a transaction.
    pub transaction: Option<TxnAppend>,
    /// Set for a client's batch.
    pub client: Option<ClientRequest>,
}

/// The facts about a Produce request that decide which errors its client survives.
#[derive(Clone, Copy, Debug)]
pub struct ClientRequest {
    pub library: ProducerLibrary,
    pub batch_count: usize,
}

/// A DeleteRecords in progress: the local log start offset has advanced, but the followers' may not have.
pub struct DelayedDeleteRecords {
    pub waiter: WaiterId,
    /// Receives the outcome of the wait.
    pub outcome: oneshot::Receiver<WaitOutcome>,
}

/// The reason that records were not deleted.
#[derive(Debug)]
pub enum DeletionFailure {
    /// The replica rejected the request or its offset.
    Refused(DeleteRecordsRefusal),
    /// The topic's `cleanup.policy` only compacts (L-27), or its log start offset follows a source.
    PolicyViolation,
    /// The disk failed.
    Fault,
}

/// A lane that the sender of an event can run on its own thread.
pub trait InlineLane: Send + Sync {
    /// Handles the event if that is quick, and otherwise returns it.
    fn try_handle_inline(&self, event: Event) -> Option<Event>;
}

/// A handle for sending events to a lane.
#[derive(Clone, Debug)]
pub struct LaneHandle {
    sender: Sender<Event>,
    state: Arc<LaneState>,
}

#[derive(Debug, Default)]
struct LaneState {
    /// The number of events that were sent and that the lane has not scheduled.
    queued: AtomicUsize,
    lane: OnceLock<Weak<dyn InlineLane>>,
}

impl LaneHandle {
    /// Creates a queue and returns its handle and receiver.
    pub fn channel() -> (LaneHandle, Receiver<Event>) {
        let (sender, events) = std::sync::mpsc::channel();
        let state = Arc::default();
        (LaneHandle { sender, state }, events)
    }

    /// Allows [`LaneHandle::send_or_run_inline`] to run this lane.
    pub fn attach(&self, lane: Weak<dyn InlineLane>) {
        self.state.lane.get_or_init(|| lane);
    }

    fn inline_lane(&self) -> Option<Arc<dyn InlineLane>> {
        self.state.lane.get()?.upgrade()
    }

    /// Records that the lane has scheduled a queued event, so that no later event can overtake it.
    pub fn mark_scheduled(&self) {
        self.state.queued.fetch_sub(1, Ordering::Release);
    }

    /// Queues an event. Does nothing after the lane has stopped.
    ///
    /// The queue is unbounded. Its inputs are bounded on admission: by the pending requests and bytes per connection
    /// and node, and by one fetch and one proposal per partition.
    pub fn send(&self, event: Event) {
        self.state.queued.fetch_add(1, Ordering::Relaxed);
        // A lane only stops when the process exits; waiters then see their channels close.
        let _ = self.sender.send(event);
    }

    /// Like [`LaneHandle::send`], but runs an idle lane on this thread, because waking another thread and being woken
    /// by it costs more than a small append. The event order is the same either way. The caller must not hold a lock.
    pub fn send_or_run_inline(&self, event: Event) {
        let is_idle = self.state.queued.load(Ordering::Acquire) == 0;
        let lane = if is_idle { self.inline_lane() } else { None };
        let unhandled = match lane {
            Some(lane) => lane.try_handle_inline(event),
            None => Some(event),
        };
        if let Some(event) = unhandled {
            self.send(event);
        }
    }
}

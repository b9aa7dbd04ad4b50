//! The queues of background syncs and writebacks, one per log directory, so that a slow disk only delays itself.
//!
//! This module must not touch a log's state. The lane is notified instead.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender};

use host::Clock;
use ids::PartitionId;
use partition_log::{LogFault, SyncJob, SyncReceipt, Writeback};

use crate::dirs::DirIndex;
use crate::event::{Event, LaneHandle};
use crate::metrics::StorageMetrics;

/// With this many syncs queued, no optional sync is submitted, because each keeps its log's files open.
const IDLE_SYNC_QUEUE_MAX: usize = 32;

/// Work that waits for the disk of one log directory.
pub struct DiskJob(Job);

enum Job {
    Sync(Box<SyncRequest>),
    Writeback(Writeback),
}

struct SyncRequest {
    partition: PartitionId,
    job: SyncJob,
    /// The lane to notify.
    lane: LaneHandle,
    queued: Arc<AtomicUsize>,
}

impl DiskJob {
    /// Runs the job, and reports the result of a sync to its lane. Blocks on the disk.
    pub fn run(self, clock: &dyn Clock, metrics: &StorageMetrics) {
        match self.0 {
            Job::Sync(request) => {
                let result = run_sync(&request.job, clock, metrics);
                request.queued.fetch_sub(1, Ordering::Relaxed);
                request.lane.send(Event::Synced(request.partition, result));
            }
            Job::Writeback(chunk) => chunk.start(),
        }
    }
}

/// The sending ends of the queues. Their receivers end with the process.
pub struct SyncQueues {
    senders: Vec<Sender<DiskJob>>,
    /// The number of submitted syncs that have not finished.
    queued: Arc<AtomicUsize>,
}

impl SyncQueues {
    /// Creates one queue for each of `dirs` log directories.
    pub fn new(dirs: usize) -> (SyncQueues, Vec<Receiver<DiskJob>>) {
        let (senders, receivers) = (0..dirs).map(|_| std::sync::mpsc::channel()).unzip();
        let queued = Arc::default();
        (SyncQueues { senders, queued }, receivers)
    }

    /// Returns true if an optional sync may be submitted.
    pub(crate) fn has_capacity(&self) -> bool {
        self.queued.load(Ordering::Relaxed) < IDLE_SYNC_QUEUE_MAX
    }

    pub(crate) fn sync(&self, dir: DirIndex, partition: PartitionId, job: SyncJob, lane: LaneHandle) {
        self.queued.fetch_add(1, Ordering::Relaxed);
        let queued = Arc::clone(&self.queued);
        let request = SyncRequest {
            partition,
            job,
            lane,
            queued,
        };
        let _ = self.senders[dir.0].send(DiskJob(Job::Sync(Box::new(request))));
    }

    pub(crate) fn write_back(&self, dir: DirIndex, chunk: Writeback) {
        let _ = self.senders[dir.0].send(DiskJob(Job::Writeback(chunk)));
    }
}

/// Runs a sync job and records its duration.
pub(crate) fn run_sync(
    job: &SyncJob,
    clock: &dyn Clock,
    metrics: &StorageMetrics,
) -> Result<SyncReceipt, LogFault> {
    let started = clock.now();
    let synced = job.run()?;
    metrics.syncs.record(clock.now().since(started));
    Ok(synced)
}

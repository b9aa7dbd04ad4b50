//! Threads that write back and sync logs, one per log directory, so that a slow disk only delays itself.
//!
//! This module must not touch a log's state. The lane is notified instead.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender};

use ids::PartitionId;
use partition_log::{LogFault, SyncJob, SyncReceipt, Writeback};

use super::dirs::DirIndex;
use super::event::{Event, LaneHandle};
use crate::metrics::BrokerMetrics;

/// A request to sync a log.
pub struct SyncRequest {
    pub partition: PartitionId,
    pub job: SyncJob,
    /// The lane to notify.
    pub lane: LaneHandle,
}

enum Job {
    Sync(Box<SyncRequest>),
    Writeback(Writeback),
}

/// The channels to the sync threads.
#[derive(Debug)]
pub struct SyncThreads {
    senders: Vec<Sender<Job>>,
    /// The number of submitted syncs that have not finished.
    queued: Arc<AtomicUsize>,
}

/// With this many syncs queued, no optional sync is submitted, because each keeps its log's files open.
const IDLE_SYNC_QUEUE_MAX: usize = 32;

impl SyncThreads {
    /// Starts one thread for each directory.
    ///
    /// # Errors
    /// A thread cannot be spawned.
    pub fn start(dirs: usize, metrics: &Arc<BrokerMetrics>) -> std::io::Result<SyncThreads> {
        let queued = Arc::new(AtomicUsize::new(0));
        let senders = (0..dirs).map(|index| {
            let (sender, jobs) = std::sync::mpsc::channel();
            let (metrics, queued) = (Arc::clone(metrics), Arc::clone(&queued));
            task::spawn_thread(format!("sync-{index}"), move || {
                run(&jobs, &metrics, &queued);
            })?;
            std::io::Result::Ok(sender)
        });
        Ok(SyncThreads {
            senders: senders.collect::<Result<_, _>>()?,
            queued,
        })
    }

    /// Creates an instance without threads, for tests that need no background syncs.
    #[cfg(test)]
    pub fn without_threads(dirs: usize) -> SyncThreads {
        let senders = (0..dirs).map(|_| std::sync::mpsc::channel().0);
        SyncThreads {
            senders: senders.collect(),
            queued: Arc::default(),
        }
    }

    /// Returns true if an optional sync may be submitted.
    pub fn has_capacity(&self) -> bool {
        self.queued.load(Ordering::Relaxed) < IDLE_SYNC_QUEUE_MAX
    }

    /// Submits a sync.
    pub fn sync(&self, dir: DirIndex, sync: SyncRequest) {
        self.queued.fetch_add(1, Ordering::Relaxed);
        // The threads end with the process.
        let _ = self.senders[dir.0].send(Job::Sync(Box::new(sync)));
    }

    /// Submits the writeback of one chunk.
    pub fn write_back(&self, dir: DirIndex, chunk: Writeback) {
        // The threads end with the process.
        let _ = self.senders[dir.0].send(Job::Writeback(chunk));
    }
}

fn run(jobs: &Receiver<Job>, metrics: &BrokerMetrics, queued: &AtomicUsize) {
    for job in jobs {
        let SyncRequest { partition, job, lane } = match job {
            Job::Sync(sync) => *sync,
            Job::Writeback(chunk) => {
                chunk.start();
                continue;
            }
        };
        let done = run_sync(&job, metrics);
        queued.fetch_sub(1, Ordering::Relaxed);
        lane.send(Event::Synced(partition, done));
    }
}

/// Runs a sync job and records its duration.
///
/// # Errors
/// The sync failed.
pub fn run_sync(job: &SyncJob, metrics: &BrokerMetrics) -> Result<SyncReceipt, LogFault> {
    let started = metrics.clock.now();
    let synced = job.run()?;
    metrics.syncs.record(metrics.clock.now().since(started));
    Ok(synced)
}

//! Threads that write logs back and make them durable, one per log directory: a disk that is slow to sync holds nobody up but itself.
//!
//! Must not: touch a log's state; the lane is told.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender};

use ids::PartitionId;
use partition_log::{LogFault, SyncJob, SyncReceipt, Writeback};

use super::dirs::DirIndex;
use super::event::{Event, LaneHandle};
use crate::critical_task;
use crate::metrics::BrokerMetrics;

/// A log to be synced, and whom to tell.
pub struct SyncRequest {
    /// Which log.
    pub partition: PartitionId,
    /// What to do.
    pub job: SyncJob,
    /// Its owner.
    pub lane: LaneHandle,
}

enum Job {
    Sync(Box<SyncRequest>),
    Writeback(Writeback),
}

/// The ways to the threads.
#[derive(Debug)]
pub struct SyncThreads {
    senders: Vec<Sender<Job>>,
    /// Logs that are handed over and not synced yet.
    queued: Arc<AtomicUsize>,
}

/// With more logs than this waiting, none is handed over that nobody needs synced: it would keep its files open.
const IDLE_SYNC_QUEUE_MAX: usize = 32;

impl SyncThreads {
    /// Starts one thread for each directory.
    ///
    /// # Errors
    /// When the system gives no thread.
    pub fn start(dirs: usize, metrics: &Arc<BrokerMetrics>) -> std::io::Result<SyncThreads> {
        let queued = Arc::new(AtomicUsize::new(0));
        let senders = (0..dirs).map(|index| {
            let (sender, jobs) = std::sync::mpsc::channel();
            let (metrics, queued) = (Arc::clone(metrics), Arc::clone(&queued));
            critical_task::spawn_thread(format!("sync-{index}"), "sync", move || {
                run(&jobs, &metrics, &queued);
            })?;
            std::io::Result::Ok(sender)
        });
        Ok(SyncThreads {
            senders: senders.collect::<Result<_, _>>()?,
            queued,
        })
    }

    /// None, for a test in which nothing is synced in the background.
    #[cfg(test)]
    pub fn without_threads(dirs: usize) -> SyncThreads {
        let senders = (0..dirs).map(|_| std::sync::mpsc::channel().0);
        SyncThreads {
            senders: senders.collect(),
            queued: Arc::default(),
        }
    }

    /// Whether a log may be handed over that could as well wait.
    pub fn has_capacity(&self) -> bool {
        self.queued.load(Ordering::Relaxed) < IDLE_SYNC_QUEUE_MAX
    }

    /// Hands a log over.
    pub fn sync(&self, dir: DirIndex, sync: SyncRequest) {
        self.queued.fetch_add(1, Ordering::Relaxed);
        // The threads end with the process.
        let _ = self.senders[dir.0].send(Job::Sync(Box::new(sync)));
    }

    /// Hands a piece of one over.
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

/// Makes a log durable.
///
/// # Errors
/// Why it is not.
pub fn run_sync(job: &SyncJob, metrics: &BrokerMetrics) -> Result<SyncReceipt, LogFault> {
    let started = metrics.clock.now();
    let synced = job.run()?;
    metrics.syncs.record(metrics.clock.now().since(started));
    Ok(synced)
}

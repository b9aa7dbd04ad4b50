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
use crate::essential;
use crate::metrics::BrokerMetrics;

/// A log to be synced, and whom to tell.
pub struct Sync {
    /// Which log.
    pub partition: PartitionId,
    /// What to do.
    pub job: SyncJob,
    /// Its owner.
    pub lane: LaneHandle,
}

enum Job {
    Sync(Box<Sync>),
    Writeback(Writeback),
}

/// The ways to the threads.
#[derive(Debug)]
pub struct SyncThreads {
    senders: Vec<Sender<Job>>,
    /// Logs that are handed over and not synced yet.
    waiting: Arc<AtomicUsize>,
}

/// With more logs than this waiting, none is handed over that nobody needs synced: it would keep its files open.
const WAITING_FEW: usize = 32;

impl SyncThreads {
    /// Starts one thread for each directory.
    ///
    /// # Errors
    /// When the system gives no thread.
    pub fn start(dirs: usize, metrics: &Arc<BrokerMetrics>) -> std::io::Result<SyncThreads> {
        let waiting = Arc::new(AtomicUsize::new(0));
        let senders = (0..dirs).map(|index| {
            let (sender, jobs) = std::sync::mpsc::channel();
            let (metrics, waiting) = (Arc::clone(metrics), Arc::clone(&waiting));
            essential::thread(format!("sync-{index}"), "sync", move || {
                run(&jobs, &metrics, &waiting);
            })?;
            std::io::Result::Ok(sender)
        });
        Ok(SyncThreads {
            senders: senders.collect::<Result<_, _>>()?,
            waiting,
        })
    }

    /// None, for a test in which nothing is synced in the background.
    #[cfg(test)]
    pub fn asleep(dirs: usize) -> SyncThreads {
        let senders = (0..dirs).map(|_| std::sync::mpsc::channel().0);
        SyncThreads {
            senders: senders.collect(),
            waiting: Arc::default(),
        }
    }

    /// Whether a log may be handed over that could as well wait.
    pub fn have_time(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) < WAITING_FEW
    }

    /// Hands a log over.
    pub fn sync(&self, dir: DirIndex, sync: Sync) {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        // The threads end with the process.
        let _ = self.senders[dir.0].send(Job::Sync(Box::new(sync)));
    }

    /// Hands a piece of one over.
    pub fn write_back(&self, dir: DirIndex, piece: Writeback) {
        // The threads end with the process.
        let _ = self.senders[dir.0].send(Job::Writeback(piece));
    }
}

fn run(jobs: &Receiver<Job>, metrics: &BrokerMetrics, waiting: &AtomicUsize) {
    for job in jobs {
        let Sync { partition, job, lane } = match job {
            Job::Sync(sync) => *sync,
            Job::Writeback(piece) => {
                piece.start();
                continue;
            }
        };
        let done = carry_out(&job, metrics);
        waiting.fetch_sub(1, Ordering::Relaxed);
        lane.send(Event::Synced(partition, done));
    }
}

/// Makes a log durable.
///
/// # Errors
/// Why it is not.
pub fn carry_out(job: &SyncJob, metrics: &BrokerMetrics) -> Result<SyncReceipt, LogFault> {
    let begun = metrics.clock.now();
    let synced = job.run()?;
    metrics.syncs.record(metrics.clock.now().since(begun));
    Ok(synced)
}

//! The threads that drive the lanes and their syncs.
//!
//! This module must not know what an event does to a partition.

mod schedule;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod worker;

use std::io;
use std::sync::Arc;

use host::Clock;
use parking_lot::Mutex;
use task::StallWatchdog;

use self::worker::LaneWorker;
use crate::event::LaneHandle;
use crate::metrics::StorageMetrics;
use crate::shared::LaneContext;
use crate::sync::DiskQueue;

/// Starts the lanes.
///
/// # Errors
/// A thread cannot be spawned.
pub fn start(
    count: usize,
    shared: &Arc<LaneContext>,
    watchdog: &Arc<StallWatchdog>,
) -> io::Result<Vec<LaneHandle>> {
    let start_lane = |index| LaneWorker::new(index, shared, watchdog).start();
    (0..count).map(start_lane).collect()
}

/// Starts the threads of each queue of disk jobs.
///
/// # Errors
/// A thread cannot be spawned.
pub fn start_sync_threads(
    queues: Vec<DiskQueue>,
    clock: &Arc<dyn Clock>,
    metrics: &Arc<StorageMetrics>,
) -> io::Result<()> {
    for queue in queues {
        let jobs = Arc::new(Mutex::new(queue.jobs));
        for _ in 0..queue.threads {
            let jobs = Arc::clone(&jobs);
            let clock = Arc::clone(clock);
            let metrics = Arc::clone(metrics);
            task::spawn_thread(queue.name.clone(), move || {
                loop {
                    // A separate statement, because a `while let` would hold the lock while the job runs.
                    let next = jobs.lock().recv();
                    let Ok(job) = next else { return };
                    job.run(&*clock, &metrics);
                }
            })?;
        }
    }
    Ok(())
}

//! The threads that drive the lanes of [`broker_partitions`] and its syncs.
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

use broker_node::metrics::BrokerMetrics;
use broker_partitions::event::LaneHandle;
use broker_partitions::shared::LaneContext;
use broker_partitions::sync::DiskQueue;
use parking_lot::Mutex;
use task::StallWatchdog;

use self::worker::LaneWorker;

/// Starts the lanes.
///
/// # Errors
/// A thread cannot be spawned.
pub fn start(
    count: usize,
    shared: &Arc<LaneContext>,
    watchdog: &Arc<StallWatchdog>,
    metrics: &Arc<BrokerMetrics>,
) -> io::Result<Vec<LaneHandle>> {
    let start_lane = |index| LaneWorker::new(index, shared, watchdog, metrics).start();
    (0..count).map(start_lane).collect()
}

/// Starts the threads of each queue of disk jobs.
///
/// # Errors
/// A thread cannot be spawned.
pub fn start_sync_threads(queues: Vec<DiskQueue>, metrics: &Arc<BrokerMetrics>) -> io::Result<()> {
    for queue in queues {
        let jobs = Arc::new(Mutex::new(queue.jobs));
        for _ in 0..queue.threads {
            let jobs = Arc::clone(&jobs);
            let metrics = Arc::clone(metrics);
            task::spawn_thread(queue.name.clone(), move || {
                loop {
                    // A separate statement, because a `while let` would hold the lock while the job runs.
                    let next = jobs.lock().recv();
                    let Ok(job) = next else { return };
                    job.run(&*metrics.clock, &metrics.storage);
                }
            })?;
        }
    }
    Ok(())
}

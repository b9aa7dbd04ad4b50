//! The threads that drive the lanes of [`broker_storage`] and its syncs.
//!
//! This module must not know what an event does to a partition.

mod schedule;
pub mod stall_watchdog;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod worker;

use std::io;
use std::sync::Arc;
use std::sync::mpsc::Receiver;

use broker_storage::event::LaneHandle;
use broker_storage::shared::LaneContext;
use broker_storage::sync::DiskJob;

use self::stall_watchdog::StallWatchdog;
use self::worker::LaneWorker;
use crate::metrics::BrokerMetrics;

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

/// Starts one thread for each queue of disk jobs.
///
/// # Errors
/// A thread cannot be spawned.
pub fn start_sync_threads(queues: Vec<Receiver<DiskJob>>, metrics: &Arc<BrokerMetrics>) -> io::Result<()> {
    for (index, jobs) in queues.into_iter().enumerate() {
        let metrics = Arc::clone(metrics);
        task::spawn_thread(format!("sync-{index}"), move || {
            for job in jobs {
                job.run(&*metrics.clock, &metrics.storage);
            }
        })?;
    }
    Ok(())
}

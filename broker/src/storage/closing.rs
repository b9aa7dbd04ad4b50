//! Closing the logs of a lane. Syncing them one after the other takes a disk's latency each; side by side the file
//! system makes many durable at once.
//!
//! Must not: hold the files of all logs open at a time.

use parking_lot::Mutex;
use partition_log::{LogFault, SyncJob, SyncReceipt};
use tracing::info;

use super::dirs::CheckpointOffsets;
use super::partition::LocalPartition;
use super::shared::LaneContext;

/// Logs whose files are open at a time. A log that is written to has a handful.
const CLOSE_BATCH_SIZE: usize = 256;
/// Syncs at a time.
const SYNC_PARALLELISM: usize = 8;

/// Closes them all. What could not be closed has no marks.
pub fn close_all(local: Vec<LocalPartition>, shared: &LaneContext) -> Vec<CheckpointOffsets> {
    let (count, mut offsets) = (local.len(), Vec::new());
    let mut remaining = local.into_iter();
    loop {
        let chunk: Vec<LocalPartition> = remaining.by_ref().take(CLOSE_BATCH_SIZE).collect();
        if chunk.is_empty() {
            return offsets;
        }
        offsets.extend(close(chunk, shared));
        info!(left = remaining.len(), of = count, "closing logs");
    }
}

fn close(mut local: Vec<LocalPartition>, shared: &LaneContext) -> Vec<CheckpointOffsets> {
    let mut jobs = Vec::new();
    let mut results: Vec<Result<Option<SyncReceipt>, LogFault>> = Vec::new();
    for (index, local) in local.iter_mut().enumerate() {
        results.push(local.close(shared).map(|job| {
            jobs.extend(job.map(|job| (index, job)));
            None
        }));
    }
    for (index, synced) in sync(jobs) {
        results[index] = synced.map(Some);
    }
    for (local, result) in local.iter_mut().zip(&mut results) {
        if result.as_ref().is_err_and(LogFault::is_retriable) {
            *result = local.retry_close(shared);
        }
    }
    let closed = local.into_iter().zip(results);
    closed
        .filter_map(|(local, result)| local.on_closed(shared, result))
        .collect()
}

type SyncResults = Vec<(usize, Result<SyncReceipt, LogFault>)>;

fn sync(jobs: Vec<(usize, SyncJob)>) -> SyncResults {
    let (threads, done) = (SYNC_PARALLELISM.min(jobs.len()), Mutex::new(SyncResults::new()));
    let jobs = Mutex::new(jobs.into_iter());
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    // Not in the head of the loop: the lock would be held while the job runs.
                    let next = jobs.lock().next();
                    let Some((index, job)) = next else { return };
                    let synced = job.run();
                    done.lock().push((index, synced));
                }
            });
        }
    });
    done.into_inner()
}

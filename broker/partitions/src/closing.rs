//! Closes a lane's logs. Sequential syncs would each pay the disk latency, whereas the file system batches concurrent
//! ones.
//!
//! This module must not keep the files of all logs open at once.

use local_log::{LogFault, SyncJob, SyncReceipt};
use parking_lot::Mutex;
use tracing::info;

use crate::dirs::CheckpointOffsets;
use crate::partition::LocalPartition;
use crate::shared::LaneContext;

/// The number of logs whose files are open at a time. An active log has a handful of files.
const CLOSE_BATCH_SIZE: usize = 256;

/// Closes all logs and returns their checkpoint offsets.
pub fn close_all(local: Vec<LocalPartition>, shared: &LaneContext) -> Vec<CheckpointOffsets> {
    let count = local.len();
    let mut offsets = Vec::new();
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
    for (index, synced) in sync(jobs, shared.close_parallelism) {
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

fn sync(jobs: Vec<(usize, SyncJob)>, parallelism: usize) -> SyncResults {
    let threads = parallelism.min(jobs.len());
    if threads <= 1 {
        return jobs.into_iter().map(|(index, job)| (index, job.run())).collect();
    }
    let done = Mutex::new(SyncResults::new());
    let jobs = Mutex::new(jobs.into_iter());
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    // A separate statement, because a `while let` would hold the lock while the job runs.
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

//! Periodic tasks: checkpoints, retention and delayed file deletion.
//!
//! This module must not wait for a disk on a network thread.

use std::sync::Arc;
use std::time::Duration;

use broker_partitions::dirs::{CheckpointOffsets, LogDirs};
use broker_partitions::event::{Event, LaneHandle};
use broker_partitions::outbox::PendingDeletion;
use broker_state::Node;
use config::keys;
use ids::Moment;
use task::TaskGuard;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::oneshot;

/// The minimum interval for checkpointing recovery points, which applies while logs are compacted back to back.
const RECOVERY_INTERVAL_MIN: Duration = Duration::from_secs(1);
/// The minimum interval for checkpointing high watermarks, which applies while many partitions request that.
const HIGH_WATERMARKS_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// The interval at which the high watermark checkpoint is rebuilt from all partitions.
const FULL_HIGH_WATERMARKS_INTERVAL: Duration = Duration::from_secs(300);
/// The delay before the first retention check.
const RETENTION_INITIAL_DELAY: Duration = Duration::from_secs(30);
/// The retention check interval while a disk is full.
const FULL_DISK_RETENTION_INTERVAL: Duration = Duration::from_secs(5);
/// The backoff before retrying a removal that has failed.
const REMOVE_RETRY_BACKOFF: Duration = Duration::from_secs(5);
/// The interval for checking whether a disk is full.
const FULL_DISK_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Starts the timers.
pub fn start(
    node: &Node,
    lanes: &[LaneHandle],
    deletions: UnboundedReceiver<(Duration, PendingDeletion)>,
    recovery_point_interval: Duration,
) -> Vec<TaskGuard> {
    let dirs = || Arc::clone(&node.dirs);
    let checkpoint_interval = node.settings.high_watermark_checkpoint_interval;
    let retention_interval = node.config.millis(keys::LOG_RETENTION_CHECK_INTERVAL_MS);
    let expiry_interval = node.config.millis(keys::PRODUCER_ID_EXPIRATION_CHECK_INTERVAL_MS);
    vec![
        task::spawn_guarded(checkpoint_high_watermarks(
            lanes.to_vec(),
            dirs(),
            checkpoint_interval,
        )),
        task::spawn_guarded(checkpoint_recovery_points(
            lanes.to_vec(),
            dirs(),
            recovery_point_interval,
        )),
        task::spawn_guarded(run_producer_expiry(lanes.to_vec(), expiry_interval)),
        task::spawn_guarded(run_retention(lanes.to_vec(), dirs(), retention_interval)),
        task::spawn_guarded(run_deletions(dirs(), deletions)),
        task::spawn_guarded(retry_removals(dirs())),
    ]
}

/// Checkpoints high watermarks and empty logs until the node stops: periodically, and soon after a request. It queries only
/// the partitions that have changed, except for an occasional full checkpoint that drops the entries of deleted partitions.
async fn checkpoint_high_watermarks(lanes: Vec<LaneHandle>, dirs: Arc<LogDirs>, interval: Duration) {
    let mut last_full = dirs.now();
    loop {
        let is_requested = task::timeout(interval, dirs.high_watermarks_requested())
            .await
            .is_ok();
        if dirs.now().since(last_full) < FULL_HIGH_WATERMARKS_INTERVAL {
            let changed = collect_offsets(&lanes, Event::CollectChangedCheckpoints).await;
            write_checkpoint(&dirs, move |dirs| dirs.update_high_watermarks(&changed)).await;
        } else {
            last_full = dirs.now();
            let all = collect_offsets(&lanes, Event::CollectCheckpoints).await;
            write_checkpoint(&dirs, move |dirs| dirs.write_high_watermarks(&all)).await;
        }
        write_checkpoint(&dirs, |dirs| {
            dirs.forget_removed_strays();
            dirs.write_empty_logs()
        })
        .await;
        if is_requested {
            task::sleep(HIGH_WATERMARKS_INTERVAL_MIN).await;
        }
    }
}

/// Checkpoints recovery points, log start offsets and cleaner offsets until the node stops: periodically, and soon
/// after a request.
async fn checkpoint_recovery_points(lanes: Vec<LaneHandle>, dirs: Arc<LogDirs>, interval: Duration) {
    loop {
        task::sleep(RECOVERY_INTERVAL_MIN.min(interval)).await;
        let _ = task::timeout(
            interval.saturating_sub(RECOVERY_INTERVAL_MIN),
            dirs.checkpoint_requested(),
        )
        .await;
        let offsets = collect_offsets(&lanes, Event::CollectCheckpoints).await;
        write_checkpoint(&dirs, move |dirs| dirs.write_recovery_checkpoints(&offsets)).await;
    }
}

async fn collect_offsets(
    lanes: &[LaneHandle],
    request: fn(oneshot::Sender<Vec<CheckpointOffsets>>) -> Event,
) -> Vec<CheckpointOffsets> {
    let mut all = Vec::new();
    for lane in lanes {
        let (reply, offsets_rx) = oneshot::channel();
        lane.send(request(reply));
        // The offsets of a closed lane are checkpointed during shutdown.
        all.extend(offsets_rx.await.unwrap_or_default());
    }
    all
}

async fn write_checkpoint(
    dirs: &Arc<LogDirs>,
    write: impl FnOnce(&LogDirs) -> Result<(), local_log::LogFault> + Send + 'static,
) {
    let dirs = Arc::clone(dirs);
    // Disk errors are reported where they occur.
    let _ = task::run_blocking(move || write(&dirs)).await;
}

/// Triggers retention on the lanes until the node stops. Runs immediately when a disk fills, because retention may free
/// space.
async fn run_retention(lanes: Vec<LaneHandle>, dirs: Arc<LogDirs>, interval: Duration) {
    let mut last_check = dirs.now();
    let mut pause = RETENTION_INITIAL_DELAY.min(interval);
    let mut was_full = false;
    loop {
        let is_full = dirs.is_any_full();
        let waited = dirs.now().since(last_check);
        let is_due = match (was_full, is_full) {
            (false, true) => true,
            (true, true) => FULL_DISK_RETENTION_INTERVAL.min(pause) <= waited,
            (_, false) => pause <= waited,
        };
        was_full = is_full;
        if is_due {
            last_check = dirs.now();
            pause = interval;
            for lane in &lanes {
                lane.send(Event::ApplyRetention);
            }
        }
        task::sleep(FULL_DISK_POLL_INTERVAL.min(pause)).await;
    }
}

/// Triggers the expiry of idle producers on the lanes until the node stops.
async fn run_producer_expiry(lanes: Vec<LaneHandle>, interval: Duration) {
    loop {
        task::sleep(interval).await;
        for lane in &lanes {
            lane.send(Event::ExpireProducers);
        }
    }
}

/// Deletes files after their delay, or immediately while a disk is full.
async fn run_deletions(dirs: Arc<LogDirs>, mut deletions_rx: UnboundedReceiver<(Duration, PendingDeletion)>) {
    let mut pending: Vec<(Moment, PendingDeletion)> = Vec::new();
    loop {
        let received = tokio::select! {
            biased;
            received = deletions_rx.recv() => Some(received),
            () = task::sleep(FULL_DISK_POLL_INTERVAL), if !pending.is_empty() => None,
        };
        match received {
            Some(Some((delay, deletion))) => pending.push((dirs.now().after(delay), deletion)),
            Some(None) => return,
            None => {}
        }
        // Each pass over the pending deletions must cover a whole burst, or deleting a large topic takes quadratic time.
        while let Ok((delay, deletion)) = deletions_rx.try_recv() {
            pending.push((dirs.now().after(delay), deletion));
        }
        let now = dirs.now();
        let needs_space = dirs.needs_space();
        let (due, rest): (Vec<_>, _) = pending.into_iter().partition(|(at, _)| needs_space || *at <= now);
        pending = rest;
        if due.is_empty() {
            continue;
        }
        let dirs = Arc::clone(&dirs);
        task::run_blocking(move || due.into_iter().for_each(|(_, deletion)| remove(&dirs, deletion))).await;
    }
}

fn remove(dirs: &LogDirs, deletion: PendingDeletion) {
    match deletion {
        PendingDeletion::Partition(dir, path) => dirs.remove_directory(dir, &path),
        PendingDeletion::Files(paths) => paths.iter().for_each(|path| dirs.remove_file(path)),
    }
}

/// Retries the removals that have failed, until the node stops.
async fn retry_removals(dirs: Arc<LogDirs>) {
    loop {
        task::sleep(if dirs.needs_space() {
            FULL_DISK_POLL_INTERVAL
        } else {
            REMOVE_RETRY_BACKOFF
        })
        .await;
        if !dirs.failed_removals().is_empty() {
            let dirs = Arc::clone(&dirs);
            task::run_blocking(move || dirs.retry_removals()).await;
        }
    }
}

#[cfg(test)]
mod tests {

    use std::path::{Path, PathBuf};

    use broker_partitions::dirs::DirIndex;
    use host::{Disk, OpenMode, SimDisk};
    use local_log::LogFault;
    use tokio::sync::mpsc::unbounded_channel;

    use super::*;
    use broker_partitions::dirs::testing::dirs_on;

    const AN_HOUR: Duration = Duration::from_secs(3_600);

    fn report_disk_full(dirs: &LogDirs) {
        let path = PathBuf::from("/logs/orders-0");
        dirs.report_fault(
            DirIndex(0),
            "an append failed",
            &"orders-0",
            &LogFault::DiskFull { path },
        );
    }

    /// Regression: records deleted to free space stayed on disk for a minute.
    #[tokio::test]
    async fn deleted_files_are_removed_immediately_on_a_full_disk() {
        for is_full in [false, true] {
            let disk = SimDisk::new();
            let gone = Path::new("/logs/0.log.deleted");
            let dirs = dirs_on(&disk);
            disk.open(gone, OpenMode::CreateNew).unwrap();
            let (deletions_tx, removed) = unbounded_channel();
            let missing = PathBuf::from("/logs/0.index.deleted");
            deletions_tx
                .send((AN_HOUR, PendingDeletion::Files(vec![missing, gone.to_owned()])))
                .unwrap();
            drop(deletions_tx);
            if is_full {
                report_disk_full(&dirs);
            }

            run_deletions(dirs, removed).await;

            assert_eq!(disk.exists(gone).unwrap(), !is_full);
        }
    }

    /// Regression: a file whose removal had failed once stayed until the next start.
    #[test]
    fn a_removal_that_fails_is_listed_until_a_retry_succeeds() {
        let disk = SimDisk::new();
        let dirs = dirs_on(&disk);
        let file = PathBuf::from("/logs/0.log.deleted");
        disk.open(&file, OpenMode::CreateNew).unwrap();
        disk.set_broken(true);
        remove(&dirs, PendingDeletion::Files(vec![file.clone()]));
        assert!(dirs.failed_removals().contains_key(&file));

        disk.set_broken(false);
        dirs.retry_removals();

        assert!(!disk.exists(&file).unwrap());
        assert!(dirs.failed_removals().is_empty());
    }

    #[tokio::test]
    async fn retention_runs_immediately_on_a_full_disk() {
        let dirs = dirs_on(&SimDisk::new());
        report_disk_full(&dirs);
        let (lane, events) = LaneHandle::channel();
        let looking = tokio::spawn(run_retention(vec![lane], dirs, AN_HOUR));

        let event = tokio::task::spawn_blocking(move || events.recv()).await.unwrap();

        assert!(matches!(event, Ok(Event::ApplyRetention)));
        looking.abort();
    }
}

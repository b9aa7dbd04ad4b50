//! Notifies the lifecycle manager as soon as a log directory fails, or the set of full ones changes.
//!
//! This module must not wait for a disk on a network thread.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use broker_partitions::dirs::LogDirs;
use broker_partitions::event::{Event, LaneHandle};
use tokio::sync::mpsc::UnboundedSender;
use tracing::error;

use super::events::LifecycleInput;

/// The interval for checking whether a full disk has free space again.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Starts to watch the directories.
pub fn start(dirs: &Arc<LogDirs>, lanes: &[LaneHandle], lifecycle_tx: &UnboundedSender<LifecycleInput>) {
    task::detach(watch_space(Arc::clone(dirs), lifecycle_tx.clone()));
    task::detach(watch_failures(
        Arc::clone(dirs),
        lanes.to_vec(),
        lifecycle_tx.clone(),
    ));
}

/// Reports failed directories to the lanes too (R1.14, L-55).
async fn watch_failures(
    dirs: Arc<LogDirs>,
    lanes: Vec<LaneHandle>,
    lifecycle_tx: UnboundedSender<LifecycleInput>,
) {
    let mut known = 0;
    loop {
        dirs.next_failure().await;
        let failed = dirs.offline_dirs();
        if failed.len() == known {
            // Several failed together and were already reported.
            continue;
        }
        for dir in &failed[known..] {
            // Stop fetching before notifying the controller, so these replicas cannot appear caught up afterwards.
            lanes
                .iter()
                .for_each(|lane| lane.send(Event::DirectoryFailed(*dir)));
            // The session lives as long as the node.
            let _ = lifecycle_tx.send(LifecycleInput::DirectoryFailed(dirs.id(*dir)));
        }
        known = failed.len();
        if known == dirs.count() {
            error!(
                "every log directory is offline, so the broker is shutting down; repair the disks \
                     in log.dirs, then restart it"
            );
            let _ = lifecycle_tx.send(LifecycleInput::AllDirectoriesFailed);
        }
    }
}

async fn watch_space(dirs: Arc<LogDirs>, lifecycle_tx: UnboundedSender<LifecycleInput>) {
    let mut known = BTreeSet::new();
    loop {
        if known.is_empty() {
            dirs.wait_for_disk_full().await
        } else {
            task::sleep(POLL_INTERVAL).await
        }
        let dirs_ref = Arc::clone(&dirs);
        let full = task::run_blocking(move || dirs_ref.full_dirs()).await;
        if full != known {
            known.clone_from(&full);
            if lifecycle_tx.send(LifecycleInput::DirectoriesFull(full)).is_err() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {

    use std::path::PathBuf;

    use broker_partitions::dirs::DirIndex;
    use host::{SeededEntropy, SimClock, SimDisk, WallMs};
    use local_log::{DirOwner, LogFault, LogHost};
    use tokio::sync::mpsc::unbounded_channel;

    use super::*;

    #[tokio::test]
    async fn directory_is_full_from_the_first_failed_write_until_space_is_freed() {
        let disk = SimDisk::new();
        let host = LogHost {
            disk: Arc::new(disk.clone()),
            entropy: Arc::new(SeededEntropy::new(1)),
        };
        let owner = DirOwner {
            cluster_id: "a cluster".to_owned(),
            node_id: 1,
        };
        let clock = Arc::new(SimClock::new(WallMs(1_000_000)));
        let paths = [PathBuf::from("/a"), PathBuf::from("/b")];
        let locked = broker_partitions::dirs::lock(host, &paths).unwrap();
        let dirs = Arc::new(LogDirs::open(locked, Arc::clone(&clock) as _, &owner).unwrap());
        let (lifecycle_tx, mut lifecycle_rx) = unbounded_channel();
        let watching = tokio::spawn(watch_space(Arc::clone(&dirs), lifecycle_tx));
        let mut next = async || match lifecycle_rx.recv().await.unwrap() {
            LifecycleInput::DirectoriesFull(full) => full,
            other => panic!("{other:?}"),
        };

        disk.set_capacity(Some(100));
        let path = PathBuf::from("/b/orders-0");
        let fault = LogFault::DiskFull { path };
        dirs.report_fault(DirIndex(1), "an append failed", &"orders-0", &fault);
        assert_eq!(next().await, BTreeSet::from([dirs.id(DirIndex(1))]));

        // The disk stays full however long ago the last write failed.
        clock.advance(Duration::from_secs(3_600));
        assert_eq!(dirs.full_dirs().len(), 1);

        disk.set_capacity(None);
        assert_eq!(next().await, BTreeSet::new());
        watching.abort();
    }
}

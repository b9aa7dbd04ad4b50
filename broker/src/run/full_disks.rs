//! Notifies the lifecycle manager as soon as the set of full log directories changes.
//!
//! This module must not wait for a disk on a network thread.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use broker_storage::dirs::LogDirs;
use tokio::sync::mpsc::UnboundedSender;

use crate::controller_client::events::LifecycleInput;

/// The interval for checking whether a full disk has free space again.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Watches the directories until the receiver is dropped.
pub async fn watch(dirs: Arc<LogDirs>, lifecycle_tx: UnboundedSender<LifecycleInput>) {
    let mut known = BTreeSet::new();
    loop {
        match known.is_empty() {
            true => dirs.wait_for_disk_full().await,
            false => task::sleep(POLL_INTERVAL).await,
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

    use host::{SeededEntropy, SimClock, SimDisk, WallMs};
    use partition_log::{DirOwner, LogFault, LogHost};
    use tokio::sync::mpsc::unbounded_channel;

    use super::*;
    use broker_storage::dirs::DirIndex;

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
        let locked = broker_storage::dirs::lock(host, &paths).unwrap();
        let dirs = Arc::new(LogDirs::open(locked, Arc::clone(&clock) as _, &owner).unwrap());
        let (tell, mut lifecycle_rx) = unbounded_channel();
        let watching = tokio::spawn(watch(Arc::clone(&dirs), tell));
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

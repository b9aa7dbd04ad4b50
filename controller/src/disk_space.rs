//! Monitors free space on the metadata log disk, so that a full disk only rejects commands that grow the metadata.
//!
//! Topic deletion, configuration changes and leader elections still work on a full disk: the store preallocates space
//! for them, and a [`DiskReserve`] is kept as a last resort. This module must not touch the disk from an async task.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use host::Disk;
use tokio::sync::watch;

use crate::quorum::storage::reserve::DiskReserve;

/// Below this, commands that grow the metadata are rejected. It covers four maximum-size batches plus the store's
/// overhead for rewriting a segment.
pub const LOW_SPACE_BYTES: u64 = 64 * 1024 * 1024;
/// Below this, a controller without its reserve should not lead. It covers one batch, its place in a fresh store
/// segment, and the start of a snapshot.
pub const EXHAUSTED_BYTES: u64 = 16 * 1024 * 1024;
const INTERVAL: Duration = Duration::from_secs(1);

/// The free space state of the metadata log disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskSpace {
    /// All commands are accepted.
    Enough,
    /// Topics and partitions cannot be created.
    Scarce,
    /// The reserve is gone too, so another controller should lead.
    Exhausted,
}

impl DiskSpace {
    /// Returns the state for an amount of free space.
    #[must_use]
    pub fn from_free_bytes(free_bytes: u64, has_reserve: bool) -> DiskSpace {
        if free_bytes < EXHAUSTED_BYTES && !has_reserve {
            DiskSpace::Exhausted
        } else if free_bytes < LOW_SPACE_BYTES {
            DiskSpace::Scarce
        } else {
            DiskSpace::Enough
        }
    }
}

/// Checks the free space once a second, maintains the reserve, and publishes every change. Runs until it is dropped.
pub async fn monitor(disk: Arc<dyn Disk>, dir: PathBuf, sender: watch::Sender<DiskSpace>) {
    let mut ticks = tokio::time::interval(INTERVAL);
    loop {
        ticks.tick().await;
        let disk = disk.clone();
        let dir = dir.clone();
        let checking = task::run_blocking(move || check(&disk, &dir));
        let Ok((free_bytes, now)) = checking.await else {
            continue;
        };
        sender.send_if_modified(|current| {
            let changed = *current != now;
            if changed && now == DiskSpace::Enough {
                tracing::info!(free_bytes, "the metadata log disk has enough free space again");
            } else if changed {
                tracing::warn!(free_bytes, ?now, "the metadata log disk is almost full");
            }
            *current = now;
            changed
        });
    }
}

fn check(disk: &Arc<dyn Disk>, dir: &Path) -> io::Result<(u64, DiskSpace)> {
    let free_bytes = disk.free_bytes(dir)?;
    let reserve = DiskReserve::new(disk.clone(), dir);
    if let Err(fault) = reserve.allocate(free_bytes) {
        tracing::debug!(%fault, "cannot allocate the disk reserve for the metadata log");
    }
    Ok((
        free_bytes,
        DiskSpace::from_free_bytes(free_bytes, reserve.exists()),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_space_state_changes_at_the_thresholds() {
        assert_eq!(
            DiskSpace::from_free_bytes(LOW_SPACE_BYTES, false),
            DiskSpace::Enough
        );
        assert_eq!(
            DiskSpace::from_free_bytes(LOW_SPACE_BYTES - 1, false),
            DiskSpace::Scarce
        );
        assert_eq!(
            DiskSpace::from_free_bytes(EXHAUSTED_BYTES, false),
            DiskSpace::Scarce
        );
        assert_eq!(
            DiskSpace::from_free_bytes(EXHAUSTED_BYTES - 1, false),
            DiskSpace::Exhausted
        );
        assert_eq!(DiskSpace::from_free_bytes(0, true), DiskSpace::Scarce);
    }
}

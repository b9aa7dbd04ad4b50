//! Room on the disk of the metadata log, so that a full disk is a refusal of what would grow, and nothing else fails.
//!
//! Topics can be deleted, configurations changed and leaders elected on a full disk: the store has taken the room for that
//! beforehand, and a [`DiskReserve`] is kept for the worst. Must not touch the disk from an async task.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use host::Disk;
use tokio::sync::watch;

use crate::quorum::storage::reserve::DiskReserve;

/// Below this no command is taken that makes the metadata grow. Four times the largest batch, with the store's own
/// waste (a segment being rewritten) on top.
pub const LOW_SPACE_BYTES: u64 = 64 * 1024 * 1024;
/// Below this a controller whose reserve is gone should not lead: one batch, its place in a fresh segment of the store,
/// and a snapshot's beginning.
pub const EXHAUSTED_BYTES: u64 = 16 * 1024 * 1024;
const INTERVAL: Duration = Duration::from_secs(1);

/// How much room there is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskSpace {
    /// Nothing is held back.
    Enough,
    /// Nothing new is taken on.
    Scarce,
    /// Nor is there a reserve any more: another controller should lead.
    Exhausted,
}

impl DiskSpace {
    /// What so many free bytes mean, with a reserve or without.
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

/// Looks once a second, for as long as it is polled, keeps the reserve, and tells of every change.
pub async fn monitor(disk: Arc<dyn Disk>, dir: PathBuf, sender: watch::Sender<DiskSpace>) {
    let mut ticks = tokio::time::interval(INTERVAL);
    loop {
        ticks.tick().await;
        let (disk, dir) = (disk.clone(), dir.clone());
        let checking = tokio::task::spawn_blocking(move || check(&disk, &dir));
        let Ok(Ok((free_bytes, now))) = checking.await else {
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

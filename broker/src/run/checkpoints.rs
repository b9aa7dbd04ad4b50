//! What is done from time to time: checkpoints, retention, removal of files whose time has come.
//!
//! Must not: run on a network worker while it waits for a disk.

use std::sync::Arc;
use std::time::Duration;

use ids::Moment;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::oneshot;
use tracing::{error, warn};

use crate::storage::dirs::{Dirs, Marks};
use crate::storage::event::{Event, LaneHandle};
use crate::storage::shared::Doomed;

/// How often recovery points and log starts are written (L-23).
const RECOVERY_INTERVAL: Duration = Duration::from_secs(60);
/// How often at most, while logs are cleaned one after the other.
const RECOVERY_PAUSE: Duration = Duration::from_secs(1);
/// When old segments are looked for the first time (3.7).
const FIRST_RETENTION: Duration = Duration::from_secs(30);
/// How often old segments are looked for while a disk is full.
const RETENTION_ON_A_FULL_DISK: Duration = Duration::from_secs(5);
/// Pause before files are removed for which that failed for a shortage.
const REMOVED_AGAIN_AFTER: Duration = Duration::from_secs(10);
/// How soon it is noticed that a disk is full.
const NOTICED_WITHIN: Duration = Duration::from_secs(1);

/// Writes watermarks down until the node stops.
pub async fn high_watermarks(lanes: Vec<LaneHandle>, dirs: Arc<Dirs>, interval: Duration) {
    loop {
        tokio::time::sleep(interval).await;
        let marks = marks(&lanes).await;
        written("watermarks", &dirs, move |dirs| {
            dirs.write_high_watermarks(&marks)
        })
        .await;
    }
}

/// Writes recovery points, log starts and the cleaner's offsets down until the node stops: regularly, and soon after they are due.
pub async fn recovery_points(lanes: Vec<LaneHandle>, dirs: Arc<Dirs>) {
    loop {
        tokio::time::sleep(RECOVERY_PAUSE).await;
        let _ = tokio::time::timeout(
            RECOVERY_INTERVAL - RECOVERY_PAUSE,
            dirs.until_checkpoints_are_due(),
        )
        .await;
        let marks = marks(&lanes).await;
        written("recovery points", &dirs, move |dirs| dirs.write_recovery(&marks)).await;
    }
}

async fn marks(lanes: &[LaneHandle]) -> Vec<Marks> {
    let mut all = Vec::new();
    for lane in lanes {
        let (reply, marks) = oneshot::channel();
        lane.send(Event::Marks(reply));
        // A lane that has ended has written its marks itself.
        all.extend(marks.await.unwrap_or_default());
    }
    all
}

async fn written(
    what: &'static str,
    dirs: &Arc<Dirs>,
    write: impl FnOnce(&Dirs) -> Result<(), partition_log::LogFault> + Send + 'static,
) {
    let dirs = Arc::clone(dirs);
    match tokio::task::spawn_blocking(move || write(&dirs)).await {
        // A fault is told where it comes up.
        Ok(_) => {}
        Err(error) => error!(what, %error, "a checkpoint was not written"),
    }
}

/// Lets the lanes delete what retention allows, until the node stops. At once when a disk is full: it may be what makes room.
pub async fn retention(lanes: Vec<LaneHandle>, dirs: Arc<Dirs>, interval: Duration) {
    let mut looked = dirs.now();
    let mut pause = FIRST_RETENTION.min(interval);
    let mut was_full = false;
    loop {
        let is_full = dirs.is_any_full();
        let waited = dirs.now().since(looked);
        let is_due = match (was_full, is_full) {
            (false, true) => true,
            (true, true) => RETENTION_ON_A_FULL_DISK.min(pause) <= waited,
            (_, false) => pause <= waited,
        };
        was_full = is_full;
        if is_due {
            (looked, pause) = (dirs.now(), interval);
            for lane in &lanes {
                lane.send(Event::Retain);
            }
        }
        tokio::time::sleep(NOTICED_WITHIN.min(pause)).await;
    }
}

/// Removes files when their time has come, and all at once when a disk is full.
pub async fn removals(dirs: Arc<Dirs>, mut doomed: UnboundedReceiver<(Duration, Doomed)>) {
    let mut kept: Vec<(Moment, Doomed)> = Vec::new();
    loop {
        let one_more = tokio::select! {
            one_more = doomed.recv() => Some(one_more),
            () = tokio::time::sleep(NOTICED_WITHIN), if !kept.is_empty() => None,
        };
        match one_more {
            Some(Some((delay, doomed))) => kept.push((dirs.now().after(delay), doomed)),
            Some(None) => return,
            None => {}
        }
        let (now, is_full) = (dirs.now(), dirs.is_any_full());
        let (due, rest): (Vec<_>, _) = kept.into_iter().partition(|(at, _)| is_full || *at <= now);
        kept = rest;
        if due.is_empty() {
            continue;
        }
        let dirs = Arc::clone(&dirs);
        let left = tokio::task::spawn_blocking(move || {
            let due = due.into_iter().map(|(_, doomed)| doomed);
            due.filter_map(|doomed| remove(&dirs, doomed)).collect::<Vec<_>>()
        });
        let again_at = now.after(REMOVED_AGAIN_AFTER);
        kept.extend(
            left.await
                .unwrap_or_default()
                .into_iter()
                .map(|doomed| (again_at, doomed)),
        );
    }
}

/// Removes it; what is to be tried again comes back.
fn remove(dirs: &Dirs, doomed: Doomed) -> Option<Doomed> {
    match &doomed {
        Doomed::Partition(dir, path) => match dirs.remove(*dir, path) {
            Ok(()) => {}
            // For want of a descriptor, most likely.
            Err(fault) if fault.is_retriable() => return Some(doomed),
            Err(fault) => warn!(%fault, "files of a deleted log stay behind"),
        },
        Doomed::Files(paths) => {
            for path in paths {
                match dirs.host().disk.remove_file(path) {
                    // Its partition was deleted meanwhile.
                    Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                    Err(error) => {
                        warn!(%error, path = %path.display(), "a file of a deleted segment stays behind")
                    }
                    Ok(()) => {}
                }
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {

    use std::path::{Path, PathBuf};

    use host::{Disk, OpenMode, SimClock, SimDisk, WallMs};
    use partition_log::{DirOwner, LogFault, LogHost};
    use tokio::sync::mpsc::unbounded_channel;

    use super::*;
    use crate::storage::dirs::DirIndex;

    const AN_HOUR: Duration = Duration::from_secs(3_600);

    fn dirs_on(disk: &SimDisk) -> Arc<Dirs> {
        let host = LogHost {
            disk: Arc::new(disk.clone()),
            entropy: Arc::new(host::SeededEntropy::new(1)),
        };
        let owner = DirOwner {
            cluster_id: "a cluster".to_owned(),
            node_id: 1,
        };
        let clock = Arc::new(SimClock::new(WallMs(1_000_000)));
        let locked = crate::storage::dirs::lock(host, &[PathBuf::from("/logs")]).unwrap();
        Arc::new(Dirs::open(locked, clock, &owner).unwrap())
    }

    fn refuse_a_write(dirs: &Dirs) {
        let path = PathBuf::from("/logs/orders-0");
        dirs.report(
            DirIndex(0),
            "an append failed",
            &"orders-0",
            &LogFault::DiskFull { path },
        );
    }

    /// What a client deleted to make room stayed for a minute.
    #[tokio::test]
    async fn what_was_deleted_gives_its_room_back_at_once_when_a_disk_is_full() {
        for is_full in [false, true] {
            let (disk, gone) = (SimDisk::new(), Path::new("/logs/0.log.deleted"));
            let dirs = dirs_on(&disk);
            disk.open(gone, OpenMode::CreateNew).unwrap();
            let (doomed, removed) = unbounded_channel();
            let missing = PathBuf::from("/logs/0.index.deleted");
            doomed
                .send((AN_HOUR, Doomed::Files(vec![missing, gone.to_owned()])))
                .unwrap();
            drop(doomed);
            if is_full {
                refuse_a_write(&dirs);
            }

            removals(dirs, removed).await;

            assert_eq!(disk.exists(gone).unwrap(), !is_full);
        }
    }

    #[tokio::test]
    async fn old_segments_are_looked_for_at_once_when_a_disk_is_full() {
        let dirs = dirs_on(&SimDisk::new());
        refuse_a_write(&dirs);
        let (lane, events) = LaneHandle::to_a_queue();
        let looking = tokio::spawn(retention(vec![lane], dirs, AN_HOUR));

        let asked = tokio::task::spawn_blocking(move || events.recv()).await.unwrap();

        assert!(matches!(asked, Ok(Event::Retain)));
        looking.abort();
    }
}

//! What runs out in the log directories, as others ask for it and as an operator is told.
//!
//! Must not: count; [`super::room`] does.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;

use ids::DirectoryId;
use partition_log::LogFault;
use tracing::{debug, info, warn};

use super::Dirs;
use super::directory::{DirIndex, DiskSpace};

/// With less, and less than a hundredth of it, a disk counts as full, as in `millrace status`.
const ROOM_BYTES: u64 = 64 << 20;
const ROOM_SHARE: u64 = 100;
/// So long a sync may find no room though there is some.
const FULL_BELOW_FOR: Duration = Duration::from_secs(2);

impl Dirs {
    /// Whether the disk of a directory is full: what may be deleted is then removed at once.
    pub fn is_any_full(&self) -> bool {
        self.rooms.lock().iter().any(|room| room.is_full())
    }

    /// Waits until something is refused for want of room.
    pub async fn another_refused(&self) {
        self.another_refused.notified().await;
    }

    /// The directories whose disks have no room. Asks those that were full whether they still are: one that has only a little
    /// takes a small batch, and refuses the next one.
    pub fn full(&self) -> BTreeSet<DirectoryId> {
        let rooms = self.rooms.lock().clone();
        let full = rooms.iter().enumerate().filter(|(_, room)| room.is_full());
        full.filter(|(index, _)| !self.has_failed(DirIndex(*index)) && !self.is_over(DirIndex(*index)))
            .map(|(index, _)| self.dirs[index].id)
            .collect()
    }

    fn is_over(&self, dir: DirIndex) -> bool {
        let path = &self.dirs[dir.0].path;
        let has_room = self.space(path).is_some_and(has_room);
        let is_over = has_room && self.rooms.lock()[dir.0].has_room(self.now());
        if is_over {
            info!(directory = %path.display(), "the disk has room again");
        }
        is_over
    }

    /// What a full disk is that stays full at every sync while its file system has room: see [`broken_below`].
    pub fn broken_below(&self, dir: DirIndex, fault: &LogFault, lasts: Duration) -> Option<LogFault> {
        let space = self.space(&self.dirs[dir.0].path)?;
        broken_below(fault, lasts, space.free_bytes)
    }

    /// This machine ran out of something that is no room. Nothing is broken.
    pub(super) fn ran_short(&self, dir: DirIndex, what: &'static str, whom: &dyn Display, fault: &LogFault) {
        match self.rooms.lock()[dir.0].ran_short(self.now()) {
            Some(refused) => warn!(refused, last = what, %whom, %fault,
                "this machine ran out of descriptors or memory: what was refused is tried again"),
            None => debug!(what, %whom, %fault, "refused for a shortage"),
        }
    }
}

const fn has_room(space: DiskSpace) -> bool {
    ROOM_BYTES <= space.free_bytes || space.total_bytes / ROOM_SHARE <= space.free_bytes
}

/// A thin volume, or the like, whose own storage ran out. That may last, and others can lead what is here: it is a failed disk.
fn broken_below(fault: &LogFault, lasts: Duration, free_bytes: u64) -> Option<LogFault> {
    let LogFault::DiskFull { path } = fault else {
        return None;
    };
    (FULL_BELOW_FOR <= lasts && ROOM_BYTES <= free_bytes).then(|| LogFault::Io {
        operation: "sync",
        path: path.clone(),
        source: std::io::Error::other("the file system has room, but the storage below it has none"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_that_stays_full_though_there_is_room_has_failed() {
        let full = LogFault::DiskFull { path: "t-0".into() };
        let judged = |seconds, free_bytes| broken_below(&full, Duration::from_secs(seconds), free_bytes);

        assert!(judged(2, ROOM_BYTES).is_some_and(|fault| fault.is_log_dir_failure()));
        assert!(judged(1, ROOM_BYTES).is_none(), "it may pass");
        assert!(judged(60, ROOM_BYTES - 1).is_none(), "it is full");
    }
}

//! The time of the last metadata backup, for `millrace cluster check`.
//!
//! The backup command notifies every controller that responds, and each keeps the time in a file of its own. The time
//! thus outlives a failover and a restart, although a backup writes nothing to the metadata log.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::{Disk, WallMs};
use parking_lot::Mutex;

/// Has the time in milliseconds since 1970, and the founding ID of the cluster.
const FILE_NAME: &str = "last-backup";
const FILE_BYTES_MAX: u64 = 256;

/// The last backup that this controller was notified of.
pub struct LastBackup {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    /// Held while the file is written. Readers never take it.
    writing: Mutex<()>,
    known: Mutex<Option<(WallMs, String)>>,
}

impl LastBackup {
    /// Reads the file in the metadata directory. One that cannot be read counts as no backup.
    pub fn open(disk: Arc<dyn Disk>, dir: &Path) -> Self {
        let path = dir.join(FILE_NAME);
        let bytes = disk.read_file(&path, FILE_BYTES_MAX).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let known = text.split_once(' ').and_then(|(time, founding_id)| {
            Some((WallMs(time.parse().ok()?), founding_id.trim().to_owned()))
        });
        Self {
            disk,
            path,
            writing: Mutex::default(),
            known: Mutex::new(known),
        }
    }

    /// Records a backup. Blocks on the disk.
    ///
    /// # Errors
    /// I/O errors. The backup then counts until the controller restarts.
    pub fn record(&self, founding_id: &str, now: WallMs) -> io::Result<()> {
        let _writing = self.writing.lock();
        *self.known.lock() = Some((now, founding_id.to_owned()));
        let line = format!("{} {founding_id}\n", now.0);
        host::replace_file(&*self.disk, &self.path, line.as_bytes())
    }

    /// Returns the time since the last backup of this cluster. The directory may have belonged to another before.
    pub fn age_ms(&self, founding_id: &str, now: WallMs) -> Option<u64> {
        let known = self.known.lock();
        let (time, _) = known.as_ref().filter(|(_, of)| of == founding_id)?;
        // A time far in the future must not count as recent until the clock has reached it.
        Some(now.0.abs_diff(time.0))
    }
}

#[cfg(test)]
mod tests {
    use host::SimDisk;

    use super::*;

    #[test]
    fn backup_is_remembered_after_a_restart_but_only_for_its_own_cluster() {
        let disk = Arc::new(SimDisk::new());
        let dir = Path::new("/data");
        disk.create_dir_all(dir).unwrap();
        let open = || LastBackup::open(disk.clone(), dir);
        assert_eq!(open().age_ms("one", WallMs(1000)), None);

        open().record("one", WallMs(1000)).unwrap();

        assert_eq!(open().age_ms("one", WallMs(1500)), Some(500));
        assert_eq!(open().age_ms("other", WallMs(1500)), None);
    }
}

//! Measures the disks for the balancer.

use std::io;
use std::sync::atomic::Ordering;

use local_log::LogDir;
use metadata::load_report::DiskLoad;

use super::{DirIndex, LogDirs};

impl LogDirs {
    /// Returns the usage of the online directories that can be measured. Blocks on the disks.
    pub fn measure_usage(&self, limit_percent: Option<u64>) -> Vec<(DirIndex, DiskLoad)> {
        let mut loads = Vec::new();
        let mut is_over_limit = false;
        for dir in (0..self.count())
            .map(DirIndex)
            .filter(|dir| !self.is_offline(*dir))
        {
            if let Ok(deleted_bytes) = self.deleted_bytes(dir)
                && let Ok(used_bytes) = self.host.disk.used_bytes(self.path(dir))
                && let Some(space) = self.space(self.path(dir))
            {
                // Writes fail when only the reserve is free, so a limit that counted it might never be reached.
                let capacity_bytes = used_bytes.saturating_add(space.usable_bytes());
                is_over_limit |=
                    limit_percent.is_some_and(|percent| capacity_bytes / 100 * percent < used_bytes);
                let used_bytes = used_bytes.saturating_sub(deleted_bytes);
                loads.push((
                    dir,
                    DiskLoad {
                        directory: self.id(dir),
                        capacity_bytes,
                        used_bytes,
                    },
                ));
            }
        }
        self.is_over_limit.store(is_over_limit, Ordering::Relaxed);
        loads
    }

    /// Returns true if deleted files must not wait for `file.delete.delay.ms`.
    pub fn needs_space(&self) -> bool {
        self.is_any_full() || self.is_over_limit.load(Ordering::Relaxed)
    }

    /// If these counted as used, the balancer would move more logs while the first ones wait for their removal.
    fn deleted_bytes(&self, dir: DirIndex) -> io::Result<u64> {
        let mut total = 0;
        for entry in self.host.disk.list(self.path(dir))? {
            if LogDir::is_deleted_name(&entry.name) {
                let files = self
                    .host
                    .disk
                    .list(&self.path(dir).join(&entry.name))
                    .unwrap_or_default();
                total += files.iter().map(|file| file.size_bytes).sum::<u64>();
            }
        }
        Ok(total)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use host::{Disk as _, OpenMode, SimDisk};

    use super::super::testing::dirs_on;

    #[test]
    fn a_disk_exceeds_the_limit_before_only_its_reserve_is_free() {
        let disk = SimDisk::new();
        disk.set_capacity(Some(100_000));
        let dirs = dirs_on(&disk);
        dirs.set_reserve(25_000);
        let file = disk
            .open(Path::new("/logs/records"), OpenMode::CreateNew)
            .unwrap();
        file.write_at(&[1; 65_000], 0).unwrap();

        let loads = dirs.measure_usage(Some(80));

        assert_eq!(loads[0].1.capacity_bytes, 75_000);
        assert!(!dirs.is_any_full() && dirs.needs_space());
    }
}

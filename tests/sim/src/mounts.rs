//! The file system of a broker with several disks: disk `N` is mounted at `/N`.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::{DirEntry, Disk, File, LockGuard, OpenMode, SimDisk};

/// Passes each operation to the disk that holds its path.
#[derive(Debug)]
pub struct Mounts(pub Vec<SimDisk>);

/// Returns the index of the disk that holds a path. The root directory is on the first.
pub fn disk_index(path: &Path) -> usize {
    let mount = path.iter().nth(1).and_then(|name| name.to_str()?.parse().ok());
    mount.unwrap_or_default()
}

fn path_on_disk(path: &Path) -> PathBuf {
    Path::new("/").iter().chain(path.iter().skip(2)).collect()
}

impl Mounts {
    fn disk(&self, path: &Path) -> &SimDisk {
        &self.0[disk_index(path)]
    }

    /// See [`SimDisk::flip_bit`].
    pub fn flip_bit(&self, path: &Path, at: u64, bit: u8) -> io::Result<()> {
        self.disk(path).flip_bit(&path_on_disk(path), at, bit)
    }
}

impl Disk for Mounts {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        self.disk(path).open(&path_on_disk(path), mode)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        assert_eq!(disk_index(from), disk_index(to), "a rename must stay on one disk");
        self.disk(from).rename(&path_on_disk(from), &path_on_disk(to))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.disk(path).remove_file(&path_on_disk(path))
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.disk(path).remove_dir_all(&path_on_disk(path))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        self.disk(dir).list(&path_on_disk(dir))
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.disk(path).exists(&path_on_disk(path))
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk(dir).create_dir_all(&path_on_disk(dir))
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.disk(dir).sync_dir(&path_on_disk(dir))
    }

    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        self.disk(path).free_bytes(&path_on_disk(path))
    }

    fn total_bytes(&self, path: &Path) -> io::Result<u64> {
        self.disk(path).total_bytes(&path_on_disk(path))
    }

    fn lock(&self, path: &Path) -> io::Result<LockGuard> {
        self.disk(path).lock(&path_on_disk(path))
    }
}

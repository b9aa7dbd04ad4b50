//! A disk on a machine that runs out of descriptors or memory: one call is refused, and the next ones are not.

use std::io::{self, IoSlice};
use std::os::fd::BorrowedFd;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use host::{DirEntry, Disk, File, LockGuard, OpenMode, SimDisk, WallMs};

/// ENFILE and ENOMEM, as Linux numbers them.
const NO_DESCRIPTOR: i32 = 23;
const NO_MEMORY: i32 = 12;

#[derive(Clone, Debug)]
pub struct ShortDisk {
    disk: SimDisk,
    /// So many calls are left until one is refused; 0 when it was.
    left: Arc<AtomicUsize>,
}

impl ShortDisk {
    /// Refuses the `nth` call, from 1.
    pub fn new(disk: &SimDisk, nth: usize) -> ShortDisk {
        ShortDisk {
            disk: disk.clone(),
            left: Arc::new(AtomicUsize::new(nth)),
        }
    }

    /// Refuses the `nth` call from now on.
    #[allow(dead_code, reason = "each test file uses its part")]
    pub fn refuse(&self, nth: usize) {
        self.left.store(nth, Ordering::Relaxed);
    }

    pub fn has_refused(&self) -> bool {
        self.left.load(Ordering::Relaxed) == 0
    }

    fn asked(&self, error: i32) -> io::Result<()> {
        let left = self.left.load(Ordering::Relaxed);
        self.left.store(left.saturating_sub(1), Ordering::Relaxed);
        match left {
            1 => Err(io::Error::from_raw_os_error(error)),
            _ => Ok(()),
        }
    }
}

#[derive(Debug)]
struct ShortFile {
    file: Arc<dyn File>,
    disk: ShortDisk,
}

impl File for ShortFile {
    fn read_at(&self, into: &mut [u8], at: u64) -> io::Result<usize> {
        self.disk.asked(NO_MEMORY)?;
        self.file.read_at(into, at)
    }

    fn write_at(&self, bytes: &[u8], at: u64) -> io::Result<()> {
        self.disk.asked(NO_MEMORY)?;
        self.file.write_at(bytes, at)
    }

    fn write_vectored_at(&self, parts: &[IoSlice<'_>], at: u64) -> io::Result<()> {
        self.disk.asked(NO_MEMORY)?;
        self.file.write_vectored_at(parts, at)
    }

    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.disk.asked(NO_MEMORY)?;
        self.file.set_len(len)
    }

    fn allocate(&self, at: u64, size_bytes: u64) -> io::Result<()> {
        self.file.allocate(at, size_bytes)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.disk.asked(NO_MEMORY)?;
        self.file.sync_data()
    }

    fn sync_all(&self) -> io::Result<()> {
        self.sync_data()
    }

    fn modified(&self) -> io::Result<WallMs> {
        self.file.modified()
    }

    fn set_modified(&self, time: WallMs) -> io::Result<()> {
        self.file.set_modified(time)
    }

    fn as_fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }
}

impl Disk for ShortDisk {
    fn open(&self, path: &Path, how: OpenMode) -> io::Result<Arc<dyn File>> {
        self.asked(NO_DESCRIPTOR)?;
        let (file, disk) = (self.disk.open(path, how)?, self.clone());
        Ok(Arc::new(ShortFile { file, disk }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.asked(NO_MEMORY)?;
        self.disk.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.asked(NO_MEMORY)?;
        self.disk.remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.disk.remove_dir_all(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        self.asked(NO_DESCRIPTOR)?;
        self.disk.list(dir)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.disk.exists(path)
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk.create_dir_all(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.asked(NO_DESCRIPTOR)?;
        self.disk.sync_dir(dir)
    }

    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        self.disk.free_bytes(path)
    }

    fn total_bytes(&self, path: &Path) -> io::Result<u64> {
        self.disk.total_bytes(path)
    }

    fn lock(&self, path: &Path) -> io::Result<LockGuard> {
        self.disk.lock(path)
    }
}

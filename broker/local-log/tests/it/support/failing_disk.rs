//! A disk that simulates running out of file descriptors or memory: one call fails, and later calls succeed. It
//! can also have a bad block.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use host::{DirEntry, Disk, File, LockGuard, OpenMode, SimDisk, WallMs};

/// The Linux values of ENFILE, ENOMEM and EIO.
const ENFILE: i32 = 23;
const ENOMEM: i32 = 12;
const EIO: i32 = 5;

#[derive(Clone, Debug)]
pub struct FailingDisk {
    disk: SimDisk,
    /// The number of calls until the failing one; 0 after it has failed.
    calls_left: Arc<AtomicUsize>,
    /// The positions at which every read fails, in the files that are opened with this path.
    bad_block: Option<(PathBuf, Range<u64>)>,
}

impl FailingDisk {
    /// Creates a disk that fails the `nth` call, counting from 1.
    pub fn new(disk: &SimDisk, nth: usize) -> FailingDisk {
        FailingDisk {
            disk: disk.clone(),
            calls_left: Arc::new(AtomicUsize::new(nth)),
            bad_block: None,
        }
    }

    /// Creates a disk that cannot read these positions of one file.
    pub fn with_bad_block(disk: &SimDisk, path: &Path, positions: Range<u64>) -> FailingDisk {
        FailingDisk {
            bad_block: Some((path.to_owned(), positions)),
            ..FailingDisk::new(disk, 0)
        }
    }

    /// Fails the `nth` call from now.
    #[allow(dead_code, reason = "each test file uses its part")]
    pub fn fail_nth(&self, nth: usize) {
        self.calls_left.store(nth, Ordering::Relaxed);
    }

    pub fn has_failed(&self) -> bool {
        self.calls_left.load(Ordering::Relaxed) == 0
    }

    fn maybe_fail(&self, error: i32) -> io::Result<()> {
        let calls_left = self.calls_left.load(Ordering::Relaxed);
        self.calls_left
            .store(calls_left.saturating_sub(1), Ordering::Relaxed);
        match calls_left {
            1 => Err(io::Error::from_raw_os_error(error)),
            _ => Ok(()),
        }
    }
}

#[derive(Debug)]
struct FailingFile {
    file: Arc<dyn File>,
    disk: FailingDisk,
}

impl File for FailingFile {
    fn read_at(&self, into: &mut [u8], at: u64) -> io::Result<usize> {
        self.disk.maybe_fail(ENOMEM)?;
        if let Some((_, bad)) = &self.disk.bad_block
            && at < bad.end
            && bad.start < at + into.len() as u64
        {
            return Err(io::Error::from_raw_os_error(EIO));
        }
        self.file.read_at(into, at)
    }

    fn write_at(&self, bytes: &[u8], at: u64) -> io::Result<()> {
        self.disk.maybe_fail(ENOMEM)?;
        self.file.write_at(bytes, at)
    }

    fn write_vectored_at(&self, parts: &[IoSlice<'_>], at: u64) -> io::Result<()> {
        self.disk.maybe_fail(ENOMEM)?;
        self.file.write_vectored_at(parts, at)
    }

    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.disk.maybe_fail(ENOMEM)?;
        self.file.set_len(len)
    }

    fn allocate(&self, at: u64, size_bytes: u64) -> io::Result<()> {
        self.file.allocate(at, size_bytes)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.disk.maybe_fail(ENOMEM)?;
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

impl Disk for FailingDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        self.maybe_fail(ENFILE)?;
        let file = self.disk.open(path, mode)?;
        let mut disk = self.clone();
        disk.bad_block.take_if(|(bad_path, _)| bad_path != path);
        Ok(Arc::new(FailingFile { file, disk }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.maybe_fail(ENOMEM)?;
        self.disk.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.maybe_fail(ENOMEM)?;
        self.disk.remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.disk.remove_dir_all(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        self.maybe_fail(ENFILE)?;
        self.disk.list(dir)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.disk.exists(path)
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk.create_dir_all(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.maybe_fail(ENFILE)?;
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

//! The host that stores logs, and helpers that name, open, replace and remove their files.
//!
//! This module must not know the contents of a file.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use host::{Disk, Entropy, File, OpenMode};

use crate::empty_file::EmptyFile;
use crate::errors::LogFault;
use ids::Offset;

/// The size limit for Kafka's small text files. It is enough for 100,000 partitions with long names.
const MAX_CHECKPOINT_BYTES: u64 = 64 * 1024 * 1024;

/// No Linux page is larger, and pages are aligned to their size.
pub(crate) const PAGE_BYTES_MAX: u32 = 2 << 20;

/// The file with the topic ID of a partition directory.
pub(crate) const PARTITION_METADATA: &str = "partition.metadata";
/// The file with the start offset of each leader epoch.
pub(crate) const EPOCH_CHECKPOINT: &str = "leader-epoch-checkpoint";

/// The suffixes of a file that compaction is writing, of one that is complete, and of one that is to be deleted (L-2).
pub(crate) const CLEANED: &str = ".cleaned";
pub(crate) const SWAP: &str = ".swap";
pub(crate) const DELETED: &str = ".deleted";

/// The disk and the entropy source that logs use.
#[derive(Clone)]
pub struct LogHost {
    pub disk: Arc<dyn Disk>,
    /// The source of segment roll jitter.
    pub entropy: Arc<dyn Entropy>,
}

impl fmt::Debug for LogHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogHost")
            .field("disk", &self.disk)
            .finish_non_exhaustive()
    }
}

/// Returns the name of a segment file: its base offset in 20 digits, and a suffix (L-2).
pub(crate) fn file_name(base: Offset, suffix: &str) -> String {
    format!("{:020}{suffix}", base.0)
}

/// Appends a suffix to a path.
pub(crate) fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}

/// Parses the offset from a file name with the given suffix.
pub(crate) fn parse_file_name(name: &str, suffix: &str) -> Option<Offset> {
    let digits = name.strip_suffix(suffix)?;
    if digits.len() != 20 || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    digits.parse().ok().map(Offset)
}

/// A file that is opened on demand and can be closed again.
#[derive(Debug)]
pub(crate) struct LazyFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    handle: Mutex<Option<Arc<dyn File>>>,
    /// True if another file has taken this name. The lock is held while the file is opened, and that of `handle` is not.
    is_retired: Mutex<bool>,
    /// True while the name may still be that of the file which this one replaces, because a rename can fail.
    awaits_name: AtomicBool,
    existence: Existence,
}

/// Whether the file of a [`LazyFile`] is on the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Existence {
    Exists,
    /// The file may not exist yet, so its first use creates it.
    CreatedOnOpen,
    /// The log has no directory. The file reads as empty.
    Absent,
}

impl LazyFile {
    pub(crate) fn new(disk: Arc<dyn Disk>, path: PathBuf) -> LazyFile {
        LazyFile {
            disk,
            path,
            handle: Mutex::new(None),
            is_retired: Mutex::new(false),
            awaits_name: AtomicBool::new(false),
            existence: Existence::Exists,
        }
    }

    pub(crate) fn set_existence(&mut self, existence: Existence) {
        self.existence = existence;
    }

    /// Returns this open file under the `path` that it will be renamed to.
    pub(crate) fn renamed(&self, path: PathBuf) -> Result<LazyFile, LogFault> {
        Ok(LazyFile {
            handle: Mutex::new(Some(self.get()?)),
            awaits_name: AtomicBool::new(true),
            ..LazyFile::new(self.disk.clone(), path)
        })
    }

    /// Records that the rename is done.
    pub(crate) fn confirm_name(&self) {
        self.awaits_name.store(false, Ordering::Release);
    }

    /// Prevents further opens, because another file is about to take this name. Existing handles stay valid.
    pub(crate) fn retire(&self) {
        *lock(&self.is_retired) = true;
        self.release();
    }

    /// Returns the same file with a separate handle.
    pub(crate) fn duplicate(&self) -> LazyFile {
        LazyFile::new(self.disk.clone(), self.path.clone())
    }

    pub(crate) fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the handle. The file must exist.
    pub(crate) fn get(&self) -> Result<Arc<dyn File>, LogFault> {
        self.get_with(OpenMode::Write)
    }

    /// Returns the handle, creating the file if needed.
    pub(crate) fn get_or_create(&self) -> Result<Arc<dyn File>, LogFault> {
        self.get_with(OpenMode::CreateOrWrite)
    }

    /// Returns the cached handle, or opens one without caching it. Use it to scan all files of a log.
    pub(crate) fn get_uncached(&self) -> Result<Arc<dyn File>, LogFault> {
        match self.cached() {
            Some(file) => Ok(file),
            None => self.open_file(&*self.lock_for_open()?, OpenMode::Read),
        }
    }

    /// Opens a handle that reads the disk instead of the page cache, unless the file cannot be opened by its name yet.
    pub(crate) fn open_direct(&self) -> Result<Arc<dyn File>, LogFault> {
        if self.awaits_name.load(Ordering::Acquire) {
            return self.get_uncached();
        }
        self.open_file(&*self.lock_for_open()?, OpenMode::ReadDirect)
    }

    /// Reads the first `size_bytes` of the file.
    pub(crate) fn read_prefix(&self, size_bytes: usize) -> Result<Vec<u8>, LogFault> {
        let mut bytes = vec![0; size_bytes];
        if size_bytes > 0 {
            (self.get_uncached()?.read_exact_at(&mut bytes, 0)).map_err(LogFault::io("read", &self.path))?;
        }
        Ok(bytes)
    }

    fn get_with(&self, mode: OpenMode) -> Result<Arc<dyn File>, LogFault> {
        if let Some(file) = self.cached() {
            return Ok(file);
        }
        let is_retired = self.lock_for_open()?;
        let file = match self.cached() {
            Some(file) => file,
            None => self.open_file(&is_retired, mode)?,
        };
        *lock(&self.handle) = Some(Arc::clone(&file));
        Ok(file)
    }

    fn cached(&self) -> Option<Arc<dyn File>> {
        lock(&self.handle).clone()
    }

    fn lock_for_open(&self) -> Result<MutexGuard<'_, bool>, LogFault> {
        host::check_may_wait().map_err(LogFault::io("open", &self.path))?;
        Ok(lock(&self.is_retired))
    }

    fn open_file(&self, is_retired: &bool, mode: OpenMode) -> Result<Arc<dyn File>, LogFault> {
        let file = match self.existence {
            _ if *is_retired => Err(std::io::ErrorKind::NotFound.into()),
            Existence::Exists => self.disk.open(&self.path, mode),
            Existence::CreatedOnOpen => self.disk.open(&self.path, OpenMode::CreateOrWrite),
            Existence::Absent => return Ok(Arc::new(EmptyFile)),
        };
        file.map_err(LogFault::io("open", &self.path))
    }

    pub(crate) fn is_open(&self) -> bool {
        lock(&self.handle).is_some()
    }

    /// Drops the cached handle. The file closes when its last user drops it.
    pub(crate) fn release(&self) {
        // Closing may wait for the disk, so it happens after the lock is released.
        let file = lock(&self.handle).take();
        drop(file);
    }

    /// Removes the file if it exists.
    pub(crate) fn remove(&self) -> Result<(), LogFault> {
        self.release();
        remove_if_exists(&*self.disk, &self.path)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex
        .lock()
        .expect("a thread must not panic while it opens a file")
}

/// Replaces a file atomically for all processes on this host. The change is durable only after a sync.
pub(crate) fn replace_unsynced(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> Result<(), LogFault> {
    let temporary = with_suffix(path, ".tmp");
    let write = || {
        let file = disk.open(&temporary, OpenMode::CreateOrWrite)?;
        clear(&*file)?;
        file.write_at(bytes, 0)?;
        drop(file);
        disk.rename(&temporary, path)
    };
    write().map_err(LogFault::io("write", path))
}

/// Empties a file. A new file is not truncated, because ext4 writes a truncated file to disk as soon as it is closed.
pub(crate) fn clear(file: &dyn host::File) -> std::io::Result<()> {
    match file.len()? {
        0 => Ok(()),
        _ => file.set_len(0),
    }
}

pub(crate) fn remove_if_exists(disk: &dyn Disk, path: &Path) -> Result<(), LogFault> {
    match disk.remove_file(path) {
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => Ok(()),
        done => done.map_err(LogFault::io("remove", path)),
    }
}

/// Reads a small file. Returns `None` if it does not exist.
pub(crate) fn read_if_exists(host: &LogHost, path: &Path) -> Result<Option<Vec<u8>>, LogFault> {
    match host.disk.read_file(path, MAX_CHECKPOINT_BYTES) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(e) => Err(LogFault::io("read", path)(e)),
    }
}

/// Reads a small text file. Returns `None` if it does not exist or is not UTF-8.
pub(crate) fn read_text(host: &LogHost, path: &Path) -> Result<Option<String>, LogFault> {
    let bytes = read_if_exists(host, path)?;
    Ok(bytes.and_then(|bytes| String::from_utf8(bytes).ok()))
}

/// Fails if a partition's directory is a symbolic link to nothing. Its log then exists, but cannot be seen.
pub(crate) fn check_link_target(disk: &dyn Disk, dir: &Path) -> Result<(), LogFault> {
    let exists = disk.exists(dir).map_err(LogFault::io("look for", dir))?;
    if exists
        || !disk
            .is_link_or_mount(dir)
            .map_err(LogFault::io("look for", dir))?
    {
        return Ok(());
    }
    Err(LogFault::Io {
        operation: "follow the symbolic link",
        path: dir.to_owned(),
        source: std::io::Error::other(
            "its target is missing; mount that disk, or remove the link to give up the log",
        ),
    })
}

//! The disk abstraction: named files that are read and written by position.
//!
//! A write is not durable by itself. Data survives a power loss only after [`File::sync_data`], and a new name or a
//! rename only after [`Disk::sync_dir`] of its directory. This module must not know what the files mean.

use std::any::Any;
use std::fmt::Debug;
use std::io::{self, IoSlice};
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::{CacheGeneration, WallMs};

/// The access and creation mode for [`Disk::open`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// Read-only. The file must exist.
    Read,
    /// Like [`OpenMode::Read`], but reads the disk and leaves the page cache alone, if the file system can.
    ReadDirect,
    /// Read and write. The file must exist.
    Write,
    /// Reads and writes; created empty if it does not exist.
    CreateOrWrite,
    /// Reads and writes; must not exist yet.
    CreateNew,
}

/// The type of a directory entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    File,
    Directory,
}

/// A directory entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirEntry {
    /// The name, without the directory.
    pub name: String,
    /// File or directory; anything else is not listed.
    pub kind: EntryKind,
    /// Length in bytes; zero for a directory.
    pub size_bytes: u64,
}

/// An advisory lock, held until this value is dropped or the process ends.
pub struct LockGuard(#[allow(dead_code, reason = "held for its drop")] Box<dyn Any + Send + Sync>);

impl LockGuard {
    pub(crate) fn new(inner: impl Any + Send + Sync) -> LockGuard {
        LockGuard(Box::new(inner))
    }
}

impl Debug for LockGuard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("LockGuard")
    }
}

/// An open file. Every access names its position, so one handle may be shared by any number of threads.
///
/// All errors are the operating system's; a full disk is [`io::ErrorKind::StorageFull`].
pub trait File: Debug + Send + Sync {
    /// Reads into `buf` from position `at` and returns the number of bytes read, which is zero only at or past the end.
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize>;

    /// Writes all of `bytes` at `at`. After an error a prefix may have been written.
    fn write_at(&self, bytes: &[u8], at: u64) -> io::Result<()>;

    /// Writes all of `parts` consecutively at `at`. After an error a prefix may have been written.
    fn write_vectored_at(&self, parts: &[IoSlice<'_>], at: u64) -> io::Result<()>;

    /// Returns the length in bytes.
    fn len(&self) -> io::Result<u64>;

    /// Truncates the file or extends it with zeros. Also releases space that [`File::allocate`] reserved past `len`.
    fn set_len(&self, len: u64) -> io::Result<()>;

    /// Reserves space for `size_bytes` at `at` without changing the length. Does nothing on a file system without
    /// support for it.
    fn allocate(&self, at: u64, size_bytes: u64) -> io::Result<()>;

    /// Evicts the clean pages of this range from the page cache, including pages that are marked clean after a failed
    /// write. A later write to the range then starts from fresh pages.
    fn evict_page_cache(&self, _at: u64, _size_bytes: u64) -> io::Result<()> {
        Ok(())
    }

    /// Returns the file's generation in the page cache, or `None` unless all of this range is known to be cached. Bytes that
    /// were written within one generation have not been read from the disk.
    fn cache_generation(&self, _at: u64, _size_bytes: u64) -> Option<CacheGeneration> {
        None
    }

    /// Starts writeback of this range without waiting. It gives no durability guarantee.
    fn start_writeback(&self, _at: u64, _size_bytes: u64) {}

    /// Makes the contents and the length durable.
    fn sync_data(&self) -> io::Result<()>;

    /// Makes contents, length and the file's other attributes durable.
    fn sync_all(&self) -> io::Result<()>;

    /// Returns the modification time.
    fn modified(&self) -> io::Result<WallMs>;

    /// Sets the modification time.
    fn set_modified(&self, time: WallMs) -> io::Result<()>;

    /// Returns the file descriptor for `sendfile`, if there is one.
    fn as_fd(&self) -> Option<BorrowedFd<'_>>;

    /// Returns true if the file is empty.
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }

    /// Appends `bytes` and returns their position. The caller must be the only writer.
    fn append(&self, bytes: &[u8]) -> io::Result<u64> {
        let at = self.len()?;
        self.write_at(bytes, at)?;
        Ok(at)
    }

    /// Fills `buf` from position `at`.
    ///
    /// # Errors
    /// `UnexpectedEof` if the file ends before `buf` is full.
    fn read_exact_at(&self, buf: &mut [u8], at: u64) -> io::Result<()> {
        let mut filled = 0;
        while filled < buf.len() {
            match self.read_at(&mut buf[filled..], at + filled as u64)? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                read => filled += read,
            }
        }
        Ok(())
    }
}

/// A file system.
///
/// All errors are the operating system's: `NotFound`, `AlreadyExists`, `StorageFull` and so on.
pub trait Disk: Debug + Send + Sync + 'static {
    /// Opens a file.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>>;

    /// Renames a file or directory, replacing a file of the new name. Durable after [`Disk::sync_dir`].
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file.
    fn remove_file(&self, path: &Path) -> io::Result<()>;

    /// Removes a directory and its contents. If the path is a symbolic link, the files in its target directory are
    /// removed too.
    fn remove_dir_all(&self, path: &Path) -> io::Result<()>;

    /// Lists the files and directories in `dir`, sorted by name. Omits names that are not UTF-8.
    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>>;

    /// Returns true if the path exists.
    fn exists(&self, path: &Path) -> io::Result<bool>;

    /// Returns true if the path is a symbolic link or a mount point, whose contents may be absent while its parent is there.
    fn is_link_or_mount(&self, _path: &Path) -> io::Result<bool> {
        Ok(false)
    }

    /// Creates a directory and any missing parents.
    fn create_dir_all(&self, dir: &Path) -> io::Result<()>;

    /// Makes the names in a directory durable: creations, renames and removals.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// Returns the available space under `path`, in bytes.
    fn free_bytes(&self, path: &Path) -> io::Result<u64>;

    /// Returns the capacity of the file system that contains `path`, in bytes.
    fn total_bytes(&self, path: &Path) -> io::Result<u64>;

    /// Returns the bytes in use on that file system. As in `df`, reserved blocks count as neither used nor free.
    fn used_bytes(&self, path: &Path) -> io::Result<u64> {
        Ok(self.total_bytes(path)?.saturating_sub(self.free_bytes(path)?))
    }

    /// Creates the file if needed and takes an exclusive lock on it, which Java programs also respect.
    ///
    /// # Errors
    /// `WouldBlock` if another process, or another guard in this one, holds the lock.
    fn lock(&self, path: &Path) -> io::Result<LockGuard>;

    /// Removes the permissions of the group and of other users from `path`, if it exists, and from everything below it.
    /// Symbolic links below it are not followed. Does nothing on a disk without permissions.
    fn make_private(&self, _path: &Path) -> io::Result<()> {
        Ok(())
    }

    /// Reads a whole file.
    ///
    /// # Errors
    /// `InvalidData` if the file is larger than `max_bytes`. Nothing is allocated in that case.
    fn read_file(&self, path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
        let file = self.open(path, OpenMode::Read)?;
        let len = file.len()?;
        if len > max_bytes {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!(
                    "{} has {len} bytes, which exceeds the limit of {max_bytes}",
                    path.display()
                ),
            ));
        }
        let mut bytes = vec![0; usize::try_from(len).map_err(io::Error::other)?];
        file.read_exact_at(&mut bytes, 0)?;
        Ok(bytes)
    }
}

/// Replaces a small file atomically: a reader sees either the old or the new contents, even after a power loss. Writes
/// `<path>.tmp`, syncs it, renames it and syncs the directory.
///
/// # Errors
/// I/O errors. The old contents are then still in place, or the new ones are but may not be durable yet.
pub fn replace_file(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(".tmp");
    let temporary = PathBuf::from(temporary);
    let file = disk.open(&temporary, OpenMode::CreateOrWrite)?;
    file.set_len(0)?;
    file.write_at(bytes, 0)?;
    file.sync_data()?;
    drop(file);
    disk.rename(&temporary, path)?;
    match path.parent() {
        Some(dir) => disk.sync_dir(dir),
        None => Ok(()),
    }
}

//! The real file system.
//!
//! This module must not buffer, retry a failed sync, or hide an error.

use std::fs;
use std::io::{self, IoSlice};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::os::unix::fs::FileExt;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use rustix::fs::{FallocateFlags, OFlags, fcntl_getfl, fcntl_setfl};

use crate::{
    CacheGeneration, DirEntry, Disk, EntryKind, File, LockGuard, OpenMode, WallMs, lock_file, no_wait,
    page_cache, symlinked_dir,
};

/// The file system of the operating system.
#[derive(Clone, Copy, Debug, Default)]
pub struct OsDisk;

/// Direct reads are aligned to this, which is a multiple of every device's block size.
const DIRECT_ALIGNMENT: usize = 4096;
/// The reader of so many bytes at once will probably want the next ones too.
const SEQUENTIAL_READ_BYTES: usize = 128 << 10;

#[derive(Debug)]
struct OsFile {
    file: fs::File,
    is_direct: bool,
}

impl OsFile {
    /// Any failure is left to a read that may wait. That covers file systems without `RWF_NOWAIT`, and Linux 5.9 and 5.10,
    /// which return 0 before the end of the file.
    fn read_cached(&self, buf: &mut [u8], at: u64) -> Option<usize> {
        let into = &mut [io::IoSliceMut::new(buf)];
        let read = rustix::io::preadv2(&self.file, into, at, rustix::io::ReadWriteFlags::NOWAIT);
        read.ok().filter(|read| *read > 0)
    }

    fn read_waiting(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        no_wait::check_may_wait()?;
        loop {
            match self.file.read_at(buf, at) {
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                done => return done,
            }
        }
    }

    fn read_direct(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        let skipped = at as usize % DIRECT_ALIGNMENT;
        let size = (skipped + buf.len()).next_multiple_of(DIRECT_ALIGNMENT);
        let mut memory = vec![0; size + DIRECT_ALIGNMENT];
        let start = memory.as_ptr().align_offset(DIRECT_ALIGNMENT);
        let aligned = &mut memory[start..start + size];
        let read = match self.read_waiting(aligned, at - skipped as u64) {
            // Some file systems accept the flag, and then reject the reads.
            Err(e) if e.raw_os_error() == Some(libc::EINVAL) => {
                fcntl_setfl(&self.file, fcntl_getfl(&self.file)? - OFlags::DIRECT)?;
                page_cache::record_miss(&self.file)?;
                return self.read_waiting(buf, at);
            }
            read => read?,
        };
        let wanted = read.saturating_sub(skipped).min(buf.len());
        buf[..wanted].copy_from_slice(&aligned[skipped..skipped + wanted]);
        Ok(wanted)
    }
}

impl File for OsFile {
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        if self.is_direct {
            return self.read_direct(buf, at);
        }
        // Even a read that does not wait starts to load the pages, and it succeeds if they arrive at once.
        let was_cached = page_cache::is_cached(&self.file, at, buf.len() as u64);
        let cached = self.read_cached(buf, at);
        if !was_cached || cached != Some(buf.len()) {
            page_cache::record_miss(&self.file)?;
            if buf.len() >= SEQUENTIAL_READ_BYTES {
                // This doubles the readahead, and only affects speed.
                let _ = rustix::fs::fadvise(&self.file, 0, None, rustix::fs::Advice::Sequential);
            }
        }
        cached.map_or_else(|| self.read_waiting(buf, at), Ok)
    }

    fn cache_generation(&self, at: u64, size_bytes: u64) -> Option<CacheGeneration> {
        page_cache::generation(&self.file, at, size_bytes)
    }

    fn write_at(&self, bytes: &[u8], at: u64) -> io::Result<()> {
        self.file.write_all_at(bytes, at)
    }

    fn write_vectored_at(&self, parts: &[IoSlice<'_>], at: u64) -> io::Result<()> {
        let total: usize = parts.iter().map(|part| part.len()).sum();
        let mut written = match rustix::io::pwritev(&self.file, parts, at) {
            Ok(written) => written,
            Err(rustix::io::Errno::INTR) => 0,
            Err(e) => return Err(e.into()),
        };
        if written == total {
            return Ok(());
        }
        // A short write is rare (a signal, a nearly full disk): finish part by part.
        let mut at = at + written as u64;
        for part in parts {
            let done = written.min(part.len());
            written -= done;
            self.file.write_all_at(&part[done..], at)?;
            at += (part.len() - done) as u64;
        }
        Ok(())
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn allocate(&self, at: u64, size_bytes: u64) -> io::Result<()> {
        match rustix::fs::fallocate(&self.file, FallocateFlags::KEEP_SIZE, at, size_bytes) {
            Err(rustix::io::Errno::OPNOTSUPP | rustix::io::Errno::NOSYS) => Ok(()),
            done => Ok(done?),
        }
    }

    fn evict_page_cache(&self, at: u64, size_bytes: u64) -> io::Result<()> {
        let size = std::num::NonZeroU64::new(size_bytes);
        Ok(rustix::fs::fadvise(
            &self.file,
            at,
            size,
            rustix::fs::Advice::DontNeed,
        )?)
    }

    /// Omits the wait flags: waiting would consume a write error, and the next sync would then not report it.
    #[allow(unsafe_code, reason = "neither rustix nor nix has this call")]
    fn start_writeback(&self, at: u64, size_bytes: u64) {
        let (Ok(at), Ok(size @ 1..)) = (at.try_into(), size_bytes.try_into()) else {
            return;
        };
        // SAFETY: the call takes numbers only, and the descriptor is open.
        unsafe { libc::sync_file_range(self.file.as_raw_fd(), at, size, libc::SYNC_FILE_RANGE_WRITE) };
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn sync_all(&self) -> io::Result<()> {
        self.file.sync_all()
    }

    fn modified(&self) -> io::Result<WallMs> {
        let since_epoch = self
            .file
            .metadata()?
            .modified()?
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        Ok(WallMs(i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX)))
    }

    fn set_modified(&self, time: WallMs) -> io::Result<()> {
        let since_epoch = Duration::from_millis(u64::try_from(time.0).unwrap_or(0));
        self.file.set_modified(UNIX_EPOCH + since_epoch)
    }

    fn as_fd(&self) -> Option<BorrowedFd<'_>> {
        Some(self.file.as_fd())
    }
}

fn directory_entry(name: String) -> DirEntry {
    DirEntry {
        name,
        kind: EntryKind::Directory,
        size_bytes: 0,
    }
}

impl Disk for OsDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        no_wait::check_may_wait()?;
        let mut options = fs::OpenOptions::new();
        options
            .read(true)
            .write(!matches!(mode, OpenMode::Read | OpenMode::ReadDirect));
        options
            .create(mode == OpenMode::CreateOrWrite)
            .create_new(mode == OpenMode::CreateNew);
        let file = match options.custom_flags(libc::O_NOATIME).open(path) {
            // Only the file's owner may keep the access time.
            Err(e) if e.raw_os_error() == Some(libc::EPERM) => options.custom_flags(0).open(path)?,
            opened => opened?,
        };
        let is_direct = mode == OpenMode::ReadDirect
            && fcntl_getfl(&file)
                .and_then(|flags| fcntl_setfl(&file, flags | OFlags::DIRECT))
                .is_ok();
        Ok(Arc::new(OsFile { file, is_direct }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        if fs::symlink_metadata(path)?.is_symlink() {
            symlinked_dir::remove(path)
        } else {
            fs::remove_dir_all(path)
        }
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            let Ok(name) = entry.file_name().into_string() else {
                continue;
            };
            // Startup lists thousands of entries. The listing already identifies directories, so only links need a path
            // lookup.
            let metadata = match entry.file_type() {
                Ok(kind) if kind.is_dir() => {
                    entries.push(directory_entry(name));
                    continue;
                }
                Ok(kind) if kind.is_file() => entry.metadata(),
                _ => fs::metadata(entry.path()),
            };
            let metadata = match metadata {
                // ENOMEM or EIO: fail, because an omitted segment would appear to be deleted.
                Err(e) if [12, 5].map(Some).contains(&e.raw_os_error()) => return Err(e),
                // The file may have been deleted since the listing.
                Err(_) => continue,
                Ok(metadata) => metadata,
            };
            if metadata.is_file() {
                entries.push(DirEntry {
                    name,
                    kind: EntryKind::File,
                    size_bytes: metadata.len(),
                });
            } else if metadata.is_dir() {
                entries.push(directory_entry(name));
            }
        }
        entries.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(entries)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        fs::exists(path)
    }

    fn is_link_or_mount(&self, path: &Path) -> io::Result<bool> {
        let own = match fs::symlink_metadata(path) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(false),
            found => found?,
        };
        Ok(own.is_symlink() || own.dev() != fs::metadata(path.join(".."))?.dev())
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        fs::create_dir_all(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        fs::File::open(dir)?.sync_all()
    }

    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        let metadata = rustix::fs::statvfs(path)?;
        Ok(metadata.f_bavail.saturating_mul(metadata.f_frsize))
    }

    fn total_bytes(&self, path: &Path) -> io::Result<u64> {
        let metadata = rustix::fs::statvfs(path)?;
        Ok(metadata.f_blocks.saturating_mul(metadata.f_frsize))
    }

    fn used_bytes(&self, path: &Path) -> io::Result<u64> {
        let metadata = rustix::fs::statvfs(path)?;
        Ok(metadata
            .f_blocks
            .saturating_sub(metadata.f_bfree)
            .saturating_mul(metadata.f_frsize))
    }

    fn make_private(&self, path: &Path) -> io::Result<()> {
        crate::private_file::make_private(path)
    }

    fn lock(&self, path: &Path) -> io::Result<LockGuard> {
        lock_file::try_lock(path).map(LockGuard::new)
    }
}

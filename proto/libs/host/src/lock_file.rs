//! A file lock that is visible to every program that might use the same directory.
//!
//! This module must not wait for a lock.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;
use rustix::fs::FlockOperation;

/// Creates the file if needed and takes both kinds of lock. They are released when the returned file is closed.
///
/// Java, and so Apache Kafka, uses record locks, while earlier Millrace releases used `flock`, and the two kinds do not
/// conflict with each other. The record lock belongs to the open file description. A per-process lock would be released
/// when any code in the process closed the same file, and would not stop the process from locking twice.
///
/// # Errors
/// `WouldBlock` if the lock is held elsewhere, or I/O errors.
pub(crate) fn try_lock(path: &Path) -> io::Result<fs::File> {
    let file = fs::OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)?;
    rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive).map_err(map_lock_error)?;
    // A length of zero covers the whole file, however it grows.
    let whole = libc::flock {
        l_type: libc::F_WRLCK as libc::c_short,
        l_whence: libc::SEEK_SET as libc::c_short,
        l_start: 0,
        l_len: 0,
        l_pid: 0,
    };
    match fcntl(&file, FcntlArg::F_OFD_SETLK(&whole)) {
        // A sandbox may not support this kind of lock. `flock` still excludes other Millrace processes.
        Ok(_) | Err(Errno::EINVAL) => Ok(file),
        Err(error) => Err(map_lock_error(error)),
    }
}

/// Returns true if both paths refer to the same file or directory, through any links and mounts.
pub fn is_same_file(one: &Path, other: &Path) -> bool {
    let identity = |path| fs::metadata(path).map(|found| (found.dev(), found.ino())).ok();
    identity(one).is_some_and(|one| Some(one) == identity(other))
}

/// The system returns EAGAIN or EACCES if a record lock is held elsewhere.
fn map_lock_error(error: impl Into<io::Error>) -> io::Error {
    let error = error.into();
    match error.kind() {
        io::ErrorKind::PermissionDenied => io::ErrorKind::WouldBlock.into(),
        _ => error,
    }
}

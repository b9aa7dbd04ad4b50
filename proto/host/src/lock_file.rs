//! A lock on a file that every program sees which may use the same directory.
//!
//! Must not: wait for a lock.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;
use rustix::fs::FlockOperation;

/// Creates the file if needed and locks it in both ways that there are. The lock goes with the file that is returned.
///
/// Java, and so Apache Kafka, takes record locks; earlier versions of this program took `flock`, and the two do not see each
/// other. The record lock belongs to the open file: one that belonged to the process would go as soon as anybody in it
/// closed the same file, and would not keep the process from taking it twice.
///
/// # Errors
/// `WouldBlock` where somebody else holds it; the disk's.
pub(crate) fn try_lock(path: &Path) -> io::Result<fs::File> {
    let file = fs::OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)?;
    rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive).map_err(map_lock_error)?;
    // A length of zero is the whole file, whatever it grows to.
    let whole = libc::flock {
        l_type: libc::F_WRLCK as libc::c_short,
        l_whence: libc::SEEK_SET as libc::c_short,
        l_start: 0,
        l_len: 0,
        l_pid: 0,
    };
    match fcntl(&file, FcntlArg::F_OFD_SETLK(&whole)) {
        // A sandbox may not know this kind; the other one still keeps us apart from ourselves.
        Ok(_) | Err(Errno::EINVAL) => Ok(file),
        Err(error) => Err(map_lock_error(error)),
    }
}

/// Whether two names lead to one file or directory, by whatever links and mounts.
pub fn is_same_file(one: &Path, other: &Path) -> bool {
    let identity = |path| fs::metadata(path).map(|found| (found.dev(), found.ino())).ok();
    identity(one).is_some_and(|one| Some(one) == identity(other))
}

/// The system says "again" or "no access" where somebody else holds a record lock.
fn map_lock_error(error: impl Into<io::Error>) -> io::Error {
    let error = error.into();
    match error.kind() {
        io::ErrorKind::PermissionDenied => io::ErrorKind::WouldBlock.into(),
        _ => error,
    }
}

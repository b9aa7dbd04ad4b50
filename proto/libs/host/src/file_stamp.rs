//! Detects changes to files that are replaced while a process runs: keys, certificates and passwords.
//!
//! This module must not interpret their contents.

use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

/// The age from which a file's timestamps reliably distinguish one write from the next.
const SETTLED_AFTER: Duration = Duration::from_secs(2);

/// Identifies a version of a file without reading it. Symbolic links are followed, so a different file behind the same
/// name has a different stamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileStamp {
    device_and_inode: (u64, u64),
    bytes: u64,
    modified: (i64, i64),
    changed: (i64, i64),
    is_settled: bool,
}

impl FileStamp {
    /// Returns the current stamp of a file.
    ///
    /// # Errors
    /// I/O errors.
    pub fn for_path(path: &Path) -> io::Result<FileStamp> {
        Ok(FileStamp::from(&std::fs::metadata(path)?))
    }

    /// Returns true if the file is certainly unchanged since `before`. Two writes within one clock tick look alike, so
    /// a recently written file never qualifies.
    pub fn is_unchanged_since(&self, before: &FileStamp) -> bool {
        self == before && before.is_settled
    }
}

impl From<&Metadata> for FileStamp {
    fn from(metadata: &Metadata) -> FileStamp {
        let age = metadata.modified().and_then(|modified| {
            let age = SystemTime::now().duration_since(modified);
            age.map_err(io::Error::other)
        });
        FileStamp {
            device_and_inode: (metadata.dev(), metadata.ino()),
            bytes: metadata.len(),
            modified: (metadata.mtime(), metadata.mtime_nsec()),
            changed: (metadata.ctime(), metadata.ctime_nsec()),
            is_settled: age.is_ok_and(|age| age >= SETTLED_AFTER),
        }
    }
}

/// Reads a whole file, and returns it with the stamp taken before the read.
///
/// # Errors
/// I/O errors, or `InvalidData` if the file is larger than `max_bytes`.
pub fn read_with_stamp(path: &Path, max_bytes: u64) -> io::Result<(Vec<u8>, FileStamp)> {
    let file = File::open(path)?;
    let stamp = FileStamp::from(&file.metadata()?);
    let mut bytes = Vec::new();
    let read = file.take(max_bytes + 1).read_to_end(&mut bytes)?;
    if read as u64 > max_bytes {
        let reason = format!("larger than {} MiB", max_bytes >> 20);
        return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
    }
    Ok((bytes, stamp))
}

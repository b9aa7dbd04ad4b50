//! Files that others replace while a process runs: keys, certificates, passwords.
//!
//! Must not: interpret what is in them.

use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

/// How long a file must have been left alone before its times tell one writing of it from the next.
const SETTLED_AFTER: Duration = Duration::from_secs(2);

/// What tells one state of a file from another without reading it. Links are followed, so another file behind the same
/// name is another state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileStamp {
    device_and_inode: (u64, u64),
    bytes: u64,
    modified: (i64, i64),
    changed: (i64, i64),
    is_settled: bool,
}

impl FileStamp {
    /// The state that a file is in.
    ///
    /// # Errors
    /// The operating system's error.
    pub fn for_path(path: &Path) -> io::Result<FileStamp> {
        Ok(FileStamp::from(&std::fs::metadata(path)?))
    }

    /// Whether the file is surely as it was at the mark before: two writings within one tick of the clock look alike.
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
            is_settled: age.is_ok_and(|age| SETTLED_AFTER <= age),
        }
    }
}

/// All bytes of a file, and the state that it was in before they were read.
///
/// # Errors
/// The operating system's error; `InvalidData` if it is larger than `bytes_max`.
pub fn read_with_stamp(path: &Path, max_bytes: u64) -> io::Result<(Vec<u8>, FileStamp)> {
    let file = File::open(path)?;
    let stamp = FileStamp::from(&file.metadata()?);
    let mut bytes = Vec::new();
    let read = file.take(max_bytes + 1).read_to_end(&mut bytes)?;
    if max_bytes < read as u64 {
        let reason = format!("larger than {} MiB", max_bytes >> 20);
        return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
    }
    Ok((bytes, stamp))
}

//! The files in which a log keeps the records that it had to truncate, although they may have been committed.
//!
//! A file is named `<first offset>-<Unix time in ms>.truncated`, is in the partition's directory, and has batches as a
//! segment does. No broker reads it again.

use std::path::{Path, PathBuf};

use host::{Disk, File, OpenMode, WallMs};
use ids::Offset;

use crate::errors::LogFault;
use crate::files::{remove_if_exists, with_suffix};

/// The end of the files' names.
pub const TRUNCATED_SUFFIX: &str = ".truncated";

const COPY_BUFFER_BYTES: u64 = 1024 * 1024;

/// A file with truncated records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TruncatedFile {
    pub path: PathBuf,
    pub first_offset: Offset,
    pub truncated_at: WallMs,
    pub size_bytes: u64,
}

impl TruncatedFile {
    /// Lists the files in a partition's directory, oldest first.
    ///
    /// # Errors
    /// I/O errors.
    pub fn list(disk: &dyn Disk, dir: &Path) -> Result<Vec<Self>, LogFault> {
        let entries = disk.list(dir).map_err(LogFault::io("list", dir))?;
        let files = entries.iter().filter_map(|entry| {
            let (offset, time) = entry.name.strip_suffix(TRUNCATED_SUFFIX)?.split_once('-')?;
            Some(Self {
                path: dir.join(&entry.name),
                first_offset: Offset(offset.parse().ok()?),
                truncated_at: WallMs(time.parse().ok()?),
                size_bytes: entry.size_bytes,
            })
        });
        let mut files: Vec<Self> = files.collect();
        files.sort_by_key(|file| (file.truncated_at, file.first_offset));
        Ok(files)
    }

    pub(crate) fn path_for(dir: &Path, first_offset: Offset, now: WallMs) -> PathBuf {
        dir.join(format!("{:020}-{}{TRUNCATED_SUFFIX}", first_offset.0, now.0))
    }
}

/// A part of a segment's file.
pub(crate) struct FilePart<'a> {
    pub file: &'a dyn File,
    pub position: u64,
    pub size_bytes: u64,
}

/// Writes a file that is durable when this returns. Returns false if the disk is too full for it.
pub(crate) fn write_durably(disk: &dyn Disk, path: &Path, parts: &[FilePart<'_>]) -> Result<bool, LogFault> {
    let temporary = with_suffix(path, ".tmp");
    let written = copy_parts(disk, &temporary, parts)
        .and_then(|()| disk.rename(&temporary, path))
        .and_then(|()| disk.sync_dir(path.parent().unwrap_or(path)));
    match written.map_err(LogFault::io("write", path)) {
        Ok(()) => Ok(true),
        Err(fault) if fault.is_retriable() => remove_if_exists(disk, &temporary).map(|()| false),
        Err(fault) => Err(fault),
    }
}

fn copy_parts(disk: &dyn Disk, path: &Path, parts: &[FilePart<'_>]) -> std::io::Result<()> {
    let copy = disk.open(path, OpenMode::CreateOrWrite)?;
    let mut buffer = Vec::new();
    let mut written = 0;
    for part in parts {
        let mut copied = 0;
        while copied < part.size_bytes {
            buffer.resize((part.size_bytes - copied).min(COPY_BUFFER_BYTES) as usize, 0);
            part.file.read_exact_at(&mut buffer, part.position + copied)?;
            copy.write_at(&buffer, written)?;
            copied += buffer.len() as u64;
            written += buffer.len() as u64;
        }
    }
    copy.set_len(written)?;
    copy.sync_all()
}

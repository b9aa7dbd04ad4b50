//! The journal of a log directory, which makes the appends of many logs durable with one write and one sync.
//!
//! An entry repeats bytes that a log has appended to its active segment. After a power loss, [`replay`] writes them to the
//! segment again, before the log is recovered. Two files are written in turn, and each is overwritten once the segments
//! have synced what it repeats. A file that is not overwritten soon is removed, so that deleted records do not stay in it.
//!
//! An entry counts only while the [`JournalMarker`] that it names exists, and a segment only grows during that time. So
//! entries can be replayed in any order, and those from an earlier pass over a file are harmless.
//!
//! This module must not decide which appends use the journal.

mod entry;
mod marker;
mod replay;

use std::collections::BTreeMap;
use std::io::IoSlice;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use host::{Disk, File, OpenMode};
use ids::Offset;

use crate::errors::LogFault;
use crate::files::{LogHost, remove_if_exists};

pub(crate) use self::entry::ENTRY_BYTES_MAX;
pub use self::entry::JournalEntry;
pub(crate) use self::marker::JournalMarker;
pub(crate) use self::replay::{Replay, replay_all, replay_log};

/// No partition's directory can have these names.
const FILE_NAMES: [&str; 2] = ["0.journal", "1.journal"];
/// A file is full at this size.
const FILE_BYTES_MAX: u64 = 64 << 20;
/// On a small disk, a file is full at the capacity divided by this.
const DISK_SHARE_DIVISOR: u64 = 64;
/// A file takes no more entries once its oldest one is this old.
const ENTRY_AGE_MAX: Duration = Duration::from_secs(25);

/// The writer of a log directory's journal. Its files exist only after the first write.
#[derive(Debug)]
pub struct Journal {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    files: [JournalFile; 2],
    /// The index of the file that is being written.
    active: usize,
    file_bytes_max: u64,
    is_closed: bool,
}

#[derive(Debug, Default)]
struct JournalFile {
    /// `None` before the first write, and after a failed one: the kernel may discard later writes to the same pages.
    handle: Option<Arc<dyn File>>,
    position: u64,
    is_full: bool,
    /// The age of the oldest entry, including those of the previous pass. `None` while there is no file.
    age: Option<Duration>,
    /// The time since the current pass began.
    pass_age: Duration,
    /// The end offset of each marker's last entry, by marker ID.
    logs: BTreeMap<u64, (Arc<JournalMarker>, Offset)>,
}

impl JournalFile {
    /// Returns true if some of its records are durable nowhere else.
    fn is_needed(&mut self) -> bool {
        self.logs.retain(|_, (marker, end)| !marker.is_synced_to(*end));
        !self.logs.is_empty()
    }
}

impl Journal {
    /// The most entries that one [`Journal::write`] takes. Each needs two of the 1,024 buffers of a vectored write.
    pub const ENTRIES_PER_WRITE: usize = 256;

    /// Returns a writer that is closed unless the journal of the previous process is completely replayed.
    pub(crate) fn new(host: &LogHost, dir: &Path, is_replayed: bool) -> Journal {
        let capacity = host.disk.total_bytes(dir).unwrap_or(u64::MAX);
        Journal {
            disk: Arc::clone(&host.disk),
            dir: dir.to_owned(),
            files: Default::default(),
            active: 0,
            file_bytes_max: FILE_BYTES_MAX.min(capacity / DISK_SHARE_DIVISOR),
            is_closed: !is_replayed,
        }
    }

    /// Lowers the size at which a file is full.
    pub fn limit_file_size(&mut self, bytes: u64) {
        self.file_bytes_max = self.file_bytes_max.min(bytes);
    }

    /// Switches to the other file if the active one is full. Returns false if no file can take entries, so that the logs
    /// have to sync their segments.
    pub fn make_room(&mut self) -> bool {
        if self.is_closed {
            return false;
        }
        if self.is_file_full() {
            let next = &mut self.files[1 - self.active];
            if next.is_needed() {
                return false;
            }
            next.position = 0;
            next.is_full = false;
            next.pass_age = Duration::ZERO;
            self.active = 1 - self.active;
        }
        true
    }

    /// Returns true if the last write filled its file. The logs in that file should then sync their segments.
    pub fn is_file_full(&self) -> bool {
        self.files[self.active].is_full
    }

    /// Returns true if a file exists, for which [`Journal::expire`] must be called.
    pub fn has_files(&self) -> bool {
        !self.is_closed && self.files.iter().any(|file| file.age.is_some())
    }

    /// Lets time pass. A file with old entries counts as full, and is removed once the segments have synced them.
    ///
    /// # Errors
    /// I/O errors. The next call tries again.
    pub fn expire(&mut self, elapsed: Duration) -> Result<(), LogFault> {
        if self.is_closed {
            return Ok(());
        }
        for file in &mut self.files {
            file.age = file.age.map(|age| age + elapsed);
            file.pass_age += elapsed;
            if file.age >= Some(ENTRY_AGE_MAX) {
                file.is_full = true;
                file.handle = None;
            }
        }
        for (file, name) in self.files.iter_mut().zip(FILE_NAMES) {
            if file.age >= Some(ENTRY_AGE_MAX) && !file.is_needed() {
                remove_if_exists(&*self.disk, &self.dir.join(name))?;
                *file = JournalFile::default();
            }
        }
        Ok(())
    }

    /// Makes the entries durable. Blocks on the disk.
    ///
    /// # Errors
    /// I/O errors. The file then counts as full.
    ///
    /// # Panics
    /// Unless [`Journal::make_room`] has returned true since the last write.
    pub fn write(&mut self, entries: &[&JournalEntry]) -> Result<(), LogFault> {
        assert!(
            !self.is_closed && !self.is_file_full(),
            "the journal must have room"
        );
        let written = self.write_and_sync(entries);
        let file = &mut self.files[self.active];
        file.is_full = written.is_err() || file.position >= self.file_bytes_max;
        written?;
        for entry in entries {
            let marker = Arc::clone(&entry.marker);
            file.logs.insert(marker.id, (marker, entry.end));
        }
        Ok(())
    }

    fn write_and_sync(&mut self, entries: &[&JournalEntry]) -> Result<(), LogFault> {
        let path = self.dir.join(FILE_NAMES[self.active]);
        let handle = match self.files[self.active].handle.take() {
            Some(handle) => handle,
            None => self.create_file(&path)?,
        };
        let headers: Vec<Vec<u8>> = entries.iter().map(|entry| entry.header()).collect();
        let parts: Vec<IoSlice<'_>> = headers
            .iter()
            .zip(entries)
            .flat_map(|(header, entry)| [IoSlice::new(header), IoSlice::new(&entry.batches)])
            .collect();
        let file = &mut self.files[self.active];
        handle
            .write_vectored_at(&parts, file.position)
            .map_err(LogFault::io("write", &path))?;
        sync(&*handle).map_err(LogFault::io("sync", &path))?;
        file.position += parts.iter().map(|part| part.len() as u64).sum::<u64>();
        // The last write of the previous pass may have gone further.
        if file.position >= self.file_bytes_max && handle.set_len(file.position).is_ok() {
            file.age = Some(file.pass_age);
        }
        file.handle = Some(handle);
        Ok(())
    }

    fn create_file(&mut self, path: &Path) -> Result<Arc<dyn File>, LogFault> {
        remove_if_exists(&*self.disk, path)?;
        let file = &mut self.files[self.active];
        file.age = Some(Duration::ZERO);
        file.pass_age = Duration::ZERO;
        let handle = self
            .disk
            .open(path, OpenMode::CreateNew)
            .map_err(LogFault::io("create", path))?;
        self.disk
            .sync_dir(&self.dir)
            .map_err(LogFault::io("sync", &self.dir))?;
        Ok(handle)
    }

    /// Ends all writes, and removes the files unless a log has failed to sync what they repeat.
    ///
    /// # Errors
    /// I/O errors.
    pub fn close(&mut self) -> Result<(), LogFault> {
        let was_closed = std::mem::replace(&mut self.is_closed, true);
        if was_closed || self.files.iter_mut().any(JournalFile::is_needed) {
            return Ok(());
        }
        self.files = Default::default();
        remove_files(&*self.disk, &self.dir)
    }
}

fn sync(file: &dyn File) -> std::io::Result<()> {
    #[cfg(feature = "mutants")]
    if crate::mutants::journal_not_synced() {
        return Ok(());
    }
    file.sync_data()
}

/// Removes the journal. The removal need not be durable, because another replay would change nothing.
pub(crate) fn remove_files(disk: &dyn Disk, dir: &Path) -> Result<(), LogFault> {
    for name in FILE_NAMES {
        remove_if_exists(disk, &dir.join(name))?;
    }
    Ok(())
}

pub(crate) fn exists(disk: &dyn Disk, dir: &Path) -> bool {
    FILE_NAMES
        .iter()
        .any(|name| disk.exists(&dir.join(name)).unwrap_or(false))
}

//! The aborted transactions of a segment, `.txnindex` (L-9, F-8).
//!
//! ```text
//! version i16 = 0 | producer id i64 | first offset i64 | last offset i64 (the marker) | last stable offset i64
//! ```
//! Entries stand in the order of their markers. One that the file cannot take just now stays in memory: its marker is in the
//! log, and its producer has moved on. Must not: exist for segments without aborted transactions.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};

use host::File;

use crate::errors::LogFault;
use crate::files::LazyFile;
use ids::{Offset, ProducerId};

const ENTRY_BYTES: usize = 34;
/// Entries that a lookup reads at a time.
const READ_AT_ONCE: u64 = 128;

/// One aborted transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AbortedEntry {
    pub producer: ProducerId,
    pub first: Offset,
    /// The marker.
    pub last: Offset,
    /// The last stable offset once this transaction was decided.
    pub last_stable: Offset,
}

/// By what an index is known again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Seal {
    pub size_bytes: u64,
    pub crc: u32,
}

/// The index of one segment.
#[derive(Debug)]
pub(crate) struct AbortedIndex {
    file: LazyFile,
    held: Mutex<Held>,
}

#[derive(Debug, Default)]
struct Held {
    /// So much is in the file.
    written_bytes: u64,
    /// What follows.
    unwritten: Vec<u8>,
    /// Of as much as was asked for so far.
    sealed: Seal,
}

impl AbortedIndex {
    pub(crate) fn on_disk(file: LazyFile, size_bytes: u64) -> AbortedIndex {
        let held = Held {
            written_bytes: size_bytes / ENTRY_BYTES as u64 * ENTRY_BYTES as u64,
            ..Held::default()
        };
        AbortedIndex {
            file,
            held: Mutex::new(held),
        }
    }

    /// Fails only where the disk is broken.
    pub(crate) fn append(&self, entry: AbortedEntry) -> Result<(), LogFault> {
        self.held().unwritten.extend(entry.to_bytes());
        match self.write_out() {
            Err(fault) if fault.passes() => Ok(()),
            written => written,
        }
    }

    /// The file has every entry.
    pub(super) fn write_out(&self) -> Result<(), LogFault> {
        let mut held = self.held();
        if held.unwritten.is_empty() {
            return Ok(());
        }
        let file = self.file.get_or_create()?;
        // The file is not truncated first. Recovery rebuilds an index over the old file, and the next start would take an
        // emptied file for a segment without aborted transactions.
        file.write_at(&held.unwritten, held.written_bytes)
            .map_err(LogFault::io("write to", self.file.path()))?;
        held.written_bytes += std::mem::take(&mut held.unwritten).len() as u64;
        Ok(())
    }

    fn held(&self) -> MutexGuard<'_, Held> {
        self.held.lock().expect("nobody panics while writing an index")
    }

    /// What its file holds, or will; without keeping it open.
    pub(super) fn bytes(&self) -> Result<Vec<u8>, LogFault> {
        let held = self.held();
        let mut bytes = self.file.front(held.written_bytes as usize)?;
        bytes.extend(&held.unwritten);
        Ok(bytes)
    }

    pub(crate) fn entries(&self) -> Result<Vec<AbortedEntry>, LogFault> {
        self.entries_at(0..self.count())
    }

    /// Shows the entries whose marker is at or behind `from`, until `show` has had enough; true if it has.
    pub(crate) fn each_from(
        &self,
        from: Offset,
        mut show: impl FnMut(AbortedEntry) -> bool,
    ) -> Result<bool, LogFault> {
        // Most readers are at the end.
        if self.newest()?.is_none_or(|newest| newest.last < from) {
            return Ok(false);
        }
        let count = self.count();
        let (mut low, mut high) = (0, count);
        while READ_AT_ONCE < high - low {
            let middle = low.midpoint(high);
            match self
                .entries_at(middle..middle + 1)?
                .iter()
                .all(|entry| entry.last < from)
            {
                true => low = middle,
                false => high = middle,
            }
        }
        while low < count {
            let entries = self.entries_at(low..count.min(low + READ_AT_ONCE))?;
            if entries
                .into_iter()
                .filter(|entry| from <= entry.last)
                .any(&mut show)
            {
                return Ok(true);
            }
            low += READ_AT_ONCE;
        }
        Ok(false)
    }

    /// Of what it holds now. Only what has come since the last time is read.
    pub(crate) fn seal(&self) -> Result<Seal, LogFault> {
        let sealed = self.held().sealed;
        let size_bytes = self.size_bytes();
        let crc = crc32c::crc32c_append(sealed.crc, &self.bytes_at(sealed.size_bytes..size_bytes)?);
        let seal = Seal { size_bytes, crc };
        self.held().sealed = seal;
        Ok(seal)
    }

    fn count(&self) -> u64 {
        self.size_bytes() / ENTRY_BYTES as u64
    }

    pub(crate) fn newest(&self) -> Result<Option<AbortedEntry>, LogFault> {
        let count = self.count();
        Ok(self.entries_at(count.saturating_sub(1)..count)?.pop())
    }

    fn entries_at(&self, places: Range<u64>) -> Result<Vec<AbortedEntry>, LogFault> {
        let bytes = self.bytes_at(places.start * ENTRY_BYTES as u64..places.end * ENTRY_BYTES as u64)?;
        Ok(bytes
            .chunks_exact(ENTRY_BYTES)
            .filter_map(AbortedEntry::parse)
            .collect())
    }

    fn bytes_at(&self, range: Range<u64>) -> Result<Vec<u8>, LogFault> {
        let mut bytes = vec![0; usize::try_from(range.end - range.start).unwrap_or(0)];
        let in_file = {
            let held = self.held();
            let in_file = (held.written_bytes.clamp(range.start, range.end) - range.start) as usize;
            let rest = &mut bytes[in_file..];
            let from = range.start.saturating_sub(held.written_bytes) as usize;
            rest.copy_from_slice(&held.unwritten[from..from + rest.len()]);
            in_file
        };
        if 0 < in_file {
            let read = self.file.get()?.read_exact_at(&mut bytes[..in_file], range.start);
            read.map_err(LogFault::io("read", self.file.path()))?;
        }
        Ok(bytes)
    }

    /// An index of the same file without the transactions whose marker is at or behind `end`; the file follows with
    /// [`AbortedIndex::cut_file`].
    pub(crate) fn prefix(&self, end: Offset) -> Result<AbortedIndex, LogFault> {
        let kept = self
            .entries()?
            .iter()
            .take_while(|entry| entry.last < end)
            .count();
        let (size_bytes, held) = ((kept * ENTRY_BYTES) as u64, self.held());
        let written_bytes = held.written_bytes.min(size_bytes);
        let prefix = AbortedIndex::on_disk(self.file.again(), written_bytes);
        prefix.held().unwritten = held.unwritten[..(size_bytes - written_bytes) as usize].to_vec();
        Ok(prefix)
    }

    /// The file holds nothing behind its entries.
    pub(crate) fn cut_file(&self) -> Result<(), LogFault> {
        let size = self.held().written_bytes;
        match self.file.get() {
            Err(LogFault::Io { source, .. }) if source.kind() == std::io::ErrorKind::NotFound => Ok(()),
            opened => opened?
                .set_len(size)
                .map_err(LogFault::io("truncate", self.file.path())),
        }
    }

    /// Makes durable an index that was made anew below the recovery point, where no sync of the log looks.
    pub(crate) fn save(&self) -> Result<(), LogFault> {
        self.write_out()?;
        self.cut_file()?;
        let synced = self.handle()?.map_or(Ok(()), |file| file.sync_data());
        synced.map_err(LogFault::io("sync", self.file.path()))
    }

    /// Writes anew what the file holds.
    pub(crate) fn write_again(&self) -> Result<(), LogFault> {
        let bytes = self.bytes_at(0..self.size_bytes())?;
        let mut held = self.held();
        (held.written_bytes, held.unwritten) = (0, bytes);
        drop(held);
        self.cut_file()?;
        self.write_out()
    }

    pub(crate) fn handle(&self) -> Result<Option<Arc<dyn File>>, LogFault> {
        let written_bytes = self.held().written_bytes;
        match written_bytes {
            0 => Ok(None),
            _ => self.file.get().map(Some),
        }
    }

    pub(super) fn file(&self) -> &LazyFile {
        &self.file
    }

    pub(crate) fn size_bytes(&self) -> u64 {
        let held = self.held();
        held.written_bytes + held.unwritten.len() as u64
    }

    pub(crate) fn release(&self) {
        self.file.release();
    }
}

impl AbortedEntry {
    fn to_bytes(self) -> [u8; ENTRY_BYTES] {
        let mut bytes = [0; ENTRY_BYTES];
        bytes[2..10].copy_from_slice(&self.producer.0.to_be_bytes());
        bytes[10..18].copy_from_slice(&self.first.0.to_be_bytes());
        bytes[18..26].copy_from_slice(&self.last.0.to_be_bytes());
        bytes[26..34].copy_from_slice(&self.last_stable.0.to_be_bytes());
        bytes
    }

    fn parse(bytes: &[u8]) -> Option<AbortedEntry> {
        let number = |at: usize| bytes[at..].first_chunk().map(|eight| i64::from_be_bytes(*eight));
        Some(AbortedEntry {
            producer: ProducerId(number(2)?),
            first: Offset(number(10)?),
            last: Offset(number(18)?),
            last_stable: Offset(number(26)?),
        })
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use host::{Disk, SimDisk};
    use std::path::Path;

    fn entry(first: i64, last: i64) -> AbortedEntry {
        AbortedEntry {
            producer: ProducerId(0x0a0b),
            first: Offset(first),
            last: Offset(last),
            last_stable: Offset(last + 1),
        }
    }

    #[test]
    fn an_entry_has_kafkas_bytes_and_truncation_goes_by_the_marker() {
        let disk = SimDisk::new();
        disk.create_dir_all(Path::new("/d")).unwrap();
        let index = AbortedIndex::on_disk(LazyFile::new(Arc::new(disk.clone()), "/d/x.txnindex".into()), 0);
        assert_eq!(index.entries().unwrap(), []);
        assert!(!disk.exists(Path::new("/d/x.txnindex")).unwrap());

        index.append(entry(3, 9)).unwrap();
        index.append(entry(5, 12)).unwrap();
        let bytes = disk.read_file(Path::new("/d/x.txnindex"), 100).unwrap();
        let first = [
            0, 0, 0, 0, 0, 0, 0, 0, 0x0a, 0x0b, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 9, 0, 0, 0, 0,
            0, 0, 0, 10,
        ];
        assert_eq!(bytes[..34], first);
        let cut = index.prefix(Offset(12)).unwrap();
        cut.cut_file().unwrap();
        assert_eq!(cut.entries().unwrap(), [entry(3, 9)]);
        assert_eq!(disk.read_file(Path::new("/d/x.txnindex"), 100).unwrap().len(), 34);
    }
}

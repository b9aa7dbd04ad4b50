//! The index of a segment's aborted transactions, `.txnindex` (L-9, F-8).
//!
//! ```text
//! version i16 = 0 | producer id i64 | first offset i64 | last offset i64 (the marker) | last stable offset i64
//! ```
//! Entries are in marker order. An entry that cannot be written yet stays in memory, because its marker is already in
//! the log and the producer state has advanced.
//!
//! This module must not exist for segments without aborted transactions.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard};

use host::File;

use crate::errors::LogFault;
use crate::files::LazyFile;
use ids::{Offset, ProducerId};

const ENTRY_BYTES: usize = 34;
/// The number of entries that a lookup reads at a time.
const ENTRIES_PER_READ: u64 = 128;
/// Reads are verified in blocks of this size.
const BLOCK_BYTES: u64 = ENTRIES_PER_READ * ENTRY_BYTES as u64;

/// One aborted transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AbortedTxn {
    pub producer: ProducerId,
    pub first_offset: Offset,
    /// The offset of the abort marker.
    pub last_offset: Offset,
    /// The last stable offset after the abort.
    pub last_stable: Offset,
}

/// The size and CRC used to verify an index at startup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct IndexChecksum {
    pub size_bytes: u64,
    pub crc: u32,
}

/// The transaction index of one segment.
#[derive(Debug)]
#[doc(alias = "TransactionIndex")]
pub(crate) struct TxnIndex {
    file: LazyFile,
    state: Mutex<TxnIndexState>,
}

#[derive(Debug, Default)]
struct TxnIndexState {
    written_bytes: u64,
    /// Entries that follow `written_bytes` and are still only in memory.
    unwritten: Vec<u8>,
    /// The checksum of the prefix covered by the last call to `checksum`.
    checksum: IndexChecksum,
    /// The CRC of that prefix at the end of each full block.
    block_crcs: Vec<u32>,
}

impl TxnIndexState {
    fn extend_checksum(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let free_bytes = (BLOCK_BYTES - self.checksum.size_bytes % BLOCK_BYTES) as usize;
            let (part, rest) = bytes.split_at(free_bytes.min(bytes.len()));
            self.checksum.crc = crc32c::crc32c_append(self.checksum.crc, part);
            self.checksum.size_bytes += part.len() as u64;
            if part.len() == free_bytes {
                self.block_crcs.push(self.checksum.crc);
            }
            bytes = rest;
        }
    }
}

impl TxnIndex {
    pub(crate) fn on_disk(file: LazyFile, size_bytes: u64) -> TxnIndex {
        let state = TxnIndexState {
            written_bytes: size_bytes / ENTRY_BYTES as u64 * ENTRY_BYTES as u64,
            ..TxnIndexState::default()
        };
        TxnIndex {
            file,
            state: Mutex::new(state),
        }
    }

    /// Appends an entry. Fails only on a non-retriable disk error.
    pub(crate) fn append(&self, entry: AbortedTxn) -> Result<(), LogFault> {
        let mut state = self.state();
        if state.checksum.size_bytes == state.written_bytes + state.unwritten.len() as u64 {
            state.extend_checksum(&entry.to_bytes());
        }
        state.unwritten.extend(entry.to_bytes());
        drop(state);
        match self.flush() {
            Err(fault) if fault.is_retriable() => Ok(()),
            written => written,
        }
    }

    /// Writes all buffered entries to the file.
    pub(super) fn flush(&self) -> Result<(), LogFault> {
        // Only the owner changes the index. It writes without the lock, so that readers do not wait for the disk.
        let unwritten = self.state().unwritten.clone();
        if unwritten.is_empty() {
            return Ok(());
        }
        let position = self.state().written_bytes;
        let file = self.file.get_or_create()?;
        // The file is not truncated first. Recovery rebuilds an index over the old file, and the next start would take an
        // emptied file for a segment without aborted transactions.
        file.write_at(&unwritten, position)
            .map_err(LogFault::io("write to", self.file.path()))?;
        let mut state = self.state();
        state.written_bytes += std::mem::take(&mut state.unwritten).len() as u64;
        Ok(())
    }

    fn state(&self) -> MutexGuard<'_, TxnIndexState> {
        self.state.lock().expect("the transaction index lock is poisoned")
    }

    /// Returns the index contents, including buffered entries, without keeping the file open.
    pub(super) fn bytes(&self) -> Result<Vec<u8>, LogFault> {
        let (written_bytes, unwritten) = {
            let state = self.state();
            (state.written_bytes, state.unwritten.clone())
        };
        let mut bytes = self.file.read_prefix(written_bytes as usize)?;
        bytes.extend(unwritten);
        Ok(bytes)
    }

    /// Visits the entries whose marker is at or after `from` until `visit` returns true. Returns true if it stopped
    /// early.
    pub(crate) fn for_each_from(
        &self,
        from: Offset,
        mut visit: impl FnMut(AbortedTxn) -> bool,
    ) -> Result<bool, LogFault> {
        // Most consumers read at the log end.
        if self.last_entry()?.is_none_or(|newest| newest.last_offset < from) {
            return Ok(false);
        }
        let count = self.count();
        let mut low = 0;
        let mut high = count;
        while high - low > ENTRIES_PER_READ {
            let middle = low.midpoint(high);
            if self
                .entries_at(middle..middle + 1)?
                .iter()
                .all(|entry| entry.last_offset < from)
            {
                low = middle
            } else {
                high = middle
            }
        }
        while low < count {
            let entries = self.entries_at(low..count.min(low + ENTRIES_PER_READ))?;
            if entries
                .into_iter()
                .filter(|entry| from <= entry.last_offset)
                .any(&mut visit)
            {
                return Ok(true);
            }
            low += ENTRIES_PER_READ;
        }
        Ok(false)
    }

    /// Returns the checksum of the current contents, reading only the bytes added since the last call.
    pub(crate) fn checksum(&self) -> Result<IndexChecksum, LogFault> {
        let covered_bytes = self.state().checksum.size_bytes;
        let added = self.bytes_at(covered_bytes..self.size_bytes())?;
        let mut state = self.state();
        state.extend_checksum(&added);
        Ok(state.checksum)
    }

    /// Returns all entries. Fails if the file has changed since its checksum was taken.
    pub(crate) fn verified_entries(&self) -> Result<Vec<AbortedTxn>, LogFault> {
        let bytes = self.verified_bytes()?;
        Ok(AbortedTxn::parse_all(&bytes))
    }

    pub(super) fn verified_bytes(&self) -> Result<Vec<u8>, LogFault> {
        let expected = self.state().checksum;
        let bytes = self.bytes()?;
        if crc32c::crc32c(&bytes[..expected.size_bytes as usize]) != expected.crc {
            return Err(self.wrong_checksum(0));
        }
        Ok(bytes)
    }

    fn wrong_checksum(&self, position: u64) -> LogFault {
        LogFault::Corrupt {
            path: self.file.path().to_owned(),
            position,
            reason: "the checksum differs".to_owned(),
        }
    }

    fn count(&self) -> u64 {
        self.size_bytes() / ENTRY_BYTES as u64
    }

    pub(crate) fn last_entry(&self) -> Result<Option<AbortedTxn>, LogFault> {
        let count = self.count();
        Ok(self.entries_at(count.saturating_sub(1)..count)?.pop())
    }

    fn entries_at(&self, indexes: Range<u64>) -> Result<Vec<AbortedTxn>, LogFault> {
        let wanted = indexes.start * ENTRY_BYTES as u64..indexes.end * ENTRY_BYTES as u64;
        let first_block = (wanted.start / BLOCK_BYTES) as usize;
        let start = first_block as u64 * BLOCK_BYTES;
        let state = self.state();
        let verified_end = wanted
            .end
            .next_multiple_of(BLOCK_BYTES)
            .min(state.checksum.size_bytes);
        let crc_at = |position: u64| match (position / BLOCK_BYTES) as usize {
            _ if state.checksum.size_bytes <= position => state.checksum.crc,
            0 => 0,
            blocks => state.block_crcs[blocks - 1],
        };
        let crc_before = crc_at(start);
        let crc_after = crc_at(verified_end);
        drop(state);
        let bytes = self.bytes_at(start..wanted.end.max(verified_end))?;
        let verified = &bytes[..verified_end.saturating_sub(start) as usize];
        if crc32c::crc32c_append(crc_before, verified) != crc_after {
            return Err(self.wrong_checksum(start));
        }
        Ok(AbortedTxn::parse_all(
            &bytes[(wanted.start - start) as usize..(wanted.end - start) as usize],
        ))
    }

    fn bytes_at(&self, range: Range<u64>) -> Result<Vec<u8>, LogFault> {
        let mut bytes = vec![0; usize::try_from(range.end - range.start).unwrap_or(0)];
        let in_file = {
            let state = self.state();
            let in_file = (state.written_bytes.clamp(range.start, range.end) - range.start) as usize;
            let rest = &mut bytes[in_file..];
            let from = range.start.saturating_sub(state.written_bytes) as usize;
            rest.copy_from_slice(&state.unwritten[from..from + rest.len()]);
            in_file
        };
        if in_file > 0 {
            let read = self.file.get()?.read_exact_at(&mut bytes[..in_file], range.start);
            read.map_err(LogFault::io("read", self.file.path()))?;
        }
        Ok(bytes)
    }

    /// Returns an index over the same file without the transactions whose marker is at or after `end`. Call
    /// [`TxnIndex::truncate_file`] to shorten the file.
    pub(crate) fn prefix(&self, end: Offset) -> Result<TxnIndex, LogFault> {
        let bytes = self.verified_bytes()?;
        let kept = AbortedTxn::parse_all(&bytes)
            .iter()
            .take_while(|entry| entry.last_offset < end)
            .count();
        let size_bytes = (kept * ENTRY_BYTES) as u64;
        let state = self.state();
        let written_bytes = state.written_bytes.min(size_bytes);
        let prefix = TxnIndex::on_disk(self.file.duplicate(), written_bytes);
        prefix.state().unwritten = state.unwritten[..(size_bytes - written_bytes) as usize].to_vec();
        prefix.state().extend_checksum(&bytes[..size_bytes as usize]);
        Ok(prefix)
    }

    /// Truncates the file to its written entries.
    pub(crate) fn truncate_file(&self) -> Result<(), LogFault> {
        let size = self.state().written_bytes;
        match self.file.get() {
            Err(LogFault::Io { source, .. }) if source.kind() == std::io::ErrorKind::NotFound => Ok(()),
            opened => opened?
                .set_len(size)
                .map_err(LogFault::io("truncate", self.file.path())),
        }
    }

    /// Makes an index durable that was rebuilt below the recovery point, which log syncs do not cover.
    pub(crate) fn flush_and_sync(&self) -> Result<(), LogFault> {
        self.flush()?;
        self.truncate_file()?;
        let synced = self.handle()?.map_or(Ok(()), |file| file.sync_data());
        synced.map_err(LogFault::io("sync", self.file.path()))
    }

    /// Rewrites the whole file.
    pub(crate) fn rewrite(&self) -> Result<(), LogFault> {
        let bytes = self.bytes_at(0..self.size_bytes())?;
        let mut state = self.state();
        state.written_bytes = 0;
        state.unwritten = bytes;
        drop(state);
        self.truncate_file()?;
        self.flush()
    }

    pub(crate) fn handle(&self) -> Result<Option<Arc<dyn File>>, LogFault> {
        let written_bytes = self.state().written_bytes;
        match written_bytes {
            0 => Ok(None),
            _ => self.file.get().map(Some),
        }
    }

    pub(super) fn file(&self) -> &LazyFile {
        &self.file
    }

    pub(crate) fn size_bytes(&self) -> u64 {
        let state = self.state();
        state.written_bytes + state.unwritten.len() as u64
    }

    pub(crate) fn release(&self) {
        self.file.release();
    }
}

impl AbortedTxn {
    fn to_bytes(self) -> [u8; ENTRY_BYTES] {
        let mut bytes = [0; ENTRY_BYTES];
        bytes[2..10].copy_from_slice(&self.producer.0.to_be_bytes());
        bytes[10..18].copy_from_slice(&self.first_offset.0.to_be_bytes());
        bytes[18..26].copy_from_slice(&self.last_offset.0.to_be_bytes());
        bytes[26..34].copy_from_slice(&self.last_stable.0.to_be_bytes());
        bytes
    }

    fn parse_all(bytes: &[u8]) -> Vec<AbortedTxn> {
        let (entries, _) = bytes.as_chunks::<ENTRY_BYTES>();
        entries
            .iter()
            .filter_map(|entry| AbortedTxn::parse(entry))
            .collect()
    }

    fn parse(bytes: &[u8]) -> Option<AbortedTxn> {
        let number = |at: usize| bytes[at..].first_chunk().map(|eight| i64::from_be_bytes(*eight));
        Some(AbortedTxn {
            producer: ProducerId(number(2)?),
            first_offset: Offset(number(10)?),
            last_offset: Offset(number(18)?),
            last_stable: Offset(number(26)?),
        })
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use host::{Disk, SimDisk};
    use std::path::Path;

    fn entry(first: i64, last: i64) -> AbortedTxn {
        AbortedTxn {
            producer: ProducerId(0x0a0b),
            first_offset: Offset(first),
            last_offset: Offset(last),
            last_stable: Offset(last + 1),
        }
    }

    #[test]
    fn entry_matches_kafkas_format_and_truncation_uses_the_marker_offset() {
        let disk = SimDisk::new();
        disk.create_dir_all(Path::new("/d")).unwrap();
        let index = TxnIndex::on_disk(LazyFile::new(Arc::new(disk.clone()), "/d/x.txnindex".into()), 0);
        assert_eq!(index.verified_entries().unwrap(), []);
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
        cut.truncate_file().unwrap();
        assert_eq!(cut.verified_entries().unwrap(), [entry(3, 9)]);
        assert_eq!(disk.read_file(Path::new("/d/x.txnindex"), 100).unwrap().len(), 34);
    }
}

//! The max timestamp of a segment, on which retention by time rests.
//!
//! The time index has no checksum. So its last entry counts only if the batch that it names has that timestamp, and the
//! last batches are read too. An index that disagrees with an intact batch is rebuilt.

use ids::Offset;
use wire::batch::BatchHeader;

use super::index::{SparseIndex, TimeEntry};
use super::scan::{ReadAhead, ScanError, none_if_corrupt};
use super::{MaxTimestamp, Segment};
use crate::errors::LogFault;

/// The default of `index.interval.bytes`.
const REBUILT_INTERVAL_BYTES: u64 = 4096;

impl MaxTimestamp {
    /// Returns the max timestamp after one more batch.
    pub(super) fn with_batch(self, header: &BatchHeader) -> MaxTimestamp {
        if header.max_timestamp <= self.timestamp {
            return self;
        }
        MaxTimestamp {
            timestamp: header.max_timestamp,
            offset: Offset(header.last_offset()),
        }
    }
}

impl Segment {
    /// Returns the segment's max timestamp. Only the first call reads files.
    pub(crate) fn max_timestamp(&self) -> Result<MaxTimestamp, LogFault> {
        if let Some(max_time) = *self.cached_max_timestamp() {
            return Ok(max_time);
        }
        match self.confirm_time_index()? {
            Some(found) => Ok(*self.cached_max_timestamp().get_or_insert(found)),
            None => self.rebuild_time_index(),
        }
    }

    /// Returns the max timestamp, or `None` if the time index is wrong. Where a batch is damaged, the index is not.
    fn confirm_time_index(&self) -> Result<Option<MaxTimestamp>, LogFault> {
        let Some(entry) = self.search_index(|all| &all.times, SparseIndex::last)? else {
            return self.with_last_batches(0, self.no_timestamp()).map(Some);
        };
        let indexed = MaxTimestamp {
            timestamp: entry.timestamp,
            offset: Offset(self.base.0.saturating_add(entry.relative.into())),
        };
        #[cfg(feature = "mutants")]
        if crate::mutants::time_index_not_confirmed() {
            return Ok(Some(indexed));
        }
        let position = match self.find(indexed.offset, self.size()) {
            Ok(Some(batch)) => batch.position,
            Ok(None) => return Ok(None),
            Err(ScanError::Corrupt { .. }) => return Ok(Some(indexed)),
            Err(ScanError::Fault(fault)) => return Err(fault),
        };
        let mut scanner = self.scan(position, self.size(), ReadAhead::Small)?;
        let header = none_if_corrupt(scanner.peek())?;
        if header.is_some_and(|found| found.header.max_timestamp != indexed.timestamp)
            && none_if_corrupt(scanner.next_batch())?.is_some_and(|(_, batch)| batch.check().is_ok())
        {
            return Ok(None);
        }
        self.with_last_batches(position, indexed).map(Some)
    }

    /// Adds the batches after the last entry of the offset index, which the time index covers only once the segment is closed.
    fn with_last_batches(&self, position: u32, max_time: MaxTimestamp) -> Result<MaxTimestamp, LogFault> {
        if self.size() == 0 {
            return Ok(max_time);
        }
        let (scanner, _) = self.scan_towards(Offset(i64::MAX), self.size())?;
        self.scan_timestamps(position.max(scanner.position() as u32), max_time, |_, _| {})
    }

    /// Reads every batch after the one with the max timestamp, in case the time index has lost its last entries. Usually
    /// there is none. Call it before the segment is deleted for its age.
    pub(crate) fn confirm_max_timestamp(&self) -> Result<(), LogFault> {
        #[cfg(feature = "mutants")]
        if crate::mutants::time_index_not_confirmed() {
            return Ok(());
        }
        if self.has_own_indexes {
            return Ok(());
        }
        let known = self.max_timestamp()?;
        let Some(batch) = none_if_corrupt(self.find(known.offset, self.size()))? else {
            return Ok(());
        };
        let found = self.scan_timestamps(batch.position, known, |_, _| {})?;
        let mut cached = self.cached_max_timestamp();
        if cached.is_none_or(|cached| cached.timestamp < found.timestamp) {
            *cached = Some(found);
        }
        Ok(())
    }

    /// Replaces the entries in memory. The owner writes them when it next unloads the segment.
    fn rebuild_time_index(&self) -> Result<MaxTimestamp, LogFault> {
        let mut entries: Vec<TimeEntry> = Vec::new();
        let mut next_position = 0;
        let found = self.scan_timestamps(0, self.no_timestamp(), |position, max_time| {
            let is_later = entries.last().map_or(-1, |last| last.timestamp) < max_time.timestamp;
            if is_later && next_position <= position {
                next_position = position + REBUILT_INTERVAL_BYTES;
                entries.push(TimeEntry {
                    timestamp: max_time.timestamp,
                    relative: self.relative(max_time.offset),
                });
            }
        })?;
        let mut cached = self.cached_max_timestamp();
        // If another thread was faster, the owner may have added entries since.
        if cached.is_none() {
            self.indexes_mut().times.replace(entries);
        }
        Ok(*cached.get_or_insert(found))
    }

    /// Adds the batches from `position` on to `max_time`, up to any damage. `visit` gets each position and the max so far.
    fn scan_timestamps(
        &self,
        position: u32,
        mut max_time: MaxTimestamp,
        mut visit: impl FnMut(u64, MaxTimestamp),
    ) -> Result<MaxTimestamp, LogFault> {
        if position == self.size() {
            return Ok(max_time);
        }
        let mut scanner = self.scan(position, self.size(), ReadAhead::Small)?;
        while let Some(found) = none_if_corrupt(scanner.next_header())? {
            max_time = max_time.with_batch(&found.header);
            visit(found.position, max_time);
        }
        Ok(max_time)
    }

    fn no_timestamp(&self) -> MaxTimestamp {
        MaxTimestamp {
            timestamp: -1,
            offset: self.base,
        }
    }
}

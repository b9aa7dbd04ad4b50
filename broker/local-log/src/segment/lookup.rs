//! Finds batches by their offsets.
//!
//! The offset index has no checksum, and neither has a batch's base offset. So an entry counts only if the batch at its
//! position confirms it, and every batch on the way must be in order. A damaged index only makes a lookup slower.

use ids::Offset;

use super::scan::{BatchScanner, LocatedHeader, ReadAhead, ScanError, none_if_corrupt};
use super::{BatchLocation, Segment};
use crate::errors::LogFault;

/// The number of index entries that a lookup tries before it scans from the start of the segment.
const ENTRIES_TRIED_MAX: usize = 4;

impl Segment {
    /// Finds the first batch in the first `size` bytes that ends at or after `offset`. Returns `None` if there is none.
    pub(crate) fn find(&self, offset: Offset, size: u32) -> Result<Option<BatchLocation>, ScanError> {
        let in_tail = self.indexes_for_reader()?.find_in_tail(offset);
        if let Some(location) = in_tail {
            return Ok(location.filter(|location| location.position < size));
        }
        let (mut scanner, mut expected) = self.scan_towards(offset, size)?;
        loop {
            scanner.check_order(expected)?;
            let Some(found) = scanner.next_header()? else {
                return Ok(None);
            };
            if offset.0 <= found.header.last_offset() {
                return Ok(Some(BatchLocation::from_header(&found)));
            }
            expected = Offset(found.header.last_offset()).next();
        }
    }

    /// Returns the last batch that starts below `offset`.
    pub(crate) fn last_batch_before(&self, offset: Offset) -> Result<Option<LocatedHeader>, ScanError> {
        let (mut scanner, mut expected) = self.scan_towards(Offset(offset.0 - 1), self.size())?;
        let mut last = None;
        loop {
            scanner.check_order(expected)?;
            match scanner.next_header()? {
                Some(found) if found.header.base_offset < offset.0 => {
                    expected = Offset(found.header.last_offset()).next();
                    last = Some(found);
                }
                _ => return Ok(last),
            }
        }
    }

    /// Returns the offset after the last batch, or `None` if the end of the file is damaged or the index goes past it.
    pub(crate) fn find_end_offset(&self) -> Result<Option<Offset>, LogFault> {
        if self.size() == 0 {
            return Ok(Some(self.base));
        }
        let entry = self.indexes().offsets.last()?;
        if entry.is_some_and(|entry| self.size() <= entry.position) {
            return Ok(None);
        }
        let last = none_if_corrupt(self.last_batch_before(Offset(i64::MAX)))?;
        Ok(last.map(|last| Offset(last.header.last_offset()).next()))
    }

    /// Returns a scanner that skips only batches below `offset`, and the offset at which its first batch may start.
    pub(super) fn scan_towards(&self, offset: Offset, size: u32) -> Result<(BatchScanner, Offset), LogFault> {
        let mut scanner = self.scan(0, size, ReadAhead::Small)?;
        let mut highest = offset.0.saturating_sub(self.base.0);
        for attempt in 0..ENTRIES_TRIED_MAX {
            let entry = self.search_index(
                |all| &all.offsets,
                |index| index.last_where(|entry| i64::from(entry.relative) <= highest),
            )?;
            let Some(entry) = entry else {
                break;
            };
            scanner.seek(entry.position.into());
            let indexed = self.base.0.saturating_add(entry.relative.into());
            // Kafka may index the last of several batches at the position of the first. The entry before it will do.
            if let Some(found) = none_if_corrupt(scanner.peek())?
                && (self.base.0..=indexed).contains(&found.header.base_offset)
                && (found.header.last_offset() == indexed || attempt > 0)
            {
                return Ok((scanner, Offset(found.header.base_offset)));
            }
            highest = i64::from(entry.relative) - 1;
        }
        scanner.seek(0);
        Ok((scanner, self.base))
    }
}

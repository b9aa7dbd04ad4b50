//! The age of a segment's records. If records have no timestamp, the file's modification time is used.

use host::WallMs;

use super::Segment;
use super::scan::{ReadAhead, ScanError};
use crate::errors::LogFault;

impl Segment {
    /// Returns the timestamp of the newest record.
    pub(crate) fn largest_timestamp(&self) -> Result<i64, LogFault> {
        self.timestamp_or_mtime(self.max_timestamp()?.timestamp)
    }

    /// Returns true if the batches confirm that the newest record is more than `limit_ms` old.
    pub(crate) fn is_older_than(&self, limit_ms: i64, now: WallMs) -> Result<bool, LogFault> {
        let is_older = || Ok(now.0.saturating_sub(self.largest_timestamp()?) > limit_ms);
        if !is_older()? {
            return Ok(false);
        }
        self.confirm_max_timestamp()?;
        is_older()
    }

    /// Like [`Segment::largest_timestamp`], but ignores a timestamp in the future, which would keep the segment on disk.
    pub(crate) fn largest_past_timestamp(&self, now: WallMs) -> Result<i64, LogFault> {
        let timestamp = self.max_timestamp()?.timestamp;
        self.timestamp_or_mtime(if now.0 < timestamp { -1 } else { timestamp })
    }

    /// Returns the timestamp of the first batch, which must exist.
    pub(crate) fn first_timestamp(&self) -> Result<i64, LogFault> {
        if let Some(time) = self.first_timestamp.get() {
            return Ok(*time);
        }
        let mut scanner = self.scan(0, self.size(), ReadAhead::Small)?;
        let first = scanner.next_header().map_err(ScanError::into_fault)?;
        let time = self.timestamp_or_mtime(first.map_or(-1, |first| first.header.max_timestamp))?;
        Ok(*self.first_timestamp.get_or_init(|| time))
    }

    fn timestamp_or_mtime(&self, timestamp: i64) -> Result<i64, LogFault> {
        if timestamp >= 0 {
            return Ok(timestamp);
        }
        let modified = self.log.get()?.modified();
        Ok(modified.map_err(LogFault::io("stat", self.log.path()))?.0)
    }
}

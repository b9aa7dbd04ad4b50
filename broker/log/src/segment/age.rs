//! How old the records of a segment are. Where they have no time, that of the file counts.

use super::Segment;
use super::scan::{ReadAhead, ScanStop};
use crate::errors::LogFault;

impl Segment {
    /// Of its newest record.
    pub(crate) fn last_time(&self) -> Result<i64, LogFault> {
        self.or_modified(self.peak()?.timestamp)
    }

    /// Of its first batch, which must be there.
    pub(crate) fn first_time(&self) -> Result<i64, LogFault> {
        if let Some(time) = self.first_time.get() {
            return Ok(*time);
        }
        let mut scanner = self.scan(0, self.size(), ReadAhead::Little)?;
        let first = scanner.next_header().map_err(ScanStop::into_fault)?;
        let time = self.or_modified(first.map_or(-1, |first| first.header.max_timestamp))?;
        Ok(*self.first_time.get_or_init(|| time))
    }

    fn or_modified(&self, timestamp: i64) -> Result<i64, LogFault> {
        if 0 <= timestamp {
            return Ok(timestamp);
        }
        let modified = self.log.get()?.modified();
        Ok(modified.map_err(LogFault::io("look at", self.log.path()))?.0)
    }
}

//! Which offset a client is told when it asks for the end of a log, or for the record of a time (L-48, L-49, L-50).

use super::IsolationLevel;
use crate::offsets::{LogEnd, LogOffsets};
use ids::Offset;

/// Who asks for an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListOffsetsCaller {
    /// A consumer.
    Consumer(IsolationLevel),
    /// A replica, or a tool that looks at one (L-50).
    Replica,
}

/// A new leader cannot tell yet: its watermark lies before its leadership, so that a consumer would see the end of the
/// log go back (L-49).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the high watermark {high_watermark} has not reached the start offset {epoch_start} of the current \
 leader epoch"
)]
pub struct OffsetNotAvailable {
    /// The watermark.
    pub high_watermark: Offset,
    /// Where the leadership begins.
    pub epoch_start: Offset,
}

/// A leader's log, as the answer depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderLog {
    /// Its offsets.
    pub log: LogOffsets,
    /// First offset of the present leadership.
    pub epoch_start: LogEnd,
    /// End of what belongs to no open transaction.
    pub last_stable_offset: Offset,
}

impl LeaderLog {
    /// The end of the log for this asker.
    ///
    /// # Errors
    /// [`OffsetNotAvailable`] for consumers, as long as the watermark lags behind the leadership.
    pub fn latest_offset(&self, caller: ListOffsetsCaller) -> Result<Offset, OffsetNotAvailable> {
        self.check_offset_available(caller)?;
        Ok(self.last_fetchable_offset(caller))
    }

    /// What of a lookup by time is told: nothing of what the asker may not read yet (L-48).
    ///
    /// # Errors
    /// [`OffsetNotAvailable`] for consumers whose lookup ended beyond what they may read, as long as the watermark lags
    /// behind the leadership.
    pub fn offset_for_timestamp(
        &self,
        caller: ListOffsetsCaller,
        found: Option<Offset>,
    ) -> Result<Option<Offset>, OffsetNotAvailable> {
        match found.filter(|offset| *offset < self.last_fetchable_offset(caller)) {
            Some(offset) => Ok(Some(offset)),
            None => self.check_offset_available(caller).map(|()| None),
        }
    }

    fn last_fetchable_offset(&self, caller: ListOffsetsCaller) -> Offset {
        match caller {
            ListOffsetsCaller::Consumer(IsolationLevel::ReadUncommitted) => self.log.high_watermark.0,
            ListOffsetsCaller::Consumer(IsolationLevel::ReadCommitted) => {
                self.last_stable_offset.min(self.log.high_watermark.0)
            }
            ListOffsetsCaller::Replica => self.log.end.0,
        }
    }

    fn check_offset_available(&self, caller: ListOffsetsCaller) -> Result<(), OffsetNotAvailable> {
        let (high_watermark, epoch_start) = (self.log.high_watermark.0, self.epoch_start.0);
        match caller {
            ListOffsetsCaller::Consumer(_) if high_watermark < epoch_start => Err(OffsetNotAvailable {
                high_watermark,
                epoch_start,
            }),
            ListOffsetsCaller::Consumer(_) | ListOffsetsCaller::Replica => Ok(()),
        }
    }
}

//! Decides which offset ListOffsets returns for the latest offset or for a timestamp (L-48, L-49, L-50).

use super::IsolationLevel;
use crate::offsets::{LogEnd, LogOffsets};
use ids::Offset;

/// The sender of a ListOffsets request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListOffsetsCaller {
    Consumer(IsolationLevel),
    /// A replica, or a tool that inspects one (L-50).
    Replica,
}

/// A new leader's high watermark is still below the start of its epoch. Returning it could make the log end appear to
/// move backwards to a consumer (L-49).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the high watermark {high_watermark} has not reached the start offset {epoch_start} of the current \
 leader epoch"
)]
pub struct OffsetNotAvailable {
    pub high_watermark: Offset,
    pub epoch_start: Offset,
}

/// The offsets of a leader's log that ListOffsets depends on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderLog {
    pub log: LogOffsets,
    /// The first offset of the current leader epoch.
    pub epoch_start: LogEnd,
    pub last_stable_offset: Offset,
}

impl LeaderLog {
    /// Returns the latest offset that the caller may see.
    ///
    /// # Errors
    /// [`OffsetNotAvailable`] for consumers while the high watermark is below the start of the leader epoch.
    pub fn latest_offset(&self, caller: ListOffsetsCaller) -> Result<Offset, OffsetNotAvailable> {
        self.check_offset_available(caller)?;
        Ok(self.last_fetchable_offset(caller))
    }

    /// Filters the result of a timestamp lookup, hiding offsets that the caller may not read yet (L-48).
    ///
    /// # Errors
    /// [`OffsetNotAvailable`] for consumers whose lookup found no readable offset while the high watermark is below the
    /// start of the leader epoch.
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
        let high_watermark = self.log.high_watermark.0;
        let epoch_start = self.epoch_start.0;
        match caller {
            ListOffsetsCaller::Consumer(_) if high_watermark < epoch_start => Err(OffsetNotAvailable {
                high_watermark,
                epoch_start,
            }),
            ListOffsetsCaller::Consumer(_) | ListOffsetsCaller::Replica => Ok(()),
        }
    }
}

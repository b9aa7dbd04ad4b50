//! Counts the committed records that a follower truncates.
//!
//! Normally these are the truncated records below the high watermark. After a crash the high watermark comes from a
//! checkpoint that can be seconds old, so any record of the recovered log may have been committed. Only an unclean
//! election can make a follower truncate a committed record, so without one the truncated tail is not counted.

use std::ops::Range;

use ids::{LeaderEpoch, Offset};

use crate::mutants::{self, Mutant};

/// What a follower knows about its log before it truncates.
#[derive(Clone, Copy, Debug)]
pub struct LogBeforeTruncation {
    pub high_watermark: Offset,
    pub log_end: Offset,
    /// The leader epoch of the last record.
    pub last_epoch: Option<LeaderEpoch>,
    /// The log end offset at startup, until a leader has sent the high watermark. Until then the high watermark may be
    /// too low even after a clean shutdown, which may have stored that of an earlier crash.
    pub end_at_startup: Option<Offset>,
    /// The previous process did not shut down cleanly.
    pub has_crashed: bool,
}

/// The committed records that a truncation removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TruncationLoss {
    Exactly(u64),
    /// The last of these records may never have been committed.
    AtMost(u64),
}

impl LogBeforeTruncation {
    /// Returns the loss from truncating to `new_end`, if there is any. `last_unclean_epoch` is the leader epoch that
    /// began with the partition's latest unclean election.
    #[must_use]
    pub fn loss(&self, new_end: Offset, last_unclean_epoch: Option<LeaderEpoch>) -> Option<TruncationLoss> {
        let removed_below = |end: Offset| u64::try_from(end.min(self.log_end).0 - new_end.0).unwrap_or(0);
        let known = removed_below(self.high_watermark);
        if self.has_crashed && self.missed_unclean_election(last_unclean_epoch) {
            let possible = self.end_at_startup.map_or(0, removed_below);
            if known < possible {
                return Some(TruncationLoss::AtMost(possible));
            }
        }
        (known > 0).then_some(TruncationLoss::Exactly(known))
    }

    /// Returns the offsets that truncating to `new_end` removes although they are certain to be committed.
    #[must_use]
    pub fn lost_offsets(&self, new_end: Offset) -> Option<Range<Offset>> {
        let lost = new_end..self.high_watermark.min(self.log_end);
        (!lost.is_empty() && !mutants::is_selected(Mutant::TruncationNotReported)).then_some(lost)
    }

    /// Returns true if truncating to `new_end` may remove committed records, which are then copied first. A follower's
    /// high watermark lags behind its leader's, so this is true more often than [`Self::loss`] counts something.
    #[must_use]
    pub fn may_lose_committed(&self, new_end: Offset, last_unclean_epoch: Option<LeaderEpoch>) -> bool {
        if mutants::is_selected(Mutant::TruncatedRecordsNotKept) {
            return false;
        }
        let removes_below = |end: Offset| new_end < end.min(self.log_end);
        removes_below(self.high_watermark)
            || self.end_at_startup.is_some_and(removes_below)
            || (self.missed_unclean_election(last_unclean_epoch) && removes_below(self.log_end))
    }

    /// Returns true if the log has no record from the latest unclean election on.
    fn missed_unclean_election(&self, last_unclean_epoch: Option<LeaderEpoch>) -> bool {
        last_unclean_epoch.is_some_and(|unclean| self.last_epoch.is_none_or(|last| last < unclean))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CRASHED: LogBeforeTruncation = LogBeforeTruncation {
        high_watermark: Offset(12),
        log_end: Offset(30),
        last_epoch: Some(LeaderEpoch(4)),
        end_at_startup: Some(Offset(30)),
        has_crashed: true,
    };
    const SHUT_DOWN_CLEANLY: LogBeforeTruncation = LogBeforeTruncation {
        has_crashed: false,
        ..CRASHED
    };

    #[test]
    fn records_past_a_stale_high_watermark_count_after_an_unclean_election() {
        assert_eq!(
            CRASHED.loss(Offset(20), Some(LeaderEpoch(6))),
            Some(TruncationLoss::AtMost(10))
        );
        assert_eq!(
            CRASHED.loss(Offset(10), Some(LeaderEpoch(6))),
            Some(TruncationLoss::AtMost(20))
        );
    }

    #[test]
    fn the_tail_that_a_clean_election_discards_does_not_count() {
        assert_eq!(CRASHED.loss(Offset(20), None), None);
    }

    #[test]
    fn an_unclean_election_before_the_last_record_does_not_count() {
        assert_eq!(CRASHED.loss(Offset(20), Some(LeaderEpoch(4))), None);
    }

    #[test]
    fn a_copy_is_kept_after_a_crash_and_a_graceful_restart() {
        assert!(SHUT_DOWN_CLEANLY.may_lose_committed(Offset(20), None));
    }

    #[test]
    fn without_a_crash_the_high_watermark_is_exact() {
        assert_eq!(
            SHUT_DOWN_CLEANLY.loss(Offset(10), Some(LeaderEpoch(6))),
            Some(TruncationLoss::Exactly(2))
        );
        assert_eq!(SHUT_DOWN_CLEANLY.loss(Offset(12), Some(LeaderEpoch(6))), None);
    }
}

//! Detects a transaction marker that compaction removed before this follower copied it.
//!
//! A follower can copy a transaction's records and then fall behind, or change to a leader whose cleaner is further ahead.
//! If the marker is gone by then, the transaction stays open on the follower, and `read_committed` consumers would stop
//! there once it leads. The follower then copies the log again.

use ids::Offset;

use crate::offsets::{HighWatermark, LogEnd, LogStart};

/// A fetch response that a follower has appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppendedFetch {
    pub fetch_offset: Offset,
    pub leader_log_start: LogStart,
    pub leader_last_stable: Offset,
    pub leader_high_watermark: HighWatermark,
    /// The first offset of the oldest transaction that is open in the follower's log after the append.
    pub oldest_open_transaction: Option<Offset>,
}

impl AppendedFetch {
    /// Returns true if the follower has caught up with this fetch and still has a transaction open that the leader has ended.
    ///
    /// A fetch offset below the high watermark also proves that the leader does not count on this replica, in the ISR or in
    /// the ELR, so its log may be discarded.
    pub(super) fn shows_missed_marker(&self, log_end: LogEnd) -> bool {
        let committed = self.leader_high_watermark.0;
        let stable = self.leader_log_start.0..self.leader_last_stable;
        self.fetch_offset < committed
            && committed <= log_end.0
            && self
                .oldest_open_transaction
                .is_some_and(|first| stable.contains(&first))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shows_missed_marker(fetch_offset: i64, log_end: i64, open: i64) -> bool {
        let fetch = AppendedFetch {
            fetch_offset: Offset(fetch_offset),
            leader_log_start: LogStart(Offset(10)),
            leader_last_stable: Offset(40),
            leader_high_watermark: HighWatermark(Offset(50)),
            oldest_open_transaction: Some(Offset(open)),
        };
        fetch.shows_missed_marker(LogEnd(Offset(log_end)))
    }

    #[test]
    fn a_transaction_that_the_leader_has_ended_lacks_its_marker() {
        assert!(shows_missed_marker(49, 50, 10));
        assert!(shows_missed_marker(20, 60, 39));
    }

    #[test]
    fn a_transaction_outside_the_leaders_stable_range_may_be_open() {
        assert!(!shows_missed_marker(49, 50, 40));
        assert!(!shows_missed_marker(49, 50, 9));
    }

    #[test]
    fn a_follower_that_is_behind_may_still_get_the_marker() {
        assert!(!shows_missed_marker(20, 49, 15));
    }

    #[test]
    fn a_follower_that_may_be_in_the_isr_keeps_its_log() {
        assert!(!shows_missed_marker(50, 60, 15));
    }
}

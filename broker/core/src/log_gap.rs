//! A replica whose log lacks records below its end.
//!
//! A follower fetches at the start of the gap, as if its log ended there, and so stays out of the ISR. Usually a repair fills the
//! gap. If it cannot, the follower gives up its later records, once a response shows that the leader has the missing ones.
//! A leader serves nothing past the gap until it knows that no follower has them.

use std::ops::Range;

use ids::Offset;

use crate::offsets::HighWatermark;
use crate::replica::{Replica, Role};

/// The leader's response to a fetch at the start of a gap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GapResponse {
    pub gap: Range<Offset>,
    /// The base offset of the first batch, if there is one.
    pub first_batch: Option<Offset>,
    pub leader_high_watermark: HighWatermark,
    /// The log is compacted, and is certain to have had records in the gap.
    pub lost_compacted_records: bool,
    /// The end of a compacted log whose gap may be only a damaged base offset in its last batch. The leader may have compacted
    /// that batch away, and have another one at the wrong offset.
    pub unconfirmed_end: Option<Offset>,
}

/// What the follower does about a gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GapAction {
    /// Fetch again. The response may have had no room for this partition.
    Wait,
    /// Truncate at the gap, and copy the rest again.
    CopyFromGap,
    /// Copy the whole log again. The leader may have removed a tombstone from the gap, whose key this log has before it.
    CopyAll,
    /// The leader has no records there either.
    Accept,
}

impl GapResponse {
    /// Decides what the response means.
    #[must_use]
    pub fn action(&self) -> GapAction {
        // A fetch at the high watermark may put the follower into the ISR, so it must then keep what precedes the gap.
        let is_committed = self.gap.start < self.leader_high_watermark.0;
        match self.first_batch {
            None if is_committed => GapAction::Wait,
            Some(_) if is_committed && self.lost_compacted_records => GapAction::CopyAll,
            Some(first) if self.unconfirmed_end.unwrap_or(self.gap.end) <= first => GapAction::Accept,
            _ => GapAction::CopyFromGap,
        }
    }
}

/// Returns the offset after which a leader's gaps are lost, because no follower's log goes further. Returns `None` on a
/// follower, and while a follower has not fetched yet. An unclean election has given up the followers that are down.
#[must_use]
pub fn end_of_other_copies(replica: &Replica) -> Option<Offset> {
    let Role::Leader(leader) = replica.role() else {
        return None;
    };
    let assignment = replica.assignment();
    let state = &assignment.state;
    let is_unclean = state.last_unclean_epoch == Some(state.leader_epoch);
    let mut furthest = Offset::ZERO;
    for (follower, progress) in leader.followers() {
        match progress.log_end {
            Some(end) => furthest = furthest.max(end.0),
            None if is_unclean && !assignment.is_running(*follower) => {}
            None => return None,
        }
    }
    Some(furthest)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::replica::IsrEligibility;
    use crate::testing::{assignment, at, log};

    #[test]
    fn an_unclean_leader_waits_only_for_the_followers_that_run() {
        let end_with = |is_unclean: bool, eligibility| {
            let assigned = assignment(1, Some(1), &[1, 2], 1)
                .with_state(|state| state.last_unclean_epoch = is_unclean.then_some(state.leader_epoch))
                .with_eligibility(2, eligibility);
            let (leader, _) = Replica::open(assigned, log(50, 50), Duration::from_secs(30), at(0));
            end_of_other_copies(&leader)
        };
        assert_eq!(end_with(true, IsrEligibility::Fenced), Some(Offset::ZERO));
        assert_eq!(end_with(true, IsrEligibility::Active), None);
        assert_eq!(end_with(false, IsrEligibility::Fenced), None);
    }

    #[test]
    fn later_records_are_given_up_only_for_a_leader_that_has_the_missing_ones_or_differs() {
        let action = |first_batch: Option<i64>, high_watermark, lost_compacted_records| {
            let response = GapResponse {
                gap: Offset(10)..Offset(20),
                first_batch: first_batch.map(Offset),
                leader_high_watermark: HighWatermark(Offset(high_watermark)),
                lost_compacted_records,
                unconfirmed_end: None,
            };
            response.action()
        };
        assert_eq!(action(Some(19), 50, false), GapAction::CopyFromGap);
        assert_eq!(action(Some(20), 50, false), GapAction::Accept);
        assert_eq!(action(None, 50, false), GapAction::Wait);
        assert_eq!(action(None, 10, false), GapAction::CopyFromGap);
        assert_eq!(action(Some(20), 50, true), GapAction::CopyAll);
        assert_eq!(action(Some(10), 10, true), GapAction::CopyFromGap);
    }

    /// Regression: the follower kept a batch whose base offset had risen, in the place of the leader's batch at that offset.
    #[test]
    fn an_unconfirmed_batch_is_copied_again_if_the_leader_has_its_offsets() {
        let action = |first_batch| {
            let response = GapResponse {
                gap: Offset(10)..Offset(11),
                first_batch: Some(Offset(first_batch)),
                leader_high_watermark: HighWatermark(Offset(50)),
                lost_compacted_records: false,
                unconfirmed_end: Some(Offset(12)),
            };
            response.action()
        };
        assert_eq!([11, 12].map(action), [GapAction::CopyFromGap, GapAction::Accept]);
    }
}

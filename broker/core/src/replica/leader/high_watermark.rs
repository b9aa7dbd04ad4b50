//! Advances the high watermark of a leader, and completes the produce requests that wait for it (F-34, F-35).

use std::time::Duration;

use ids::{Moment, Offset};

use super::LeaderState;
use crate::mutants::{self, Mutant};
use crate::offsets::HighWatermark;
use crate::replica::effect::Effect;

/// The longest that the high watermark waits for a follower outside the ISR that has stopped catching up. Such a
/// follower may be unable to write.
const ISR_EXPAND_LAG_MAX: Duration = Duration::from_secs(1);
/// A slow follower that does catch up gets this many of its own fetch times instead. It needs two to reach a waiting high
/// watermark, and could otherwise never join the ISR while records keep arriving.
const ISR_EXPAND_FETCHES: u32 = 3;

impl LeaderState {
    /// Advances the high watermark as far as both invariants allow, and completes the waiters that it covers.
    pub(super) fn advance_high_watermark(&mut self, now: Moment) -> Vec<Effect> {
        let ignores_min = mutants::is_selected(Mutant::WatermarkIgnoresMinIsr);
        if self.is_under_min_isr() && !ignores_min {
            return Vec::new();
        }
        let Some(candidate) = self.high_watermark_candidate(now) else {
            return Vec::new();
        };
        if candidate <= self.log.high_watermark.0 {
            return Vec::new();
        }
        assert!(
            ignores_min || !self.is_under_min_isr(),
            "the high watermark never advances below min.insync.replicas"
        );
        assert!(
            candidate <= self.log.end.0,
            "the high watermark must not exceed the log end offset"
        );
        assert!(
            self.is_replicated_to_isr(candidate),
            "the high watermark must not pass an ISR member"
        );
        self.log.high_watermark = HighWatermark(candidate);
        let outcome = self.replicated_outcome();
        let released = self.waiters.release(candidate).into_iter();
        std::iter::once(Effect::HighWatermarkMoved {
            to: self.log.high_watermark,
        })
        .chain(released.map(|waiter| Effect::Completed { waiter, outcome }))
        .collect()
    }

    /// Returns the smallest log end offset of the leader, the maximal ISR, and the caught-up eligible followers that
    /// are about to join (F-34). Returns `None` while the offset of a member of the maximal ISR is unknown.
    fn high_watermark_candidate(&self, now: Moment) -> Option<Offset> {
        let mut min = self.wal_end.map_or(self.log.end, |end| end.min(self.log.end));
        for (broker, progress) in &self.followers {
            let expand_lag_max = ISR_EXPAND_LAG_MAX.max(progress.catch_up_time() * ISR_EXPAND_FETCHES);
            let lag_max = self.lag_max.min(expand_lag_max);
            let counts = self.isr.maximal_contains(*broker)
                || progress.is_caught_up(self.log.end, lag_max, now)
                    && self.is_isr_eligible(*broker, progress);
            if counts {
                min = min.min(progress.log_end?);
            }
        }
        Some(min.0)
    }

    /// Returns true if every member of the maximal ISR has all records before `offset`.
    fn is_replicated_to_isr(&self, offset: Offset) -> bool {
        self.isr
            .maximal()
            .filter_map(|member| self.followers.get(&member))
            .all(|progress| progress.log_end.is_some_and(|end| offset <= end.0))
    }
}

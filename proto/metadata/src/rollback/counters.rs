//! The counters and epochs that must never be handed out twice.
//!
//! After a rollback, each continues above the highest value that a broker reports. It also skips a gap, for values that
//! only an absent broker has seen, and is at least a clock reading, so that two recoveries from the same metadata differ
//! even if no broker saw both.

use ids::{LeaderEpoch, MetadataOffset, PartitionEpoch, ProducerId, Term};

/// 2025-01-01, the origin of the clock readings.
const CLOCK_ORIGIN_MS: i64 = 1_735_689_600_000;
/// About 31 years. A clock that is wrong by more must not use up the 32-bit epochs.
const CLOCK_MAX_MS: i64 = 1_000_000_000_000;

/// A recovered or restored quorum skips at least this many terms, far more than failed elections can use up.
const RECOVERY_TERM_GAP: u64 = 100_000;
/// The gap for terms, leader epochs and partition epochs.
const EPOCH_GAP: u16 = 1_000;
const OFFSET_GAP: i64 = 1_000_000;
/// A thousand blocks.
const PRODUCER_ID_GAP: i64 = 1_000_000;
/// One block per millisecond is more than a cluster allocates.
const PRODUCER_IDS_PER_MS: i64 = 1_000;

/// One value of each counter: the highest that a node has seen, or the lowest that may be used from now on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Broker epochs are metadata offsets.
    pub next_offset: MetadataOffset,
    pub term: Term,
    pub next_producer_id: ProducerId,
    /// Of any partition.
    pub leader_epoch: LeaderEpoch,
    /// Of any partition.
    pub partition_epoch: PartitionEpoch,
}

impl Counters {
    /// Returns the higher value of each counter.
    #[must_use]
    pub fn max(self, other: Self) -> Self {
        Self {
            next_offset: self.next_offset.max(other.next_offset),
            term: self.term.max(other.term),
            next_producer_id: self.next_producer_id.max(other.next_producer_id),
            leader_epoch: self.leader_epoch.max(other.leader_epoch),
            partition_epoch: self.partition_epoch.max(other.partition_epoch),
        }
    }

    /// Returns true if every counter is below its value in `other`.
    #[must_use]
    pub fn is_below(&self, other: &Self) -> bool {
        self.next_offset < other.next_offset
            && self.term < other.term
            && self.next_producer_id < other.next_producer_id
            && self.leader_epoch < other.leader_epoch
            && self.partition_epoch < other.partition_epoch
    }

    /// Returns the values at which to continue after these were seen, or `None` if too few values would remain.
    #[must_use]
    pub fn raised(self, wall_time_ms: i64) -> Option<Self> {
        let clock_ms = clock_ms(wall_time_ms);
        let clock_s = i32::try_from(clock_ms / 1_000).ok()?;
        let epoch = |seen: i32| (seen < i32::MAX / 4 * 3).then(|| clock_s.max(seen + i32::from(EPOCH_GAP)));
        let count = |seen: i64, gap: i64, clock: i64| (seen < i64::MAX / 2).then(|| clock.max(seen + gap));
        let producer_ids = clock_ms * PRODUCER_IDS_PER_MS;
        Some(Self {
            next_offset: MetadataOffset(count(self.next_offset.0, OFFSET_GAP, clock_ms)?),
            term: (self.term.0 < u64::MAX / 2).then(|| Term(self.term.0 + u64::from(EPOCH_GAP)))?,
            next_producer_id: ProducerId(count(self.next_producer_id.0, PRODUCER_ID_GAP, producer_ids)?),
            leader_epoch: LeaderEpoch(epoch(self.leader_epoch.0)?),
            partition_epoch: PartitionEpoch(epoch(self.partition_epoch.0)?),
        })
    }
}

fn clock_ms(wall_time_ms: i64) -> i64 {
    wall_time_ms
        .saturating_sub(CLOCK_ORIGIN_MS)
        .clamp(0, CLOCK_MAX_MS)
}

/// Returns the term in which a quorum continues after its log was rolled back to `term`. A later recovery from the same
/// log gets a higher term.
#[must_use]
pub fn recovery_term(term: Term, wall_time_ms: i64) -> Term {
    let seconds = (clock_ms(wall_time_ms) / 1_000).unsigned_abs();
    Term(term.0.saturating_add(RECOVERY_TERM_GAP + seconds))
}

/// Returns true if only [`recovery_term`] explains the step from `before` to `term`. This is how the next active
/// controller learns of a recovery, whichever node that is and however often the nodes restart in between.
#[must_use]
pub fn is_recovery_term(before: Term, term: Term) -> bool {
    term.0.saturating_sub(before.0) >= RECOVERY_TERM_GAP
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: i64 = CLOCK_ORIGIN_MS + 60_000_000_000;

    #[test]
    fn raised_counters_are_above_the_seen_ones_regardless_of_the_clock() {
        let seen = Counters::default().raised(NOW_MS).unwrap();
        for wall_time_ms in [i64::MIN, 0, NOW_MS, i64::MAX] {
            assert!(seen.is_below(&seen.raised(wall_time_ms).unwrap()));
        }
    }

    #[test]
    fn a_later_recovery_from_the_same_metadata_continues_higher() {
        let recover = |wall_time_ms| Counters {
            term: recovery_term(Term(7), wall_time_ms),
            ..Counters::default().raised(wall_time_ms).unwrap()
        };
        assert!(recover(NOW_MS).is_below(&recover(NOW_MS + 1_000)));
        assert!(is_recovery_term(Term(7), recover(0).term));
    }

    #[test]
    fn counters_near_their_maximum_are_not_raised() {
        let seen = Counters {
            leader_epoch: LeaderEpoch(i32::MAX - 5),
            ..Counters::default()
        };
        assert_eq!(seen.raised(NOW_MS), None);
    }
}

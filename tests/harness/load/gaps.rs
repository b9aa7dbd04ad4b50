//! Gaps between acknowledgements. They are measured per partition, so that the partitions of healthy brokers do not
//! hide an outage.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The time and partition of each acknowledgement, in order.
#[derive(Clone, Debug, Default)]
pub struct Acknowledgements(Vec<(Instant, i32)>);

impl Acknowledgements {
    /// Records an acknowledgement.
    pub fn record(&mut self, at: Instant, partition: i32) {
        self.0.push((at, partition));
    }

    /// Returns the number of acknowledgements.
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// Returns the number of acknowledgements between two times.
    pub fn count_between(&self, from: Instant, to: Instant) -> usize {
        self.0.iter().filter(|(at, _)| (from..to).contains(at)).count()
    }

    /// Returns the number of partitions with an acknowledgement at or after `since`.
    pub fn partitions_since(&self, since: Instant) -> usize {
        let recent = self.0.iter().rev().take_while(|(at, _)| *at >= since);
        recent
            .map(|(_, partition)| partition)
            .collect::<BTreeSet<_>>()
            .len()
    }

    /// Returns the longest gap in any partition that overlaps `from..to`. A gap that extends beyond that range counts
    /// in full, as far as it is known.
    pub fn longest_gap(&self, from: Instant, to: Instant) -> Duration {
        let mut last: BTreeMap<i32, Instant> = BTreeMap::new();
        let mut longest = Duration::ZERO;
        for (at, partition) in &self.0 {
            let before = last.insert(*partition, *at);
            if let Some(before) = before.filter(|before| *at > from && *before < to) {
                longest = longest.max(*at - before);
            }
        }
        // A stalled partition has a gap that has not ended yet.
        let stalled = last.values().filter(|at| **at < to).map(|at| to - *at);
        longest.max(stalled.max().unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(start: Instant, ms: u64) -> Instant {
        start + Duration::from_millis(ms)
    }

    #[test]
    fn a_busy_partition_does_not_hide_a_stalled_one() {
        let start = Instant::now();
        let mut acks = Acknowledgements::default();
        for ms in (0..1000).step_by(10) {
            acks.record(at(start, ms), 0);
            if !(200..700).contains(&ms) {
                acks.record(at(start, ms), 1);
            }
        }
        assert_eq!(
            acks.longest_gap(start, at(start, 990)),
            Duration::from_millis(510)
        );
        assert_eq!(
            acks.longest_gap(at(start, 720), at(start, 990)),
            Duration::from_millis(10)
        );
    }

    #[test]
    fn a_gap_that_lasts_until_the_end_counts() {
        let start = Instant::now();
        let mut acks = Acknowledgements::default();
        acks.record(start, 0);
        assert_eq!(
            acks.longest_gap(start, at(start, 400)),
            Duration::from_millis(400)
        );
    }
}

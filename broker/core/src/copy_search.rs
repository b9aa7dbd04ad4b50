//! Decides whether the other replicas have supplied the records of a damaged or missing range.
//!
//! The search takes batches from whichever source has the next offset. Where none has, it notes why. This module must not
//! see the batches: the log checks that they are the ones that it had.

use std::collections::BTreeSet;
use std::ops::Range;

use ids::{BrokerId, Offset};

use crate::mutants::{self, Mutant};

/// A place that may have a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    Replica(BrokerId),
    ObjectStore,
}

/// The reason why a source has no batch for an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shortfall {
    /// Its log is intact, and continues at this offset.
    Absent(Offset),
    /// It cannot read the records before this offset either.
    Unreadable(Offset),
    /// Its log ends before the offset, or has other records there.
    Differs,
    /// Its release cannot be asked, so only a follower's fetches get its records.
    Outdated,
    /// It has not responded, or does not know yet.
    Unavailable,
}

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The batches that were found can take the place of the range.
    Complete,
    /// Only a truncation makes this log match its leader's.
    DiffersFromLeader,
    /// The source has compacted these offsets differently. Mixing the two logs could bring back a deleted key.
    CompactedDifferently,
    /// No source has supplied these offsets. The unavailable ones may still have them.
    NotFound {
        offsets: Vec<Range<Offset>>,
        unavailable: BTreeSet<Source>,
    },
}

/// What the batches of a range must be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// One for every offset that the leader has.
    EveryOffset,
    /// The same as before, because they become part of a compacted log.
    SameBatches,
    /// Whichever one source has, because they replace a whole compacted log.
    WholeLog,
}

/// The search for one range.
#[derive(Clone, Debug)]
pub struct CopySearch {
    remaining: Range<Offset>,
    wanted: Wanted,
    /// The size that the batches had in this log, if that is known.
    size_bytes: Option<u64>,
    /// `None` on the leader.
    leader: Option<BrokerId>,
    found_bytes: u64,
    suppliers: BTreeSet<Source>,
    not_found: Vec<Range<Offset>>,
    unavailable: BTreeSet<Source>,
    differs_from_leader: bool,
}

impl CopySearch {
    /// Starts a search. `leader` is `None` unless another broker leads.
    #[must_use]
    pub fn new(
        offsets: Range<Offset>,
        wanted: Wanted,
        size_bytes: Option<u64>,
        leader: Option<BrokerId>,
    ) -> Self {
        Self {
            remaining: offsets,
            wanted,
            size_bytes,
            leader,
            found_bytes: 0,
            suppliers: BTreeSet::new(),
            not_found: Vec::new(),
            unavailable: BTreeSet::new(),
            differs_from_leader: false,
        }
    }

    /// Returns the offset to request next, or `None` at the end.
    #[must_use]
    pub fn next_offset(&self) -> Option<Offset> {
        (!self.remaining.is_empty() && !self.differs_from_leader).then_some(self.remaining.start)
    }

    /// Takes a batch, unless it leaves out offsets that another source may have.
    pub fn take(&mut self, source: Source, offsets: Range<Offset>, size_bytes: usize) -> bool {
        if self.wanted == Wanted::EveryOffset && self.remaining.start < offsets.start {
            return false;
        }
        self.remaining.start = offsets.end;
        self.found_bytes += size_bytes as u64;
        self.suppliers.insert(source);
        true
    }

    /// Moves past the offsets for which every source has a shortfall.
    pub fn skip(&mut self, shortfalls: &[(Source, Shortfall)]) {
        let resumes = shortfalls.iter().filter_map(|(_, shortfall)| match shortfall {
            Shortfall::Absent(until) | Shortfall::Unreadable(until) => Some(*until),
            Shortfall::Differs | Shortfall::Outdated | Shortfall::Unavailable => None,
        });
        let start = self.remaining.start;
        let end = resumes.fold(self.remaining.end, Offset::min).max(start.next());
        self.remaining.start = end;
        let is_leader = |source: Source| self.leader.map(Source::Replica) == Some(source);
        let is_removed = shortfalls.iter().any(|(source, shortfall)| {
            matches!(shortfall, Shortfall::Absent(_))
                && (self.wanted != Wanted::EveryOffset || is_leader(*source))
        });
        if is_removed {
            return;
        }
        self.differs_from_leader = (shortfalls.iter()).any(|(source, shortfall)| {
            matches!(shortfall, Shortfall::Differs | Shortfall::Outdated) && is_leader(*source)
        });
        let unavailable = shortfalls
            .iter()
            .filter(|(_, shortfall)| matches!(shortfall, Shortfall::Outdated | Shortfall::Unavailable));
        self.unavailable.extend(unavailable.map(|(source, _)| *source));
        match self.not_found.last_mut() {
            Some(last) if last.end == start => last.end = end,
            _ => self.not_found.push(start..end),
        }
    }

    /// Ends the search.
    #[must_use]
    pub fn verdict(self) -> Verdict {
        // The range also covers the offsets around it that never had a batch.
        let has_same_size = self.size_bytes == Some(self.found_bytes);
        // One replica may have compacted more than this one, and another less.
        let may_be_chance = self.wanted == Wanted::SameBatches && self.suppliers.len() > 1;
        if (has_same_size && !may_be_chance) || mutants::is_selected(Mutant::IncompleteCopyAccepted) {
            Verdict::Complete
        } else if self.differs_from_leader {
            Verdict::DiffersFromLeader
        } else if !self.not_found.is_empty() {
            Verdict::NotFound {
                offsets: self.not_found,
                unavailable: self.unavailable,
            }
        } else if self.wanted == Wanted::SameBatches {
            Verdict::CompactedDifferently
        } else {
            Verdict::Complete
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEADER: Source = Source::Replica(BrokerId(2));
    const FOLLOWER: Source = Source::Replica(BrokerId(3));

    fn offsets(from: i64, to: i64) -> Range<Offset> {
        Offset(from)..Offset(to)
    }

    /// Searches the offsets 10 to 29, which had 200 bytes, on a follower of broker 2.
    fn search(wanted: Wanted) -> CopySearch {
        CopySearch::new(offsets(10, 30), wanted, Some(200), Some(BrokerId(2)))
    }

    #[test]
    fn only_the_offsets_that_no_source_has_are_not_found() {
        let mut search = search(Wanted::EveryOffset);
        assert!(search.take(LEADER, offsets(10, 15), 50));
        search.skip(&[
            (LEADER, Shortfall::Unreadable(Offset(25))),
            (FOLLOWER, Shortfall::Unreadable(Offset(20))),
        ]);
        assert_eq!(search.next_offset(), Some(Offset(20)));
        assert!(search.take(LEADER, offsets(20, 30), 100));

        let expected = Verdict::NotFound {
            offsets: [offsets(15, 20)].into(),
            unavailable: BTreeSet::new(),
        };
        assert_eq!(search.verdict(), expected);
    }

    #[test]
    fn a_source_that_does_not_respond_may_have_the_records() {
        let mut search = search(Wanted::EveryOffset);
        search.skip(&[
            (LEADER, Shortfall::Unavailable),
            (FOLLOWER, Shortfall::Absent(Offset(30))),
        ]);

        let expected = Verdict::NotFound {
            offsets: [offsets(10, 30)].into(),
            unavailable: [LEADER].into(),
        };
        assert_eq!(search.verdict(), expected);
    }

    #[test]
    fn a_follower_does_without_the_records_that_its_leader_has_given_up() {
        let mut search = search(Wanted::EveryOffset);
        assert!(!search.take(LEADER, offsets(20, 30), 100));
        search.skip(&[
            (LEADER, Shortfall::Absent(Offset(20))),
            (FOLLOWER, Shortfall::Unavailable),
        ]);
        assert!(search.take(LEADER, offsets(20, 30), 100));

        assert_eq!(search.verdict(), Verdict::Complete);
    }

    #[test]
    fn a_log_that_has_diverged_from_its_leader_is_left_to_the_fetcher() {
        let mut search = search(Wanted::EveryOffset);
        search.skip(&[(LEADER, Shortfall::Differs), (FOLLOWER, Shortfall::Differs)]);

        assert_eq!(search.verdict(), Verdict::DiffersFromLeader);
    }

    #[test]
    fn a_part_of_a_compacted_log_needs_batches_of_the_same_size() {
        let verdict = |wanted, size_bytes| {
            let mut search = search(wanted);
            assert!(search.take(LEADER, offsets(15, 30), size_bytes));
            search.verdict()
        };

        assert_eq!(verdict(Wanted::SameBatches, 200), Verdict::Complete);
        assert_eq!(verdict(Wanted::SameBatches, 150), Verdict::CompactedDifferently);
        assert_eq!(verdict(Wanted::WholeLog, 150), Verdict::Complete);
    }

    #[test]
    fn the_size_of_compacted_batches_from_two_replicas_proves_nothing() {
        let mut search = search(Wanted::SameBatches);
        assert!(search.take(LEADER, offsets(10, 20), 150));
        assert!(search.take(FOLLOWER, offsets(25, 30), 50));

        assert_eq!(search.verdict(), Verdict::CompactedDifferently);
    }
}

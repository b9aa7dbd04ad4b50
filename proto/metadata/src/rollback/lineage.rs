//! The identity of a metadata history.
//!
//! A controller that is restored from an older copy counts the same terms and offsets again, so those do not identify a
//! history. Each term therefore also has an ID, and the image keeps the start of the recent terms.

use std::sync::Arc;

use ids::{MetadataOffset, Term};

/// The number of terms that an image keeps. Only a broker that was down for more elections than this can miss a rollback.
const TERMS_MAX: usize = 1_024;

/// The first batch of a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TermStart {
    pub term: Term,
    pub offset: MetadataOffset,
    /// The wall time of the batch, which differs between two histories. It is only compared for equality.
    pub id: i64,
}

/// The most recent terms that wrote a batch, oldest first. It is shorter after a snapshot of an earlier release.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TermHistory(Arc<[TermStart]>);

impl TermHistory {
    /// Creates a history from terms in ascending order.
    #[must_use]
    pub fn new(starts: &[TermStart]) -> Self {
        Self(starts[starts.len().saturating_sub(TERMS_MAX)..].into())
    }

    /// Returns the terms, oldest first.
    #[must_use]
    pub fn starts(&self) -> &[TermStart] {
        &self.0
    }

    /// Returns the newest `count` terms.
    #[must_use]
    pub fn newest(&self, count: usize) -> Self {
        Self::new(&self.0[self.0.len().saturating_sub(count)..])
    }

    /// Adds a term that begins.
    pub(crate) fn begin_term(&mut self, start: TermStart) {
        *self = Self::new(&[&self.0[..], &[start]].concat());
    }
}

/// A metadata history, and how far a node has followed it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lineage {
    pub next_offset: MetadataOffset,
    pub last_term: Term,
    /// Empty if the node runs an earlier release.
    pub terms: TermHistory,
}

impl Lineage {
    /// Returns true unless `other` has seen a batch that this history lacks.
    #[must_use]
    pub fn contains(&self, other: &Lineage) -> bool {
        if other.next_offset == MetadataOffset(0) {
            return true;
        }
        if self.next_offset < other.next_offset || self.last_term < other.last_term {
            return false;
        }
        let starts = self.terms.starts();
        let earlier = starts.partition_point(|start| start.offset < other.next_offset);
        let Some(ours) = starts[..earlier].last() else {
            return starts.first().is_none_or(|first| other.last_term < first.term);
        };
        ours.term == other.last_term && other.terms.starts().last().is_none_or(|theirs| theirs == ours)
    }

    /// Returns the offset from which the two histories differ. It is too high if they no longer keep a common term.
    #[must_use]
    pub fn fork_offset(&self, other: &Lineage) -> MetadataOffset {
        let ours = self.terms.starts();
        let theirs = other.terms.starts();
        let common = theirs.iter().rev().find(|start| ours.contains(start));
        let first_own = |starts: &[TermStart], after: Term| {
            let first = starts.iter().find(|start| after < start.term);
            first.map(|start| start.offset)
        };
        let bounds = match (common, theirs.first()) {
            (Some(common), _) => [first_own(ours, common.term), first_own(theirs, common.term)],
            (None, Some(oldest)) => [first_own(ours, Term(oldest.term.0.saturating_sub(1))), None],
            (None, None) => [first_own(ours, other.last_term), None],
        };
        let shorter = self.next_offset.min(other.next_offset);
        bounds.into_iter().flatten().fold(shorter, MetadataOffset::min)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a lineage from `(term, start offset, ID)` entries and its end.
    fn lineage(terms: &[(u64, i64, i64)], end: i64) -> Lineage {
        let start = |&(term, offset, id): &(u64, i64, i64)| TermStart {
            term: Term(term),
            offset: MetadataOffset(offset),
            id,
        };
        Lineage {
            next_offset: MetadataOffset(end),
            last_term: Term(terms.last().map_or(0, |last| last.0)),
            terms: TermHistory::new(&terms.iter().map(start).collect::<Vec<_>>()),
        }
    }

    fn without_terms(lineage: Lineage) -> Lineage {
        let terms = TermHistory::default();
        Lineage { terms, ..lineage }
    }

    #[test]
    fn a_history_contains_each_of_its_prefixes() {
        let terms = [(1, 0, 11), (2, 10, 22), (5, 30, 55)];
        let whole = lineage(&terms, 40);
        for end in 0..=40 {
            let begun: Vec<_> = terms.into_iter().filter(|term| term.1 < end).collect();
            let prefix = lineage(&begun, end);
            assert!(whole.contains(&prefix), "{end}");
            assert!(without_terms(whole.clone()).contains(&prefix), "{end}");
            assert!(lineage(&terms[2..], 40).contains(&prefix), "{end}");
            assert!(whole.contains(&without_terms(prefix)), "{end}");
        }
    }

    #[test]
    fn a_restored_copy_that_counts_the_same_term_again_differs_however_long_it_grows() {
        let lost = lineage(&[(1, 0, 11), (2, 10, 22)], 25);
        let restored = lineage(&[(1, 0, 11), (2, 10, 99), (3, 500, 33)], 9_000);
        assert!(!restored.contains(&lost));
        assert_eq!(restored.fork_offset(&lost), MetadataOffset(10));
    }

    #[test]
    fn a_copy_taken_in_the_middle_of_a_term_differs_even_for_an_earlier_release() {
        let lost = without_terms(lineage(&[(1, 0, 11)], 25));
        let restored = lineage(&[(1, 0, 11), (2, 14, 22)], 9_000);
        assert!(!restored.contains(&lost));
        assert_eq!(restored.fork_offset(&lost), MetadataOffset(14));
    }

    #[test]
    fn the_fork_is_where_either_history_leaves_the_last_common_term() {
        let lost = lineage(&[(1, 0, 11), (2, 8, 22), (3, 20, 33)], 25);
        let restored = lineage(&[(1, 0, 11), (4, 9, 44)], 90);
        assert_eq!(restored.fork_offset(&lost), MetadataOffset(8));
    }

    #[test]
    fn only_the_newest_terms_are_kept() {
        let terms: Vec<_> = (0..2_000).map(|at| (at as u64, at, at)).collect();
        let kept = lineage(&terms, 2_000).terms;
        assert_eq!(kept.starts().len(), TERMS_MAX);
        assert_eq!(kept.newest(1).starts()[0].term, Term(1_999));
    }
}

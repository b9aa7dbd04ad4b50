//! Where a new leader's log parts from that of an earlier leader.

use ids::{LeaderEpoch, Offset};

/// A log may have any number of leader epochs, and a share group rarely sleeps through more than these.
const ENTRIES_MAX: usize = 1_000;

/// The newest leader epochs of a log with their start offsets, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EpochStarts(Vec<(LeaderEpoch, Offset)>);

impl EpochStarts {
    /// Keeps the newest of these entries, which are in the order of the log.
    #[must_use]
    pub fn new(entries: impl ExactSizeIterator<Item = (LeaderEpoch, Offset)>) -> Self {
        let too_old = entries.len().saturating_sub(ENTRIES_MAX);
        Self(entries.skip(too_old).collect())
    }

    /// Returns the entries.
    #[must_use]
    pub fn entries(&self) -> &[(LeaderEpoch, Offset)] {
        &self.0
    }

    /// Returns an offset from which the log has no record that the leader of `epoch` could have delivered.
    #[must_use]
    pub fn end_of(&self, epoch: LeaderEpoch) -> Option<Offset> {
        let later = self.0.iter().find(|(known, _)| epoch < *known);
        later.map(|(_, start)| *start)
    }
}

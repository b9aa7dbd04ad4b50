//! The leader epoch cache: the start offset of each leader epoch, from which diverging logs find their common prefix.
//!
//! Both epochs and start offsets only increase. This module must not know which broker was the leader.

use ids::{LeaderEpoch, Offset};

/// A leader epoch and its start offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EpochEntry {
    pub epoch: LeaderEpoch,
    pub start: Offset,
}

/// The result of looking up the end offset of an epoch (L-51).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "OffsetAndEpoch")]
pub enum EpochEnd {
    /// The cache is empty, or the requested epoch is newer than its latest one.
    Undefined,
    /// The largest epoch up to the requested one, and the offset after its last record.
    At {
        /// The requested epoch itself if it is older than all cached epochs.
        epoch: LeaderEpoch,
        /// The start offset of the next epoch, or the log end offset.
        end: Offset,
    },
}

/// The epochs of one log, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "LeaderEpochFileCache")]
pub struct LeaderEpochCache {
    entries: Vec<EpochEntry>,
}

impl LeaderEpochCache {
    /// Builds a cache from entries in any order. Conflicting entries are dropped as in [`LeaderEpochCache::assign`].
    pub fn from_entries(entries: impl IntoIterator<Item = EpochEntry>) -> LeaderEpochCache {
        let mut cache = LeaderEpochCache::default();
        for entry in entries {
            let _ = cache.assign(entry.epoch, entry.start);
        }
        cache
    }

    /// Returns all entries, oldest first.
    pub fn entries(&self) -> &[EpochEntry] {
        &self.entries
    }

    /// Returns the newest epoch.
    pub fn latest(&self) -> Option<LeaderEpoch> {
        self.entries.last().map(|entry| entry.epoch)
    }

    /// Returns the epoch in which the record at `offset` was written.
    pub fn epoch_for_offset(&self, offset: Offset) -> Option<LeaderEpoch> {
        let started = self.entries.partition_point(|entry| entry.start <= offset);
        self.entries[..started].last().map(|entry| entry.epoch)
    }

    /// Returns the entry by which elections compare a log that ends at `log_end`: that of its last record. If retention has
    /// deleted every record, it is the remaining entry, which starts at the log end offset.
    pub fn last_written(&self, log_end: Offset) -> Option<EpochEntry> {
        let last = self.entries.iter().rfind(|entry| entry.start < log_end);
        if last.is_none() && log_end > Offset::ZERO {
            return self.entries.first().copied();
        }
        last.copied()
    }

    /// Records that `epoch` starts at `start`. Removes conflicting entries: those of the same or a later epoch, and
    /// those at or after `start` (L-52). Returns whether anything changed.
    pub fn assign(&mut self, epoch: LeaderEpoch, start: Offset) -> EpochChange {
        if self.latest() == Some(epoch) && self.entries.last().is_some_and(|last| last.start <= start) {
            return EpochChange::None;
        }
        self.entries
            .retain(|entry| entry.epoch < epoch && entry.start < start);
        self.entries.push(EpochEntry { epoch, start });
        EpochChange::Changed
    }

    /// Removes the epochs that start at or after `end`.
    pub fn truncate_from_end(&mut self, end: Offset) -> EpochChange {
        let before = self.entries.len();
        self.entries.retain(|entry| entry.start < end);
        if self.entries.len() == before {
            EpochChange::None
        } else {
            EpochChange::Changed
        }
    }

    /// Removes the epochs without records from a recovered log, because the next leader assigns its own (L-20). Unlike in
    /// Kafka, a log that retention has emptied keeps its entry, which elections need: see [`Self::last_written`].
    pub fn remove_unwritten(&mut self, log_end: Offset) -> EpochChange {
        if self
            .last_written(log_end)
            .is_some_and(|last| last.start == log_end)
        {
            return self.truncate_from_end(Offset(log_end.0 + 1));
        }
        self.truncate_from_end(log_end)
    }

    /// Removes the epochs that ended before `start`, and moves the start of the epoch that covers `start` there.
    pub fn truncate_from_start(&mut self, start: Offset) -> EpochChange {
        let covering = self.entries.iter().rposition(|entry| entry.start <= start);
        let Some(covering) = covering else {
            return EpochChange::None;
        };
        if covering == 0 && self.entries[0].start == start {
            return EpochChange::None;
        }
        self.entries.drain(..covering);
        self.entries[0].start = start;
        EpochChange::Changed
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        self.entries.clear();
    }

    /// Returns the end offset of `epoch` in a log that ends at `log_end` (L-51).
    pub fn end_offset_for(&self, epoch: LeaderEpoch, log_end: Offset) -> EpochEnd {
        let Some(latest) = self.latest() else {
            return EpochEnd::Undefined;
        };
        if epoch == latest {
            return EpochEnd::At { epoch, end: log_end };
        }
        if latest < epoch {
            return EpochEnd::Undefined;
        }
        let next = self.entries.partition_point(|entry| entry.epoch <= epoch);
        let end = self.entries[next].start;
        let floor = if next == 0 {
            epoch
        } else {
            self.entries[next - 1].epoch
        };
        EpochEnd::At { epoch: floor, end }
    }
}

/// The effect of an operation on a [`LeaderEpochCache`]. A changed cache must be written to disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum EpochChange {
    None,
    Changed,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cache(entries: &[(i32, i64)]) -> LeaderEpochCache {
        LeaderEpochCache::from_entries(entries.iter().map(|(e, s)| EpochEntry {
            epoch: LeaderEpoch(*e),
            start: Offset(*s),
        }))
    }

    fn entries_of(cache: &LeaderEpochCache) -> Vec<(i32, i64)> {
        cache.entries().iter().map(|e| (e.epoch.0, e.start.0)).collect()
    }

    #[test]
    fn an_epoch_ends_where_the_next_known_epoch_starts() {
        let epochs = cache(&[(0, 0), (2, 10), (5, 20)]);
        let end = |epoch| epochs.end_offset_for(LeaderEpoch(epoch), Offset(33));
        let at = |epoch, end| EpochEnd::At {
            epoch: LeaderEpoch(epoch),
            end: Offset(end),
        };

        assert_eq!(end(0), at(0, 10));
        assert_eq!(end(1), at(0, 10));
        assert_eq!(end(2), at(2, 20));
        assert_eq!(end(3), at(2, 20));
        assert_eq!(end(5), at(5, 33));
        assert_eq!(end(6), EpochEnd::Undefined);
        assert_eq!(end(-2), at(-2, 0));
        assert_eq!(
            LeaderEpochCache::default().end_offset_for(LeaderEpoch(0), Offset(0)),
            EpochEnd::Undefined
        );
    }

    #[test]
    fn assign_removes_conflicting_entries() {
        let mut epochs = cache(&[(0, 0), (2, 10), (5, 20)]);
        assert_eq!(epochs.assign(LeaderEpoch(5), Offset(25)), EpochChange::None);
        assert_eq!(epochs.assign(LeaderEpoch(6), Offset(10)), EpochChange::Changed);
        assert_eq!(entries_of(&epochs), [(0, 0), (6, 10)]);
        assert_eq!(epochs.assign(LeaderEpoch(3), Offset(30)), EpochChange::Changed);
        assert_eq!(entries_of(&epochs), [(0, 0), (3, 30)]);
    }

    #[test]
    fn recovery_keeps_the_epoch_of_an_emptied_log() {
        let recovered = |entries: &[(i32, i64)], log_end| {
            let mut epochs = cache(entries);
            let _ = epochs.remove_unwritten(Offset(log_end));
            entries_of(&epochs)
        };
        assert_eq!(recovered(&[(1, 17)], 17), [(1, 17)]);
        assert_eq!(recovered(&[(1, 17), (2, 20)], 17), [(1, 17)]);
        assert_eq!(recovered(&[(0, 3), (1, 17)], 17), [(0, 3)]);
        assert_eq!(recovered(&[(1, 17)], 16), []);
        assert_eq!(recovered(&[(1, 0)], 0), []);
    }

    #[test]
    fn truncating_from_the_end_removes_later_epochs() {
        let mut epochs = cache(&[(0, 0), (2, 10), (5, 20)]);
        assert_eq!(epochs.truncate_from_end(Offset(21)), EpochChange::None);
        assert_eq!(epochs.truncate_from_end(Offset(10)), EpochChange::Changed);
        assert_eq!(entries_of(&epochs), [(0, 0)]);
    }

    #[test]
    fn a_log_keeps_its_last_epoch_when_retention_empties_it() {
        let last =
            |epochs: &LeaderEpochCache, end| epochs.last_written(Offset(end)).map(|entry| entry.epoch.0);
        let mut epochs = cache(&[(0, 0), (2, 10)]);
        assert_eq!(
            [0, 10, 14].map(|end| last(&epochs, end)),
            [None, Some(0), Some(2)]
        );
        let _ = epochs.truncate_from_start(Offset(14));
        assert_eq!(last(&epochs, 14), Some(2));
    }

    #[test]
    fn truncating_from_the_start_moves_the_covering_epoch() {
        let mut epochs = cache(&[(0, 0), (2, 10), (5, 20)]);
        assert_eq!(epochs.truncate_from_start(Offset(0)), EpochChange::None);
        assert_eq!(epochs.truncate_from_start(Offset(15)), EpochChange::Changed);
        assert_eq!(entries_of(&epochs), [(2, 15), (5, 20)]);
        assert_eq!(epochs.epoch_for_offset(Offset(14)), None);
        assert_eq!(epochs.epoch_for_offset(Offset(19)), Some(LeaderEpoch(2)));
    }
}

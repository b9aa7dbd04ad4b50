//! Compacts a log of the source by key, as Kafka's cleaner does. Each of its batches has one record.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::Offset;
use wire::batch::Batch;

use super::contents::{Entry, Outcome, entries};

/// The delete horizons of one partition.
pub(super) struct Cleaner {
    retention: Duration,
    horizons: BTreeMap<i64, Duration>,
}

impl Cleaner {
    /// `retention` is the topic's `delete.retention.ms`.
    pub fn new(retention: Duration) -> Self {
        Self {
            retention,
            horizons: BTreeMap::new(),
        }
    }

    /// Returns the offsets that one pass removes. It keeps the last batch, and everything from `last_stable` on.
    pub fn clean(&mut self, batches: &[Batch], last_stable: Offset, now: Duration) -> BTreeSet<i64> {
        let mut entries = entries(batches);
        entries.pop();
        entries.retain(|(offset, _)| *offset < last_stable.0);
        let mut latest = BTreeMap::new();
        let mut needed_markers = BTreeSet::new();
        for (offset, entry) in &entries {
            if let Entry::Record {
                key, outcome, marker, ..
            } = entry
            {
                needed_markers.extend(*marker);
                if *outcome == Outcome::Committed {
                    latest.insert(key, *offset);
                }
            }
        }
        let mut removed = BTreeSet::new();
        for (offset, entry) in &entries {
            let is_removed = match entry {
                Entry::Marker => !needed_markers.contains(offset) && self.has_expired(*offset, now),
                Entry::Record { key, .. } if latest.get(key) != Some(offset) => true,
                Entry::Record { value, .. } => value.is_none() && self.has_expired(*offset, now),
            };
            if is_removed {
                removed.insert(*offset);
            }
        }
        removed
    }

    /// The first pass that could remove a tombstone or a marker only sets its horizon.
    fn has_expired(&mut self, offset: i64, now: Duration) -> bool {
        *self.horizons.entry(offset).or_insert(now + self.retention) <= now
    }
}

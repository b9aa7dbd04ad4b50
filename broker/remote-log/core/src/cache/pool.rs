//! A set of cached parts with a limit in bytes. Downloads in flight and blocks that responses still use count too.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ids::Moment;

use super::download::{Part, PartKey};
use crate::format::FormatError;

/// A download stays at least this long for the reader that asked for it. An error is reported for as long.
const KEEP_TIME: Duration = Duration::from_secs(2);

/// The memory that an entry needs besides its part.
const ENTRY_BYTES: u64 = 512;

/// How far readers have come with a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Usage {
    Unread,
    InUse,
    /// A reader has reached its end, so it is evicted first.
    Consumed,
}

#[derive(Debug)]
pub(super) struct Entry {
    /// The position after the bytes that it covers.
    pub end: u64,
    /// `None` during the download.
    pub result: Option<Result<Part, FormatError>>,
    charged_bytes: u64,
    usage: Usage,
    touched_at: Moment,
}

#[derive(Debug)]
pub(super) struct Pool {
    capacity_bytes: u64,
    pub used_bytes: u64,
    entries: BTreeMap<PartKey, Entry>,
    eviction_order: BTreeSet<(bool, Moment, PartKey)>,
}

impl Entry {
    fn is_recent(&self, now: Moment) -> bool {
        now.since(self.touched_at) < KEEP_TIME
    }

    fn is_evictable(&self, now: Moment) -> bool {
        match &self.result {
            None => false,
            Some(Ok(Part::Batches(block))) if Arc::strong_count(&block.bytes) > 1 => false,
            Some(_) => self.usage != Usage::Unread || !self.is_recent(now),
        }
    }

    fn rank(&self, key: PartKey) -> (bool, Moment, PartKey) {
        (self.usage != Usage::Consumed, self.touched_at, key)
    }
}

impl Pool {
    pub(super) fn new(capacity_bytes: u64) -> Self {
        Self {
            capacity_bytes,
            used_bytes: 0,
            entries: BTreeMap::new(),
            eviction_order: BTreeSet::new(),
        }
    }

    pub(super) fn part_count(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn partition_count(&self) -> usize {
        let partitions: BTreeSet<_> = self.entries.keys().map(|key| key.partition).collect();
        partitions.len()
    }

    /// Returns the entry that covers a position. An old error is forgotten, so that a repaired object is read again.
    pub(super) fn find(&mut self, wanted: PartKey, now: Moment) -> Option<(PartKey, &Entry)> {
        let mut of_object = self.entries.range(
            PartKey {
                position: 0,
                ..wanted
            }..=wanted,
        );
        let (&key, entry) = of_object.rfind(|(key, entry)| wanted.position < entry.end || **key == wanted)?;
        if matches!(entry.result, Some(Err(_))) && !entry.is_recent(now) {
            self.remove(key);
            return None;
        }
        Some((key, self.entries.get(&key)?))
    }

    /// Makes room for a download, and returns false if there is none yet. `kept` has the parts that the same lookup
    /// needs. If they exceed the whole capacity together, they are admitted alone, or the lookup would never end.
    pub(super) fn reserve(
        &mut self,
        key: PartKey,
        size_bytes: u64,
        kept: &BTreeSet<PartKey>,
        now: Moment,
    ) -> bool {
        let charged_bytes = size_bytes + ENTRY_BYTES;
        while self.capacity_bytes < self.used_bytes + charged_bytes {
            let keys = self.eviction_order.iter().map(|(_, _, key)| *key);
            let mut others = keys.filter(|key| !kept.contains(key)).peekable();
            if others.peek().is_none() {
                break;
            }
            let Some(victim) = others.find(|key| self.entries[key].is_evictable(now)) else {
                return false;
            };
            self.remove(victim);
        }
        self.insert(
            key,
            Entry {
                end: key.position + size_bytes,
                result: None,
                charged_bytes,
                usage: Usage::Unread,
                touched_at: now,
            },
        );
        true
    }

    /// Ends a download. Without a result, the next reader starts it again.
    pub(super) fn complete(&mut self, key: PartKey, result: Option<Result<Part, FormatError>>, now: Moment) {
        let Some(mut entry) = self.remove(key) else { return };
        match &result {
            None => return,
            Some(Ok(Part::Batches(block))) => entry.end = key.position + block.bytes.len() as u64,
            Some(Ok(_)) => {}
            // The later chunks of the download may be intact.
            Some(Err(_)) => {
                entry.end = key.position;
                entry.charged_bytes = ENTRY_BYTES;
            }
        }
        self.insert(
            key,
            Entry {
                result,
                touched_at: now,
                ..entry
            },
        );
    }

    pub(super) fn touch(&mut self, key: PartKey, usage: Usage, now: Moment) {
        if let Some(entry) = self.remove(key) {
            self.insert(
                key,
                Entry {
                    usage,
                    touched_at: now,
                    ..entry
                },
            );
        }
    }

    /// Returns the bytes that no current reader needs.
    pub(super) fn spare_bytes(&self, now: Moment) -> u64 {
        let is_needed = |entry: &&Entry| {
            !entry.is_evictable(now) || (entry.usage == Usage::InUse && entry.is_recent(now))
        };
        self.capacity_bytes.saturating_sub(
            self.entries
                .values()
                .filter(is_needed)
                .map(|entry| entry.charged_bytes)
                .sum(),
        )
    }

    fn insert(&mut self, key: PartKey, entry: Entry) {
        self.remove(key);
        self.used_bytes += entry.charged_bytes;
        self.eviction_order.insert(entry.rank(key));
        self.entries.insert(key, entry);
    }

    pub(super) fn remove(&mut self, key: PartKey) -> Option<Entry> {
        let entry = self.entries.remove(&key)?;
        self.used_bytes -= entry.charged_bytes;
        self.eviction_order.remove(&entry.rank(key));
        Some(entry)
    }
}

//! Offsets that were committed in a transaction, until its marker (G-49, G-51).
//!
//! Of two offsets for one partition the one counts whose record stands later in the log, wherever their markers stand: that is
//! the one that compaction keeps (BC-116). Must not: know what is committed.

use std::collections::{BTreeMap, BTreeSet};

use ids::ProducerId;

use super::names::{GroupId, Key, TopicName};
use super::record::OffsetValue;
use crate::transaction::Decision;

/// What the open transactions of a shard have staged.
#[derive(Clone, Debug, Default)]
pub(super) struct Staged {
    /// In the order of the log; without its value where a later record counts already.
    by_key: BTreeMap<Key, Vec<(ProducerId, Option<OffsetValue>)>>,
    by_producer: BTreeMap<ProducerId, BTreeSet<Key>>,
}

impl Staged {
    pub fn stage(&mut self, producer: ProducerId, key: Key, value: OffsetValue) {
        self.by_producer.entry(producer).or_default().insert(key.clone());
        let staged = self.by_key.entry(key).or_default();
        staged.retain(|(other, _)| *other != producer);
        staged.push((producer, Some(value)));
    }

    /// An offset was committed behind all that is staged for it.
    pub fn outdate(&mut self, key: &Key) {
        self.by_key
            .get_mut(key)
            .into_iter()
            .flatten()
            .for_each(|(_, value)| *value = None);
    }

    /// An offset was deleted: no marker brings it back (BC-115).
    pub fn forget(&mut self, key: &Key) {
        self.by_key.remove(key);
    }

    /// A marker has come. Gives what counts from now on.
    pub fn end(&mut self, producer: ProducerId, decision: Decision) -> Vec<(Key, OffsetValue)> {
        let mut counts = Vec::new();
        for key in self.by_producer.remove(&producer).unwrap_or_default() {
            let Some(staged) = self.by_key.get_mut(&key) else {
                continue;
            };
            let Some(place) = staged.iter().position(|(other, _)| *other == producer) else {
                continue;
            };
            let value = staged.remove(place).1.filter(|_| decision == Decision::Commit);
            if value.is_some() {
                staged[..place]
                    .iter_mut()
                    .for_each(|(_, earlier)| *earlier = None);
            }
            if staged.is_empty() {
                self.by_key.remove(&key);
            }
            counts.extend(value.map(|value| (key, value)));
        }
        counts
    }

    pub fn has(&self, key: &Key) -> bool {
        self.by_key.contains_key(key)
    }

    /// What is staged for a group.
    pub fn of<'a>(&'a self, group: &'a GroupId) -> impl Iterator<Item = &'a Key> {
        let from = self
            .by_key
            .range((group.clone(), TopicName::default(), i32::MIN)..);
        from.map(|(key, _)| key).take_while(move |key| key.0 == *group)
    }

    /// Each key with the newest that may yet count for it.
    pub fn newest(&self) -> impl Iterator<Item = (&Key, Option<&OffsetValue>)> {
        self.by_key
            .iter()
            .map(|(key, staged)| (key, staged.last().and_then(|(_, value)| value.as_ref())))
    }
}

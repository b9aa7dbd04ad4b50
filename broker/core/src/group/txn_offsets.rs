//! Offsets that were committed in a transaction, until its marker (G-49, G-51).
//!
//! Of two offsets for one partition the one counts whose record stands later in the log, wherever their markers stand: that is
//! the one that compaction keeps (BC-116). Must not: know what is committed.

use std::collections::{BTreeMap, BTreeSet};

use ids::ProducerId;

use super::record::OffsetValue;
use super::types::{GroupId, OffsetKey, TopicName};
use crate::transaction::TxnResult;

/// What the open transactions of a shard have staged.
#[derive(Clone, Debug, Default)]
pub(super) struct PendingTxnOffsets {
    /// In the order of the log; without its value where a later record counts already.
    by_key: BTreeMap<OffsetKey, Vec<(ProducerId, Option<OffsetValue>)>>,
    by_producer: BTreeMap<ProducerId, BTreeSet<OffsetKey>>,
}

impl PendingTxnOffsets {
    pub fn insert(&mut self, producer: ProducerId, key: OffsetKey, value: OffsetValue) {
        self.by_producer.entry(producer).or_default().insert(key.clone());
        let pending_offsets = self.by_key.entry(key).or_default();
        pending_offsets.retain(|(other, _)| *other != producer);
        pending_offsets.push((producer, Some(value)));
    }

    /// An offset was committed behind all that is staged for it.
    pub fn supersede(&mut self, key: &OffsetKey) {
        self.by_key
            .get_mut(key)
            .into_iter()
            .flatten()
            .for_each(|(_, value)| *value = None);
    }

    /// An offset was deleted: no marker brings it back (BC-115).
    pub fn remove(&mut self, key: &OffsetKey) {
        self.by_key.remove(key);
    }

    /// A marker has come. Gives what counts from now on.
    pub fn complete(&mut self, producer: ProducerId, txn_result: TxnResult) -> Vec<(OffsetKey, OffsetValue)> {
        let mut committed = Vec::new();
        for key in self.by_producer.remove(&producer).unwrap_or_default() {
            let Some(pending_offsets) = self.by_key.get_mut(&key) else {
                continue;
            };
            let Some(index) = pending_offsets.iter().position(|(other, _)| *other == producer) else {
                continue;
            };
            let value = pending_offsets
                .remove(index)
                .1
                .filter(|_| txn_result == TxnResult::Commit);
            if value.is_some() {
                pending_offsets[..index]
                    .iter_mut()
                    .for_each(|(_, earlier)| *earlier = None);
            }
            if pending_offsets.is_empty() {
                self.by_key.remove(&key);
            }
            committed.extend(value.map(|value| (key, value)));
        }
        committed
    }

    pub fn contains(&self, key: &OffsetKey) -> bool {
        self.by_key.contains_key(key)
    }

    /// What is staged for a group.
    pub fn keys_for_group<'a>(&'a self, group: &'a GroupId) -> impl Iterator<Item = &'a OffsetKey> {
        let from = self
            .by_key
            .range((group.clone(), TopicName::default(), i32::MIN)..);
        from.map(|(key, _)| key).take_while(move |key| key.0 == *group)
    }

    /// Each key with the newest that may yet count for it.
    pub fn latest(&self) -> impl Iterator<Item = (&OffsetKey, Option<&OffsetValue>)> {
        self.by_key
            .iter()
            .map(|(key, pending_offsets)| (key, pending_offsets.last().and_then(|(_, value)| value.as_ref())))
    }
}

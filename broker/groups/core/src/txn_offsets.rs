//! Transactional offsets that wait for their marker (G-49, G-51).
//!
//! Of two offsets for one partition, the one whose record is later in the log wins, regardless of marker order, because
//! compaction keeps that record (BC-116). This module must not know the committed offsets.

use std::collections::{BTreeMap, BTreeSet};

use ids::ProducerId;
use transactions_core::TxnResult;

use super::record::OffsetValue;
use super::types::{GroupId, OffsetKey, TopicName};

/// The offsets of a shard's open transactions.
#[derive(Clone, Debug, Default)]
pub(super) struct PendingTxnOffsets {
    /// In log order. The value is `None` if a later record has superseded it.
    by_key: BTreeMap<OffsetKey, Vec<(ProducerId, Option<OffsetValue>)>>,
    by_producer: BTreeMap<ProducerId, BTreeSet<OffsetKey>>,
}

impl PendingTxnOffsets {
    /// Adds a pending offset, replacing the producer's earlier one for this key.
    pub fn insert(&mut self, producer: ProducerId, key: OffsetKey, value: OffsetValue) {
        self.by_producer.entry(producer).or_default().insert(key.clone());
        let pending_offsets = self.by_key.entry(key).or_default();
        pending_offsets.retain(|(other, _)| *other != producer);
        pending_offsets.push((producer, Some(value)));
    }

    /// Supersedes all pending offsets of a key after a later non-transactional commit.
    pub fn supersede(&mut self, key: &OffsetKey) {
        self.by_key
            .get_mut(key)
            .into_iter()
            .flatten()
            .for_each(|(_, value)| *value = None);
    }

    /// Removes the pending offsets of a deleted key, so that no marker restores it (BC-115).
    pub fn remove(&mut self, key: &OffsetKey) {
        self.by_key.remove(key);
    }

    /// Applies a transaction marker. Returns the offsets that take effect.
    pub fn complete(&mut self, producer: ProducerId, txn_result: TxnResult) -> Vec<(OffsetKey, OffsetValue)> {
        let mut committed = Vec::new();
        for key in self.by_producer.remove(&producer).unwrap_or_default() {
            let Some(pending_offsets) = self.by_key.get_mut(&key) else {
                continue;
            };
            let Some(index) = pending_offsets.iter().position(|(other, _)| *other == producer) else {
                continue;
            };
            let (_, pending) = pending_offsets.remove(index);
            let value = if txn_result == TxnResult::Commit {
                pending
            } else {
                None
            };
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

    /// Returns true if an open transaction has an offset for this key.
    pub fn contains(&self, key: &OffsetKey) -> bool {
        self.by_key.contains_key(key)
    }

    /// Returns the keys of a group's pending offsets.
    pub fn keys_for_group<'a>(&'a self, group: &'a GroupId) -> impl Iterator<Item = &'a OffsetKey> {
        let from = self
            .by_key
            .range((group.clone(), TopicName::default(), i32::MIN)..);
        from.map(|(key, _)| key).take_while(move |key| key.0 == *group)
    }

    /// Returns each key with its newest pending value.
    pub fn latest(&self) -> impl Iterator<Item = (&OffsetKey, Option<&OffsetValue>)> {
        self.by_key
            .iter()
            .map(|(key, pending_offsets)| (key, pending_offsets.last().and_then(|(_, value)| value.as_ref())))
    }
}

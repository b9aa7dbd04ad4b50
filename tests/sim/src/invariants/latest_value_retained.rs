//! Compaction preserves the current state: the latest value of each key remains, a deleted key does not return, and
//! every retained record keeps its offset and contents.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, Offset, PartitionId};

use super::Invariant;
use crate::observation::{Incarnation, KeyedBatch, KeyedRecord, Observation};

/// Tracks the records committed to each compacted partition.
#[derive(Default)]
pub struct LatestValueRetained(BTreeMap<PartitionId, CompactedState>);

#[derive(Default)]
struct CompactedState {
    records: BTreeMap<Offset, KeyedRecord>,
    newest: BTreeMap<Vec<u8>, Offset>,
    /// The last transactional batch with each key. If it commits, it supersedes the earlier records.
    newest_transactional: BTreeMap<Vec<u8>, Offset>,
    /// The last offset of each producer's last batch.
    last_batches: BTreeMap<i64, Offset>,
    /// Tombstones that any replica has given a delete horizon.
    with_horizon: BTreeSet<Offset>,
    /// The tombstones that each replica has held. A replica that was down long enough may never get one.
    tombstones_seen: BTreeMap<BrokerId, BTreeSet<Offset>>,
}

impl Invariant for LatestValueRetained {
    fn name(&self) -> &'static str {
        "the newest value of each key is kept"
    }

    fn source(&self) -> &'static str {
        "L-37 to L-42"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let (by, partition, result) = match observation {
            Observation::CommittedKeyed {
                by,
                partition,
                batches,
            } => {
                let table = self.0.entry(*partition).or_default();
                (by, partition, table.record_committed(by.broker, batches))
            }
            Observation::CompactedLog {
                by,
                partition,
                committed,
                batches,
            } => {
                let table = self.0.entry(*partition).or_default();
                table.record_horizons(batches);
                let result =
                    committed.map_or(Ok(()), |below| table.check_retained(by.broker, below, batches));
                (by, partition, result)
            }
            Observation::Opened {
                by,
                partition,
                log_end: end,
                ..
            }
            | Observation::Truncated {
                by,
                partition,
                to: end,
            } => {
                let seen = self
                    .0
                    .get_mut(partition)
                    .and_then(|table| table.tombstones_seen.get_mut(&by.broker));
                seen.into_iter().for_each(|seen| seen.retain(|at| at < end));
                return Ok(());
            }
            _ => return Ok(()),
        };
        result.map_err(|details| format!("{by:?} {partition}: {details}"))
    }
}

impl CompactedState {
    fn record_committed(&mut self, broker: BrokerId, batches: &[KeyedBatch]) -> Result<(), String> {
        for batch in batches {
            if let Some(producer) = batch.producer {
                let last = self.last_batches.entry(producer).or_insert(batch.last);
                *last = batch.last.max(*last);
            }
            for key in &batch.txn_keys {
                let newest = self.newest_transactional.entry(key.clone()).or_default();
                *newest = batch.last.max(*newest);
            }
            for record in &batch.records {
                let first = self
                    .records
                    .entry(record.offset)
                    .or_insert_with(|| record.clone());
                if first != record {
                    return Err(format!("{record:?} where others have {first:?}"));
                }
                let newest = self.newest.entry(record.key.clone()).or_insert(record.offset);
                *newest = record.offset.max(*newest);
                if record.value.is_none() {
                    self.tombstones_seen
                        .entry(broker)
                        .or_default()
                        .insert(record.offset);
                }
            }
        }
        Ok(())
    }

    fn record_horizons(&mut self, batches: &[KeyedBatch]) {
        let records = batches
            .iter()
            .filter(|batch| batch.has_delete_horizon)
            .flat_map(|batch| &batch.records);
        self.with_horizon.extend(records.map(|record| record.offset));
    }

    fn check_retained(&self, broker: BrokerId, below: Offset, batches: &[KeyedBatch]) -> Result<(), String> {
        let batches = || batches.iter().filter(|batch| batch.last < below);
        let mut existing: BTreeMap<&[u8], Offset> = BTreeMap::new();
        let mut before = None;
        for record in batches().flat_map(|batch| &batch.records) {
            if self.records.get(&record.offset) != Some(record) || Some(record.offset) <= before {
                return Err(format!("{record:?} was not written there, behind {before:?}"));
            }
            before = Some(record.offset);
            existing.insert(&record.key, record.offset);
        }
        // A replica that copied an already compacted log may not have the superseding record yet.
        for (key, newest) in self.newest.iter().filter(|(_, newest)| **newest < below) {
            if self.newest_transactional.get(key) < Some(newest) {
                self.check_latest(broker, &self.records[newest], existing.get(&key[..]).copied())?;
            }
        }
        if broker == Incarnation::STORE.broker {
            // A remote log has no empty batches. Its producers are in the snapshot at its end.
            return Ok(());
        }
        let mut last_batches = self.last_batches.iter().filter(|(_, last)| **last < below);
        match last_batches.find(|(_, last)| batches().all(|batch| batch.last != **last)) {
            Some((producer, last)) => Err(format!(
                "the last batch of producer {producer}, up to {last}, is gone"
            )),
            None => Ok(()),
        }
    }

    /// `existing` is the offset of the key's last record in the replica's log.
    fn check_latest(
        &self,
        broker: BrokerId,
        newest: &KeyedRecord,
        existing: Option<Offset>,
    ) -> Result<(), String> {
        let has_held = || {
            self.tombstones_seen
                .get(&broker)
                .is_some_and(|seen| seen.contains(&newest.offset))
        };
        match existing {
            Some(existing) if existing == newest.offset => Ok(()),
            _ if newest.value.is_some() => Err(format!("{newest:?} is gone")),
            _ if !self.with_horizon.contains(&newest.offset) => {
                Err(format!("{newest:?} is gone, and never had a delete horizon"))
            }
            Some(existing) if has_held() => Err(format!(
                "{newest:?} is gone, and the record at {existing} is the latest again"
            )),
            Some(_) | None => Ok(()),
        }
    }
}

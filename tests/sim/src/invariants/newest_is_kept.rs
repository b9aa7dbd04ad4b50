//! Compaction takes nothing from a log that says how things stand: of each key the newest value is there, a deleted key does
//! not come back, and whatever else is there stands where it was written, as it was written.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, Offset, PartitionId};

use super::Invariant;
use crate::fact::{Fact, KeyedBatch, KeyedRecord};

/// What was committed to each compacted partition.
#[derive(Default)]
pub struct NewestIsKept(BTreeMap<PartitionId, Table>);

#[derive(Default)]
struct Table {
    records: BTreeMap<Offset, KeyedRecord>,
    newest: BTreeMap<Vec<u8>, Offset>,
    /// Where the last batch of each producer ends.
    last_batches: BTreeMap<i64, Offset>,
    /// Tombstones that somebody has given a delete horizon.
    with_horizon: BTreeSet<Offset>,
    /// The tombstones that each replica has had. One that was away for long enough may never get one.
    had: BTreeMap<BrokerId, BTreeSet<Offset>>,
}

impl Invariant for NewestIsKept {
    fn name(&self) -> &'static str {
        "the newest value of each key is kept"
    }

    fn source(&self) -> &'static str {
        "L-37 to L-42"
    }

    fn observe(&mut self, fact: &Fact) -> Result<(), String> {
        let (by, partition, judged) = match fact {
            Fact::Keyed {
                by,
                partition,
                batches,
            } => {
                let table = self.0.entry(*partition).or_default();
                (by, partition, table.committed(by.broker, batches))
            }
            Fact::Kept {
                by,
                partition,
                committed,
                batches,
            } => {
                let table = self.0.entry(*partition).or_default();
                table.note_horizons(batches);
                let judged = committed.map_or(Ok(()), |below| table.kept(by.broker, below, batches));
                (by, partition, judged)
            }
            Fact::Opened {
                by,
                partition,
                log_end: end,
                ..
            }
            | Fact::Truncated {
                by,
                partition,
                to: end,
            } => {
                let had = self
                    .0
                    .get_mut(partition)
                    .and_then(|table| table.had.get_mut(&by.broker));
                had.into_iter().for_each(|had| had.retain(|at| at < end));
                return Ok(());
            }
            _ => return Ok(()),
        };
        judged.map_err(|how| format!("{by:?} {partition}: {how}"))
    }
}

impl Table {
    fn committed(&mut self, broker: BrokerId, batches: &[KeyedBatch]) -> Result<(), String> {
        for batch in batches {
            if let Some(producer) = batch.producer {
                let last = self.last_batches.entry(producer).or_insert(batch.last);
                *last = batch.last.max(*last);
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
                    self.had.entry(broker).or_default().insert(record.offset);
                }
            }
        }
        Ok(())
    }

    fn note_horizons(&mut self, batches: &[KeyedBatch]) {
        let records = batches
            .iter()
            .filter(|batch| batch.has_horizon)
            .flat_map(|batch| &batch.records);
        self.with_horizon.extend(records.map(|record| record.offset));
    }

    fn kept(&self, broker: BrokerId, below: Offset, batches: &[KeyedBatch]) -> Result<(), String> {
        let batches = || batches.iter().filter(|batch| batch.last < below);
        let mut held: BTreeMap<&[u8], Offset> = BTreeMap::new();
        let mut before = None;
        for record in batches().flat_map(|batch| &batch.records) {
            if self.records.get(&record.offset) != Some(record) || Some(record.offset) <= before {
                return Err(format!("{record:?} was not written there, behind {before:?}"));
            }
            before = Some(record.offset);
            held.insert(&record.key, record.offset);
        }
        // What supersedes a record may not have reached this replica, when what it copied was compacted already.
        for (key, newest) in self.newest.iter().filter(|(_, newest)| **newest < below) {
            self.is_kept(broker, &self.records[newest], held.get(&key[..]).copied())?;
        }
        let mut last_batches = self.last_batches.iter().filter(|(_, last)| **last < below);
        match last_batches.find(|(_, last)| batches().all(|batch| batch.last != **last)) {
            Some((producer, last)) => Err(format!(
                "the last batch of producer {producer}, up to {last}, is gone"
            )),
            None => Ok(()),
        }
    }

    /// `held` is where the last record of its key stands in the log.
    fn is_kept(&self, broker: BrokerId, newest: &KeyedRecord, held: Option<Offset>) -> Result<(), String> {
        let has_had = || {
            self.had
                .get(&broker)
                .is_some_and(|had| had.contains(&newest.offset))
        };
        match held {
            Some(held) if held == newest.offset => Ok(()),
            _ if newest.value.is_some() => Err(format!("{newest:?} is gone")),
            _ if !self.with_horizon.contains(&newest.offset) => {
                Err(format!("{newest:?} is gone, and never had a delete horizon"))
            }
            Some(held) if has_had() => Err(format!(
                "{newest:?} is gone, and the record at {held} counts again"
            )),
            Some(_) | None => Ok(()),
        }
    }
}

//! If a transaction committed, or any reader saw part of it, every reader eventually sees all of it exactly once: its
//! record in each partition, and its offset unless a later transaction replaced that. Only retention and offset
//! expiry excuse a missing part.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ids::Offset;
use transactions_core::TxnResult;

use super::Invariant;
use crate::observation::{Observation, TransactionName, TransactionPart};

/// Tracks the parts of each transaction, which transactions committed, and what each reader has seen.
#[derive(Default)]
pub struct AtomicAcrossPartitions {
    parts: BTreeMap<TransactionName, Vec<TransactionPart>>,
    committed: BTreeSet<TransactionName>,
    /// Reader, transaction, partition.
    records: BTreeSet<(u32, TransactionName, i32)>,
    /// The last offset read, by reader and writer.
    offsets: BTreeMap<(u32, u32), Option<TransactionName>>,
    /// The offset of each record, by transaction and partition.
    written: BTreeMap<(TransactionName, i32), Offset>,
    /// The offsets that retention deleted before a reader reached them, by reader and partition.
    skipped: BTreeMap<(u32, i32), Vec<Range<Offset>>>,
    /// The expired offsets that a rebuilt manifest lacks, by partition. Readers pass them without an error.
    gaps: BTreeMap<i32, Vec<Range<Offset>>>,
    /// The last transaction that wrote an offset, by group.
    last_appended: BTreeMap<String, TransactionName>,
    /// The last transaction whose offset may have expired, by writer.
    expired: BTreeMap<u32, TransactionName>,
}

impl AtomicAcrossPartitions {
    fn was_skipped(&self, reader: u32, name: TransactionName, partition: i32) -> bool {
        let lists = [self.skipped.get(&(reader, partition)), self.gaps.get(&partition)];
        let mut skipped = lists.into_iter().flatten().flatten();
        self.written
            .get(&(name, partition))
            .is_some_and(|offset| skipped.any(|range| range.contains(offset)))
    }

    fn check_complete(&self, reader: u32) -> Result<(), String> {
        for name in &self.committed {
            let offset = self.offsets.get(&(reader, name.client)).copied().flatten();
            let is_missing = |part: &&TransactionPart| match part {
                TransactionPart::Record(partition) => {
                    !self.records.contains(&(reader, *name, *partition))
                        && !self.was_skipped(reader, *name, *partition)
                }
                TransactionPart::Offset => offset.or(self.expired.get(&name.client).copied()) < Some(*name),
            };
            if let Some(part) = self.parts.get(name).into_iter().flatten().find(is_missing) {
                return Err(format!(
                    "transaction {name} is committed, and client {reader} is at the end without its {part:?}"
                ));
            }
        }
        Ok(())
    }
}

impl Invariant for AtomicAcrossPartitions {
    fn name(&self) -> &'static str {
        "atomic across partitions"
    }

    fn source(&self) -> &'static str {
        "T-25, T-29, T-34"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match *observation {
            Observation::CommitRequested { name, ref parts } => {
                self.parts.insert(name, parts.clone());
            }
            Observation::TransactionEnded {
                name,
                decision: TxnResult::Commit,
            } => self.committed.extend([name]),
            Observation::RecordRead {
                reader,
                name,
                partition,
            } => {
                self.committed.insert(name);
                if !self.records.insert((reader, name, partition)) {
                    return Err(format!(
                        "client {reader} has read transaction {name} twice in partition {partition}"
                    ));
                }
            }
            Observation::OffsetRead { reader, writer, name } => {
                self.committed.extend(name);
                self.offsets.insert((reader, writer), name);
            }
            Observation::RecordWritten {
                name,
                partition,
                offset,
            } => self.written.extend([((name, partition), offset)]),
            Observation::RecordsSkipped {
                reader,
                partition,
                ref offsets,
            } => self
                .skipped
                .entry((reader, partition))
                .or_default()
                .push(offsets.clone()),
            Observation::GapAccepted {
                partition,
                ref offsets,
            } => self.gaps.entry(partition).or_default().push(offsets.clone()),
            Observation::OffsetAppended {
                ref key, ref commit, ..
            } => {
                let name = TransactionName::parse(commit).max(self.last_appended.get(&key.group).copied());
                self.last_appended
                    .extend(name.map(|name| (key.group.clone(), name)));
            }
            Observation::OffsetExpired { ref key, .. } => self.expired.extend(
                self.last_appended
                    .get(&key.group)
                    .map(|name| (name.client, *name)),
            ),
            Observation::ReadToEnd { reader } => return self.check_complete(reader),
            _ => {}
        }
        Ok(())
    }
}

//! Of a transaction that was committed, or of which anybody has seen anything, every reader sees everything in the end, and once:
//! its record in each partition, and its offset unless a later transaction has another.

use std::collections::{BTreeMap, BTreeSet};

use broker_core::transaction::TxnResult;

use super::Invariant;
use crate::fact::{Fact, TransactionName, TransactionPart};

/// What each transaction consists of, which of them count, and what each reader has seen.
#[derive(Default)]
pub struct AtomicAcrossPartitions {
    parts: BTreeMap<TransactionName, Vec<TransactionPart>>,
    counts: BTreeSet<TransactionName>,
    /// Reader, transaction, partition.
    records: BTreeSet<(u32, TransactionName, i32)>,
    /// By reader and writer, what was told last.
    offsets: BTreeMap<(u32, u32), Option<TransactionName>>,
}

impl AtomicAcrossPartitions {
    fn has_all(&self, reader: u32) -> Result<(), String> {
        for name in &self.counts {
            let offset = self.offsets.get(&(reader, name.client)).copied().flatten();
            let is_missing = |part: &&TransactionPart| match part {
                TransactionPart::Record(partition) => !self.records.contains(&(reader, *name, *partition)),
                TransactionPart::Offset => offset < Some(*name),
            };
            if let Some(part) = self.parts.get(name).into_iter().flatten().find(is_missing) {
                return Err(format!(
                    "transaction {name} counts, and client {reader} is at the end without its {part:?}"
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

    fn observe(&mut self, fact: &Fact) -> Result<(), String> {
        match *fact {
            Fact::CommitAsked { name, ref parts } => drop(self.parts.insert(name, parts.clone())),
            Fact::TransactionEnded {
                name,
                decision: TxnResult::Commit,
            } => self.counts.extend([name]),
            Fact::RecordRead {
                reader,
                name,
                partition,
            } => {
                self.counts.insert(name);
                if !self.records.insert((reader, name, partition)) {
                    return Err(format!(
                        "client {reader} has read transaction {name} twice in partition {partition}"
                    ));
                }
            }
            Fact::OffsetRead { reader, writer, name } => {
                self.counts.extend(name);
                self.offsets.insert((reader, writer), name);
            }
            Fact::ReadToTheEnd { reader } => return self.has_all(reader),
            _ => {}
        }
        Ok(())
    }
}

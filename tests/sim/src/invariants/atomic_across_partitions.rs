//! If a transaction committed, or any reader saw part of it, every reader eventually sees all of it exactly once: its
//! record in each partition, and its offset unless a later transaction replaced that.

use std::collections::{BTreeMap, BTreeSet};

use broker_core::transaction::TxnResult;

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
}

impl AtomicAcrossPartitions {
    fn check_complete(&self, reader: u32) -> Result<(), String> {
        for name in &self.committed {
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

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match *observation {
            Observation::CommitRequested { name, ref parts } => drop(self.parts.insert(name, parts.clone())),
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
            Observation::ReadToEnd { reader } => return self.check_complete(reader),
            _ => {}
        }
        Ok(())
    }
}

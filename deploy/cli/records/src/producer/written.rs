//! Counts what a producer has written.

use std::collections::BTreeMap;

use serde::Serialize;

use super::batch::{Origin, ProducerBatch};

/// The records that were acknowledged or, in a dry run, checked.
#[derive(Debug, Default)]
pub struct Written {
    pub records: u64,
    /// The size of the keys and values.
    pub bytes: u64,
    pub partitions: BTreeMap<i32, PartitionWritten>,
    pub last_origin: Option<Origin>,
}

/// The records written to one partition. The offsets are `None` if no broker reported them, as with acks=0.
#[derive(Debug, Default, Serialize)]
pub struct PartitionWritten {
    partition: i32,
    records: u64,
    first_offset: Option<i64>,
    last_offset: Option<i64>,
}

impl Written {
    /// Returns the offset of the last record in a partition, if a broker reported it.
    pub fn last_offset(&self, partition: i32) -> Option<i64> {
        self.partitions.get(&partition)?.last_offset
    }

    pub(super) fn add(&mut self, partition: i32, batch: &ProducerBatch, base_offset: Option<i64>) {
        let count = batch.records.len() as u64;
        self.records += count;
        self.bytes += batch.payload_bytes() as u64;
        self.last_origin = batch.records.last().map(|record| record.origin);
        let written = self.partitions.entry(partition).or_default();
        written.partition = partition;
        written.records += count;
        if let Some(base @ 0..) = base_offset {
            written.first_offset = written.first_offset.or(Some(base));
            written.last_offset = Some(base.saturating_add_unsigned(count - 1));
        }
    }
}

//! Packs a coordinator's writes into batches. Each write is appended atomically and in order.
//!
//! This module must not append.

use bytes::Bytes;
use coordinator_core::{Record, WriteEntry};
use coordinator_shard::{BatchLimit, WriteId};
use local_log::TxnAppend;
use wire::EncodeError;
use wire::batch::{Batch, BatchBuilder, ProducerState};
use wire::codec::Codec;

use crate::convert;

/// A batch of complete writes.
pub struct PendingBatch {
    pub batch: Batch,
    pub transaction: Option<TxnAppend>,
    pub writes: Vec<WriteId>,
}

/// Collects the writes of one coordinator partition into batches.
pub struct BatchAccumulator {
    codec: Codec,
    limit: BatchLimit,
    wall_ms: i64,
    /// The batch that still accepts records.
    open: Option<(BatchBuilder, Vec<WriteId>)>,
    completed: Vec<PendingBatch>,
}

type EncodedRecords = Vec<(Bytes, Option<Bytes>)>;

impl BatchAccumulator {
    /// Creates an empty accumulator whose records get the timestamp `wall_ms`.
    pub fn new(codec: Codec, limit: BatchLimit, wall_ms: i64) -> BatchAccumulator {
        BatchAccumulator {
            codec,
            limit,
            wall_ms,
            open: None,
            completed: Vec::new(),
        }
    }

    /// Adds the next write.
    ///
    /// # Errors
    /// A string is too long for its field. The write is then skipped.
    pub fn push(&mut self, write: WriteId, entry: &WriteEntry) -> Result<(), EncodeError> {
        let (batch, transaction) = match entry {
            WriteEntry::Records(records) => {
                self.append_to_open(write, &encode(records)?);
                return Ok(());
            }
            WriteEntry::TxnOffsets(txn_commit, records) => {
                let producer = ProducerState {
                    id: txn_commit.producer.id.0,
                    epoch: txn_commit.producer.epoch,
                    base_sequence: 0,
                };
                let mut builder = BatchBuilder::new(self.codec).producer(producer).transactional();
                append(&mut builder, self.wall_ms, &encode(records)?);
                (
                    build_batch(builder),
                    txn_commit.guard.map(convert::verified_records),
                )
            }
            WriteEntry::Marker(marker) => {
                let (batch, part) = convert::marker_batch(*marker, self.wall_ms);
                (batch, Some(part))
            }
        };
        self.close();
        self.completed.push(PendingBatch {
            batch,
            transaction,
            writes: vec![write],
        });
        Ok(())
    }

    /// Returns all batches in order.
    pub fn finish(mut self) -> Vec<PendingBatch> {
        self.close();
        self.completed
    }

    fn append_to_open(&mut self, write: WriteId, records: &EncodedRecords) {
        let sizes = records
            .iter()
            .map(|(key, value)| key.len() + value.as_ref().map_or(0, Bytes::len));
        if self
            .open
            .as_ref()
            .is_some_and(|(open, _)| !self.limit.has_room(open.body_size(), sizes))
        {
            self.close();
        }
        let (builder, writes) = self
            .open
            .get_or_insert_with(|| (BatchBuilder::new(self.codec), Vec::new()));
        append(builder, self.wall_ms, records);
        writes.push(write);
    }

    fn close(&mut self) {
        self.completed
            .extend(self.open.take().map(|(builder, writes)| PendingBatch {
                batch: build_batch(builder),
                transaction: None,
                writes,
            }));
    }
}

fn encode(records: &[Record]) -> Result<EncodedRecords, EncodeError> {
    records.iter().map(coordinator_core::encoding::encode).collect()
}

fn append(builder: &mut BatchBuilder, wall_ms: i64, records: &EncodedRecords) {
    for (key, value) in records {
        builder.append(wall_ms, Some(key), value.as_deref(), &[]);
    }
}

fn build_batch(builder: BatchBuilder) -> Batch {
    Batch::parse(&builder.build()).expect("a newly built batch must be valid")
}

//! Predicts the cost of an append, because a network thread may only run quick ones inline.
//!
//! This module must not change anything.

use local_log::StoredCompression;
use wire::batch::Batch;
use wire::codec::Codec;

use super::LocalPartition;
use crate::event::Event;
use crate::fetched_data::FollowerOp;

/// Validating and writing this many bytes takes about as long as a few thread handoffs.
const SMALL_BYTES: usize = 128 * 1024;
/// The weight of a compressed byte, because every record must be validated.
const COMPRESSED_COST_FACTOR: usize = 4;

/// The cost class of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendCost {
    /// No file is touched.
    InMemory,
    /// One small write into the page cache.
    SingleWrite,
    /// A sync, opening files, or heavy work.
    Blocking,
}

impl LocalPartition {
    /// Returns the cost of handling an event.
    pub fn cost(&self, event: &Event) -> AppendCost {
        match event {
            Event::Append { batch, .. } => self.batch_cost(batch),
            Event::Fetched(data) => self.follower_op_cost(&data.op),
            Event::FollowerFetched { .. } => AppendCost::InMemory,
            Event::RecordsSynced(_, Ok(receipt)) if self.log.can_continue_in_memory(receipt) => {
                AppendCost::InMemory
            }
            _ => AppendCost::Blocking,
        }
    }

    fn batch_cost(&self, batch: &Batch) -> AppendCost {
        // The original is read and compared.
        if self.log.repeats_sequences(batch) {
            return AppendCost::Blocking;
        }
        let size = batch.header.size();
        match (self.log.config().compression, batch.header.attributes.codec()) {
            (StoredCompression::Producer, Some(Codec::None)) => self.write_cost(size),
            (StoredCompression::Producer, _) => self.write_cost(size.saturating_mul(COMPRESSED_COST_FACTOR)),
            _ => AppendCost::Blocking,
        }
    }

    fn follower_op_cost(&self, op: &FollowerOp) -> AppendCost {
        let start = self.log.log_start().0;
        match op {
            // A new log start offset may need to be written to disk.
            FollowerOp::Append { log_start, .. }
                if start < log_start.0.0 || self.needs_sync || self.awaits_sync() =>
            {
                AppendCost::Blocking
            }
            // A follower that catches up with an open transaction may have to discard its log.
            FollowerOp::Append {
                from, high_watermark, ..
            } if *from < high_watermark.0 && self.log.oldest_open_transaction().is_some() => {
                AppendCost::Blocking
            }
            FollowerOp::Append { batches, .. } if batches.is_empty() => AppendCost::InMemory,
            FollowerOp::Append { batches, .. } => self.write_cost(batches.len()),
            FollowerOp::Truncate(_) | FollowerOp::Restart(_) | FollowerOp::RestartFromRemote(_) => {
                AppendCost::Blocking
            }
        }
    }

    fn write_cost(&self, size: usize) -> AppendCost {
        let has_pending_work = self.needs_sync || self.log.recovery_point() < self.checkpointed_point;
        if size <= SMALL_BYTES && !has_pending_work && self.log.is_single_write(size) {
            AppendCost::SingleWrite
        } else {
            AppendCost::Blocking
        }
    }
}

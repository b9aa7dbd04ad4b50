//! The events at a mirror's source, for the checkers.

use ids::{Offset, PartitionIndex};
use local_log::mirrored_header;
use wire::batch::Batch;

/// Identifies a batch of the source by the fields that it has in a mirror's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BatchId {
    pub base: Offset,
    pub crc: u32,
}

impl BatchId {
    pub(super) fn of(batch: &Batch) -> Self {
        Self {
            base: Offset(batch.header.base_offset),
            crc: mirrored_header(batch).crc,
        }
    }
}

/// Something that happened at the source.
#[derive(Clone, Debug)]
pub enum SourceEvent {
    /// A batch was committed directly after `previous`.
    Written {
        partition: PartitionIndex,
        batch: BatchId,
        previous: Option<BatchId>,
    },
    /// Retention or compaction has removed batches.
    Deleted {
        partition: PartitionIndex,
        batches: Vec<BatchId>,
        log_start: Offset,
    },
    /// An unclean election has lost the records from this offset.
    Truncated(PartitionIndex, Offset),
    /// The topic was deleted and created again.
    Recreated,
}

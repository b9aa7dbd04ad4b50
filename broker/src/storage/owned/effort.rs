//! What an append will take, known before it is begun: a thread of the network does only what takes a moment.
//!
//! Must not: change anything.

use partition_log::StoredCompression;
use wire::batch::Batch;
use wire::codec::Codec;

use super::super::follower::Work;
use super::Owned;

/// So many bytes are checked and written in about the time that a few hand-overs between threads take.
const SMALL_BYTES: usize = 256 * 1024;
/// What a compressed byte counts for: every record is looked at.
const COMPRESSED: usize = 8;

/// What something takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effort {
    /// No file is touched.
    Memory,
    /// One small write into the page cache.
    OneWrite,
    /// A sync, files that are opened, or much work.
    More,
}

impl Owned {
    /// Of appending a producer's batch.
    pub fn effort_of_batch(&self, batch: &Batch) -> Effort {
        let size = batch.header.size();
        match (self.log.config().compression, batch.header.attributes.codec()) {
            (StoredCompression::Producer, Some(Codec::None)) => self.effort_of_write(size),
            (StoredCompression::Producer, _) => self.effort_of_write(size.saturating_mul(COMPRESSED)),
            _ => Effort::More,
        }
    }

    /// Of what a fetch brought.
    pub fn effort_of_work(&self, work: &Work) -> Effort {
        let start = self.log.log_start().0;
        match work {
            // A new log start may have to be written down.
            Work::Append { log_start, .. } if start < log_start.0.0 || self.owes_sync => Effort::More,
            Work::Append { batches, .. } if batches.is_empty() => Effort::Memory,
            Work::Append { batches, .. } => self.effort_of_write(batches.len()),
            Work::Truncate(_) | Work::Restart(_) => Effort::More,
        }
    }

    fn effort_of_write(&self, size: usize) -> Effort {
        let owes_something = self.owes_sync || self.awaits_sync() || self.log.recovery_point() < self.noted;
        match size <= SMALL_BYTES && !owes_something && self.log.is_single_write(size) {
            true => Effort::OneWrite,
            false => Effort::More,
        }
    }
}

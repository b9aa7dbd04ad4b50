//! The base offset and the leader epoch of a batch are outside its checksum, so they are compared with what the log knows.

use ids::Offset;
use wire::batch::BatchHeader;

use crate::leader_epoch_cache::LeaderEpochCache;

/// What the log knows of a segment's batches without reading them.
#[derive(Clone, Copy)]
pub(crate) struct Expectation<'a> {
    /// No batch reaches this offset.
    pub end: Offset,
    pub epochs: &'a LeaderEpochCache,
}

impl Expectation<'_> {
    /// Checks the header of a batch that follows the offset `next`, and returns what is wrong with it.
    pub(crate) fn check(&self, header: &BatchHeader, next: Offset) -> Result<(), String> {
        let first = header.base_offset;
        let last = header.last_offset();
        if first < next.0 || last < first || self.end.0 <= last {
            return Err(format!(
                "a batch has the offsets {first} to {last}, but only {next} to {} are possible",
                self.end.0 - 1
            ));
        }
        // Old versions of Kafka wrote batches without an epoch.
        let epoch = header.partition_leader_epoch;
        match self.epochs.epoch_for_offset(Offset(last)) {
            Some(known) if epoch != -1 && epoch != known.0 => {
                Err(format!("a batch has the leader epoch {epoch} instead of {known}"))
            }
            _ => Ok(()),
        }
    }
}

//! The phases of a [`super::MirrorPartition`].

use bytes::Bytes;
use ids::{LeaderEpoch, Offset};
use metadata::mirror::StopCause;
use wire::batch::BatchHeader;

use super::gaps::Gap;

#[derive(Debug)]
pub(super) enum Phase {
    /// Nothing is known about the ends of the two logs.
    Locating,
    /// The last local batch is fetched again.
    Comparing {
        last: BatchHeader,
        offset: Offset,
    },
    Fetching(Position),
    /// The fetched batches lack offsets, which may have had a tombstone or a transaction marker.
    CheckingGap(PendingWrite, Gap),
    Writing(PendingWrite),
    Stopped(StopCause),
}

/// Batches that continue the local log at `log_end`.
#[derive(Clone, Debug)]
pub(super) struct PendingWrite {
    pub log_end: Offset,
    pub batches: Bytes,
    pub next: Position,
}

/// The point up to which the two logs agree.
#[derive(Clone, Copy, Debug)]
pub(super) struct Position {
    pub log_end: Offset,
    /// Above `log_end` if the source has deleted the records in between.
    pub fetch_offset: Offset,
    /// The source's leader epoch of the batch that ends at `fetch_offset`, if this leader has fetched it.
    pub last_epoch: Option<LeaderEpoch>,
}

impl Position {
    /// Returns the position after a batch of the source.
    pub fn after(header: &BatchHeader) -> Self {
        let end = Offset(header.last_offset().saturating_add(1));
        Self {
            log_end: end,
            fetch_offset: end,
            last_epoch: (header.partition_leader_epoch >= 0)
                .then_some(LeaderEpoch(header.partition_leader_epoch)),
        }
    }
}

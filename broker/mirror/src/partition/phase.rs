//! The phases of a [`super::MirrorPartition`].

use bytes::Bytes;
use ids::{LeaderEpoch, Offset};
use metadata::mirror::StopCause;
use wire::batch::BatchHeader;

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
    Writing {
        log_end: Offset,
        batches: Bytes,
        next: Position,
    },
    Stopped(StopCause),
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
            last_epoch: (0 <= header.partition_leader_epoch)
                .then_some(LeaderEpoch(header.partition_leader_epoch)),
        }
    }
}

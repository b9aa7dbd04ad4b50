//! The reasons why a partition is not being mirrored at the moment. Unlike a stop, each may end by itself.

use ids::Offset;

/// The cause of a retry.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    #[error("cannot fetch from the source: {0}")]
    Source(String),
    #[error("the source has no such partition, or does not let the mirror describe it")]
    Missing,
    #[error("the partition has no leader at the source")]
    NoLeader,
    /// A deposed leader reports that too, so it does not prove a truncation.
    #[error(
        "the source's log ends at offset {source_end}, but offsets up to {mirrored_end} were mirrored; the source may have truncated it"
    )]
    SourceIsShorter {
        source_end: Offset,
        mirrored_end: Offset,
    },
    #[error(
        "the source's batch at offset {0} has a message format from before Kafka 0.11; delete those records there, or wait for their retention"
    )]
    OldFormat(Offset),
    #[error("cannot write the local log: {0}")]
    Local(String),
}
